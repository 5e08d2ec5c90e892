/*
 * csv_split.h - splits one row of CSV into its fields (RFC 4180, with any separator and any line ends).
 *
 * A quote is special only at the beginning of a field; blanks may stand around a quoted field. Backslashes are
 * special only if the options say so. Pure.
 */
#ifndef GRIZZLY_SHELL_IMPORT_READ_CSV_SPLIT_H
#define GRIZZLY_SHELL_IMPORT_READ_CSV_SPLIT_H

#include "shell/import/read/records.h"

enum csv_outcome {
	CSV_ROW,
	CSV_END,
	CSV_MORE, /* the row goes on beyond the text */
	CSV_OPEN_QUOTE,
	CSV_TEXT_AFTER_QUOTE,
	CSV_TOO_WIDE,
	CSV_NOMEM,
};

struct csv_row {
	struct cell *cells;   /* the caller's, COLUMNS_MAX of them; they point into the text or into unescaped */
	struct buf unescaped; /* for the caller to buf_fini() */
	size_t count;         /* of fields */
	size_t filled;        /* of those that are not empty */
	size_t quoted;        /* of those in quotes */
	bool has_line_end;
	const char *next; /* where the next row begins */
};

/* The first CR or LF from p on; end when there is none. */
const char *csv_line_end(const char *p, const char *end);

/* Takes a name that --separator allows. False: it is none. */
bool csv_set_separator(struct read_options *o, const char *name);

/* Splits the row at p. is_last: the file ends at end. */
enum csv_outcome csv_split(struct csv_row *row, const struct read_options *o, const char *p, const char *end,
			   bool is_last);

#endif

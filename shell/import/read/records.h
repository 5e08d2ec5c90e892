/*
 * records.h - the rows of a CSV or JSON file as cells of text, before they have types.
 *
 * csv_records.c and json_records.c implement it. An import reads the rows several times: to learn the types, to check
 * the values, and to send them.
 */
#ifndef GRIZZLY_SHELL_IMPORT_READ_RECORDS_H
#define GRIZZLY_SHELL_IMPORT_READ_RECORDS_H

#include "shell/import/read/notes.h"
#include "shell/import/read/text_stream.h"

#define COLUMNS_MAX      2000 /* as SQLite has it */
#define COLUMN_NAME_MAX  1024 /* bytes */
#define SKIPPED_ROWS_MAX 64

enum cell_kind {
	CELL_NULL,    /* nothing in CSV; null or no key in JSON */
	CELL_BARE,    /* CSV, without quotes */
	CELL_QUOTED,  /* CSV, in quotes */
	CELL_STRING,  /* JSON: a string, or the text of an array or object */
	CELL_LITERAL, /* JSON: a number, true, false, NaN, Infinity */
	CELL_BLOB,    /* JSON: the text {"$blob":"…"} */
};

struct cell {
	const char *text; /* without quotes and escapes; not NUL-terminated */
	size_t len;
	enum cell_kind kind;
	bool blanks_cut;
};

/* What --accept can name. */
enum accepted {
	ACCEPT_EXTRA_COLUMNS,
	ACCEPT_SHORT_ROWS,
	ACCEPT_LINE_BREAKS,
	ACCEPT_LAST_ROWS,
	ACCEPT_NUL,
	ACCEPT_GZIP_TAIL,
	ACCEPT_SERIAL,
	ACCEPT_COUNT,
};

enum separator_form {
	SEPARATOR_SINGLE,
	SEPARATOR_DOUBLED, /* as in 1::F::10 */
	SEPARATOR_BLANKS,  /* any number of them, as between aligned columns */
};

struct read_options {
	char separator; /* 0: find it */
	enum separator_form separator_form;
	bool accepts[ACCEPT_COUNT];
	bool keep_blanks, no_quotes;
	bool backslash;         /* \n, \t, \" and the like are escapes, and \N is NULL */
	const char *null_text;  /* a bare field that stands for NULL, instead of the empty one; NULL: none */
	bool header, no_header; /* the user says what the first line is */
	bool exact;             /* the file is an export: it has no titles, and all rows and values count */
	uint64_t skip_lines;
	uint64_t skipped_rows[SKIPPED_ROWS_MAX]; /* by their lines */
	size_t skipped_row_count;
	const char *json_path; /* to the rows; NULL: find it */
	bool is_lines;         /* a single JSON object is a row, whatever it has */
	bool is_row_sure;      /* the user has said what the JSON rows are */
};

/* The irregular rows and values of one pass. */
struct oddities {
	struct tally short_rows;
	struct tally broken_rows;      /* CSV: short rows that together are a whole one */
	struct tally merged_rows;      /* CSV: values in quotes whose lines look like rows */
	uint64_t multiline_rows;       /* CSV: the rows of several lines, including those */
	struct tally repeated_headers; /* skipped */
	struct tally other_headers;    /* the same, but with the names in another order */
	struct tally nuls;             /* values whose NULs at the end are cut */
	struct tally nested;           /* JSON: values that are arrays or objects, unless is_row_sure */
};

struct records {
	/* Goes before the first row; needed before each pass. */
	enum db_err (*rewind)(struct records *r, struct errmsg *em);
	/* False at the end, and after an error: em->err tells which. */
	bool (*next)(struct records *r, struct errmsg *em);
	void (*free)(struct records *r);

	struct read_options options;
	struct text_stream *stream; /* borrowed */
	char separator;             /* 0: JSON */
	uint64_t header_line;       /* 0: there is no header */
	uint64_t later_header_line; /* CSV: of a row further down that looks like the true header; 0: none */
	bool by_position;           /* the columns have no names */
	size_t column_count;        /* in JSON it grows during the first pass */
	char *names[COLUMNS_MAX];   /* as in the file; "": none */
	uint64_t name_lengths;      /* a bit for each, to tell most rows from the header at once */

	struct cell cells[COLUMNS_MAX]; /* of the current row */
	uint64_t line;                  /* where it begins */

	struct oddities odd; /* of the current pass */
	bool all_quoted;     /* every field so far was in quotes */
};

/* Both borrow their arguments, and return NULL after an error. */
struct records *csv_records_open(struct text_stream *s, const struct read_options *options, struct notes *notes,
				 struct errmsg *em);
struct records *json_records_open(struct text_stream *s, const struct read_options *options, struct notes *notes,
				  struct errmsg *em);
void records_free(struct records *r); /* NULL is fine */

/* For the implementations. */
enum db_err records_add_column(struct records *r, const char *name, size_t len, struct errmsg *em);
/* Cuts the NULs at the cell's end; one elsewhere is an error. */
enum db_err records_cut_nul(struct records *r, struct cell *cell, struct errmsg *em);
/* Whether the current row repeats the header, and so is to be skipped. Counts it. */
bool records_skips_header(struct records *r);

#endif

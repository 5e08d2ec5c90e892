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
	bool blanks_cut, nul_cut;
};

struct read_options {
	char separator; /* 0: find it */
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

	struct cell cells[COLUMNS_MAX]; /* of the current row */
	uint64_t line;                  /* where it begins */

	struct tally short_rows;  /* this and the next two: of the current pass */
	struct tally merged_rows; /* CSV: values in quotes whose lines look like rows */
	struct tally nested;      /* JSON: values that are arrays or objects, unless is_row_sure */
	bool all_quoted;          /* every field so far was in quotes */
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
enum db_err records_cut_nul(const struct records *r, struct cell *cell, struct errmsg *em);

#endif

/*
 * convert.h - turns a cell into a parameter of a request, or says why its column cannot hold it unchanged.
 *
 * The rule is the same for a new table and for an existing one, so a continued import sends the same values. Pure.
 */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_CONVERT_H
#define GRIZZLY_SHELL_IMPORT_TYPES_CONVERT_H

#include "shell/import/read/records.h"
#include "shell/import/types/dates.h"

enum column_kind {
	KIND_TEXT,
	KIND_INTEGER,
	KIND_REAL,
	KIND_NUMERIC, /* NUMERIC, DECIMAL, MONEY, BOOLEAN: any number */
	KIND_MIXED,   /* DATE, JSON and other types with SQLite's numeric affinity: numbers and words */
	KIND_ANY,     /* no type, BLOB, ANY */
};

struct conversion {
	enum column_kind kind;
	struct date_format date;
	char mark;            /* the decimal one */
	bool is_forced;       /* by --type: 007 may become 7 */
	bool cuts_unit;       /* $9.00 becomes 9.0 */
	bool has_numbers;     /* a column that takes every type gets only numbers, in any spelling */
	bool nulls_missing;   /* n/a is NULL among texts too */
	bool nulls_backslash; /* \N is */
	bool pads_hour;       /* 9:05 becomes 09:05 */
	bool is_mark_named;   /* by --decimal */
	bool all_quoted;      /* quotes mean nothing in this file */
	bool exact;           /* a bare x'00' is a blob in a TEXT column, too */
	bool not_null;
	bool is_boolean;  /* t and f, yes and no are 1 and 0 */
	bool is_binary;   /* PostgreSQL's \x00ff is a blob */
	bool is_base64;   /* every text is a blob */
	int vector_shape; /* see vector_type_shape() */
};

enum column_kind column_kind_of(const char *declared_type);

static inline bool column_kind_is_number(enum column_kind kind)
{
	return kind == KIND_INTEGER || kind == KIND_REAL || kind == KIND_NUMERIC;
}

static inline bool cell_is_backslash_null(const struct cell *cell)
{
	return cell->len == 2 && cell->kind == CELL_BARE && memcmp(cell->text, "\\N", 2) == 0;
}

/* Whether a binary column takes the cell as a blob. */
bool cell_is_blob(const struct cell *cell, bool all_quoted);
/* Appends the value as JSON and returns NULL; or returns the reason and remedy, to follow the value in a sentence. */
const char *convert_cell(struct buf *out, const struct cell *cell, const struct conversion *how);

#endif

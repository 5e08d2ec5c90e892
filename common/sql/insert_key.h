/*
 * insert_key.h - rewrites an INSERT so that the key of each row passes through a function, which can generate it. Pure.
 */
#ifndef GRIZZLY_COMMON_SQL_INSERT_KEY_H
#define GRIZZLY_COMMON_SQL_INSERT_KEY_H

#include "common/base/buf.h"
#include "common/sql/outline.h"
#include "common/sql/table.h"

struct insert_key {
	const char *name;
	int position;                  /* among the values of a row; -1: the key is omitted, and counts as NULL */
	const char *before, *after;    /* the text around each key */
	const struct sql_table *table; /* may be NULL if the INSERT has no SELECT, and the key is a column */
};

/* Returns the position of the rowid, under any of its names, among the values of a row, or -1. */
int insert_key_position(const struct sql_outline *f, const struct sql_table *table);

/* Appends a statement that has the same parameters and results, and a NUL. Returns its number of rows, or 0 if a SELECT
 * yields them. */
size_t insert_key_put(struct buf *out, const struct sql_outline *f, const struct insert_key *key);

#endif

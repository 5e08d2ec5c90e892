/*
 * write_form.h - finds the key and the id in the outline of a write, and changes its text.
 *
 * out->failed reports a lack of memory.
 */
#ifndef GRIZZLY_PARTITION_PLAN_WRITE_FORM_H
#define GRIZZLY_PARTITION_PLAN_WRITE_FORM_H

#include "common/base/buf.h"
#include "common/partition/catalog.h"
#include "common/sql/outline.h"

/* Finds the positions of the key and the id among the values of an INSERT's row; -1 means that one is not given. db has
 * the table. Returns an SQLite result code. */
int write_form_find_columns(const struct sql_outline *f, sqlite3 *db, const struct catalog_table *table, int *key,
			    int *id);

/* Finds whether REPLACE turns a NULL key of this INSERT into the column's default. Returns an SQLite result code. */
int write_form_replaces_null(const struct sql_outline *f, sqlite3 *db, const struct catalog_table *table,
			     bool *replaces);

/* Whether a table in the FROM clause of an UPDATE has the target's alias, which then cannot qualify a column. */
bool write_form_repeats_alias(const struct sql_outline *f);

/* After an opening parenthesis, SQLite takes the name "with" for the keyword. If the span begins with that name, this
 * takes it and appends it in quotes. */
void write_form_quote_with(struct buf *out, struct sql_lexer *span);
/* Appends the condition that a partition owns a row of the table with that alias. During a move it has others too. */
void write_form_put_owns(struct buf *out, const struct catalog_table *table, const char *alias, size_t alias_len);

/* Each of these appends a statement that has the same parameters as the original, and a NUL. */

/* An INSERT of one row or of DEFAULT VALUES, in which the writer generates the id if it is missing or NULL
 * (generated_ids.h). position is that of the id among the row's values, or -1. */
void write_form_put_with_id(const struct sql_outline *f, const struct catalog_table *table, int position,
			    struct buf *out);

/* An UPDATE or DELETE that ignores the rows of buckets which the partition does not own. */
void write_form_put_owned(const struct sql_outline *f, const struct catalog_table *table, struct buf *out);

#endif

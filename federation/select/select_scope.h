/*
 * select_scope.h - resolves the columns of a simple SELECT. Groups and federation each supply the tables' schemas.
 */
#ifndef GRIZZLY_FEDERATION_SELECT_SELECT_SCOPE_H
#define GRIZZLY_FEDERATION_SELECT_SELECT_SCOPE_H

#include "common/sql/cursor.h"
#include "federation/schema/schema.h"
#include "federation/select/select_form.h"

struct select_scope {
	struct select_form f;
	struct remote_schema *tables[SELECT_TABLES_MAX]; /* each holds a reference; NULL: the table is unknown */
};

struct column_ref {
	size_t table, to; /* to: the token after it */
	const struct remote_column *column;
};

void scope_fini(struct select_scope *s);

/* Finds the first table that has the column. alias may be NULL. False: none has it, or an unknown table may. */
bool scope_find_column(const struct select_scope *s, const struct sql_token *alias, const struct sql_token *name,
		       struct column_ref *ref);
/* Whether a column begins at token i. A keyword or an alias that has a column's name may be taken for that column. */
bool scope_column_at(const struct select_scope *s, size_t i, struct column_ref *ref);
bool scope_is_column(const struct select_scope *s, struct token_range r, struct column_ref *ref);
void scope_put_column(struct buf *out, const struct select_scope *s, const struct column_ref *ref);
/* For these two, the earlier tables must be known. A column is joined if USING or NATURAL compares it with theirs. */
bool scope_is_in_earlier_table(const struct select_scope *s, const struct column_ref *ref);
bool scope_is_joined(const struct select_scope *s, const struct column_ref *ref);

/* ---- asking SQLite: db has the tables, and the texts have numbered parameters */

/* Appends the text with backticks for double quotes, so that an unknown name is an error instead of a string. */
void select_put_strict(struct buf *out, struct sql_lexer text);
/* Whether SQLite can prepare a SELECT by itself. */
bool select_is_uncorrelated(sqlite3 *db, struct sql_lexer select);
/* Whether a list of `count` expressions needs only the columns of one row: no aggregate and no alias. */
bool select_is_per_row(sqlite3 *db, const struct select_form *f, struct sql_lexer list, size_t count);

#endif

/*
 * statement_head.h - finds the object that a statement creates, fills, renames or drops.
 *
 * The result is meaningful only for a statement that SQLite accepts, but any text is safe. Pure; cannot fail.
 */
#ifndef GRIZZLY_COMMON_SQL_STATEMENT_HEAD_H
#define GRIZZLY_COMMON_SQL_STATEMENT_HEAD_H

#include "common/sql/lexer.h"

enum head_verb {
	HEAD_OTHER,
	HEAD_CREATE_TABLE,
	HEAD_CREATE_TRIGGER,
	HEAD_CREATE_OTHER, /* an index, a view or a virtual table */
	HEAD_INSERT_SELECT,
	HEAD_RENAME_TABLE,
	HEAD_DROP_TABLE,
};

struct statement_head {
	enum head_verb verb;
	const char *schema; /* "main" or "temp"; NULL if SQLite searches both */
	struct sql_token name;
	struct sql_token new_name; /* of HEAD_RENAME_TABLE */
	bool if_not_exists;        /* it is a CREATE … IF NOT EXISTS, and not of a temporary object */
};

struct statement_head statement_head_read(const char *sql, const char *end);

#endif

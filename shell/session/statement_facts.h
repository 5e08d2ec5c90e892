/*
 * statement_facts.h - what the shell must know of a statement before it sends it. By its tokens alone. Pure.
 */
#ifndef GRIZZLY_SHELL_SESSION_STATEMENT_FACTS_H
#define GRIZZLY_SHELL_SESSION_STATEMENT_FACTS_H

#include "common/sql/statement_kind.h"

struct statement_facts {
	enum sql_kind kind;    /* of the statement after a WITH; SHOW is SQL_READ, and all DDL is SQL_DDL */
	const char *danger;    /* a sentence for the user who must confirm it; NULL: none */
	struct sql_token name; /* of the savepoint */
};

struct statement_facts statement_examine(const char *sql, size_t len);

#endif

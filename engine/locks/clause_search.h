/* clause_search.h - runs the key query of one lock clause, and turns its rows into locks. Private to this folder. */
#ifndef GRIZZLY_ENGINE_LOCKS_CLAUSE_SEARCH_H
#define GRIZZLY_ENGINE_LOCKS_CLAUSE_SEARCH_H

#include "common/sql/literal.h"
#include "engine/locks/key_query.h"
#include "engine/locks/locked_rows.h"

struct clause_search {
	struct statement_run *run;
	struct lock_search *search;
	struct sql_lexer statement; /* without clauses, and with numbered parameters */
	enum lock_policy policy;
	struct key_query query;
	struct claim_set locks;
	bool hashes_values; /* of the locked rows */
	struct locked_values values;
	uint64_t *hash;                     /* not NULL: that of each row is added to it */
	struct buf keys[LOCKED_TABLES_MAX]; /* a list of SQL literals for each table */
	bool lists_keys;         /* also without SKIP LOCKED; the search clears it if the literals would not be exact */
	sqlite3_stmt *read_real; /* see key_literal_put() */
};

int clause_search_read(struct clause_search *s, const struct lock_clause *clause); /* an SQLite result code */
/* Finds locks that cover the rows of the clause's SELECT, whenever that runs on the same snapshot. */
enum execution_end clause_search_run(struct clause_search *s);
/* Finds the rows of one execution, which may depend on random values. */
enum execution_end clause_search_run_once(struct clause_search *s);
/* Appends the condition that selects the rows in s->keys. */
void clause_search_put_picks(struct buf *out, const struct clause_search *s);
void clause_search_fini(struct clause_search *s);

/* Appends a literal that finds the value's row again. A text must still have the encoding of db. *read_real is NULL
 * until a REAL needs it, and the caller finalizes it. out->failed reports any error. */
void key_literal_put(struct buf *out, sqlite3_value *value, sqlite3 *db, sqlite3_stmt **read_real);

#endif

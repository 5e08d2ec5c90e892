/* row_search_priv.h - the state of a search. row_search.c and skip_locked.c choose the tasks, and lock_texts.c writes
 * their SQL. */
#ifndef GRIZZLY_PARTITION_LOCKS_ROW_SEARCH_PRIV_H
#define GRIZZLY_PARTITION_LOCKS_ROW_SEARCH_PRIV_H

#include "common/sql/literal.h"
#include "partition/locks/found_keys.h"
#include "partition/locks/row_search.h"

enum search_phase {
	SEARCH_AGGREGATE, /* tests whether the columns have one */
	SEARCH_GUESS,     /* reads the keys for the first time */
	SEARCH_LOCK_ROWS, /* of one table in one partition */
	SEARCH_VERIFY,    /* reads the keys again, under the locks */
	SEARCH_VERIFIED,
	SEARCH_LOCK_TABLE, /* in one partition */
	SEARCH_CANDIDATES, /* this and the next two are for SKIP LOCKED */
	SEARCH_PROBE,
	SEARCH_PICK,
	SEARCH_DONE,
	SEARCH_LOCAL,
};

/* The statement without a clause, and the parts of that clause's SELECT. */
struct clause_text {
	struct buf ordered; /* with tie breakers and all clauses */
	struct buf sql;
	const char *select;
	struct key_query query;
};

struct row_search {
	enum search_phase phase;
	struct partition_set asked;
	bool has_result; /* of the whole phase */
	bool has_failed; /* a result was malformed, or memory was short */

	/* The statement. */
	enum lock_policy policy;
	bool is_advisory;
	bool has_ties;                   /* in spite of tie_breakers_add() */
	struct partition_set partitions; /* of its plan */
	struct query_statement given;    /* for its parameters */
	void *memory;                    /* of `given` */
	struct clause_text spelled;      /* has the later clauses, and the client's parameters */
	struct clause_text numbered;     /* has no clauses; the search's own queries are made of it */
	struct catalog *catalog;
	struct claim_schema schema; /* `read_in` marks the objects that SEARCH_LOCK_TABLE covers */
	struct key_layout layout;
	enum key_query_form aggregate_form; /* if SEARCH_AGGREGATE finds one */

	struct found_keys wanted;  /* the rows to lock, or the candidates of SKIP LOCKED */
	struct found_keys replied; /* the result of the phase */
	struct key_set locked;
	uint64_t verified_hash;           /* of the keys that the last SEARCH_VERIFY has found unlocked */
	unsigned partition;               /* of SEARCH_LOCK_ROWS and SEARCH_LOCK_TABLE */
	const struct locked_table *table; /* of the former */
	size_t object;                    /* of the latter: an index into the schema */

	/* SKIP LOCKED. */
	struct found_keys picks;
	struct rd old_picks;               /* a condition for the candidates; may be empty */
	size_t window;                     /* the most candidates to read */
	bool is_window_full;               /* so there may be more */
	size_t limit;                      /* the most rows to pick */
	size_t quotas[PARTITIONS_MAX + 1]; /* the rows that each partition has yet to return */

	struct buf sql;
	struct query_statement statement; /* has that text */
};

/* ---- skip_locked.c: both set `inexact` to refuse the clause */

/* key_plan is the plan of the key query. */
enum query_code skip_locked_check(struct row_search *s, struct planner *planner, const struct statement_plan *key_plan,
				  struct query_error *error);
void skip_locked_advance(struct row_search *s);

#endif

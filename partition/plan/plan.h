/*
 * plan.h - which partitions a statement needs, and how it runs there.
 *
 * A planner belongs to one connection and is used by one thread at a time. It follows the connection's schema and
 * catalog, and caches what it has proved about each SQL text.
 */
#ifndef GRIZZLY_PARTITION_PLAN_PLAN_H
#define GRIZZLY_PARTITION_PLAN_PLAN_H

#include "common/partition/catalog.h"
#include "common/sql/statement_kind.h"
#include "engine/query/bind.h"
#include "engine/query/functions/sql_functions.h"

enum plan_action {
	PLAN_ANYWHERE, /* a read of copied tables, of the schema or of nothing: any partition runs it as it is */
	PLAN_ONE,      /* one partition runs it as it is */
	PLAN_READ,     /* a SELECT over several partitions: read.h */
	PLAN_EACH,     /* an UPDATE or DELETE that each of several partitions runs on its own rows */
	PLAN_EVERY,    /* DDL, or a write to a copied table: all partitions run it alike */
	PLAN_REWRITE,  /* any other write, including an INSERT that needs a generated id: rewrite_write.h */
	PLAN_CONTROL,  /* BEGIN, COMMIT, a savepoint, or a PRAGMA that holds for the request */
};

/* A row needs one holder in the whole group, and every write to a reference table also runs in this partition. */
#define REFERENCE_LOCK_PARTITION 1

/* The row locks of a statement. The rest of its plan is that of its text without the lock clauses. */
struct plan_locks {
	bool are_wanted, are_advisory;
	bool no_wait, skips; /* a clause has NOWAIT; SKIP LOCKED */
	bool are_local;      /* the partition of PLAN_ONE takes them all; otherwise see partition/locks/row_search.h */
	const char *sql;     /* the client's text */
	struct buf plain;    /* the same without its clauses, if it has any */
	struct buf spelled;  /* unless are_local: the text with all clauses, also those of advisory locks */
	struct buf numbered; /* that text with numbered parameters */
};

struct statement_plan {
	struct query_statement
	    statement;  /* this statement alone, with its parameters by position; the text ends with a NUL */
	unsigned index; /* among the statements of the request */
	enum sql_kind kind;
	enum plan_action action;
	bool writes;
	unsigned calls;       /* CALLS_…, also in views and triggers; in defaults only the counters and CALLS_TIME */
	bool is_volatile;     /* it calls an extension's function that is not deterministic */
	bool has_own_seeds;   /* it writes a reference table, but each partition draws its own random numbers */
	bool has_strings;     /* SQLite has taken a name in double quotes for a string */
	bool limits_analysis; /* it sets PRAGMA analysis_limit */
	bool merges_sequence; /* it reads sqlite_sequence of all partitions */
	bool makes_temporary; /* it creates a temporary table, view or trigger */
	bool has_no_effect;   /* it is DDL whose IF [NOT] EXISTS skips it under this schema */
	bool changes_schema;  /* later statements need planner_apply(); also for a temporary table, with PLAN_ONE */
	/* What it reads and writes, in all partitions. For an INSERT with PLAN_REWRITE this omits the new rows' keys. */
	struct partition_claim claim;
	struct partition_set partitions; /* those that the claim concerns */
	const char *target;              /* the table or view that an INSERT, UPDATE or DELETE names; else NULL */
	/* Of an INSERT with PLAN_REWRITE: the partitions that may get its rows. */
	struct partition_set receivers;
	int key_position, id_position; /* among the values of each of its rows; -1: not given */
	bool has_fixed_keys;           /* its text and parameters give every key */
	/* Of such an INSERT that has one row and lacks only its id: the text with which its one receiver can run it. The
	 * claim then has the row's key, unless that is the id. Otherwise NULL. */
	char *with_id;
	/* The table whose rows such an INSERT, or a RENAME, carries over in a migration; else NULL. It is in the
	 * catalog, or is the copy of one that was (group_find_former()). */
	char *rebuilds;
	bool is_local_refill; /* of an INSERT from such a copy: partition 1 could run it alone */
	struct plan_locks locks;
};

static inline bool statement_plan_is_random(const struct statement_plan *plan)
{
	return (plan->calls & CALLS_RANDOM) || plan->is_volatile;
}

struct planner;
struct schema_graph;

/* Sets *out to the planner of c, which c owns, brought up to date with what c sees now. NULL: c sees a plain
 * cluster. */
enum query_code planner_get(struct query_conn *c, struct planner **out, struct query_error *error);

/* The planner of c as it was last brought up to date, at no cost; NULL if c has since seen another catalog, or none. */
struct planner *planner_get_last(const struct query_conn *c);

/* Valid until the planner is next brought up to date; see catalog_ref(). */
const struct catalog *planner_catalog(const struct planner *p);

/* Likewise for the graph of a planner from planner_get(). *out is NULL if the planner is no longer up to date. */
enum query_code planner_get_graph(struct planner *p, struct schema_graph **out, struct query_error *error);

/* The connection that has the planner's schema. */
struct query_conn *planner_conn(const struct planner *p);

/* Whether a view, a trigger or a table's definition calls a counter. The answer is yes if the lookup fails. */
bool planner_schema_calls_counter(struct planner *p);

/* Makes a planner with its own connection in memory, which has the schema and the catalog but no rows. It serves the
 * statements that follow DDL in a transaction, on any thread, and planner_apply() executes that DDL on it. It also
 * takes the statements with PLAN_CONTROL, so that a ROLLBACK undoes the DDL. */
enum query_code planner_fork(const struct planner *p, struct planner **out, struct query_error *error);
enum query_code planner_apply(struct planner *fork, const struct query_statement *ddl, struct query_error *error);
void planner_free(struct planner *fork); /* NULL is fine */

/* Points *guest, which is NULL at first, at a connection that has run a transaction's DDL itself, so that no fork has
 * to. The caller lends c until it stops using the guest, and may later lend another. A guest only serves plan_next(),
 * and c must have no temporary objects. */
enum query_code planner_visit(struct planner **guest, struct query_conn *c, struct query_error *error);
void planner_free_guest(struct planner *guest); /* NULL is fine */

/* A position between two statements of a request. Zero-initialise it, and set `request`. */
struct plan_walk {
	const struct query_request *request;
	size_t entry, offset;
	struct binder binder;
	unsigned index;
	bool is_outside_migration; /* foreign keys are known to be on, and no interactive transaction has run DDL */
	unsigned id_partition;     /* preferred for generated keys; 0: this one */
	bool wants_advisory_lock;  /* for a statement without a lock clause */
};

/* Plans the next statement; *out is NULL after the last. It fails as the statement would on one cluster when it is
 * prepared and bound, or with FORBIDDEN for a form that a group refuses. *out borrows from the request, but not from
 * the planner, so a walk may go on with another planner. */
enum query_code plan_next(struct planner *p, struct plan_walk *walk, struct statement_plan **out,
			  struct query_error *error);
/* Turns DDL that has no effect into an empty statement, which needs no locks and no new catalog. */
void statement_plan_skip(struct statement_plan *plan);
void statement_plan_free(struct statement_plan *plan); /* NULL is fine */

/* For group_hooks: proves that each trigger of a partitioned table stays on its row's key. */
enum query_code planner_check_triggers(struct query_conn *c, const struct catalog *catalog, const char *name,
				       struct query_error *error);

#endif

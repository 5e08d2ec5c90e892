/*
 * query.h - a request that runs here and reads tables of other nodes: what all its tables and scans share.
 *
 * Made by run_here.c each time that the request begins, and handed down to everything below. The comments between the
 * fields name the file that sets them. Used on the request's thread only.
 *
 * `error` keeps why a function called by SQLite failed, as SQLite itself passes on a text only. So a function of this
 * folder that returns a code and takes no struct query_error has called remote_query_fail() when it fails.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_QUERY_H
#define GRIZZLY_FEDERATION_SCAN_QUERY_H

#include "engine/query/extensions.h"
#include "engine/rows/row_store.h"
#include "federation/remote/ask.h"
#include "federation/schema/schema_cache.h"

#define REMOTE_BATCH_MIN 32 /* A write with more federated statements lets them share their scans and requests. */

/* Clauses that the statements may have and that SQLite does not tell a virtual table about. In doubt true. */
struct remote_traits {
	bool where; /* so no LIMIT is pushed: SQLite 3.40 offers it beside terms that it does not show (t.a = t.b) */
	bool row_lists;      /* (a, b) IN (SELECT …) */
	bool subquery_lists; /* IN (SELECT …) or IN table, whose column has an affinity and a collation */
	bool collates;       /* COLLATE, which SQLite does not show if it is in the list of an IN, or in an OR */
	bool rowids;         /* a name of the rowid, or OR, for which SQLite may merge several scans by their rowids */
	bool is_random;      /* it calls a random function */
	bool left_joins;     /* LEFT JOIN */
	bool outer_joins;    /* RIGHT or FULL JOIN, which needs every row's rowid */
};

/* A table or index of the main database that a statement reads. */
struct local_root {
	int page;
	bool is_scanned; /* from end to end */
};

/* The largest scan of SQLite's own plan, which query->prefer_keys tries to avoid. */
struct remote_trial {
	uint64_t rows;                    /* that it is expected to fetch */
	const struct remote_table *table; /* NULL: it was not avoided */
	uint64_t keys_max, rows_max;      /* of a lookup in that table; with more, the trial has failed */
	bool may_hash; /* with too many keys, a hash join is still better than SQLite's plan */
};

/* The effect of a scan whose rows are not here. Only the first mode uses the network; see reads/reads.h for the others. */
enum remote_mode {
	REMOTE_FETCHING,   /* a key is noted, and the pass goes on; other rows are waited for */
	REMOTE_COLLECTING, /* likewise, but other rows are noted, and stop the pass */
	REMOTE_STRICT,     /* keys and other rows are noted, and stop the pass */
	REMOTE_REPLAYING,  /* the pass stops, and nothing is noted */
};

struct remote_query {
	enum remote_mode mode;
	struct remote_asker *asker;     /* borrowed */
	struct remote_schemas *schemas; /* borrowed */
	const struct extensions *extensions;
	struct row_budget budget;
	struct query_error error; /* the first one; code OK: none */

	struct remote_table **tables; /* table.c */
	size_t table_count, table_room;
	struct remote_scan **scans; /* scan.c; a scan's index is its id */
	size_t scan_count, scan_room;

	/* run_here.c, before each beginning: */
	char encoding[12];   /* of this node's database: PRAGMA encoding */
	unsigned beginnings; /* how often it has begun before */
	bool keeps_rows;     /* all fetched rows stay, for statements that run elsewhere and may write */
	bool expects_misses; /* those see other local rows than this thread does */
	bool is_batch;       /* see REMOTE_BATCH_MIN */
	bool is_prepared;    /* an earlier run has left its tables, scans and statements: struct remote_prepared */
	struct query_conn *local; /* has the committed local schema */
	bool has_own_schema;      /* the statements may see another one */
	bool may_guess;           /* the result of the passes is the response, so a page can be checked */
	/* rewrite.c, or partition/read.c: */
	const struct remote_group *group; /* NULL: the tables are those of other clusters */
	bool is_general; /* a statement is not plain (common/sql/plain/plain.h), so no table is looked up by keys */
	char obstacle[FEDERATED_NAME_MAX]; /* the token that is not on the list, for EXPLAIN FEDERATED */
	struct remote_traits traits;
	bool holds_output; /* a part may be given up late, so no row is sent before a pass has succeeded */
	/* join_order.c: */
	bool prefer_keys; /* large scans have a penalty, so that SQLite looks rows up by keys */
	struct remote_trial trial;
	/* run_passes.c: */
	const uint64_t *ops; /* that SQLite has run so far; NULL: no pass runs that may wait for the network */
	bool sent;        /* the client has got a piece of the answer */
	/* scan_study.c: */
	bool has_keyed; /* a statement has a keyed scan: everything is kept, for there may be more passes */
	bool reads_local_rows;
	struct local_root roots[64];
	size_t root_count;
	size_t scan_uses; /* the places in the statements that begin a scan */
	/* scan_keys.c, in a pass: */
	bool missed; /* it is a collecting one */
	bool abort;  /* it need not go on: it would only collect what is fetched anyway */
	bool repeats_pass; /* it was aborted because it has fetched a table after a miss */
	bool replan; /* prefer_keys was wrong: there are too many keys */
	/* virtual_table.c: */
	bool needs_study; /* a scan has begun to split its lists, so the next pass of a read needs another plan */
	bool number_rows; /* SQLite asked for a rowid: fetched with each row, and made here where there is none */
	/* missing_collations.c: */
	SLIST_HEAD(, missing_collation) missing_collations;
	/* Anyone: */
	bool stale; /* what was remembered of another node is old: begin anew, unless sent */
};

/* Keeps the first error. Returns its code. */
enum query_code remote_query_fail(struct remote_query *q, const struct query_error *error);
enum query_code remote_query_no_memory(struct remote_query *q);

#endif

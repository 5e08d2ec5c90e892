/*
 * reserved_rowids.h - generates rowids from the node's counters, so that concurrent transactions get different ones.
 *
 * An INSERT runs in a rewritten form, in which each key passes through grizzly_rowid(). That replaces NULL by a rowid
 * above the table's largest, its sqlite_sequence and its counter. The rowids of one statement are consecutive, because
 * ORMs compute them from the last. So a replay needs only the first, which the statement's random_tape keeps.
 *
 * Only transactions on a private connection begin to reserve, and other INSERTs are rewritten only while their table
 * has a reservation. The writer notes its largest rowids all the same, once for each statement, because the first
 * reservation must avoid the rows that its snapshot lacks.
 *
 * The private run of a long write generates the rowids that the writer would, and announces them (private_rowids.h). It
 * is never replayed, so its INSERT … SELECT skips the rowids that transactions reserve while it runs.
 *
 * Triggers and explicit keys can take a reserved rowid. The replay then fails before it touches that row. SQLite still
 * generates the rowids of temporary and virtual tables, and of an INSERT whose triggers or upsert add or change keys
 * of its table. Partitioned tables have generated_ids.h.
 * On the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_RESERVED_ROWIDS_H
#define GRIZZLY_ENGINE_QUERY_RESERVED_ROWIDS_H

#include "engine/query/functions/private_rowids.h"
#include "engine/query/functions/rowid_counters.h"
#include "engine/query/statement_cache.h"

#define ROWID_NOTES_MAX 8

struct query_conn;

struct reserved_rowids {
	struct rowid_table *tables; /* a cache of their descriptions */
	size_t count, capacity;
	uint64_t last_serial;
	bool leaves_gap; /* the running statement does so after a failover; see rowid_counters.h */
	struct running_insert {
		struct rowid_table *table; /* NULL: no running statement uses a counter */
		size_t rows;               /* 0: unknown */
		int64_t largest;           /* in the table and its sqlite_sequence, before the statement */
		int64_t last;              /* the largest key of the statement so far */
		int64_t end;               /* of its reservation; 0 before its first rowid, and INT64_MAX in a replay */
		int64_t count_before;      /* the counter before that reservation */
		bool only_counts; /* SQLite generates the rowids until one must be skipped; `last` is their bound */
	} insert;

	bool is_private_run;
	struct private_rowids unpublished; /* with the option may_be_adopted */

	/* The tables into which the running statement has inserted, on the writer or with that option. */
	bool takes_notes;
	size_t note_count;
	struct rowid_note {
		const char *name; /* SQLite's; only the address is compared */
		uint64_t table;
		struct rowid_range rowids;
		int64_t announced; /* by a private run; it may be too low */
	} notes[ROWID_NOTES_MAX];
};

/* These two return SQLite's result codes, or those of step.h. */
int reserved_rowids_install(struct query_conn *c);
/* Call it before binding a client's statement. It may set *s to the rewritten form, which the original owns. */
int reserved_rowids_begin(struct query_conn *c, struct statement **s);
void reserved_rowids_end(struct query_conn *c);
/* Makes a new connection that of a private run. all may be NULL. */
void reserved_rowids_begin_private_run(struct query_conn *c, struct rowid_counters *all);
void reserved_rowids_fini(struct reserved_rowids *r);

#endif

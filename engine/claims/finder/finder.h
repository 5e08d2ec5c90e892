/*
 * finder.h - finds the claims of SQL statements.
 *
 * Reads: a SELECT first runs on a probe (engine/probe/stand_ins.h), whose tables fetch their rows from the statement's
 * connection and claim each scan. So joins, views and expressions need no analysis, and a sorted scan that stops early
 * claims only up to its last row. Of a write, the probe runs the part that selects rows.
 *
 * Writes: the preupdate hook reports each row, also from triggers and cascades. Constraints and triggers add reads.
 *
 * Nothing here fails. If the probe cannot run a statement within its budget, whole tables are claimed. At READ
 * COMMITTED no replay finds a missed claim, so struct committed_statement also tells what the finder does not know.
 * A finder belongs to a connection, and serves all connections that the same thread uses.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_FINDER_FINDER_H
#define GRIZZLY_ENGINE_CLAIMS_FINDER_FINDER_H

#include "common/sql/statement_kind.h"
#include "common/base/lru.h"
#include "engine/claims/claims.h"
#include "engine/claims/finder/row_lookup.h"
#include "engine/claims/finder/stored_rows.h"
#include "engine/query/conn.h"

struct claim_finder;
struct claim_schema;

bool statement_has_claims(const struct query_statement *s, enum sql_kind kind); /* false: it needs no finder */

/* NULL: out of memory. claims may be NULL if the caller needs only the schema. */
struct claim_finder *claim_finder_of(struct query_conn *home, struct claims *claims);
/* A second one, for locks on the writer's connection, where the first may be busy and the schema uncommitted. */
struct claim_finder *claim_finder_for_locks(struct query_conn *writer, struct claims *claims);

/* These enclose our own SQL on the schema, for which the client's budget does not pay. */
struct schema_access {
	enum authorizer_phase phase;
	bool was_armed;
};

struct schema_access schema_access_begin(struct query_conn *c);
void schema_access_end(struct query_conn *c, struct schema_access before);

/* The schema that c sees, until the finder's next use. An SQLite result code. c must allow our own SQL. */
int claim_finder_get_schema(struct claim_finder *f, struct query_conn *c, const struct claim_schema **out);
/* A cache for prepared statements, on a connection that a finder has used. */
struct lru *claim_finder_statements(const struct query_conn *c);

/* These enclose a transaction's write on c, whose guard is armed. A read may run after both. The result is valid
 * until the finder's next use. may_go_slow: the finder may stop the guard, to get more time on a slow-query thread. */
void claim_finder_begin_statement(struct claim_finder *f, struct query_conn *c, const struct query_statement *statement,
				  const struct statement *prepared, bool may_go_slow);
const struct claim_set *claim_finder_end_statement(struct claim_finder *f, bool has_failed);
/* Instead of both: reads of all rows of the tables that the text names, also through views. */
const struct claim_set *claim_finder_named_tables(struct claim_finder *f, struct query_conn *c, struct sql_lexer text);

/* A statement at READ COMMITTED has no intents, but gets locks for its written rows, and key checks. */
struct committed_statement {
	/* Given. */
	struct provisional_columns *provisional; /* of its transaction; the finder adds virtual tables */

	/* Found. */
	bool uses_provisional;
	bool has_inexact_reads; /* it is no lookup by a unique key, so it may read any row of its tables */
	bool has_unknown_reads; /* of tables whose changes have no claims */
	bool schema_has_or_fail;
	const struct claim_table *target; /* of an UPDATE or DELETE that can be restricted to keys; else NULL */
	bool finds_one_row;               /* of that table at most, by a unique key */
	bool may_skip_targets;            /* by IGNORE, so that it locks rows which it does not write */
	bool has_local_condition;         /* its WHERE depends only on the row that it tests */
	bool reads_other_rows;            /* than those that it writes, outside its WHERE */
	struct locked_values skipped;     /* of the rows that an upsert has locked, unless it has updated them all */
	/* The tables that its triggers may have read. The snapshot must be recent for them. */
	const struct claim_set *trigger_reads;
};

/* Replaces claim_finder_begin_statement(), and returns the reads that the probe has found. The caller may clear them. */
struct claim_set *claim_finder_begin_committed(struct claim_finder *f, struct query_conn *c,
					       const struct query_statement *statement,
					       const struct statement *prepared, struct committed_statement *committed);
/* Ends such a statement that has not run. It claims unknown duplicates only if their keys are unknown too. */
const struct claim_set *claim_finder_end_unexecuted(struct claim_finder *f);
/* All rows of the tables that this statement names. They are not among its claims. */
const struct claim_set *claim_finder_possible_reads(struct claim_finder *f);

/* These enclose any SQL on the writer's connection, and find only its writes. DDL claims everything. */
void claim_finder_begin_commit(struct claim_finder *f, struct query_conn *c);
void claim_finder_begin_unwatched(struct claim_finder *f, struct query_conn *c); /* instead; claims everything */
void claim_finder_allow_truncation(struct claim_finder *f); /* also in a trigger, which then claims everything */
const struct claim_set *claim_finder_end_commit(struct claim_finder *f);

#endif

/*
 * transaction_placement.c - spreads the idempotency records before DDL that may send a retry to other partitions.
 *
 * A name's placement is what a plan takes from it: a table's kind and key, or the text and triggers of a view of a
 * partitioned table. No retry can use a name that is gone, so only the DDL that reuses the name has something to do. A
 * rebuild usually keeps the placement.
 */
#include <string.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/sql/outline.h"
#include "common/sql/statement_kind.h"
#include "engine/query/conn.h"
#include "engine/query/ddl/schema_edit.h"
#include "partition/transaction/record_copies.h"
#include "partition/transaction/transaction_priv.h"

#define TIME_SHARE 4 /* the copies get this fraction of the request's time, and of query.turn_ms */

/* Each name with its placement, which is empty if only partition 1 is concerned. */
#define PLACEMENTS_SQL                                                                                                 \
	"SELECT lower(s.name), ifnull(t.kind, '') || CASE WHEN s.type = 'view' AND EXISTS (SELECT 1 FROM "             \
	"_grizzly_tables p WHERE p.key NOT NULL AND instr(lower(s.sql), lower(p.name))) THEN s.sql || ifnull((SELECT " \
	"group_concat(sql) FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = s.name COLLATE NOCASE), '') " \
	"WHEN t.key NOT NULL THEN (SELECT format('%Q %d %Q %Q %d', name, n, type, dflt_value, pk) FROM (SELECT *, "    \
	"sum(hidden = 0) OVER (ORDER BY cid) AS n FROM pragma_table_xinfo(s.name, 'main')) "                           \
	"WHERE name = t.key COLLATE NOCASE) ELSE '' END, s.type = 'view' FROM main.sqlite_schema s "                   \
	"LEFT JOIN _grizzly_tables t ON t.name = s.name WHERE s.type IN ('table', 'view') "
#define VACANT_NAMES_SQL                                                                                               \
	"UNION ALL SELECT lower(name), 'unknown', 0 FROM " FORMER_TABLES " WHERE lower(name) NOT IN "                  \
	"(SELECT lower(name) FROM main.sqlite_schema WHERE type IN ('table', 'view')) "
enum { PLACEMENT_NAME, PLACEMENT_TEXT, PLACEMENT_IS_VIEW };

/* Whether a partitioned or reference table has had the name. After an error the answer is yes. */
static bool takes_former_name(struct query_conn *c, const struct sql_outline *head)
{
	char *name = sql_token_name(head->verb == VERB_RENAME_TABLE ? &head->new_name : &head->name);
	struct query_error error = {0};
	const bool is_former =
	    name == NULL || schema_has(c, &error, "SELECT 1 FROM " FORMER_TABLES " WHERE name = %Q", name);

	sqlite3_free(name);
	return is_former || error.code != QUERY_OK;
}

/* This only saves the work of find_sources() for the commonest DDL. */
static bool may_change_placement(const struct group_txn *t, struct query_conn *c)
{
	bool has_freed_name = false;

	for (const struct log_entry *e = t->entries; e < t->entries + t->count; e++) {
		const char *sql = e->s.statement.sql, *end = sql + e->s.statement.sql_len;
		struct sql_outline head;
		bool is_ordinary;

		if (!e->needs_fork || e->is_control || sql_kind_of(sql, end) == SQL_INDEX)
			continue;
		head = sql_outline_head(sql, end);
		is_ordinary = catalog_is_ordinary_ddl(t->catalog, sql, end);
		if (head.verb == VERB_DROP_TABLE || head.verb == VERB_DROP_OTHER)
			has_freed_name |= !is_ordinary;
		else if (!is_ordinary && (head.verb == VERB_ALTER_OTHER || head.verb == VERB_RENAME_TABLE))
			return true;
		else if (head.verb >= VERB_CREATE_TABLE && (has_freed_name || takes_former_name(c, &head)))
			return true;
	}
	return false;
}

/* A name that is new to a table may have been that of an ordinary one, whose records are in partition 1. */
static struct partition_set compare_placements(struct query_conn *before, struct query_conn *after,
					       struct partition_set all)
{
	struct sql_cursor old = conn_open_cursor(before, "%s", PLACEMENTS_SQL VACANT_NAMES_SQL "ORDER BY 1");
	struct sql_cursor new = conn_open_cursor(after, "%s", PLACEMENTS_SQL "ORDER BY 1");
	struct partition_set sources = {0};
	struct query_error error = {0};

	for (bool has_old = sql_next(&old); sql_next(&new);) {
		const char *name = sql_text(&new, PLACEMENT_NAME), *placement = sql_text(&new, PLACEMENT_TEXT);
		const char *old_placement = "";

		while (has_old && strcmp(sql_text(&old, PLACEMENT_NAME), name) < 0)
			has_old = sql_next(&old);
		if (has_old && strcmp(sql_text(&old, PLACEMENT_NAME), name) == 0)
			old_placement = sql_text(&old, PLACEMENT_TEXT);
		else if (sql_int(&new, PLACEMENT_IS_VIEW))
			continue;
		if (strcmp(old_placement, placement) != 0)
			sources = partition_set_union(sources, old_placement[0] != '\0' ? all : partition_set_of(1));
	}
	conn_close_cursor(before, &old, &error);
	conn_close_cursor(after, &new, &error);
	if (error.code == QUERY_OK)
		return sources;
	log_warn("cannot tell whether DDL changes the partitions of a table: %s", error.message);
	return all;
}

/* The partitions whose records a retry may miss. If the fork fails, the partitions report their own error. */
static struct partition_set find_sources(struct group_txn *t, struct planner *own)
{
	struct planner *fork;

	if (txn_planner_at(t, own, t->count, &fork) != QUERY_OK) {
		t->applied = SIZE_MAX; /* The next use makes a new fork. */
		t->op.error = (struct query_error){.statement = -1};
		return t->catalog->members;
	}
	if (fork == own)
		return (struct partition_set){0};
	return compare_placements(planner_conn(own), planner_conn(fork), t->catalog->members);
}

/* The DDL matters more than the copies. So it goes on without them, and keeps most of its time: a writer that has
 * waited for query.turn_ms would abort it. */
static enum txn_need spread_records(struct group_txn *t, struct partition_set sources)
{
	const uint64_t now_ms = clock_mono_ms(), left_ms = MAX(t->op.call->deadline_ms, now_ms) - now_ms;
	const uint64_t turn_ms = t->frontend->options.config->query.turn_ms;
	struct group_io *io = group_io_create(t->frontend, NULL);

	if (io == NULL)
		return txn_fail_for_memory(t);
	io->deadline_ms = now_ms + MIN(left_ms, turn_ms) / TIME_SHARE;
	if (record_copies_spread(io, t->catalog, sources) != QUERY_OK)
		log_warn("partition: a write that is retried after this DDL may run again, because not all idempotency "
			 "records were copied: %s",
			 io->error.message);
	group_io_free(io);
	return TXN_NEEDS_NOTHING;
}

/* If the DDL has its locks, no record can follow the copies. A request may take them only in its commit, and an `open`
 * before that would run all its statements once more. */
enum txn_need txn_guard_retries(struct group_txn *t, struct planner *own)
{
	struct partition_set sources;

	if (!txn_commits(t) || !t->claims.changes_schema || !catalog_has_others(t->catalog))
		return TXN_NEEDS_NOTHING;
	if (!may_change_placement(t, planner_conn(own)))
		return TXN_NEEDS_NOTHING;
	if (t->state != ROUTER_PLANNING_SLOWLY)
		return TXN_NEEDS_THREAD;
	sources = find_sources(t, own);
	return partition_set_count(sources) > 0 ? spread_records(t, sources) : TXN_NEEDS_NOTHING;
}

/*
 * transaction_placement.c - spreads the idempotency records before DDL that may send a retry to other partitions.
 *
 * A name's placement is what a plan takes from it: a table's kind and key, or the text and triggers of a view that may
 * read a partitioned table. No retry can use a table that is gone, so only the DDL that reuses its name has something
 * to do. Nothing remembers the names of views, so their DROP counts too. A rebuild usually keeps the placement.
 */
#include <string.h>

#include "common/base/log.h"
#include "common/sql/outline.h"
#include "common/sql/statement_kind.h"
#include "engine/query/conn.h"
#include "engine/query/ddl/schema_edit.h"
#include "partition/transaction/record_copies.h"
#include "partition/transaction/transaction_priv.h"

/* Each name with its placement, which is empty if only partition 1 is concerned. */
#define PLACEMENTS_SQL                                                                                                 \
	"SELECT lower(s.name), ifnull(t.kind, '') || CASE WHEN s.type = 'view' AND EXISTS (SELECT 1 FROM "             \
	"_grizzly_tables p WHERE p.key NOT NULL AND (instr(lower(s.sql), lower(p.name)) OR EXISTS (SELECT 1 FROM "     \
	"main.sqlite_schema v WHERE v.type = 'view' AND v.name <> s.name AND instr(lower(s.sql), lower(v.name))))) "   \
	"THEN s.sql || ifnull((SELECT "                                                                                \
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
		if (head.verb == VERB_DROP_TABLE)
			has_freed_name |= !is_ordinary;
		else if (!is_ordinary && head.verb >= VERB_ALTER_OTHER && head.verb != VERB_CREATE_TABLE)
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

	for (bool has_old = sql_next(&old), has_new = sql_next(&new); has_old || has_new;) {
		const int order = !has_old   ? 1
				  : !has_new ? -1
					     : strcmp(sql_text(&old, PLACEMENT_NAME), sql_text(&new, PLACEMENT_NAME));
		const char *was = order <= 0 ? sql_text(&old, PLACEMENT_TEXT) : "";
		const char *is = order >= 0 ? sql_text(&new, PLACEMENT_TEXT) : "";

		if (strcmp(was, is) != 0 && (order >= 0 || sql_int(&old, PLACEMENT_IS_VIEW)))
			sources = partition_set_union(sources, was[0] != '\0' ? all : partition_set_of(1));
		has_old = order <= 0 ? sql_next(&old) : has_old;
		has_new = order >= 0 ? sql_next(&new) : has_new;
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

static bool spread_records(struct group_txn *t, struct partition_set sources)
{
	struct group_io *io = group_io_create(t->frontend, NULL);
	bool has_spread;

	if (io == NULL)
		return query_error_set_memory(&t->op.error) == QUERY_OK;
	io->deadline_ms = t->op.call->deadline_ms;
	has_spread = record_copies_spread(io, t->catalog, sources) == QUERY_OK;
	if (!has_spread)
		query_error_set(&t->op.error, io->error.code,
				"this DDL must first copy the idempotency records between the partitions, and goes on "
				"with that if you repeat it: %s",
				io->error.message);
	group_io_free(io);
	return has_spread;
}

/* No record can follow the copies once the DDL has its locks. A request that has none yet copies most records before
 * it takes them, and comes here again. */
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
	if (partition_set_count(sources) == 0)
		return TXN_NEEDS_NOTHING;
	if (!spread_records(t, sources))
		return TXN_NEEDS_TO_FAIL;
	if (t->commit.is_lockless || partition_set_count(t->locked) == partition_set_count(t->parts))
		return TXN_NEEDS_NOTHING;
	return t->mode == GROUP_ON_WRITERS ? TXN_NEEDS_BARE_OPEN : TXN_NEEDS_OPEN;
}

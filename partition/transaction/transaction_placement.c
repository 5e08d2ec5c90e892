/*
 * transaction_placement.c - spreads the idempotency records before DDL that may send a retry to other partitions.
 *
 * A name's placement is what a plan takes from it: a table's kind and key, or a view's text and triggers. A name that
 * is dropped loses its placement, so the DDL that reuses it has nothing to do. A rebuild usually keeps it.
 */
#include <string.h>

#include "common/base/log.h"
#include "common/sql/outline.h"
#include "common/sql/statement_kind.h"
#include "engine/query/conn.h"
#include "partition/transaction/record_copies.h"
#include "partition/transaction/transaction_priv.h"

#define PLACEMENTS_SQL                                                                                                 \
	"SELECT format('%Q %Q %Q', lower(s.name), t.kind, CASE WHEN s.type = 'view' THEN s.sql || ifnull((SELECT "     \
	"group_concat(sql) FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = s.name COLLATE NOCASE), '') " \
	"WHEN t.key NOT NULL THEN (SELECT format('%Q %d %Q %Q %d', name, n, type, dflt_value, pk) FROM (SELECT *, "    \
	"sum(hidden = 0) OVER (ORDER BY cid) AS n FROM pragma_table_xinfo(s.name, 'main')) "                           \
	"WHERE name = t.key COLLATE NOCASE) END) FROM main.sqlite_schema s "                                           \
	"LEFT JOIN _grizzly_tables t ON t.name = s.name "                                                              \
	"WHERE s.type IN ('table', 'view') AND s.name NOT GLOB '_grizzly_*' AND s.name NOT GLOB 'sqlite_*' ORDER BY 1"

/* This only saves the work of keeps_placements() for the commonest DDL. */
static bool may_change_placement(const struct group_txn *t, const struct log_entry *e)
{
	const char *sql = e->s.statement.sql, *end = sql + e->s.statement.sql_len;
	enum sql_verb verb;

	if (!e->needs_fork || e->is_control || sql_kind_of(sql, end) == SQL_INDEX)
		return false;
	verb = sql_outline_head(sql, end).verb;
	return verb == VERB_DROP_TABLE || verb == VERB_RENAME_TABLE || !catalog_is_ordinary_ddl(t->catalog, sql, end);
}

static bool has_all_placements(struct query_conn *before, struct query_conn *after)
{
	struct sql_cursor old = conn_open_cursor(before, "%s", PLACEMENTS_SQL);
	struct sql_cursor new = conn_open_cursor(after, "%s", PLACEMENTS_SQL);
	struct query_error error = {0};
	bool has_all = true;

	while (has_all && sql_next(&old))
		while ((has_all = sql_next(&new)) && strcmp(sql_text(&old, 0), sql_text(&new, 0)) != 0)
			continue;
	conn_close_cursor(before, &old, &error);
	conn_close_cursor(after, &new, &error);
	if (error.code != QUERY_OK)
		log_warn("cannot tell whether DDL changes the partitions of a table: %s", error.message);
	return has_all && error.code == QUERY_OK;
}

/* If the DDL fails on the fork, the answer is no, and the partitions report their own error. */
static bool keeps_placements(struct group_txn *t, struct planner *own)
{
	struct planner *fork;

	if (txn_planner_at(t, own, t->count, &fork) == QUERY_OK)
		return fork == own || has_all_placements(planner_conn(own), planner_conn(fork));
	t->applied = SIZE_MAX; /* The next use makes a new fork. */
	t->op.error = (struct query_error){.statement = -1};
	return false;
}

static enum txn_need spread_records(struct group_txn *t)
{
	struct group_io *io = group_io_create(t->frontend, NULL);
	enum query_code code;

	if (io == NULL)
		return txn_fail_for_memory(t);
	io->deadline_ms = t->op.call->deadline_ms;
	if ((code = record_copies_spread(io, t->catalog)) != QUERY_OK)
		t->op.error = io->error;
	group_io_free(io);
	return code == QUERY_OK ? TXN_NEEDS_NOTHING : TXN_NEEDS_TO_FAIL;
}

/* No record can follow the copies, because an attempt that has lost a lock cannot commit. */
enum txn_need txn_guard_retries(struct group_txn *t, struct planner *own)
{
	const bool is_slow = t->state == ROUTER_PLANNING_SLOWLY;

	if (!txn_commits(t) || !t->claims.changes_schema || !catalog_has_others(t->catalog))
		return TXN_NEEDS_NOTHING;
	if (t->op.records == RECORDS_UNKNOWN) {
		size_t i = 0;

		while (i < t->count && !may_change_placement(t, &t->entries[i]))
			i++;
		if (i < t->count && !is_slow)
			return TXN_NEEDS_THREAD;
		t->op.records = i == t->count || keeps_placements(t, own) ? RECORDS_IN_PLACE : RECORDS_TO_SPREAD;
		/* If possible, most records are copied before clients have to wait for the locks. */
		if (t->op.records == RECORDS_TO_SPREAD && partition_set_count(t->commit.held) == 0 &&
		    spread_records(t) != TXN_NEEDS_NOTHING)
			return TXN_NEEDS_TO_FAIL;
	}
	if (t->op.records == RECORDS_IN_PLACE)
		return TXN_NEEDS_NOTHING;
	if (partition_set_count(t->locked) < partition_set_count(t->parts))
		return TXN_NEEDS_OPEN;
	if (!is_slow)
		return TXN_NEEDS_THREAD;
	t->op.records = RECORDS_IN_PLACE;
	return spread_records(t);
}

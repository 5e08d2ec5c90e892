/* plan_locks.c - see planner.h: plans a statement with FOR UPDATE, which SQLite sees without its clauses. */
#include "partition/plan/planner.h"

#include "common/sql/lock_clause.h"
#include "common/sql/result_names.h"
#include "engine/probe/parameters.h"
#include "engine/query/partition_rules/group.h"

bool plan_locks_read(struct statement_plan *plan, bool wants_advisory)
{
	struct plan_locks *locks = &plan->locks;
	const char *sql = plan->statement.sql, *end = sql + plan->statement.sql_len;
	struct lock_clauses clauses;

	locks->sql = sql;
	if (!sql_find_lock_clauses(&clauses, sql, end)) {
		locks->are_wanted = locks->are_advisory = wants_advisory;
		return true;
	}
	locks->are_wanted = true;
	locks->no_wait = lock_clauses_find(&clauses, LOCK_NOWAIT) != NULL;
	locks->skips = lock_clauses_find(&clauses, LOCK_SKIP) != NULL;
	sql_put_without_locks(&locks->plain, sql, end);
	plan->statement.sql = (const char *)locks->plain.data;
	return !locks->plain.failed;
}

static bool has_reference_tables(const struct catalog *catalog)
{
	for (size_t i = 0; i < catalog->table_count; i++)
		if (catalog->tables[i].kind == TABLE_COPIED)
			return true;
	return false;
}

static bool is_local(const struct planner *p, const struct statement_plan *plan, struct query_error *error)
{
	if (plan->action != PLAN_ONE)
		return false;
	return partition_set_has(plan->partitions, REFERENCE_LOCK_PARTITION) || !has_reference_tables(p->catalog) ||
	       group_find_kinds(p->conn, plan->statement.sql, error).named[TABLE_COPIED][0] == '\0';
}

enum query_code plan_locks_place(struct planner *p, struct statement_plan *plan, sqlite3_stmt *stmt,
				 struct query_error *error)
{
	struct plan_locks *locks = &plan->locks;

	error->code = QUERY_OK;
	if (sqlite3_stmt_isexplain(stmt) != 0) {
		locks->are_wanted = false;
		return QUERY_OK;
	}
	if (plan->action == PLAN_ANYWHERE) {
		plan->action = PLAN_ONE;
		plan->partitions = partition_set_of(REFERENCE_LOCK_PARTITION);
	}
	locks->are_local = is_local(p, plan, error);
	if (locks->are_local || error->code != QUERY_OK)
		return error->code;
	sql_put_with_result_names(&locks->spelled, (struct sql_lexer){locks->sql, locks->sql + strlen(locks->sql)});
	if (locks->are_advisory && !locks->spelled.failed)
		locks->are_wanted = sql_spell_advisory_locks(&locks->spelled, plan->target != NULL);
	if (locks->spelled.failed)
		return query_error_set_memory(error);
	parameters_number(&locks->numbered, stmt, (const char *)locks->spelled.data, locks->spelled.len);
	if (locks->numbered.failed)
		return query_error_set_memory(error);
	locks->numbered.len--; /* the NUL */
	return QUERY_OK;
}

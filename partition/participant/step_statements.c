/* step_statements.c - see step_statements.h. */
#include "partition/participant/step_statements.h"

#include <assert.h>

#include "common/sql/lock_clause.h"
#include "common/sql/statement_kind.h"
#include "engine/query/feed/capture.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/typed_rows.h"
#include "engine/transaction/lock_replay.h"
#include "engine/transaction/row_locks.h"

/* ---- the node's own statements */

static int step_trusted(struct query_conn *c, sqlite3_stmt *stmt)
{
	int rc = sqlite3_step(stmt);

	return c->capture != NULL ? capture_after_step(c, rc) : rc;
}

/* Returns SQLITE_DONE, or the error. */
static int run_prepared(struct query_conn *c, sqlite3_stmt *stmt, const struct query_statement *s, struct buf *rows)
{
	size_t columns = (size_t)sqlite3_column_count(stmt), count = 0;
	int rc = SQLITE_OK;

	for (int i = 0; i < sqlite3_bind_parameter_count(stmt) && (size_t)i < s->param_count && rc == SQLITE_OK; i++)
		rc = bind_value(stmt, i + 1, &s->params[i].value);
	if (rc != SQLITE_OK)
		return rc;
	if (columns > 0 && !typed_rows_put_columns(rows, stmt, false))
		return SQLITE_NOMEM;
	for (; (rc = step_trusted(c, stmt)) == SQLITE_ROW; count++)
		if (columns > 0 && (rc = typed_rows_put_row(rows, stmt, columns)) != SQLITE_OK)
			return rc;
	if (columns > 0)
		typed_rows_put_result_end(rows, count);
	return rc;
}

static enum statements_end run_trusted(struct query_conn *c, const struct query_statement *s, struct buf *rows,
				       struct query_error *error)
{
	static const char import[] = CATALOG_IMPORT_SQL ", revision = revision + 1";
	const bool is_import = strcmp(s->sql, CATALOG_IMPORT_SQL) == 0;
	const char *sql = is_import ? import : s->sql, *end = sql + (is_import ? strlen(import) : s->sql_len);
	int rc = SQLITE_OK;

	group_trust(c, true);
	while ((sql = sql_skip_blank(sql, end)) < end && (rc == SQLITE_OK || rc == SQLITE_DONE)) {
		enum sql_kind kind = sql_kind_of(sql, end);
		sqlite3_stmt *stmt = NULL;

		if (kind == SQL_PRAGMA || kind > SQL_ALTER) { /* such as COMMIT or ATTACH */
			query_error_set(error, QUERY_FORBIDDEN, "a step may only read and change tables");
			rc = SQLITE_AUTH;
			break;
		}
		authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
		rc = sqlite3_prepare_v2(c->db, sql, -1, &stmt, &sql);
		if (stmt != NULL)
			rc = run_prepared(c, stmt, s, rows);
		if (rc != SQLITE_OK && rc != SQLITE_DONE)
			conn_error(c, rc, error);
		sqlite3_finalize(stmt); /* repeats the step's error */
	}
	c->authorizer.phase = AUTHORIZER_STEP;
	group_trust(c, false);
	if (rc == SQLITE_OK || rc == SQLITE_DONE)
		return STATEMENTS_DONE;
	return execution_code_of(error->code) != NULL ? STATEMENTS_FAILED : STATEMENTS_STOPPED;
}

/* ---- the client's statements */

static struct claim_finder *finder_for(const struct step_claims *claims, const struct query_statement *s)
{
	enum sql_kind kind;

	if (claims->finder == NULL)
		return NULL;
	kind = sql_kind_of(s->sql, s->sql + s->sql_len);
	if (!statement_has_claims(s, kind) || (claims->only_of_writes && (kind == SQL_READ || kind == SQL_PRAGMA)))
		return NULL;
	return claims->finder;
}

static void apply_receipt(struct lock_search *search, struct query_conn *c, const struct step_replay *replay)
{
	struct lock_receipt old;
	const bool is_valid = replay_value_read_receipt(replay->receipt, &old, &search->old_picks);

	lock_replay_apply(search, c, is_valid ? &old : NULL);
}

static enum execution_end give_receipt(struct step_claims *claims, const struct lock_search *search,
				       struct query_error *error)
{
	buf_clear(&claims->receipt);
	replay_value_put_receipt(&claims->receipt, &claims->claimant->receipt, &search->picks);
	claims->claimant->may_be_replayed = claimant_has_locked(claims->claimant);
	if (!claims->receipt.failed)
		return EXECUTION_DONE;
	query_error_set_memory(error);
	return EXECUTION_FATAL;
}

static enum execution_end run_with_locks(const struct executor *on, struct execution *x, const struct step *step,
					 const struct step_statement *s, struct step_claims *claims)
{
	struct statement_locks locks = {.search = {.statement = &s->statement,
						   .finder = claims->lock_finder,
						   .claimant = claims->claimant,
						   .is_advisory = s->locks_advisory,
						   .has_old_snapshot = !step->starts_over}};
	enum execution_end end;

	sql_put_without_locks(&locks.plain, s->statement.sql, s->statement.sql + s->statement.sql_len);
	locks.only_probes = s->only_probes;
	if (step->replay.flags & REPLAY_FLAG_HAD_LOCKS)
		apply_receipt(&locks.search, on->conn, &step->replay);
	x->locks = &locks;
	end = execution_run(on, x);
	if (end == EXECUTION_DONE && step->replay.flags & REPLAY_FLAG_WANTED)
		end = give_receipt(claims, &locks.search, x->error);
	x->locks = NULL;
	x->statement = &s->statement;
	buf_fini(&claims->restricted);
	claims->restricted = locks.search.restricted;
	locks.search.restricted = (struct buf){0};
	row_locks_end(&locks);
	return end;
}

static enum execution_end run_with_claims(const struct executor *on, struct execution *x, const struct step *step,
					  const struct step_statement *s, struct step_claims *claims)
{
	x->claimant = claims->claimant;
	if (s->wants_result || (s->index >= claims->next_index && !claims->only_of_writes))
		x->finder = finder_for(claims, &s->statement);
	if (x->finder != NULL) {
		claims->count++;
		claims->last_index = s->index;
		claims->claimant->serves_replay = s->shown != 0 || step->replay.flags & REPLAY_FLAG_IS_REPLAY;
	}
	if (claims->claimant != NULL && step_statement_locks(s))
		return run_with_locks(on, x, step, s, claims);
	return execution_run(on, x);
}

/* A statement that has yet to reserve its rowids can have them only from the client's replay value. */
static void set_up_for_client(struct random_tape *random, const struct step_replay *replay)
{
	random->is_for_client = true;
	random->has_old_rowids = random->first_rowid != 0;
	random->is_under_lock = replay->flags & REPLAY_FLAG_UNDER_LOCK;
	random->old_term = replay->rowid_term;
}

/* The scheduler cannot watch a statement without claims, or one under key locks, which may have been lost. Its reads are
 * known only by their tables. The rows of a repeated SELECT are compared anyway. */
static bool may_see_higher_key(const struct step *step, const struct step_statement *s, const struct execution *x,
			       const struct step_claims *claims)
{
	if (s->index < claims->watched_end || (x->finder != NULL && step->flags & STEP_FLAG_LOCKLESS))
		return false;
	return (x->selected_tables & claims->higher_tables) != 0 && (x->has_effect || s->wants_result);
}

/* rows is NULL in a replay. */
static enum statements_end run_clients(struct query_conn *c, const struct step *step, const struct step_statement *s,
				       struct step_claims *claims, struct step_result *result, struct buf *rows,
				       struct query_error *error)
{
	const struct executor on = {.conn = c,
				    .role = step->role,
				    .pace = rows != NULL ? c->write_pace : QUERY_PROVEN,
				    .may_write = true,
				    .may_spend = true,
				    .unit = UNIT_MESSAGE};
	/* Under key locks, an INSERT only avoids the rowids that others have reserved when it first runs. */
	const bool reserves = claims->rowids != NULL && step->flags & STEP_FLAG_LOCKLESS;
	const bool uses_counters = s->may_reserve && (reserves || s->wants_result || s->first_rowid != 0);
	/* A `prepare` is replayed from its own message, which could not hold new rowids. */
	struct random_tape random = {.is_seeded = true,
				     .lacks_cipher = (step->flags & step_cipher_flag(step->kind)) == 0,
				     .seed = {s->seed, s->time_us},
				     .reserves = reserves && s->may_reserve && s->wants_result &&
						 step->kind != STEP_KIND_PREPARE,
				     .first_rowid = s->first_rowid,
				     .holds = uses_counters ? claims->rowids : NULL};
	struct execution x = {.statement = &s->statement,
			      .wants_rows = rows != NULL,
			      .rows = s->wants_result ? rows : NULL,
			      .qualifies_columns = step->qualifies_columns,
			      .is_logged = true,
			      .random = &random,
			      .time_us = s->time_us,
			      .leaves_key_gap = reserves,
			      .error = error};
	enum execution_end end;
	bool is_same;

	counters_set(&c->counters, &(struct counter_values){s->last_rowid, s->changes, s->total_changes});
	if (s->wants_result && step->replay.flags & REPLAY_FLAG_WANTED)
		set_up_for_client(&random, &step->replay);
	end = run_with_claims(&on, &x, step, s, claims);
	claims->uses_values |= random.is_for_client && x.needs_replay_value;
	if (random.term != 0)
		claims->rowid_term = random.term;
	result->writes = x.has_effect;
	result->shown = x.shown;
	result->first_rowid = random.first_rowid;
	result->changes = x.counters.changes;
	result->total_changes = x.counters.total_changes;
	result->last_rowid = x.counters.last_rowid;
	result->inserts_zero = x.counters.has_inserted && result->last_rowid == 0;
	if (end != EXECUTION_DONE && end != EXECUTION_FAILED)
		return end == EXECUTION_WAITS ? STATEMENTS_WAIT : STATEMENTS_STOPPED;
	if (end == EXECUTION_FAILED && rows != NULL)
		buf_clear(rows);
	if (!conn_in_transaction(c)) /* OR ROLLBACK */
		return STATEMENTS_FAILED;
	is_same = (s->shown == 0 || s->shown == x.shown) && !may_see_higher_key(step, s, &x, claims);
	claims->higher_tables |= random.has_higher_row ? x.filled_table : 0;
	if (rows != NULL && (!is_same || (s->must_fail && end == EXECUTION_DONE))) {
		query_error_set(error, QUERY_CONFLICT, "the result of an earlier statement has changed");
		return STATEMENTS_CHANGED;
	}
	return end == EXECUTION_DONE || s->must_fail ? STATEMENTS_DONE : STATEMENTS_FAILED;
}

/* A function of an extension may write even in a SELECT. */
static bool only_reads(const struct query_conn *c, const struct query_statement *s)
{
	return c->options.extensions == NULL && sql_kind_of(s->sql, s->sql + s->sql_len) == SQL_READ;
}

static enum statements_end check_size(const struct query_conn *c, const struct buf *results, struct query_error *error)
{
	if (results->failed)
		query_error_set(error, QUERY_INTERNAL, "out of memory");
	else if (results->len > c->options.result_bytes_max)
		query_error_set(error, QUERY_TOO_LARGE,
				"the answer is larger than %zu bytes, the most a request that writes may return",
				c->options.result_bytes_max);
	else
		return STATEMENTS_DONE;
	return STATEMENTS_STOPPED;
}

enum statements_end step_statements_run(struct query_conn *c, const struct step *step, struct step_claims *claims,
					struct buf *results, struct query_error *error)
{
	enum statements_end end = STATEMENTS_DONE;
	struct buf rows = {0};

	assert(c->guard.armed);
	if (c->capture != NULL)
		capture_begin_part(c, step);
	for (size_t i = 0; i < step->statement_count && end == STATEMENTS_DONE; i++) {
		const struct step_statement *s = &step->statements[i];
		struct step_result result = {.index = s->index, .piece = s->piece, .is_everywhere = s->is_everywhere};

		buf_clear(&rows);
		if (c->capture != NULL)
			capture_begin_statement(c, s);
		if (s->is_trusted)
			end = run_trusted(c, &s->statement, &rows, error);
		else if (results != NULL || !only_reads(c, &s->statement))
			end = run_clients(c, step, s, claims, &result, results != NULL ? &rows : NULL, error);
		if (results != NULL && (end == STATEMENTS_FAILED || (end == STATEMENTS_DONE && s->wants_result))) {
			result.rows = rows.data;
			result.rows_len = rows.len;
			step_result_encode(results, &result);
			results->failed |= rows.failed;
			if (check_size(c, results, error) != STATEMENTS_DONE)
				end = STATEMENTS_STOPPED;
		}
		if (end == STATEMENTS_FAILED || end == STATEMENTS_CHANGED)
			error->statement = (int)s->index;
	}
	buf_fini(&rows);
	return end;
}

enum statements_end step_statements_query(struct query_conn *c, const struct query_request *query, uint64_t time_us,
					  struct step_claims *claims, struct buf *out, struct query_error *error)
{
	const struct executor on = {.conn = c, .role = AUTH_READ, .pace = c->write_pace, .may_spend = true};

	typed_rows_put_magic(out);
	for (size_t i = 0; i < query->statement_count; i++) {
		struct execution x = {.statement = &query->statements[i],
				      .wants_rows = true,
				      .rows = out,
				      .time_us = time_us,
				      .finder = finder_for(claims, &query->statements[i]),
				      .claimant = claims->claimant,
				      .error = error};
		enum execution_end end = execution_run(&on, &x);

		if (end == EXECUTION_WRITES)
			query_error_set(error, QUERY_FORBIDDEN,
					"a function of an extension cannot write in a read of several partitions");
		if (end != EXECUTION_DONE)
			return end == EXECUTION_WAITS ? STATEMENTS_WAIT : STATEMENTS_STOPPED;
	}
	typed_rows_put_end(out, query->statement_count, 0);
	return check_size(c, out, error);
}

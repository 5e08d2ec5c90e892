/*
 * plan.c - see plan.h.
 *
 * Commits are counted twice. The node cannot see stored SQL, so its count is cautious, and decides whether it takes a
 * key. The proxy's count has the stored texts, and decides whether the request may be repeated or replayed.
 */
#include "proxy/rules/plan.h"

#include <string.h>

#include "common/sql/lock_clause.h"
#include "engine/transaction/effects.h"

static bool has_kind(const struct pipeline_step *step, enum sql_kind kind)
{
	return step->kind != STEP_SEQUENCE && !step->has_sql_id && step->text.kind == kind;
}

/* Whether the step runs SQL that may change or commit something. */
static bool has_effect(const struct pipeline_step *step)
{
	return step_executes(step) && !has_kind(step, SQL_READ) && !has_kind(step, SQL_ROLLBACK);
}

static bool is_control(const struct pipeline_step *step)
{
	return has_kind(step, step->text.kind) && sql_is_control(step->text.kind);
}

static void resolve_stored_sql(struct pipeline *p, struct journal *j)
{
	stored_sql_apply(&j->stored, p);
	for (size_t i = 0; i < p->step_count; i++) {
		struct pipeline_step *step = &p->steps[i];

		if (step->kind == STEP_STORE_SQL) /* Its text has an effect only in the steps that run it. */
			step->text.kind = SQL_READ;
		else if (step_executes(step) && step->refusal == NULL)
			step->has_sql_id = false;
	}
}

/* After a step has asked for autocommit mode, statements run even if an error has ended the transaction. */
static bool may_write_after_abort(const struct pipeline *p)
{
	bool has_asked = false;

	for (size_t i = 0; i < p->step_count; i++) {
		has_asked |= pipeline_step_asks_autocommit(p, i);
		if (has_asked && has_effect(&p->steps[i]) && !pipeline_step_needs_transaction(p, i))
			return true;
	}
	return false;
}

/* With a dead baton, only the statements after a ROLLBACK or a BEGIN can run. */
static bool runs_without_stream(const struct pipeline *p, const struct baton *baton)
{
	const bool is_unsure = baton_has_transaction(baton) && !health_is_surely_lost(baton->state.health);
	bool is_free = !baton_is_live(baton) || is_unsure;

	for (size_t i = 0; i < p->step_count; i++) {
		const struct pipeline_step *step = &p->steps[i];

		if (!step_executes(step))
			continue;
		is_free |= step->kind == STEP_SEQUENCE || step->has_sql_id || step->text.kind == SQL_ROLLBACK;
		if (is_free && has_effect(step))
			return true;
	}
	return false;
}

/* Every way to create a temporary object has CREATE TEMP, CREATE TEMPORARY or the schema temp, or needs an earlier one. */
static bool names_temporary(const char *sql)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	struct sql_token t;

	while (sql_token_next(&l, &t)) {
		if (sql_token_is_word(&t, "CREATE") && (sql_comes_next(l, "TEMP") || sql_comes_next(l, "TEMPORARY")))
			return true;
		if (sql_token_is_named(&t, "temp") && sql_take_mark(&l, '.'))
			return true;
	}
	return false;
}

static bool may_create_temporary(const struct pipeline_step *step)
{
	if (step->has_sql_id)
		return true;
	return (step->kind == STEP_SEQUENCE || sql_may_change_schema(step->text.kind)) &&
	       names_temporary(step->statement.sql);
}

/* At READ COMMITTED, each write locks its rows. */
static bool script_may_lock(const struct pipeline_step *step, enum url_path path)
{
	const char *sql = step->statement.sql;

	return step->has_sql_id || sql_may_have_lock_clause(sql, sql + strlen(sql)) ||
	       (path == URL_READ_COMMITTED && script_effect_of(sql, strlen(sql)) != SCRIPT_READS);
}

/* Whether the step is a read whose rows the program wants, unlike a driver's test for autocommit mode. */
static bool is_query(const struct pipeline *p, size_t index)
{
	return step_executes(&p->steps[index]) && has_kind(&p->steps[index], SQL_READ) &&
	       !pipeline_step_asks_autocommit(p, index);
}

/* An idempotency record limits the response before the commit, but a query after it may return any number of rows. */
static bool ends_with_query(const struct pipeline *p)
{
	for (size_t i = p->step_count; i > 0 && !has_effect(&p->steps[i - 1]); i--)
		if (is_query(p, i - 1))
			return true;
	return false;
}

static bool may_return_rows(const struct pipeline *p)
{
	for (size_t i = 0; i < p->step_count; i++)
		if (is_query(p, i) ||
		    (p->steps[i].kind != STEP_SEQUENCE && has_effect(&p->steps[i]) && !is_control(&p->steps[i])))
			return true;
	return false;
}

static bool is_lone_commit(const struct pipeline *p)
{
	return pipeline_ends_transaction(p) && !pipeline_only_ends(p) && !may_return_rows(p);
}

static enum key_source choose_key(const struct plan *plan, const struct pipeline *p, const struct baton *baton,
				  const struct journal *j, size_t nodes_count)
{
	/* This may be a second copy, and a new key would "prove" that the first has not committed. */
	if (baton_has_transaction(baton) && !plan->is_known)
		return KEY_NONE;
	if (!plan->may_commit)
		return plan->is_in_transaction && nodes_count == 0 && is_lone_commit(p) ? KEY_OF_READS : KEY_NONE;
	if (nodes_count > 1 || (pipeline_is_cursor(p) && ends_with_query(p)))
		return KEY_NONE;
	/* A response that is too large for the record would cost the stream, and only a replay brings it back. */
	return baton->id == NULL || j->can_replay || !may_return_rows(p) ? KEY_OF_PROXY : KEY_NONE;
}

static void read_steps(struct plan *plan, const struct pipeline *p, struct journal *j)
{
	for (size_t i = 0; i < p->step_count; i++) {
		const struct pipeline_step *step = &p->steps[i];

		plan->changes_stored_sql |= step->kind == STEP_STORE_SQL || step->kind == STEP_CLOSE_SQL;
		if (!step_executes(step))
			continue;
		plan->has_statements = true;
		plan->is_federated |= step->text.is_federated || step->text.has_quoted_ref || step->has_sql_id;
		plan->may_begin |=
		    step->kind == STEP_SEQUENCE || step->text.kind == SQL_BEGIN || step->text.kind == SQL_SAVEPOINT;
		plan->hides_locks |= step->kind == STEP_SEQUENCE && script_may_lock(step, j->prefix);
		j->may_have_temporaries |= may_create_temporary(step);
	}
	if (plan->may_begin && pipeline_ends_transaction(p))
		plan->may_begin = pipeline_leaves_work_open(p);
	plan->may_begin &= !plan->is_in_transaction;
}

/* Like the node, it assumes that a COMMIT with a dead baton may ask for the outcome of an earlier copy. Outside a
 * transaction, a keyed request begins on the writer, where even a COMMIT without writes uses the key up. */
static size_t count_like_node(const struct pipeline *p, const struct baton *baton)
{
	struct baton assumed = *baton;
	size_t count;

	assumed.has_written |= !baton_is_live(baton) || !baton_has_transaction(baton);
	count = pipeline_commit_count(p, &assumed);
	return count == 0 && pipeline_may_commit(p, &assumed) ? 1 : count;
}

struct plan plan_request(struct pipeline *p, const struct baton *baton, struct journal *j, bool is_known,
			 bool has_clients_key)
{
	const size_t nodes_count = count_like_node(p, baton);
	struct plan plan = {.is_known = is_known,
			    .is_in_transaction = baton_is_live(baton) && baton_has_transaction(baton)};
	struct baton resolved = *baton;

	if (j->knows_stored_sql) {
		resolve_stored_sql(p, j);
		resolved.hides_commit &= baton_has_transaction(baton) && !j->began_with_begin;
	}
	if (p->wants_replay_values || p->is_replay) /* The client replays by itself. */
		j->can_replay = false;
	read_steps(&plan, p, j);
	plan.may_commit = nodes_count > 0 && (pipeline_asks_commit(p, &resolved) ||
					      (may_write_after_abort(p) && pipeline_may_commit(p, &resolved)));
	/* The refusal ends a kept stream, so that needs a replay. */
	plan.only_reads = !plan.may_commit && !baton_has_transaction(baton) && (baton->id == NULL || j->can_replay);
	plan.is_bound = !runs_without_stream(p, baton);
	plan.key = has_clients_key ? KEY_OF_CLIENT : choose_key(&plan, p, baton, j, nodes_count);
	plan.as_pipeline = pipeline_is_cursor(p) && plan.key >= KEY_OF_PROXY;
	plan.wants_values = j->can_replay && !plan.may_commit && (plan.is_in_transaction || plan.may_begin);
	return plan;
}

bool plan_replay_can_omit(const struct plan *plan, const struct pipeline *p, const struct step_hint *hints)
{
	for (size_t i = 0; i < p->step_count; i++) {
		const bool has_run = step_executes(&p->steps[i]) && p->steps[i].outcome != STEP_SKIPPED;

		if (has_run && (hints == NULL || hints[i].substitute == SUBSTITUTE_NONE))
			return false;
	}
	return plan->is_in_transaction && !plan->changes_stored_sql;
}

bool plan_begins_with_begin(const struct pipeline *p)
{
	bool has_begin = false;

	for (size_t i = 0; i < p->step_count && !has_begin; i++) {
		const struct pipeline_step *step = &p->steps[i];

		if (step_executes(step) && (step->kind == STEP_SEQUENCE || step->has_sql_id || is_control(step))) {
			if (!has_kind(step, SQL_BEGIN) || step->outcome != STEP_OK)
				return false;
			has_begin = true;
		}
	}
	return has_begin && !pipeline_ends_transaction(p);
}

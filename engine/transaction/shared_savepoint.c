/* shared_savepoint.c - see shared_savepoint.h. */
#include "engine/transaction/shared_savepoint.h"

#include <assert.h>
#include <string.h>

#include "engine/transaction/segment.h"

static bool repeats_step(const struct pipeline_step *step)
{
	const struct query_statement *s = &step->statement, *before = &step[-1].statement;

	if (step->kind != STEP_EXECUTE && step->kind != STEP_OF_BATCH)
		return false;
	return step->kind == step[-1].kind && s->sql != NULL && s->sql_len == before->sql_len &&
	       memcmp(s->sql, before->sql, s->sql_len) == 0;
}

static bool suits_step(const struct segment *g)
{
	const size_t step = g->run->at.step;

	return step > 0 && step == g->shared.next_step && step >= g->shared.single_step &&
	       g->on.conn->scope.depth > 0 && repeats_step(run_current(g->run));
}

bool shared_savepoint_prepare(struct segment *g)
{
	struct shared_savepoint *s = &g->shared;

	if (!suits_step(g))
		return shared_savepoint_release(g);
	if (s->use.is_shared)
		return true;
	s->point = g->run->at;
	s->log_end = g->log->end;
	s->use.is_shared = query_savepoint_open(g->on.conn, &g->run->error) == QUERY_OK;
	return s->use.is_shared;
}

/* SQLite may have rolled back the whole transaction. */
static bool close_savepoint(struct segment *g, bool keeps)
{
	const bool is_open = g->shared.use.is_shared && conn_in_transaction(g->on.conn);

	g->shared.use = (struct savepoint_sharing){0};
	return !is_open || query_savepoint_close(g->on.conn, keeps, &g->run->error) == QUERY_OK;
}

bool shared_savepoint_release(struct segment *g)
{
	return close_savepoint(g, true);
}

bool shared_savepoint_undo(struct segment *g)
{
	struct shared_savepoint *s = &g->shared;

	assert(s->use.is_shared && s->use.needs_undo);
	s->single_step = g->run->at.step + 1;
	if (!conn_in_transaction(g->on.conn) || !close_savepoint(g, false) || !run_go_back(g->run, &s->point))
		return false;
	txn_log_truncate(g->log, &s->log_end);
	counters_set(&g->on.conn->counters, &s->point.state.conn.counters);
	return true;
}

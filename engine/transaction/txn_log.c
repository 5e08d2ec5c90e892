/* txn_log.c - see txn_log.h. */
#include "engine/transaction/txn_log.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/request_copy.h"

/* A write that makes a short log take longer than this counts as one that changes what it shows. */
#define CHECK_OPS_MAX (10 * TXN_LOG_SHORT_OPS)

/* The replay at COMMIT should fit into the writer's time slice, and evictions must not make the time quadratic. */
#define PRIVATE_OPS_MAX      500000
#define PRIVATE_BYTES_MAX    ((size_t)2 << 20)
#define PRIVATE_REPLAYED_MAX 10000
#define OPS_OF_A_REPLAYED    5000 /* a long statement counts as several */

/* One allocation: behind params lie the bytes that the pointers lead to. */
struct txn_entry {
	struct txn_entry *next, *next_effect;
	struct query_statement statement;
	bool wants_rows, hides_rowids;
	uint64_t time_us, shown;
	int64_t inserted_rowid;
	struct random_tape random;
	struct call_tape calls;
	struct query_param params[];
};

struct conn_state conn_state_get(const struct query_conn *c)
{
	struct conn_state state = {.counters = counters_get(&c->counters), .analysis_limit = c->scope.analysis_limit};

	memcpy(state.switched, c->scope.switched, sizeof(state.switched));
	return state;
}

enum query_code conn_state_set(struct query_conn *c, const struct conn_state *state, struct query_error *error)
{
	const int rc = scope_limit_analysis(c, state->analysis_limit);

	if (rc != SQLITE_OK)
		return conn_error(c, rc, error);
	counters_set(&c->counters, &state->counters);
	return scope_set_switches(c, state->switched, error);
}

void conn_state_reset(struct query_conn *c)
{
	scope_reset(c);
	counters_set(&c->counters, &(struct counter_values){0});
}

/* ---- entries */

/* A statement that ignores the data may change a setting of its extension, so a replay must really call the function.
 * The calls of reads must not fill the log, because many functions give the same results without a tape. */
static size_t kept_call_bytes(const struct txn_log *log, const struct execution *x)
{
	const bool has_room =
	    x->has_effect || log->end.bytes + x->calls.bytes.len <= CALL_TAPE_BYTES_MAX + PRIVATE_BYTES_MAX;

	return has_room && !x->ignores_data ? x->calls.bytes.len : 0;
}

static void fill_entry(struct txn_entry *e, const struct execution *x, size_t size, size_t call_bytes)
{
	char *room = (char *)e + size - x->random->bytes.len - call_bytes;

	*e = (struct txn_entry){.wants_rows = x->wants_rows, .time_us = x->time_us, .shown = x->shown};
	e->hides_rowids = x->hides_rowids;
	e->inserted_rowid = x->inserted_rowid;
	e->statement = statement_copy(e->params, x->statement);
	e->random.is_replayed = true;
	e->random.first_rowid = x->random->first_rowid;
	e->random.bytes.len = x->random->bytes.len;
	e->random.bytes.data = (uint8_t *)copy_and_advance(&room, x->random->bytes.data, x->random->bytes.len);
	e->calls.is_replayed = true;
	e->calls.bytes.len = call_bytes;
	e->calls.bytes.data = (uint8_t *)copy_and_advance(&room, x->calls.bytes.data, call_bytes);
}

bool txn_log_add(struct txn_log *log, const struct execution *x, uint64_t ops)
{
	struct txn_log_mark *end = &log->end;
	size_t call_bytes = kept_call_bytes(log, x);
	size_t size = sizeof(struct txn_entry) + statement_copy_size(x->statement) + x->random->bytes.len + call_bytes;
	size_t most = TXN_LOG_BYTES_MAX + (x->has_effect ? TXN_LOG_SHORT_BYTES : 0);
	bool fits = !x->random->ran_out && end->bytes + size <= most;
	struct txn_entry *e = fits ? malloc(size) : NULL;

	assert((log->first == NULL) == (end->count == 0));
	assert(end->last == NULL || end->last->next == NULL);
	assert(end->last_effect == NULL || end->last_effect->next_effect == NULL);
	if (e == NULL) {
		end->has_gap = true;
		return !x->has_effect;
	}
	fill_entry(e, x, size, call_bytes);
	*(end->last != NULL ? &end->last->next : &log->first) = e;
	end->last = e;
	if (x->has_effect) {
		*(end->last_effect != NULL ? &end->last_effect->next_effect : &log->first_effect) = e;
		end->last_effect = e;
		end->effect_count++;
	}
	end->count++;
	end->bytes += size;
	end->ops += ops;
	return true;
}

void txn_log_truncate(struct txn_log *log, const struct txn_log_mark *mark)
{
	struct txn_entry **link = mark->last != NULL ? &mark->last->next : &log->first, *e;

	assert(mark->count <= log->end.count && mark->bytes <= log->end.bytes);
	while ((e = *link) != NULL) {
		*link = e->next;
		free(e);
	}
	*(mark->last_effect != NULL ? &mark->last_effect->next_effect : &log->first_effect) = NULL;
	log->end = *mark;
}

void txn_log_clear(struct txn_log *log)
{
	txn_log_truncate(log, &(struct txn_log_mark){0});
	rowid_holds_release(&log->rowids);
}

bool txn_log_is_short(const struct txn_log *log)
{
	const struct txn_log_mark *end = &log->end;

	return !end->has_gap && !end->has_schema_sql && end->count <= TXN_LOG_SHORT_COUNT &&
	       end->ops <= TXN_LOG_SHORT_OPS && end->bytes <= TXN_LOG_SHORT_BYTES;
}

bool txn_log_may_stay_private(const struct txn_log *log)
{
	const struct txn_log_mark *end = &log->end;

	return !end->has_gap && !end->has_schema_sql && end->ops <= PRIVATE_OPS_MAX &&
	       end->bytes <= PRIVATE_BYTES_MAX && end->replayed <= PRIVATE_REPLAYED_MAX;
}

bool txn_log_move(struct txn_log *log)
{
	log->end.has_moved = true;
	log->end.replayed += log->end.count - log->end.effect_count + log->end.ops / OPS_OF_A_REPLAYED;
	return log->end.replayed <= PRIVATE_REPLAYED_MAX;
}

/* ---- replays */

static enum execution_end replay_entry(const struct txn_entry *e, const struct executor *on, struct query_error *error)
{
	struct random_tape random = e->random;
	struct execution x = {.statement = &e->statement,
			      .wants_rows = e->wants_rows,
			      .is_logged = true,
			      .random = &random,
			      .time_us = e->time_us,
			      .calls = e->calls,
			      .hides_rowids = e->hides_rowids,
			      .error = error};
	enum execution_end end = execution_run(on, &x);

	if (end == EXECUTION_OVER_BUDGET || end == EXECUTION_FATAL)
		return end;
	if (x.inserted_rowid != e->inserted_rowid && x.inserted_rowid != 0 && e->inserted_rowid != 0)
		query_error_set(error, QUERY_CONFLICT, "a generated key has changed");
	return x.shown == e->shown && !random.ran_out && conn_in_transaction(on->conn) ? EXECUTION_DONE
										       : EXECUTION_FAILED;
}

enum execution_end txn_log_replay(const struct txn_log *log, const struct executor *on, enum replay_scope scope,
				  const struct query_statement **changed, struct query_error *error)
{
	const struct txn_entry *e = scope == REPLAY_ALL ? log->first : log->first_effect;
	enum execution_end end = EXECUTION_DONE;
	struct executor as_before = *on;

	assert((log->first_effect == NULL) == (log->end.effect_count == 0));
	assert(scope == REPLAY_EFFECTS || on->may_write || log->end.has_moved);
	as_before.role = log->role;
	error->code = QUERY_OK;
	*changed = NULL;
	if (conn_state_set(on->conn, &log->before, error) != QUERY_OK)
		return EXECUTION_FATAL;
	if (scope == REPLAY_ALL && log->end.has_gap)
		return EXECUTION_FAILED;
	for (; e != NULL && end == EXECUTION_DONE; e = scope == REPLAY_ALL ? e->next : e->next_effect) {
		end = replay_entry(e, &as_before, error);
		if (end == EXECUTION_FAILED)
			*changed = &e->statement;
	}
	return end;
}

bool txn_log_still_holds(const struct txn_log *log, struct query_conn *c, bool *batch_lost)
{
	const struct executor on = {.conn = c, .pace = QUERY_PATIENT, .may_write = true};
	const struct query_statement *changed;
	struct query_error error;
	bool holds;

	*batch_lost = query_savepoint_open(c, &error) != QUERY_OK;
	if (*batch_lost)
		return false;
	guard_arm(&c->guard, CHECK_OPS_MAX, 0, NULL);
	holds = txn_log_replay(log, &on, REPLAY_ALL, &changed, &error) == EXECUTION_DONE;
	guard_disarm(&c->guard);
	*batch_lost = query_savepoint_close(c, false, &error) != QUERY_OK;
	conn_state_reset(c);
	return holds && !*batch_lost;
}

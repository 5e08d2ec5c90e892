/* txn_log.c - see txn_log.h. */
#include "engine/transaction/txn_log.h"

#include <assert.h>
#include <string.h>

/* A write that makes a short log take longer than this counts as one that changes what it shows. */
#define CHECK_OPS_MAX (10 * TXN_LOG_SHORT_OPS)

#define OPS_OF_A_REPLAYED 5000 /* a long statement counts as several */
#define FREE_REPLAYS      3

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
	    x->has_effect || log->end.bytes + x->calls.bytes.len <= CALL_TAPE_BYTES_MAX + TXN_LOG_LARGE_BYTES;

	return has_room && !x->ignores_data ? x->calls.bytes.len : 0;
}

static void add_cost(struct txn_cost *sum, struct txn_cost cost)
{
	sum->ops += cost.ops;
	sum->cpu_us += cost.cpu_us;
}

/* Takes the proof. NULL: there is no room. */
static struct txn_entry *create_entry(const struct txn_log *log, const struct execution *x, struct read_set *proof,
				      size_t bytes_max)
{
	struct txn_entry *e =
	    x->random->ran_out ? NULL : txn_entry_create(x, kept_call_bytes(log, x), log->end.last_effect);

	/* Proofs only save time, so they must not fill the log. */
	if (e != NULL && log->end.bytes + read_proof_bytes(proof) <= bytes_max / 2)
		e->proof = proof;
	else
		read_proof_free(proof);
	if (e != NULL && log->end.bytes + txn_entry_bytes(e) <= bytes_max + (x->has_effect ? TXN_LOG_SHORT_BYTES : 0))
		return e;
	txn_entry_free(e);
	return NULL;
}

static struct txn_entry **link_after(struct txn_log *log, struct txn_entry *effect)
{
	return effect != NULL ? &effect->next_effect : &log->first_effect;
}

bool txn_log_add(struct txn_log *log, const struct execution *x, struct txn_cost cost, struct read_set *proof,
		 size_t bytes_max)
{
	struct txn_entry *e = create_entry(log, x, proof, bytes_max);
	struct txn_log_mark *end = &log->end;

	assert((log->first == NULL) == (end->count == 0));
	assert(end->last == NULL || end->last->next == NULL);
	assert(end->last_effect == NULL || end->last_effect->next_effect == NULL);
	if (e == NULL) {
		end->has_gap = true;
		return !x->has_effect;
	}
	*(end->last != NULL ? &end->last->next : &log->first) = e;
	end->last = e;
	if (x->has_effect) {
		*link_after(log, end->last_effect) = e;
		e->previous_effect = end->last_effect;
		end->last_effect = e;
		end->effect_count++;
		end->changed_rows += (uint64_t)x->counters.changes;
		add_cost(&end->of_effects, cost);
	}
	end->count++;
	end->bytes += txn_entry_bytes(e);
	add_cost(&end->of_all, cost);
	if (log->end.last_effect != e && txn_log_is_short(log))
		log->end.early_count = log->end.count;
	return true;
}

/* After this RELEASE or ROLLBACK TO, the transaction may be as it was after an earlier effect. Returns that, or NULL. */
static struct txn_entry *find_same_state(const struct txn_entry *last, size_t *count)
{
	struct txn_entry *e = last->previous_effect;

	for (*count = 1; e != NULL && e->savepoint != SAVEPOINT_NONE && e->depth > last->depth; ++*count)
		e = e->previous_effect;
	if (e == NULL || e->depth != last->depth)
		return NULL;
	if (last->savepoint == SAVEPOINT_RELEASES)
		return e;
	return e->savepoint == SAVEPOINT_OPENS || e->savepoint == SAVEPOINT_ROLLS_BACK ? e : NULL;
}

/* The void entries stay in the list of all, so that earlier marks remain valid. */
void txn_log_note_savepoints(struct txn_log *log, enum savepoint_use use, size_t depth)
{
	struct txn_entry *last = log->end.last, *same;
	size_t count;

	assert(last != NULL && last == log->end.last_effect);
	last->savepoint = use;
	last->depth = (uint32_t)depth;
	if (use == SAVEPOINT_NONE || use == SAVEPOINT_OPENS || (same = find_same_state(last, &count)) == NULL)
		return;
	same->next_effect = NULL;
	log->end.last_effect = same;
	log->end.effect_count -= count;
	log->end.void_count += count;
}

static size_t read_count(const struct txn_log_mark *end)
{
	return end->count - end->effect_count - end->void_count;
}

void txn_log_truncate(struct txn_log *log, const struct txn_log_mark *mark)
{
	struct txn_entry **link = mark->last != NULL ? &mark->last->next : &log->first, *e;

	assert(mark->count <= log->end.count && mark->bytes <= log->end.bytes);
	while ((e = *link) != NULL) {
		*link = e->next;
		txn_entry_free(e);
	}
	*link_after(log, mark->last_effect) = NULL;
	if (mark->void_count != log->end.void_count) /* Its savepoints are open again. */
		for (e = mark->last_effect; e != NULL; e = e->previous_effect)
			*link_after(log, e->previous_effect) = e;
	log->end = *mark;
}

void txn_log_clear(struct txn_log *log)
{
	txn_log_truncate(log, &(struct txn_log_mark){0});
	rowid_holds_release(&log->rowids);
	new_tables_clear(&log->new_tables);
	buf_fini(&log->provisional.tables);
	log->is_slow = log->has_left_lock = log->has_unproven_rows = false;
}

bool txn_log_is_short(const struct txn_log *log)
{
	const struct txn_log_mark *end = &log->end;

	return !end->has_gap && !end->has_schema_sql && end->count <= TXN_LOG_SHORT_COUNT &&
	       end->of_all.ops <= TXN_LOG_SHORT_OPS && end->bytes <= TXN_LOG_SHORT_BYTES;
}

bool txn_log_is_large(const struct txn_log *log)
{
	const struct txn_log_mark *end = &log->end;

	return end->of_effects.ops > TXN_LOG_LARGE_OPS || end->bytes > TXN_LOG_LARGE_BYTES ||
	       end->replayed > TXN_LOG_LARGE_REPLAYED;
}

void txn_log_move(struct txn_log *log)
{
	log->end.has_moved = true;
	log->end.replayed += read_count(&log->end) + log->end.of_all.ops / OPS_OF_A_REPLAYED;
}

bool txn_replays_are_many(size_t replayed, size_t of_one)
{
	return replayed > TXN_LOG_LARGE_REPLAYED + FREE_REPLAYS * of_one;
}

bool txn_log_is_replayed_often(const struct txn_log *log)
{
	return txn_replays_are_many(log->end.replayed, log->end.count + log->end.of_all.ops / OPS_OF_A_REPLAYED);
}

size_t txn_log_count_to_last_read(const struct txn_log *log)
{
	const struct txn_entry *effect = log->first_effect;
	size_t count = 0, reads = read_count(&log->end);

	for (const struct txn_entry *e = log->first; reads > 0; e = e->next, count++) {
		if (e == effect)
			effect = e->next_effect;
		else if (e->savepoint == SAVEPOINT_NONE)
			reads--;
	}
	return count;
}

size_t txn_log_position_of(const struct txn_log *log, const struct query_statement *statement)
{
	size_t position = 0;

	for (const struct txn_entry *e = log->first; e != NULL && &e->statement != statement; e = e->next)
		position++;
	return position;
}

bool txn_log_mentions(const struct txn_log *log, const char *word)
{
	const char *last = NULL;

	for (const struct txn_entry *e = log->first; e != NULL; last = e->statement.sql, e = e->next)
		if (e->statement.sql != last && strcasestr(e->statement.sql, word) != NULL)
			return true;
	return false;
}

/* ---- replays */

/* The statements came in many requests, so together they may exceed the limits on memory of one. */
static void renew_memory_limits(struct guard *guard)
{
	guard->allocations = 0;
	guard_resume(guard_suspend());
}

struct replay {
	const struct txn_log *log;
	struct executor on;
	enum replay_scope scope;
	const struct query_statement **changed;
	struct query_error *error;
};

static enum execution_end replay_entries(const struct replay *r, const struct txn_entry *e, size_t count)
{
	enum execution_end end = EXECUTION_DONE;

	for (; count > 0 && end == EXECUTION_DONE; count--, e = e->next) {
		if (r->on.conn->guard.ops_max == 0 && txn_log_is_large(r->log))
			renew_memory_limits(&r->on.conn->guard);
		end = txn_entry_replay(e, &r->on, r->scope == REPLAY_ALL && e->follows_clock, r->error);
		if (end == EXECUTION_FAILED)
			*r->changed = &e->statement;
	}
	return end;
}

static enum execution_end replay_in_shared_savepoint(const struct replay *r, const struct txn_entry *first,
						     size_t count)
{
	struct query_conn *c = r->on.conn;
	const struct counter_values before = counters_get(&c->counters);
	struct savepoint_sharing use = {.is_shared = true};
	struct replay shared = *r;
	enum execution_end end;

	shared.on.savepoint = &use;
	if (query_savepoint_open(c, r->error) != QUERY_OK)
		return EXECUTION_FATAL;
	end = replay_entries(&shared, first, count);
	if (!conn_in_transaction(c))
		return end;
	if (query_savepoint_close(c, !use.needs_undo, r->error) != QUERY_OK)
		return EXECUTION_FATAL;
	if (!use.needs_undo)
		return end;
	counters_set(&c->counters, &before);
	r->error->code = QUERY_OK;
	return replay_entries(r, first, count);
}

/* Returns how many entries share the savepoint of this one, with itself. They are consecutive effects. */
static size_t count_sharers(const struct txn_entry *e)
{
	size_t count = 1;

	while ((e = e->next) != NULL && e->uses_shared_savepoint && !e->opens_shared_savepoint)
		count++;
	return count;
}

static enum execution_end replay(const struct txn_log *log, const struct executor *on, enum replay_scope scope,
				 size_t count_max, const struct query_statement **changed, struct query_error *error)
{
	const struct txn_entry *e = scope == REPLAY_ALL ? log->first : log->first_effect;
	const struct txn_entry *effect = log->first_effect;
	enum execution_end end = EXECUTION_DONE;
	struct replay r = {log, *on, scope, changed, error};
	size_t replayed_count = 0; /* It is ahead of the loop in a shared savepoint. */

	assert((log->first_effect == NULL) == (log->end.effect_count == 0));
	assert(scope == REPLAY_EFFECTS || on->may_write || log->end.has_moved);
	r.on.role = log->role;
	error->code = QUERY_OK;
	*changed = NULL;
	if (conn_state_set(on->conn, &log->before, error) != QUERY_OK)
		return EXECUTION_FATAL;
	if (scope == REPLAY_ALL && log->end.has_gap)
		return EXECUTION_FAILED;
	for (size_t i = 0; e != NULL && end == EXECUTION_DONE && i < count_max;
	     i++, e = scope == REPLAY_ALL ? e->next : e->next_effect) {
		if (e == effect)
			effect = e->next_effect;
		else if (i < log->deferred_count || e->savepoint != SAVEPOINT_NONE)
			continue;
		if (i < replayed_count)
			continue;
		if (e->uses_shared_savepoint) {
			replayed_count = i + count_sharers(e);
			end = replay_in_shared_savepoint(&r, e, replayed_count - i);
		} else {
			end = replay_entries(&r, e, 1);
		}
	}
	return end;
}

enum execution_end txn_log_replay(const struct txn_log *log, const struct executor *on, enum replay_scope scope,
				  const struct query_statement **changed, struct query_error *error)
{
	return replay(log, on, scope, SIZE_MAX, changed, error);
}

bool txn_log_still_holds(const struct txn_log *log, size_t count, struct query_conn *c)
{
	const struct executor on = {.conn = c, .pace = QUERY_PATIENT, .may_write = true};
	const struct query_statement *changed;
	struct query_error error;
	bool holds;

	assert(log->deferred_count == 0);
	guard_arm(&c->guard, CHECK_OPS_MAX, 0, NULL);
	holds = replay(log, &on, REPLAY_ALL, count, &changed, &error) == EXECUTION_DONE;
	guard_disarm(&c->guard);
	query_batch_rollback(c);
	conn_state_reset(c);
	return holds;
}

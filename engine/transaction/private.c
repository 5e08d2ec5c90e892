/* private.c - see private.h. */
#include "engine/transaction/private.h"

#include <assert.h>

#include "common/base/memory.h"
#include "engine/transaction/turn.h"

#define TIME_LIMIT_SHARE 3 /* see fits_time_limit() */
/* A transaction that ends within this part of its turn keeps the write lock, which saves it the replay. */
#define TURN_SHARE 5

/* ---- limits */

/* The rest is left to the other streams. */
size_t private_bytes_max(void)
{
	return memory_get_limits()->held_bytes / 4 * 3;
}

static bool fits_memory(const struct stream *s, const struct txn_log *log)
{
	const size_t of_others = conn_pool_large_bytes(s->conns) - s->large_bytes;

	return of_others + s->conn_bytes + log->end.bytes <= private_bytes_max();
}

/* One request must repeat all the writes, at COMMIT or to take the lock. Only while nobody else writes is the lock
 * sure not to expire, so the transaction then takes it early. */
static bool fits_time_limit(const struct stream_run *run, const struct txn_log *log)
{
	const bool others_write = store_hold_is_outdated(run->stream->holds, &run->stream->snapshot);

	return log->end.of_effects.cpu_us / 1000 <= run->time_limit_ms / (others_write ? 1 : TIME_LIMIT_SHARE);
}

bool private_may_stay(const struct stream_run *run, const struct txn_log *log)
{
	if (log->end.has_gap || (log->has_left_lock ? log->new_tables.needs_lock : log->end.has_schema_sql))
		return false;
	return !txn_log_is_large(log) || fits_memory(run->stream, log);
}

bool private_may_write(const struct stream_run *run, const struct txn_log *log)
{
	return private_may_stay(run, log) && (!txn_log_is_large(log) || fits_time_limit(run, log));
}

bool private_is_due(const struct stream_run *run, const struct txn_log *log, uint64_t now_ms)
{
	const struct new_tables *tables = &log->new_tables;

	if (run->next != PLACE_DONE || run->at.state.txn != TXN_LOCK || run->stream->state.txn != TXN_LOCK)
		return false;
	if (tables->needs_lock || tables->names.len == 0 || log->end.has_gap)
		return false;
	if (log->end.changed_rows < TXN_LOG_SHORT_COUNT)
		return false;
	return now_ms - log->locked_ms >= stream_run_turn_ms(run) / TURN_SHARE && fits_memory(run->stream, log) &&
	       fits_time_limit(run, log);
}

/* ---- the connection */

static void count_large_bytes(struct stream *s, size_t bytes)
{
	if (bytes != s->large_bytes)
		conn_pool_count_large(s->conns, s->large_bytes, bytes);
	s->large_bytes = bytes;
}

struct pooled_conn *private_take_conn(struct stream *s, struct query_error *error)
{
	struct pooled_conn *own = s->conn;

	s->conn = NULL;
	if (own != NULL)
		return own;
	return conn_pool_take(s->conns, s->number, s->state.txn == TXN_PRIVATE ? s->log.end.count : 0, error);
}

void private_return_conn(const struct stream_run *run, struct pooled_conn *p, bool is_intact)
{
	struct stream *s = run->stream;
	const bool is_large = txn_log_is_large(&s->log);

	assert(s->conn == NULL);
	if (!is_intact) {
		conn_pool_release(s->conns, p);
	} else if (is_large || run->next == PLACE_SLOW_PRIVATE) {
		s->conn_bytes = conn_pool_detach(p);
		s->conn = p;
	} else {
		conn_pool_keep(s->conns, p, s->log.end.count);
	}
	count_large_bytes(s, is_large ? s->conn_bytes + s->log.end.bytes : 0);
}

bool private_may_commit_in_place(const struct stream_run *run)
{
	const struct txn_log_mark *end = &run->stream->log.end;

	return run->start.state.txn == TXN_PRIVATE && run->last_write <= run->start.step && !end->has_gap &&
	       !end->has_moved;
}

struct pooled_conn *private_take_for_commit(struct stream *s)
{
	struct pooled_conn *own = s->conn;

	s->conn = NULL;
	return own != NULL ? own : conn_pool_resume(s->conns, s->number, s->log.end.count);
}

void private_end(struct stream *s)
{
	if (s->conn != NULL)
		conn_pool_release(s->conns, s->conn);
	else if (s->state.txn == TXN_PRIVATE)
		conn_pool_drop(s->conns, s->number);
	s->conn = NULL;
	s->conn_bytes = 0;
	count_large_bytes(s, 0);
}

/*
 * lock_heartbeats.c - see entry_points.h: passes a client's heartbeats on to the other partitions that have its locks.
 *
 * Leases do not depend on this. It only extends the head start of a new master there, so a failure needs no retry.
 */
#include "common/base/clock.h"
#include "common/base/log.h"
#include "partition/router/send.h"
#include "partition/transaction/stream.h"
#include "partition/transaction/transaction_priv.h"

#define STEP_MS HEAD_START_LOCKS_MS

void stream_txn_list_locks(const struct stream_txn *t, struct buf *holders)
{
	if (t == NULL || t->txn == NULL)
		return;
	for (unsigned p = 0; (p = partition_set_next(t->txn->claims.with_locks, p)) != 0;) {
		buf_put_u8(holders, (uint8_t)p);
		buf_put_u64le(holders, t->txn->claims.id);
	}
}

static void send_to(struct front_worker *w, const struct catalog *catalog, unsigned partition,
		    const struct buf *holders)
{
	struct step step = {STEP_KIND_STATUS, .status_op = STATUS_HOLDERS_LIVE};
	const struct step_sending sending = {w, catalog, partition, &step, .deadline_ms = clock_coarse_ms() + STEP_MS};
	struct query_error error;
	struct buf ids = {0};
	struct rd in;

	for (rd_init(&in, holders->data, holders->len); in.left > 0;) {
		const bool is_there = rd_u8(&in) == partition;
		const uint64_t id = rd_u64le(&in);

		if (is_there)
			buf_put_u64le(&ids, id);
	}
	rd_init(&step.payload, ids.data, ids.len);
	if (ids.len > 0 && step_send(&sending, &error) != QUERY_OK)
		log_debug("a heartbeat was not passed on to partition %u: %s", partition, error.message);
	buf_fini(&ids);
}

void group_forward_heartbeats(const struct front_request *req, const struct buf *holders)
{
	const struct catalog *catalog = holders->len > 0 && !holders->failed ? frontend_get_catalog(req->http) : NULL;

	for (unsigned p = 0; catalog != NULL && (p = partition_set_next(catalog->members, p)) != 0;)
		if (p != catalog->self)
			send_to(req->worker, catalog, p, holders);
}

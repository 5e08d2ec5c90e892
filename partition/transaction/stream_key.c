/*
 * stream_key.c - the idempotency key of a stream's COMMIT in a group (engine/transaction/keyed_run.h).
 *
 * The key says which partition decides such a commit and stores its record (engine/transaction/key_decider.h), so no two
 * copies can commit, whichever partitions have received them. A missing record does not prove that the transaction was
 * undone, because the `decide` of a router that has failed may still arrive, and this node's catalog may be outdated.
 */
#include "engine/query/idempotency/dropped_answer.h"
#include "engine/transaction/key_decider.h"
#include "engine/transaction/keyed_run.h"
#include "partition/router/send.h"
#include "partition/transaction/stream.h"

static void on_reply(void *arg, unsigned, struct step_reply *reply)
{
	struct hrana *h = arg;
	struct buf receipt = {0};

	front_request_speaks(h->req);
	buf_put(&receipt, reply->answer, reply->answer_len);
	if (reply->status == STEP_STATUS_FAILED) {
		h->run.error = reply->error;
		h->run.error.outcome_unknown = true;
		h->run.next = PLACE_FAILED;
	} else if (answer_is_dropped(reply->answer, reply->answer_len)) {
		dropped_answer_refuse(reply->lsn, &h->run.error);
		h->run.next = PLACE_FAILED;
	} else if (!keyed_run_take_receipt(&h->run, &receipt)) {
		h->run.next = PLACE_FAILED;
	} else if (h->run.is_repeated && h->stream->in_group != NULL) {
		stream_end_txn(h);
	}
	buf_fini(&receipt);
	step_reply_fini(reply);
	hrana_go_on(h);
}

void hrana_look_up_in_group(struct hrana *h, const struct catalog *catalog)
{
	const struct step step = {.kind = STEP_KIND_RESOLVE, .request_id = h->key.id}; /* with any fingerprint */
	const struct step_sending sending = {.worker = h->req->worker,
					     .catalog = catalog,
					     .partition = key_decider(catalog, h->key.bucket),
					     .step = &step,
					     .deadline_ms = h->req->deadline_ms,
					     .trace_id = h->req->query->trace_id,
					     .done = on_reply,
					     .arg = h};

	if (step_send(&sending, &h->run.error) != QUERY_OK)
		hrana_fail_with(h, &h->run.error);
}

unsigned stream_txn_suggest_bucket(const struct stream_txn *t)
{
	const unsigned decider = t->txn != NULL ? group_txn_suggest_decider(t->txn) : 0;

	return decider != 0 ? key_bucket_for(group_txn_catalog(t->txn), decider) : 0;
}

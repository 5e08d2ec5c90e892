/*
 * revoke.c - POST /revoke in a group (gateway/revoke.c).
 *
 * The id does not say which partition decides its write, so all of them get a `resolve` step that stores a tombstone.
 * The write has committed if one of them has its receipt, and is revoked if all have a tombstone. On a worker's thread.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/query/idempotency/receipts.h"
#include "gateway/destinations.h"
#include "partition/router/send.h"

struct revocation {
	struct front_request *req;
	struct partition_set asked;
	unsigned awaited;
	bool has_committed;
	struct query_error error; /* of any partition */
};

static bool has_new_member(const struct revocation *r)
{
	const struct catalog *catalog = frontend_get_catalog(r->req->http);

	return catalog != NULL &&
	       partition_set_count(partition_set_union(r->asked, catalog->members)) > partition_set_count(r->asked);
}

static void respond(struct front_request *req, const char *answer)
{
	struct buf body = {0};

	buf_puts(&body, answer);
	revoke_reply(req, &body);
}

static void finish(struct revocation *r)
{
	front_request_speaks(r->req);
	if (r->has_committed)
		respond(r->req, RECEIPTS_COMMITTED);
	else if (r->error.code != QUERY_OK)
		front_request_fail_unknown(r->req, r->error.code, r->error.message);
	else if (has_new_member(r))
		front_request_dispatch(r->req);
	else
		respond(r->req, RECEIPTS_REVOKED);
	free(r);
}

static void on_reply(void *arg, unsigned partition, struct step_reply *reply)
{
	struct revocation *r = arg;

	if (reply->status == STEP_STATUS_FAILED)
		r->error = reply->error;
	else if (step_answers(reply, RECEIPTS_COMMITTED))
		r->has_committed = true;
	else if (!step_answers(reply, RECEIPTS_REVOKED))
		query_error_set(&r->error, QUERY_REMOTE_ERROR, "partition %u has not confirmed the revocation",
				partition);
	step_reply_fini(reply);
	if (--r->awaited == 0)
		finish(r);
}

void group_revoke(struct front_request *req, const struct catalog *catalog)
{
	struct revocation *r = malloc(sizeof(*r));
	struct step step = {.kind = STEP_KIND_RESOLVE, .request_id = req->query->request_id};
	struct step_sending sending = {.worker = req->worker,
				       .catalog = catalog,
				       .step = &step,
				       .deadline_ms = req->deadline_ms,
				       .trace_id = req->query->trace_id,
				       .done = on_reply,
				       .arg = r};

	if (r == NULL) {
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		return;
	}
	*r = (struct revocation){.req = req, .asked = catalog->members};
	memcpy(step.fingerprint, receipts_revoked_fingerprint, sizeof(step.fingerprint));
	while ((sending.partition = partition_set_next(r->asked, sending.partition)) != 0) {
		struct query_error error;

		if (step_send(&sending, &error) == QUERY_OK)
			r->awaited++;
		else
			r->error = error;
	}
	if (r->awaited == 0)
		finish(r);
}

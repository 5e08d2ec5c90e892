/*
 * revoke.c - POST /revoke: makes sure that a write which has not committed never will.
 *
 * A failed write leaves no receipt, so a delayed copy of it could still succeed. A revocation is a write without
 * statements that stores a tombstone under the same id (receipts.h). It is safe to repeat. On a worker's thread.
 */
#include <string.h>

#include "common/json/json.h"
#include "engine/query/idempotency/keys.h"
#include "engine/query/idempotency/receipts.h"
#include "gateway/destinations.h"

#define BODY_BYTES_MAX 4096
#define LISTED_AS      "POST /revoke"

/* A request and its id are one block of memory. */
struct revoke_request {
	struct front_request req;
	char id[QUERY_REQUEST_ID_MAX + 1];
};

static bool read_id(struct revoke_request *r, const struct json *body)
{
	const char *id = json_get_string(body, "request_id"), *key = json_get_string(body, "idempotency_key");

	if (key != NULL)
		return id == NULL && key_id_format(r->id, key, r->req.query->activity->token);
	if (id == NULL || !query_request_id_ok(id, strlen(id)))
		return false;
	strcpy(r->id, id);
	return true;
}

static void start(struct http_request *http, const struct json *body)
{
	static const struct query_statement listed = {.sql = LISTED_AS, .sql_len = sizeof(LISTED_AS) - 1};
	const int64_t timeout_ms = json_get_int(body, "timeout_ms");
	struct revoke_request *r =
	    front_request_create(sizeof(*r), REQUEST_REVOKE, http, timeout_ms > 0 ? (uint64_t)timeout_ms : 0);

	if (r == NULL)
		return;
	r->req.query->request_id = r->id;
	r->req.query->fingerprint = receipts_revoked_fingerprint;
	front_request_begin_activity(&r->req);
	activity_set_sql(r->req.query->activity, &listed, 1);
	if (read_id(r, body))
		front_request_dispatch(&r->req);
	else
		front_request_fail(&r->req, QUERY_BAD_REQUEST,
				   "the body must be a JSON object with either a valid \"request_id\" or a valid "
				   "\"idempotency_key\"");
}

void frontend_on_revoke(void *, struct http_request *http)
{
	size_t len;
	const void *text = http_request_body(http, &len);
	struct json *body = len > 0 && len <= BODY_BYTES_MAX ? json_parse(text, len, NULL) : NULL;

	start(http, body);
	json_free(body);
}

void revoke_here(struct front_request *req)
{
	const struct catalog *catalog = frontend_get_catalog(req->http);

	if (catalog != NULL)
		group_revoke(req, catalog);
	else
		write_here(req, false);
}

void revoke_reply(struct front_request *req, struct buf *answer)
{
	buf_puts(answer, "}\n");
	http_reply(req->http, 200, "application/json", answer);
	front_request_free(req);
}

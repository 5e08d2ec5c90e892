/*
 * write_state.c - GET /writes/REQUEST_ID: what became of a write, for a client whose connection broke.
 *
 * Asked of any node and answered by the master, as of a linearizable read. What is under way there is looked at before
 * what is committed, so that a write which is committed in between is not missed. Only when the master has nothing
 * does `lost` matter: its own list of cut writes first, then each other node's, one after the other (LOCAL_HEADER:
 * such a node answers from its list alone). A node that does not answer within ASK_MS cannot contribute: the answer
 * is `unknown` then.
 *
 * On a worker's thread. An ask holds its front_request until its last fetch has ended.
 */
#include <event2/http.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/container.h"
#include "common/json/json.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/destinations.h"
#include "gateway/forward/front_fetch.h"

#define ASK_MS       1000
#define ASK_BODY_MAX 4096

/* Going round the other nodes. */
struct ask {
	struct front_request *req;
	char id[QUERY_REQUEST_ID_MAX + 1];
	struct members members;
	unsigned node;          /* the seat being asked, from 1 */
	uint64_t forgotten_lsn; /* see query_find_forgotten() */
	int status;
	struct buf body;
	struct partition_search search;
};

/* ---- the id */

/* The id in the path, with %XX undone. QUERY_BAD_REQUEST: that is malformed, or what it says is no request_id. */
static enum query_code decode_id(char out[QUERY_REQUEST_ID_MAX + 1], const struct http_request *http)
{
	const char *text = http_request_path(http) + strlen("/writes/");
	size_t len;
	char *id = evhttp_uridecode(text, false, &len);
	bool is_valid;

	if (id == NULL)
		return QUERY_INTERNAL;
	is_valid = query_request_id_ok(id, len);
	/* libevent keeps a malformed escape as it is, and the response would be about another id. */
	for (; is_valid && (text = strchr(text, '%')) != NULL; text++)
		is_valid = hex_byte(text + 1) >= 0;
	if (is_valid)
		strcpy(out, id);
	free(id);
	return is_valid ? QUERY_OK : QUERY_BAD_REQUEST;
}

/* ---- answers */

static void reply_state(struct front_request *req, const char *id, const char *state, uint64_t lsn)
{
	struct buf body = {0};

	buf_puts(&body, "{\"status\":\"ok\",\"request_id\":");
	json_put_string(&body, id, strlen(id));
	buf_printf(&body, ",\"state\":\"%s\"", state);
	if (lsn > 0)
		buf_printf(&body, ",\"lsn\":%" PRIu64, lsn);
	buf_puts(&body, "}\n");
	http_reply(req->http, 200, "application/json", &body);
	front_request_free(req);
}

/* A lost write may have been sent again and committed. Only an idempotency record would show that. */
static bool is_still_lost(uint64_t lost_lsn, uint64_t forgotten_lsn)
{
	return lost_lsn > forgotten_lsn;
}

/* ---- asking the other nodes */

static void ask_next(struct ask *a);

static void ask_end(struct ask *a, const char *state, uint64_t lsn)
{
	reply_state(a->req, a->id, state, lsn);
	buf_fini(&a->body);
	free(a);
}

static void on_end(void *arg, enum db_err err, const struct errmsg *em)
{
	struct ask *a = arg;
	bool has_answer = err == DB_OK && a->status == 200 && !a->body.failed && a->body.len > 0;
	struct json *answer = has_answer ? json_parse(a->body.data, a->body.len, NULL) : NULL;
	const uint64_t lsn = (uint64_t)json_get_int(answer, "lsn");

	(void)em; /* a node that is gone cannot say; that is no error of the question */
	if (json_string_is(answer, "state", "lost") && is_still_lost(lsn, a->forgotten_lsn))
		ask_end(a, "lost", lsn);
	else
		ask_next(a);
	json_free(answer);
}

static enum db_err start_fetch(struct ask *a)
{
	const struct members_entry *e = &a->members.entries[a->node - 1];
	const char *const headers[] = {LOCAL_HEADER ": 1", NULL};
	const struct http_call_handler handler = {
	    .on_end = on_end, .arg = a, .status = &a->status, .body = &a->body, .body_max = ASK_BODY_MAX};
	const struct remote_request request = {.path = http_request_path(a->req->http),
					       .token = http_request_bearer(a->req->http),
					       .trace_id = http_request_id(a->req->http),
					       .headers = headers,
					       .deadline_ms = MIN(clock_mono_ms() + ASK_MS, a->req->deadline_ms)};

	buf_clear(&a->body);
	a->status = 0;
	return front_fetch_ask_member(a->req->worker, e, request, &handler, &(struct errmsg){0});
}

static void ask_next(struct ask *a)
{
	const struct frontend_options *options = frontend_get_options(a->req->worker->frontend);

	while (++a->node <= MEMBERS_MAX) {
		if (members_number(&a->members, a->node - 1) == options->node || a->req->worker->stopping ||
		    !members_present(a->members.entries[a->node - 1].state))
			continue;
		if (start_fetch(a) == DB_OK)
			return;
	}
	ask_end(a, "unknown", 0);
}

static void on_searched(struct partition_search *search)
{
	struct ask *a = CONTAINER_OF(search, struct ask, search);

	if (search->found != 0) {
		ask_end(a, "committed", (uint64_t)search->value);
	} else if (search->error.code != QUERY_OK) {
		front_request_fail_with(a->req, &search->error);
		free(a);
	} else {
		ask_next(a);
	}
}

/* In a group, any partition may have the receipt. */
static void ask_others(struct front_request *req, const char *id, uint64_t forgotten_lsn, const struct catalog *catalog)
{
	const struct role_functions *role = &frontend_get_options(req->worker->frontend)->role;
	struct ask *a = calloc(1, sizeof(*a));

	if (a == NULL) {
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		return;
	}
	a->req = req;
	a->forgotten_lsn = forgotten_lsn;
	memcpy(a->id, id, sizeof(a->id));
	a->members = role->get_members(role->roles);
	a->search.done = on_searched;
	if (catalog != NULL && partition_set_count(catalog->members) > 1)
		partition_search(&a->search, req, catalog,
				 "SELECT lsn FROM _grizzly_receipts WHERE request_id = ?1 AND " RECEIPTS_NO_TOMBSTONE,
				 id);
	else
		ask_next(a);
}

/* ---- the master's answer */

void write_state_answer(struct front_request *req)
{
	const struct role_functions *role = &frontend_get_options(req->worker->frontend)->role;
	struct query_error error = {.statement = -1};
	const struct catalog *catalog;
	enum writer_knowledge under_way;
	char id[QUERY_REQUEST_ID_MAX + 1];
	uint64_t lsn = 0, forgotten_lsn = 0;
	bool found;

	decode_id(id, req->http); /* it was good when it came */
	under_way = role->find_write(role->roles, id);
	if (query_find_write(req->worker->conn, id, &found, &lsn, &error) != QUERY_OK ||
	    query_find_forgotten(req->worker->conn, &forgotten_lsn, &error) != QUERY_OK ||
	    group_catalog(req->worker->conn, &catalog, &error) != QUERY_OK)
		front_request_fail(req, error.code, error.message);
	else if (found)
		reply_state(req, id, "committed", lsn);
	else if (under_way == WRITER_PENDING)
		reply_state(req, id, "pending", 0);
	else if (under_way == WRITER_UNSURE)
		front_request_fail_unknown(req, QUERY_NO_QUORUM,
					   "writes are not confirmed by enough replicas; this one may be among them "
					   "and may still be committed: ask again");
	else if (lost_writes_find(req->worker->frontend->options.lost_writes, id, &lsn) &&
		 is_still_lost(lsn, forgotten_lsn))
		reply_state(req, id, "lost", lsn);
	else
		ask_others(req, id, forgotten_lsn, catalog);
}

/* ---- entry */

void frontend_on_writes(void *, struct http_request *http)
{
	struct front_request *req = calloc(1, sizeof(*req));
	char id[QUERY_REQUEST_ID_MAX + 1];
	const enum query_code code = req != NULL ? decode_id(id, http) : QUERY_INTERNAL;
	uint64_t lsn = 0;
	bool lost;

	if (code != QUERY_OK) {
		http_reply_errorf(http, code, "%s",
				  code == QUERY_INTERNAL
				      ? "out of memory"
				      : "/writes/ must be followed by a request_id, percent-encoded: 1 to 64 "
					"bytes of UTF-8 without control characters");
		free(req);
		return;
	}
	front_request_init(req, http, 0);
	req->kind = REQUEST_WRITE_STATE;
	if (http_request_header(http, LOCAL_HEADER) == NULL) {
		front_request_dispatch(req);
		return;
	}
	lost = lost_writes_find(req->worker->frontend->options.lost_writes, id, &lsn);
	reply_state(req, id, lost ? "lost" : "unknown", lsn);
}

/*
 * receive.c - POST /query arrives: its body is parsed, its token checked, and what it asks for is told by its text.
 * Then it is dispatched.
 */
#include <stdlib.h>
#include <string.h>

#include "common/api/admin_sql.h"
#include "common/base/clock.h"
#include "common/sql/statement_kind.h"
#include "engine/query/feed/past.h"
#include "engine/query/idempotency/keys.h"
#include "engine/query/typed_rows.h"
#include "engine/transaction/effects.h"
#include "gateway/front_request.h"
#include "gateway/parsed_size.h"
#include "gateway/read_kept.h"
#include "gateway/remote_names.h"
#include "gateway/rights.h"
#include "gateway/script_body.h"

/* The token may come in the header, in the body, or in both and then equal. Another partition sends its own token with
 * the client's body. */
static bool is_authorized(struct http_request *http, const struct query_request *query)
{
	const char *bearer = http_request_bearer(http);

	if (query->token == NULL || http_request_header(http, PARTITION_HEADER) != NULL)
		return http_request_authorized(http);
	return bearer != NULL ? auth_same_token(bearer, query->token) : http_request_authenticate(http, query->token);
}

static unsigned hops_of(const struct http_request *http)
{
	const char *hops = http_request_header(http, HOPS_HEADER);
	unsigned long count = hops != NULL ? strtoul(hops, NULL, 10) : 0;

	return count > HOPS_MAX ? HOPS_MAX : (unsigned)count;
}

unsigned front_request_hops(const struct front_request *req)
{
	return req->federated != NULL || req->sender_version != 0 ? hops_of(req->http) : 0;
}

/* SHOW is a read, which needs no key. A node of 0.8.0 forwards the key that its console gives ALTER PARTITION. */
static enum query_code check_admin_request_id(const struct front_request *req, struct query_error *error)
{
	const struct query_statement *s = req->query->statements;

	if (req->query->request_id == NULL || req->is_forwarded || sql_kind_of(s->sql, s->sql + s->sql_len) == SQL_SHOW)
		return QUERY_OK;
	return query_error_set(error, QUERY_BAD_REQUEST,
			       "Grizzly's own statements keep no idempotency record, so remove the request_id; the "
			       "header X-Request-Id names a request in the logs");
}

/* Sets what the text alone tells: kind, and the references to other clusters. */
static enum query_code look_at_text(struct front_request *req, struct query_error *error)
{
	static const enum request_kind admin_kinds[ADMIN_KIND_COUNT] = {
	    [ADMIN_ADD_REPLICA] = REQUEST_CHANGE_REPLICAS, [ADMIN_REMOVE_REPLICA] = REQUEST_CHANGE_REPLICAS,
	    [ADMIN_SHOW_REPLICAS] = REQUEST_SHOW_REPLICAS, [ADMIN_START_FEED] = REQUEST_START_FEED,
	    [ADMIN_STOP_FEED] = REQUEST_STOP_FEED,         [ADMIN_SHOW_FEED] = REQUEST_SHOW_FEED,
	    [ADMIN_SHOW_SINKS] = REQUEST_SHOW_SINKS,       [ADMIN_REMOVE_SINK] = REQUEST_REMOVE_SINK,
	    [ADMIN_ADD_PARTITION] = REQUEST_CHANGE_GROUP,  [ADMIN_ALTER_PARTITION] = REQUEST_CHANGE_GROUP,
	    [ADMIN_REMOVE_PARTITION] = REQUEST_CHANGE_GROUP, [ADMIN_REBALANCE_PARTITIONS] = REQUEST_CHANGE_GROUP,
	    [ADMIN_STOP_REBALANCE] = REQUEST_CHANGE_GROUP,
	    [ADMIN_SHOW_PARTITIONS] = REQUEST_SHOW_PARTITIONS, [ADMIN_ABANDON_PARTITION] = REQUEST_ABANDON,
	    [ADMIN_SHOW_QUERIES] = REQUEST_QUERIES, [ADMIN_SHOW_STATEMENTS] = REQUEST_QUERIES,
	    [ADMIN_CANCEL_QUERY] = REQUEST_QUERIES, [ADMIN_RESET_STATEMENTS] = REQUEST_QUERIES};
	struct admin_statement admin;
	enum query_code code = admin_sql_parse(req->query, &admin, error);

	if (req->query->interval_ms != UINT64_MAX)
		return query_error_set(error, QUERY_BAD_REQUEST, "\"interval_ms\" is only for /watch");
	if (code == QUERY_OK && admin.kind != ADMIN_NONE) {
		req->kind = admin_kinds[admin.kind];
		return check_admin_request_id(req, error);
	}
	front_request_begin_activity(req);
	return code == QUERY_OK && federated_request_possible(req->query) ? remote_names_find(req, error) : code;
}

/* Its statements are not prepared here, because they may name a table that no longer exists. */
static enum query_code check_as_of(struct front_request *req, struct query_error *error)
{
	if (req->kind != REQUEST_SQL)
		return query_error_set(error, QUERY_BAD_REQUEST, "\"as_of\" is only for reading this cluster's tables");
	req->kind = REQUEST_LONG_READ;
	return past_check(req->query->as_of, error);
}

static enum query_code read_counters(struct front_request *req, struct query_error *error)
{
	const char *values = http_request_header(req->http, COUNTER_VALUES_HEADER);

	if (values == NULL || counter_values_parse(&req->query->counters, values))
		return QUERY_OK;
	return query_error_set(error, QUERY_BAD_REQUEST, COUNTER_VALUES_HEADER " must have three numbers");
}

/* The keys of pipelines belong to a token, and are revoked under another name. So the header cannot stand for a
 * request_id. The other dialects' subrequests have their client's headers. */
static enum query_code check_key_header(const struct front_request *req, struct query_error *error)
{
	const struct query_request *query = req->query;

	if (query->request_id != NULL || query->is_of_stream ||
	    http_request_header(req->http, IDEMPOTENCY_KEY_HEADER) == NULL)
		return QUERY_OK;
	for (size_t i = 0; i < query->statement_count; i++)
		if (script_effect_of(query->statements[i].sql, query->statements[i].sql_len) != SCRIPT_READS)
			return query_error_set(error, QUERY_BAD_REQUEST,
					       IDEMPOTENCY_KEY_HEADER " works only for pipelines; give a write at /query "
								      "or /db/execute a request_id instead");
	return QUERY_OK;
}

/* Takes query. */
static void start(struct http_request *http, struct query_request *query)
{
	struct query_error error = {.statement = -1};
	struct front_request *req = malloc(sizeof(*req));

	if (req == NULL) {
		query_request_free(query);
		http_reply_errorf(http, QUERY_INTERNAL, "out of memory");
		return;
	}
	*req = (struct front_request){.query = query};
	front_request_init(req, http, query->timeout_ms);
	req->parsed_us = clock_mono_us();
	rights_rewrite_request(http, query);
	if (rights_admit_request(http, query, &error) != QUERY_OK) {
		front_request_deny(req, &error);
		return;
	}
	if (look_at_text(req, &error) != QUERY_OK || read_counters(req, &error) != QUERY_OK ||
	    check_key_header(req, &error) != QUERY_OK || read_kept_receive(req, &error) != QUERY_OK ||
	    (query->as_of[0] != '\0' && check_as_of(req, &error) != QUERY_OK)) {
		front_request_fail_with(req, &error);
		return;
	}
	query->typed = (req->kind == REQUEST_SQL || req->kind == REQUEST_LONG_READ) && query->format == QUERY_ROWS &&
		       !query->qualifies_columns &&
		       (query->is_of_stream || typed_rows_accepted(http_request_header(http, "Accept")));
	if (req->is_forwarded || req->sender_version != 0) {
		query->reports_counters |= http_request_header(http, COUNTERS_HEADER) != NULL;
		query->leaves_key_gap |= http_request_header(http, KEY_GAP_HEADER) != NULL;
	}
	front_request_dispatch(req);
}

void frontend_on_query(struct http_request *http)
{
	const struct front_worker *w = http_worker_data(http_request_worker(http));
	const struct cluster_config *config = frontend_get_options(w->frontend)->config;
	const struct query_request_limits limits = {config->query.sql_length_max, config->query.statements_max};
	struct query_error error = {.statement = -1};
	struct query_request *query;

	parsed_size_begin();
	if (parsed_size_end(http, false, query_body_parse(&query, http, &limits, &error), &error) != QUERY_OK) {
		query_request_free(query);
		http_reply_error(http, &error);
		return;
	}
	if (query->request_id != NULL)
		http_request_set_id(http, query->request_id);
	memcpy(query->trace_id, http_request_id(http), strlen(http_request_id(http)) + 1);
	if (!is_authorized(http, query)) {
		query_request_free(query);
		http_reply_unauthorized(http);
		return;
	}
	query->role = auth_grant_sql_role(http_request_grant(http));
	start(http, query);
}

/*
 * request.c - one request on its way through a handler: what it asks, whether it may, and the reply.
 *
 * A request is ours from http_request_arrived() to the call that ends it. When the client goes meanwhile, conn becomes
 * NULL and evhttp's request is left to us alone (conn.c, rule (1)): the reply then frees both and sends nothing.
 */
#include "common/http/internal.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/integer.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/http/libsql_errors.h"
#include "common/sql/advice.h"

#define NAMESPACES_PATH "/v1/namespaces" /* libSQL's routes that create, fork and delete databases */

static const char json_type[] = "application/json";

/* --- Replying. --- */

void http_request_client_gone(struct http_request *req)
{
	req->conn = NULL;
	atomic_store(&req->gone, true);
	if (req->stream != NULL)
		http_stream_client_gone(req->stream);
	if (req->child != NULL)
		http_request_client_gone(req->child);
}

void http_request_note_failure(struct http_request *req, enum query_code code)
{
	req->failure = query_code_graver(req->failure, code);
}

/* For a response that has an error status, but none of our codes. */
static enum query_code code_of_status(int status)
{
	for (unsigned code = 0; code < QUERY_CODE_COUNT; code++)
		if (query_code_http_status(code) == status)
			return code;
	return status < 500 ? QUERY_BAD_REQUEST : QUERY_INTERNAL;
}

void http_request_forget(struct http_request *req)
{
	if (req->failure != QUERY_OK && req->conn != NULL)
		http_count(&req->worker->counts.failures_by_code[req->failure]);
	http_uncount(&req->worker->counts.requests_in_flight);
	if (req->body_bytes > 0)
		atomic_fetch_sub(&req->worker->server->body_bytes, req->body_bytes);
	free(req->headers);
	http_upload_free(req->upload);
	free(req);
}

void http_request_drop(struct http_request *req)
{
	assert(req->conn == NULL);
	evhttp_request_free(req->ereq);
	http_request_forget(req);
}

/* evhttp would format the time for every reply. */
const char *http_worker_date(struct http_worker *w)
{
	if (w->date_ms == 0 || w->now_ms - w->date_ms >= 1000) {
		const uint64_t wall_ms = clock_wall_us() / 1000;
		const time_t second = (time_t)(wall_ms / 1000);
		struct tm utc;

		evutil_date_rfc1123(w->date, sizeof(w->date), gmtime_r(&second, &utc));
		w->date_ms = w->now_ms - wall_ms % 1000; /* The text expires with its second. */
	}
	return w->date;
}

static void lend(struct http_lent *lent, struct evkeyvalq *headers, const char *key, const char *value)
{
	struct evkeyval *header = &lent->headers[lent->count++];

	header->key = (char *)(uintptr_t)key;
	header->value = (char *)(uintptr_t)value;
	TAILQ_INSERT_TAIL(headers, header, next);
}

/* evhttp calls printf() for each header, and searches their list several times. So the others follow as further lines
 * in the value of Date, which evhttp would add if it found none. */
static void lend_common_headers(struct http_lent *lent, struct evkeyvalq *headers, const struct http_request *req,
				const char *content_type)
{
	static const char id_name[] = "\r\n" HTTP_REQUEST_ID_HEADER ": ", type_name[] = "\r\nContent-Type: ";
	char *end = stpcpy(lent->lines, http_worker_date(req->worker));

	static_assert(sizeof(req->worker->date) + sizeof(id_name) + sizeof(req->id) <= sizeof(lent->lines), "they fit");
	end = stpcpy(stpcpy(end, id_name), req->id);
	lend(lent, headers, "Date", lent->lines);
	if (content_type == NULL)
		return;
	if ((size_t)(end - lent->lines) + sizeof(type_name) + strlen(content_type) <= sizeof(lent->lines))
		strcpy(stpcpy(end, type_name), content_type);
	else
		lend(lent, headers, "Content-Type", content_type);
}

void http_request_take_headers_back(struct evhttp_request *ereq, struct http_lent *lent)
{
	while (lent->count > 0) {
		lent->count--;
		TAILQ_REMOVE(evhttp_request_get_output_headers(ereq), &lent->headers[lent->count], next);
	}
}

static bool closes_connection(const struct http_request *req, int status)
{
	const struct http_server *s = req->worker->server;

	if (req->worker->draining || req->conn->is_spare)
		return true;
	if (status == 429 && s->connections > http_crowded_count(s->options.connections_max))
		return true;
	return s->options.closes != NULL && atomic_load_explicit(s->options.closes, memory_order_relaxed);
}

void http_request_put_headers(struct http_request *req, int status, const char *content_type, struct http_lent *lent)
{
	struct evkeyvalq *headers = evhttp_request_get_output_headers(req->ereq);
	struct http_worker *w = req->worker;
	const struct config_cors *cors = http_cors_of(w->server);

	assert(status >= 200 && status <= 599);
	http_client_wait_ends(req, false);
	http_count(&w->counts.replies_by_class[status / 100]);
	if (log_is_wanted(LOG_LEVEL_DEBUG))
		http_trace_answered(req, status);
	lent->count = 0;
	lend_common_headers(lent, headers, req, content_type);
	if (status == 429 && evhttp_find_header(headers, "Retry-After") == NULL)
		evhttp_add_header(headers, "Retry-After", HTTP_RETRY_AFTER_S);
	if (closes_connection(req, status))
		evhttp_add_header(headers, "Connection", "close");
	if (cors != NULL)
		http_cors_answer(req, cors);
}

void http_free_reference(const void *bytes, size_t, void *)
{
	free((void *)(uintptr_t)bytes);
}

void http_free_response(const void *bytes, size_t len, void *arg)
{
	memory_release_response(len);
	http_free_reference(bytes, len, arg);
}

/* Moves body's content into out; false when memory is short. */
static bool put_body(struct evbuffer *out, struct buf *body)
{
	uint8_t *bytes;
	size_t len;
	int rc;

	if (body->len == 0)
		return true;
	if (body->len <= HTTP_COPY_MAX)
		return evbuffer_add(out, body->data, body->len) == 0;
	bytes = buf_take(body, &len);
	rc = evbuffer_add_reference(out, bytes, len, http_free_response, NULL);
	if (rc != 0)
		free(bytes);
	else
		memory_hold_response(len);
	return rc == 0;
}

void http_reply(struct http_request *req, int status, const char *content_type, struct buf *body)
{
	struct evhttp_request *ereq = req->ereq;
	struct http_conn *c = req->conn;
	bool has_body = req->method != HTTP_HEAD;
	struct http_lent lent;

	activity_end(&req->activity, NULL);
	if (req->parent != NULL) {
		http_subrequest_deliver(req, content_type, body->data, body->len);
		http_subrequest_end(req, !body->failed);
		goto done;
	}
	if (c == NULL) {
		http_request_drop(req);
		goto done;
	}
	if (status >= 400 && req->path != NULL)
		libsql_error_complete(body, req->path, strlen(req->path));
	if (body->failed) {
		buf_fini(body);
		answer_put_error(body, &(struct query_error){.code = QUERY_INTERNAL,
							     .statement = -1,
							     .outcome_unknown = req->method == HTTP_POST,
							     .message = "out of memory for the answer"});
		status = 500;
		content_type = json_type;
	}
	if (status >= 400)
		http_request_note_failure(req, code_of_status(status));
	http_request_put_headers(req, status, content_type, &lent);
	if (body->len > 0 || !has_body) { /* HEAD: the length that a GET would have had */
		lent.length[number_put_uint(lent.length, body->len)] = '\0';
		lend(&lent, evhttp_request_get_output_headers(ereq), "Content-Length", lent.length);
	}
	/* A client that is slow to read its answer keeps no body in memory. */
	evbuffer_drain(evhttp_request_get_input_buffer(ereq), SIZE_MAX);
	http_conn_set_writing(c);
	evhttp_send_reply(ereq, status, NULL, NULL);
	http_conn_watch(c);
	http_conn_head_written(c);
	http_request_take_headers_back(ereq, &lent);
	http_request_forget(req);
	/* Right behind the head, so that a small response is one block of memory. */
	if (has_body && !put_body(bufferevent_get_output(c->bev), body))
		http_conn_end_output(c, true);
	else
		http_conn_flush_soon(c);
done:
	buf_fini(body);
}

void http_reply_text(struct http_request *req, const char *content_type, const char *text)
{
	struct buf body = {0};

	buf_puts(&body, text);
	http_reply(req, 200, content_type, &body);
}

void http_reply_error(struct http_request *req, const struct query_error *error)
{
	struct buf body = {0};

	activity_end(&req->activity, activity_error(&req->activity, error));
	error = activity_error(&req->activity, error); /* A cancel may have come just before the end. */
	http_trace_failed(req, error);
	http_request_note_failure(req, error->code);
	answer_put_error(&body, error);
	http_reply(req, query_code_http_status(error->code), json_type, &body);
}

void http_reply_errorf(struct http_request *req, enum query_code code, const char *fmt, ...)
{
	struct query_error error = {.code = code, .statement = -1};
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(error.message, sizeof(error.message), fmt, ap);
	va_end(ap);
	http_reply_error(req, &error);
}

void http_reply_add_header(struct http_request *req, const char *name, const char *value)
{
	struct evkeyvalq *headers = evhttp_request_get_output_headers(req->ereq);

	if (req->parent == NULL || evhttp_find_header(headers, name) == NULL) /* All subrequests share one response. */
		evhttp_add_header(headers, name, value);
}

/* --- What it asks. --- */

const char *http_request_method_name(const struct http_request *req)
{
	return req->method_name;
}

struct http_worker *http_request_worker(const struct http_request *req)
{
	return req->worker;
}

const void *http_request_body(struct http_request *req, size_t *len)
{
	struct evbuffer *in = evhttp_request_get_input_buffer(req->ereq);
	const void *bytes;

	if (req->parent != NULL) {
		*len = req->body_len;
		return req->body;
	}
	bytes = evbuffer_pullup(in, -1); /* NULL also without memory: no handler takes an empty body for a request */
	*len = bytes == NULL ? 0 : evbuffer_get_length(in);
	return bytes == NULL ? "" : bytes;
}

bool http_request_reserve(struct http_request *req, size_t bytes, unsigned percent)
{
	struct http_server *s = req->worker->server;
	size_t more, others;

	while (req->parent != NULL)
		req = req->parent;
	more = bytes > req->body_bytes ? bytes - req->body_bytes : 0;
	others = atomic_fetch_add(&s->body_bytes, more) - req->body_bytes;
	if (others > 0 && others + bytes > s->options.requests_bytes_max / 100 * percent) {
		atomic_fetch_sub(&s->body_bytes, more);
		return false;
	}
	req->body_bytes += more;
	return true;
}

const char *http_request_path(const struct http_request *req)
{
	return req->path;
}

const char *http_request_options(const struct http_request *req)
{
	return evhttp_uri_get_query(evhttp_request_get_evhttp_uri(req->ereq));
}

uint64_t http_request_started_us(const struct http_request *req)
{
	return req->started_us;
}

struct activity *http_request_activity(struct http_request *req)
{
	return &req->activity;
}

static bool is_from_admin_or_node(const struct http_request *req)
{
	return req->parent != NULL || req->grant.role == AUTH_ADMIN ||
	       integer_or_zero(http_request_header(req, NODE_PROOF_HEADER), UINT64_MAX) == http_request_node_proof(req);
}

static bool is_uncounted(const struct http_request *req)
{
	while (req->parent != NULL) /* A subrequest may have a lower role than its token. */
		req = req->parent;
	return req->grant.role == AUTH_ADMIN && http_request_header(req, UNCOUNTED_HEADER) != NULL;
}

struct activity *http_request_begin_activity(struct http_request *req, struct activity_shard *shard, const char *header)
{
	struct activity *a = &req->activity;
	char inherited[ACTIVITY_HEADER_SIZE];

	a->gone = &req->gone;
	a->request_id = req->id;
	a->is_uncounted = is_uncounted(req);
	a->started_us = req->parent != NULL ? clock_mono_us() : req->started_us;
	a->leaves_ms = http_client_wait_begins(req, header != NULL);
	memcpy(a->token, req->token_name, sizeof(a->token));
	http_request_find_client_addr(req, header != NULL);
	if (req->parent != NULL)
		header = activity_put_header(&req->parent->activity, false, inherited);
	activity_begin(a, shard, header, header != NULL && is_from_admin_or_node(req));
	http_request_audit_activity(req);
	return a;
}

const atomic_bool *http_request_gone(const struct http_request *req)
{
	return &req->gone;
}

/* --- Whether it may. --- */

static bool is_at(const struct http_route *route, const char *path)
{
	size_t len = strlen(route->path);

	return route->path[len - 1] == '*' ? strncmp(route->path, path, len - 1) == 0 : strcmp(route->path, path) == 0;
}

const struct http_route *http_find_route(const struct http_server *s, const char *path)
{
	const struct http_route *route;

	for (route = s->options.routes; route->path != NULL; route++)
		if (is_at(route, path))
			return route;
	return NULL;
}

static void reply_not_found(struct http_request *req)
{
	if (strncmp(req->path, NAMESPACES_PATH, strlen(NAMESPACES_PATH)) == 0)
		http_reply_errorf(req, QUERY_NOT_FOUND, "no such path: \"%.300s\"; " ADVICE_ONE_DATABASE, req->path);
	else
		http_reply_errorf(req, QUERY_NOT_FOUND, "no such path: \"%s\"", req->path);
}

/* Browsers and probes ask for a page at "/". */
static void reply_at_root(struct http_request *req)
{
	const char *home = req->worker->server->options.home_path, *accept = http_request_header(req, "Accept");
	struct buf nothing = {0};

	if (home == NULL || (req->method & (HTTP_GET | HTTP_HEAD)) == 0 || accept == NULL ||
	    strcasestr(accept, "text/html") == NULL) {
		reply_not_found(req);
		return;
	}
	http_reply_add_header(req, "Location", home);
	http_reply(req, 302, "text/plain", &nothing);
}

/* A browser asks with OPTIONS before it lets a page of another origin send its request. */
static void reply_other_method(struct http_request *req, const struct http_route *route)
{
	bool has_cors = http_cors_of(req->worker->server) != NULL;
	unsigned methods = route != NULL ? route->methods : HTTP_GET | HTTP_HEAD | HTTP_POST; /* NULL: the path "*" */
	char list[48] = "";
	const char *allow = list + strlen(", ");

	snprintf(list, sizeof(list), "%s%s%s%s", (methods & HTTP_GET) != 0 ? ", GET" : "",
		 (methods & HTTP_HEAD) != 0 ? ", HEAD" : "", (methods & HTTP_POST) != 0 ? ", POST" : "",
		 has_cors ? ", OPTIONS" : "");
	if (req->method == HTTP_OPTIONS && has_cors) {
		http_cors_preflight(req, allow);
	} else if (strcmp(req->path, "/") == 0) {
		reply_at_root(req);
	} else {
		http_reply_add_header(req, "Allow", allow);
		http_reply_errorf(req, QUERY_METHOD_NOT_ALLOWED, "%s is not allowed for \"%s\"; use %s",
				  req->method_name, req->path, allow);
	}
}

/* All bodies here are texts, and handlers know UTF-8. False: it has been answered. */
static bool read_text(struct http_request *req)
{
	struct evbuffer *in = evhttp_request_get_input_buffer(req->ereq);
	struct buf converted = {0};
	struct errmsg em = {0};
	size_t len, before;
	const void *text = http_request_body(req, &len);
	enum db_err err;

	if (text_marked_encoding(text, len) == NULL)
		return true;
	before = len;
	err = text_to_utf8(&text, &len, &converted, &em);
	if (err == DB_OK) {
		evbuffer_drain(in, converted.len > 0 ? before : before - len);
		if (!put_body(in, &converted))
			err = errmsg_set(&em, DB_NOMEM, "out of memory");
	}
	buf_fini(&converted);
	if (err == DB_OK)
		return true;
	http_reply_errorf(req, em.err == DB_NOMEM ? QUERY_INTERNAL : QUERY_BAD_REQUEST, "the body: %s", em.text);
	return false;
}

static bool is_for_other_cluster(const struct http_request *req)
{
	const uint8_t *own = req->worker->server->options.cluster_id;
	const char *text = own == NULL ? NULL : http_request_header(req, CLUSTER_HEADER);
	uint8_t id[16];

	if (text != NULL && http_request_header(req, FOLLOW_HEADER) != NULL &&
	    strcmp(text, req->worker->server->options.restored_from) == 0)
		return false;
	return text != NULL && (!hex_parse(id, sizeof(id), text) || memcmp(id, own, sizeof(id)) != 0);
}

bool http_request_is_allowed(const struct http_request *req, const struct http_route *route)
{
	if (route->access == HTTP_TOKEN)
		return http_request_may(req, route->role, route->kinds);
	if (route->access == HTTP_TOKEN_ALONE)
		return req->grant.role != AUTH_NONE && req->grant.role >= route->role;
	return route->access == HTTP_OPEN || req->grant.role != AUTH_NONE || !req->has_authorization;
}

/* libSQL's clients choose a database with this header. */
static bool names_other_namespace(const struct http_request *req)
{
	const char *name = http_request_header(req, "x-namespace");

	return name != NULL && name[0] != '\0' && strcmp(name, "default") != 0;
}

static void dispatch(struct http_request *req)
{
	const struct http_server *s = req->worker->server;
	const struct http_route *route = http_find_route(s, req->path);

	if (http_spare_recheck(req->conn) && !http_spare_allows(req)) {
		struct query_error error;

		http_spare_refusal(req->worker, &error);
		http_reply_error(req, &error);
		return;
	}
	/* This comes before the token is checked, because only NO_MASTER makes the forwarding node try again. */
	if (is_for_other_cluster(req)) {
		http_reply_add_header(req, "Connection", "close");
		http_reply_errorf(req, QUERY_NO_MASTER, "the request is for another cluster, and was not executed");
		return;
	}
	if (s->options.cluster_id != NULL && http_request_header(req, FOLLOW_HEADER) != NULL) {
		http_reply_add_header(req, CLUSTER_HEADER, hex_id(s->options.cluster_id).text);
	}
	if (route == NULL && strcmp(req->path, "*") != 0) {
		reply_not_found(req);
		return;
	}
	if (route == NULL || (route->methods & req->method) == 0) {
		reply_other_method(req, route);
		return;
	}
	http_request_read_header(req);
	if (!http_request_is_allowed(req, route) || req->conn->has_unread_body)
		http_refuse_token(req, route->role, route->kinds);
	else if (names_other_namespace(req))
		http_reply_errorf(req, QUERY_NOT_FOUND, "remove the header x-namespace: " ADVICE_ONE_DATABASE);
	else if (read_text(req))
		route->handle(s->options.arg, req);
}

void http_request_join_turn(const struct http_request *req, uint64_t now_us)
{
	struct http_turn *turn = &req->worker->turn;

	turn->started_us = req->started_us;
	turn->last_us = now_us;
	if (turn->requests++ == 0)
		turn->first_us = now_us;
}

/* evhttp has parsed a whole request; it is the one that conn.c let through a moment ago, on this stack. */
void http_request_arrived(struct evhttp_request *ereq, void *worker)
{
	struct http_worker *w = worker;
	struct http_conn *c = w->parsing;
	struct evhttp_connection *evcon = evhttp_request_get_connection(ereq);
	/* calloc() would bypass the thread's cache of free blocks. */
	struct http_request *req = c != NULL && c->evcon == evcon ? malloc(sizeof(*req)) : NULL;

	if (req == NULL) {
		evhttp_connection_free(evcon); /* there is no memory, or conn.c had none to watch over it */
		return;
	}
	*req = (struct http_request){.worker = w, .conn = c, .ereq = ereq, .headers = c->headers, .upload = c->upload};
	c->headers = NULL;
	c->upload = NULL;
	req->peer = c->peer;
	req->path = evhttp_uri_get_path(evhttp_request_get_evhttp_uri(ereq));
	req->method = c->frame.method;
	memcpy(req->method_name, c->frame.method_name, sizeof(req->method_name));
	req->started_us = clock_mono_us();
	http_request_join_turn(req, req->started_us);
	http_count(&w->counts.requests_total);
	http_count(&w->counts.requests_in_flight);
	http_trace_begin(req);
	http_conn_set_pending(c, req);
	dispatch(req);
	log_set_request_id(NULL);
}

/* failure.c - see failure.h. */
#include "proxy/rules/failure.h"

#include <assert.h>
#include <sys/param.h>

#include "common/json/json.h"

/* A failover causes these failures, but so do lasting faults, such as a remote cluster that is down. */
#define EXPIRED_MAX   8
#define DOUBTFUL_MAX  3
#define TRUNCATED_MAX 2

#define IN_DOUBT "a response may have been lost, so the write may have been committed: "

#define IMMEDIATE_RETRIES 3
#define PAUSE_MS_MAX      500

void failure_set(struct failure *f, enum failure_kind kind, const char *why)
{
	assert(kind == FAILURE_UNSENT || kind == FAILURE_BROKEN || kind == FAILURE_TRUNCATED);
	f->kind = kind;
	query_error_set(&f->error, kind == FAILURE_TRUNCATED ? QUERY_REMOTE_ERROR : QUERY_NO_MASTER, "%s", why);
}

static enum query_code code_of_refusal(int status)
{
	if (status == 413)
		return QUERY_TOO_LARGE;
	return status == 429 ? QUERY_OVERLOADED : QUERY_BAD_REQUEST;
}

/* Other servers send JSON with a code too. */
static bool has_status_error(const void *body, size_t len)
{
	struct json *json = json_parse(body, len, NULL);
	const bool has_it = json_string_is(json, "status", "error");

	json_free(json);
	return has_it;
}

void failure_of_status(struct failure *f, int status, bool has_request_id, const void *body, size_t len)
{
	const bool is_gateways_status = status == 502 || status == 504; /* Its body may look like a node's. */

	query_error_read(&f->error, body, len);
	if (f->error.code != QUERY_OK && query_code_http_status(f->error.code) == status &&
	    (has_request_id || !is_gateways_status) && has_status_error(body, len)) {
		f->kind = FAILURE_REPORTED;
		return;
	}
	f->kind = status >= 500 || status == 408 ? FAILURE_BROKEN : FAILURE_FOREIGN;
	query_error_set(&f->error, f->kind == FAILURE_BROKEN ? QUERY_NO_MASTER : code_of_refusal(status),
			"a server in front of the cluster has responded with HTTP status %d", status);
}

bool failure_is_unanswered(const struct failure *f)
{
	return f->kind == FAILURE_BROKEN || f->kind == FAILURE_TRUNCATED || f->kind == FAILURE_FOREIGN;
}

bool failure_is_failover(const struct failure *f)
{
	return f->kind != NO_FAILURE && (f->error.code == QUERY_NO_MASTER || f->error.code == QUERY_NO_QUORUM);
}

/* Clients repeat a request after NO_MASTER, and roll back after a statement's error, so those codes must not stay. */
struct query_error failure_in_doubt(const struct failure *f)
{
	struct query_error error;

	if (f->kind == FAILURE_REPORTED && f->error.outcome_unknown)
		return f->error;
	if (f->error.code == QUERY_STREAM_EXPIRED)
		query_error_set(&error, QUERY_STREAM_EXPIRED, IN_DOUBT "its stream has expired");
	else
		query_error_set(&error, QUERY_REMOTE_ERROR, IN_DOUBT "%.400s", f->error.message);
	error.outcome_unknown = true;
	return error;
}

void retries_begin(struct retries *r, uint64_t since_ms)
{
	if (r->since_ms == 0 || since_ms < r->since_ms)
		r->since_ms = since_ms;
}

bool retries_are_over(const struct retries *r, uint64_t retry_ms, uint64_t now_ms)
{
	return r->since_ms != 0 && now_ms >= r->since_ms + retry_ms;
}

bool retries_allow(struct retries *r, const struct failure *f, bool is_in_doubt)
{
	const enum query_code code = f->error.code;

	assert(f->kind != NO_FAILURE);
	r->count++;
	if (failure_is_failover(f))
		return true;
	if (f->kind == FAILURE_TRUNCATED)
		return r->truncated++ < TRUNCATED_MAX;
	if (f->kind == FAILURE_FOREIGN)
		return r->doubtful++ < DOUBTFUL_MAX;
	if (code == QUERY_STREAM_EXPIRED)
		return r->expired++ < EXPIRED_MAX;
	if (is_in_doubt &&
	    (code == QUERY_REMOTE_ERROR || code == QUERY_OVERLOADED || code == QUERY_TIMEOUT || code == QUERY_INTERNAL))
		return true;
	return (code == QUERY_REMOTE_ERROR || code == QUERY_GONE) && r->doubtful++ < DOUBTFUL_MAX;
}

uint64_t retries_pause_ms(const struct retries *r)
{
	if (r->count <= IMMEDIATE_RETRIES)
		return 0;
	return MIN(5u << MIN(r->count - IMMEDIATE_RETRIES, 10), PAUSE_MS_MAX);
}

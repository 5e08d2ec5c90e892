/* relay.c - see relay.h. */
#include "proxy/relay.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/only_reads.h"
#include "common/base/container.h"
#include "engine/transaction/unparsed.h"
#include "proxy/job.h"
#include "proxy/rules/relay_rules.h"

#define HELD_BYTES ((size_t)1 << 20) /* A response up to this size is passed on whole, or not at all. */

struct relay {
	struct job job;
	struct relayed request;
	enum relayed_effect effect;
	bool only_reads; /* The proxy adds ONLY_READS_HEADER. */
	bool is_in_doubt;
	char options[]; /* of request */
};

static struct relay *relay_of(struct upstream *u)
{
	return CONTAINER_OF(u, struct relay, job.upstream);
}

static void judge_effect(struct relay *r)
{
	r->effect = relayed_effect_of(&r->request);
	r->only_reads = r->effect == RELAYED_READS && relayed_may_hide_write(&r->request) &&
			http_request_header(r->job.http, ONLY_READS_HEADER) == NULL;
}

static bool is_repeatable(struct upstream *u)
{
	struct relay *r = relay_of(u);

	return r->job.stream == NULL && r->effect != RELAYED_MAY_WRITE;
}

static bool is_hrana(const struct http_request *http)
{
	struct hrana_route route;

	return path_is_hrana(http_request_path(http), URL_PLAIN, &route);
}

static const char *put_unparsed(const struct http_request *http, const void *body, size_t len,
				const struct query_error *error, struct buf *out)
{
	struct hrana_route route;

	if (!path_is_hrana(http_request_path(http), URL_PLAIN, &route) ||
	    !unparsed_put_results(out, route.form, body, len, error))
		return NULL;
	return content_type_of_form(route.form);
}

struct http_refusal_hook relay_refusal_hook(void)
{
	return (struct http_refusal_hook){is_hrana, UNPARSED_PREFIX_BYTES, put_unparsed};
}

static void fail(struct job *job, const struct failure *failure)
{
	struct relay *r = CONTAINER_OF(job, struct relay, job);
	const struct query_error error = r->is_in_doubt ? failure_in_doubt(failure) : failure->error;
	const char *content_type = NULL;

	job->proxy->counters.unknown_outcomes += r->is_in_doubt;
	buf_clear(&job->out);
	if (job->stream == NULL)
		content_type = put_unparsed(job->http, job->body.p, span_len(job->body), &error, &job->out);
	if (content_type != NULL)
		job_respond_own(job, content_type);
	else
		job_fail(job, &error);
}

/* Health checks ask for the state that a retry would hide. */
static bool asks_for_state(const struct relay *r)
{
	return strcmp(r->request.path, "/master") == 0 || strncmp(r->request.path, "/readyz", strlen("/readyz")) == 0;
}

static bool may_retry(struct relay *r, const struct failure *f)
{
	if (f->kind == FAILURE_UNSENT)
		return true;
	if (f->kind == FAILURE_REPORTED && (asks_for_state(r) || !(failure_is_failover(f) || r->is_in_doubt)))
		return false;
	return (f->kind != FAILURE_FOREIGN || r->is_in_doubt) && is_repeatable(&r->job.upstream);
}

static void on_end(struct upstream *u)
{
	struct relay *r = relay_of(u);
	const struct failure *f = &u->failure;
	const bool was_in_doubt = r->is_in_doubt;

	if (f->kind == NO_FAILURE || u->status / 100 == 2 || u->status / 100 == 3) {
		job_respond(&r->job, u->content_type);
		return;
	}
	if (r->only_reads && f->kind == FAILURE_REPORTED && only_reads_is_refusal(&f->error)) {
		r->request.select_writes = true;
		judge_effect(r);
		job_wait(&r->job);
		return;
	}
	if (f->kind == FAILURE_BROKEN || f->kind == FAILURE_TRUNCATED || f->error.outcome_unknown)
		r->is_in_doubt = r->effect != RELAYED_READS;
	if (may_retry(r, f) && job_retry(&r->job, f, u->failed_since_ms, r->is_in_doubt))
		return;
	/* A gateway's error must not pass for a node's, and any error describes only its own attempt. */
	if (u->status == 0 || (f->kind == FAILURE_BROKEN && !u->has_request_id) ||
	    (was_in_doubt && !f->error.outcome_unknown))
		fail(&r->job, f);
	else
		job_respond(&r->job, u->content_type);
}

static bool on_body(struct upstream *u, struct span piece)
{
	struct job *job = &relay_of(u)->job;

	if (!job_has_room(job))
		return false;
	span_put(&job->out, piece);
	if (job->stream == NULL && !job->is_endless && job->out.len < HELD_BYTES)
		return true;
	if (strcmp(relay_of(u)->request.method, "HEAD") == 0)
		job_respond(job, u->content_type);
	else
		job_flush(job);
	return true;
}

static void resume(struct job *job, int host)
{
	struct relay *r = CONTAINER_OF(job, struct relay, job);
	struct upstream_request request = {.host = host,
					   .method = strcmp(r->request.method, "HEAD") == 0 ? "GET" : r->request.method,
					   .path = r->request.path,
					   .options = r->request.options,
					   .headers = span_of(&job->headers),
					   .body = job->body,
					   .only_reads = r->only_reads};
	struct hrana_route route;

	if (path_is_hrana(request.path, job->proxy->options->urls.path, &route)) { /* The node explains the error. */
		request.prefix = route.prefix;
		request.path = path_of_form(route.form);
	}
	buf_clear(&job->out);
	if (!upstream_start(&job->upstream, job->proxy, &request))
		on_end(&job->upstream);
}

static bool takes_unready_host(struct job *job)
{
	return CONTAINER_OF(job, struct relay, job)->effect == RELAYED_READS;
}

static void free_relay(struct job *job)
{
	free(CONTAINER_OF(job, struct relay, job));
}

void relay_start(struct proxy *p, struct http_request *http)
{
	static const struct job_kind kind = {resume, fail, free_relay, takes_unready_host};
	const char *options = http_request_options(http);
	struct relay *r = calloc(1, sizeof(*r) + (options != NULL ? strlen(options) + 1 : 0));

	if (r == NULL) {
		http_reply_errorf(http, QUERY_INTERNAL, "out of memory");
		return;
	}
	job_init(&r->job, &kind, p, http);
	if (options != NULL)
		options_drop_redirect(strcpy(r->options, options));
	r->request = (struct relayed){.method = http_request_method_name(http),
				      .path = http_request_path(http),
				      .options = options != NULL ? r->options : NULL,
				      .content_type = http_request_header(http, "Content-Type"),
				      .body = r->job.body};
	judge_effect(r);
	r->job.is_endless = path_is_live(r->request.path);
	r->job.may_leave_locks = is_hrana(http);
	r->job.upstream.on_body = on_body;
	r->job.upstream.on_end = on_end;
	r->job.upstream.is_repeatable = is_repeatable;
	job_start(&r->job);
}

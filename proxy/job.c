/* job.c - see job.h. */
#include "proxy/job.h"

#include <assert.h>
#include <strings.h>
#include <sys/param.h>

#include "common/api/only_reads.h"
#include "common/base/clock.h"
#include "common/base/log.h"

#define STALL_MS_MAX  300000 /* for which a client may read nothing of its response */
#define SHELL_WAIT_MS 4000   /* for a host, even without retries: a probe may be lost, or meet a drain */

static bool is_among(const char *name, const char *const *names)
{
	for (; *names != NULL; names++)
		if ((name[0] | 0x20) == ((*names)[0] | 0x20) && strcasecmp(name, *names) == 0)
			return true;
	return false;
}

/* The server has already unpacked the body. */
static void copy_headers(struct job *job)
{
	static const char *const dropped[] = {"Host",
					      "Keep-Alive",
					      "Transfer-Encoding",
					      "TE",
					      "Trailer",
					      "Upgrade",
					      "Content-Encoding",
					      "Expect",
					      "Proxy-Connection",
					      PROXY_SECRET_HEADER,
					      "Accept-Encoding",
					      HTTP_REQUEST_ID_HEADER,
					      NULL};
	static const char *const unshared[] = {IDEMPOTENCY_KEY_HEADER, CANCEL_KEY_HEADER, ONLY_READS_HEADER, NULL};
	const char *name, *value;

	for (size_t i = 0; (value = http_request_header_at(job->http, i, &name)) != NULL; i++)
		if (!is_among(name, dropped) && !is_among(name, unshared))
			upstream_put_header(&job->headers, name, value);
	job->shared_headers_len = job->headers.len;
	for (size_t i = 0; unshared[i] != NULL; i++)
		if ((value = http_request_header(job->http, unshared[i])) != NULL)
			upstream_put_header(&job->headers, unshared[i], value);
	upstream_put_header(&job->headers, HTTP_REQUEST_ID_HEADER, http_request_id(job->http));
}

void job_init(struct job *job, const struct job_kind *kind, struct proxy *p, struct http_request *http)
{
	size_t len;

	job->kind = kind;
	job->proxy = p;
	job->http = http;
	TAILQ_INSERT_TAIL(&p->jobs, job, listed);
	if (http == NULL)
		return;
	job->is_gone = http_request_gone(http);
	job->body.p = http_request_body(http, &len);
	job->body.end = job->body.p + len;
	copy_headers(job);
	p->request_ms = job->began_ms = clock_coarse_ms();
	p->counters.requests++;
}

struct span job_shared_headers(const struct job *job)
{
	const char *text = span_of(&job->headers).p;

	return (struct span){text, text + job->shared_headers_len};
}

static void free_job(struct job *job)
{
	struct buf headers = job->headers, out = job->out;

	TAILQ_REMOVE(&job->proxy->jobs, job, listed);
	if (job->proxy->recovery.is_running)
		recovery_forget(job->proxy, job);
	upstream_fini(&job->upstream);
	job->kind->free(job);
	buf_fini(&headers);
	buf_fini(&out);
}

/* ---- waiting */

static int host_for(struct job *job, uint64_t now_ms)
{
	const struct hosts *hosts = &job->proxy->hosts;
	int host = hosts_target(hosts);

	if (host != HOST_NONE)
		return job->http == NULL || recovery_admits(&job->proxy->recovery, job) ? host : HOST_NONE;
	host = hosts_last_resort(hosts, now_ms);
	if (host == HOST_NONE || job->kind->takes_unready_host == NULL || !job->kind->takes_unready_host(job))
		return HOST_NONE;
	return host;
}

void job_start(struct job *job)
{
	const int host = hosts_target(&job->proxy->hosts);

	if (job->headers.failed)
		job_fail(job, &(struct query_error){QUERY_INTERNAL, .statement = -1, .message = "out of memory"});
	else if (host != HOST_NONE && !job->proxy->recovery.is_running)
		job->kind->resume(job, host);
	else
		job_wait(job);
}

void job_wait(struct job *job)
{
	job->is_waiting = true;
	proxy_wake(job->proxy);
}

bool job_retry(struct job *job, const struct failure *f, uint64_t failed_since_ms, bool is_in_doubt)
{
	const uint64_t now_ms = clock_mono_ms();

	retries_begin(&job->retries, failed_since_ms);
	if (!retries_allow(&job->retries, f, is_in_doubt) ||
	    retries_are_over(&job->retries, job->proxy->options->retry_ms, now_ms))
		return false;
	job->proxy->counters.retries++;
	job->resume_ms = now_ms + retries_pause_ms(&job->retries);
	job_wait(job);
	return true;
}

static void expire_if_due(struct job *job, uint64_t now_ms)
{
	struct proxy *p = job->proxy;
	const uint64_t wait_ms = MAX(p->options->retry_ms, p->options->shells_secret != NULL ? SHELL_WAIT_MS : 0);
	struct failure failure;
	char why[ERRMSG_TEXT_MAX];

	if (p->hosts.chosen != HOST_NONE)
		return;
	retries_begin(&job->retries, now_ms);
	if (!hosts_are_down(&p->hosts) ||
	    !(retries_are_over(&job->retries, wait_ms, now_ms) || hosts_are_mismatched(&p->hosts)))
		return;
	probes_explain(p, why);
	failure_set(&failure, FAILURE_UNSENT, why);
	job->kind->expire(job, &failure);
}

static bool is_unwanted(const struct job *job, uint64_t now_ms)
{
	const struct proxy *p = job->proxy;

	if (job->http == NULL)
		return false;
	if (job->is_endless &&
	    (p->phase >= PROXY_DRAINING || handover_ends_live_request(&p->handover, job->began_ms, now_ms)))
		return true;
	return atomic_load(job->is_gone) || (job->stream != NULL && http_stream_stalled_ms(job->stream) > STALL_MS_MAX);
}

/* A job frees no other, so the next one stays valid. */
bool jobs_advance(struct proxy *p, uint64_t now_ms)
{
	bool has_waited = false;

	for (struct job *job = TAILQ_FIRST(&p->jobs), *next; job != NULL; job = next) {
		int host;

		next = TAILQ_NEXT(job, listed);
		has_waited |= job->is_waiting;
		if (is_unwanted(job, now_ms)) {
			job_drop(job);
		} else if (!job->is_waiting || now_ms < job->resume_ms) {
			continue;
		} else if ((host = host_for(job, now_ms)) != HOST_NONE) {
			job->is_waiting = false;
			job->kind->resume(job, host);
		} else {
			expire_if_due(job, now_ms);
		}
	}
	return has_waited;
}

/* ---- the response */

static void pass_header(void *arg, const char *name, const char *value)
{
	static const char *const dropped[] = {"Content-Type", "Content-Length",    "Date",    "Connection",
					      "Keep-Alive",   "Transfer-Encoding", "Trailer", NULL};
	struct http_request *http = arg;

	if (strcasecmp(name, HTTP_REQUEST_ID_HEADER) == 0) {
		http_request_set_id(http, value);
		log_set_request_id(NULL); /* The next lines of the log are not about this request. */
	} else if (!is_among(name, dropped)) {
		http_reply_add_header(http, name, value);
	}
}

static void on_room(void *arg)
{
	struct job *job = arg;

	if (atomic_load(job->is_gone))
		job_drop(job);
	else
		upstream_resume(&job->upstream);
}

bool job_has_room(struct job *job)
{
	return job->stream == NULL || http_stream_try_write(job->stream, NULL, 0) == DB_OK;
}

static bool open_stream(struct job *job)
{
	upstream_walk_headers(&job->upstream, pass_header, job->http);
	if (http_stream_create(&job->stream, job->http, 200, job->upstream.content_type) != DB_OK)
		return false;
	http_stream_set_wakeup(job->stream, on_room, job);
	return true;
}

bool job_flush(struct job *job)
{
	const enum db_err err =
	    job->stream != NULL || open_stream(job) ? http_stream_put(job->stream, &job->out) : DB_NOMEM;

	job->retries = (struct retries){0}; /* A long response may meet several failovers. */
	if (err == DB_OK || err == DB_BUSY)
		return true;
	job_drop(job);
	return false;
}

/* The kind's free() may still need the request, which its response frees. */
static void finish(struct job *job, int status, const char *content_type, bool is_whole)
{
	struct http_request *http = job->http;
	struct http_stream *stream = job->stream;
	struct handover *handover = &job->proxy->handover;
	const bool may_delay = !job->may_leave_locks && drain_delays(&handover->drain, job->began_in_transaction,
								     clock_coarse_ms() - job->began_ms);
	struct buf out = job->out;
	char type[sizeof(job->upstream.content_type)];

	strcpy(type, content_type);
	job->out = (struct buf){0};
	free_job(job);
	if (stream != NULL) {
		const enum db_err err = is_whole ? http_stream_put(stream, &out) : DB_CLOSED;

		http_stream_end(stream, err == DB_OK || err == DB_BUSY);
	} else if (http != NULL && !(may_delay && handover_delay(handover, http, status, type, &out))) {
		http_reply(http, status, type[0] != '\0' ? type : NULL, &out);
	}
	buf_fini(&out);
}

void job_respond(struct job *job, const char *content_type)
{
	struct upstream *u = &job->upstream;

	assert(u->status != 0 && (job->stream == NULL || u->status == 200));
	if (job->stream == NULL)
		upstream_walk_headers(u, pass_header, job->http);
	buf_put(&job->out, u->body.data, u->body.len);
	finish(job, u->status, content_type, true);
}

void job_respond_own(struct job *job, const char *content_type)
{
	finish(job, 200, content_type, true);
}

void job_fail(struct job *job, const struct query_error *error)
{
	buf_clear(&job->out);
	answer_put_error(&job->out, error);
	finish(job, query_code_http_status(error->code), "application/json", false);
}

void job_drop(struct job *job)
{
	job->is_dropped = true;
	job_fail(job, &(struct query_error){.code = QUERY_REMOTE_ERROR,
					    .statement = -1,
					    .outcome_unknown = true,
					    .message = "the proxy is stopping, or is out of memory"});
}

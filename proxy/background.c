/* background.c - see background.h. */
#include "proxy/background.h"

#include <stdlib.h>

#include "common/base/container.h"
#include "proxy/job.h"

#define PIPELINE_PATH        "/v3/pipeline"
#define ATTEMPTS_MAX         3
#define HEARTBEAT_MS         200
#define HEARTBEAT_TOKENS_MAX 16 /* Each needs a request of its own. */

struct background {
	struct job job;
	enum url_path prefix;
	const char *path;
	struct buf body;
};

static void on_end(struct upstream *u)
{
	struct job *job = CONTAINER_OF(u, struct job, upstream);

	if (u->failure.kind == NO_FAILURE || job->retries.count + 1 >= ATTEMPTS_MAX ||
	    !job_retry(job, &u->failure, u->failed_since_ms, false))
		job_drop(job);
}

static void resume(struct job *job, int host)
{
	struct background *b = CONTAINER_OF(job, struct background, job);
	const struct upstream_request request = {.host = host,
						 .prefix = b->prefix,
						 .path = b->path,
						 .headers = span_of(&job->headers),
						 .body = span_of(&b->body)};

	if (job->headers.failed || b->body.failed || !upstream_start(&job->upstream, job->proxy, &request))
		job_drop(job);
}

static void expire(struct job *job, const struct failure *)
{
	job_drop(job);
}

static void free_background(struct job *job)
{
	struct background *b = CONTAINER_OF(job, struct background, job);

	job->proxy->background_count--;
	buf_fini(&b->body);
	free(b);
}

static struct buf *add(struct proxy *p, enum url_path prefix, struct span headers, const char *path)
{
	static const struct job_kind kind = {resume, expire, free_background, NULL};
	struct background *b = calloc(1, sizeof(*b));

	if (b == NULL)
		return NULL;
	job_init(&b->job, &kind, p, NULL);
	b->job.upstream.on_end = on_end;
	b->prefix = prefix;
	b->path = path;
	p->background_count++;
	span_put(&b->job.headers, headers);
	job_wait(&b->job);
	return &b->body;
}

void background_cancel(struct proxy *p, enum url_path prefix, struct span headers, const char *cancel_key)
{
	struct buf *body = add(p, prefix, headers, "/cancel");

	if (body != NULL)
		buf_printf(body, "{\"cancel_key\":\"%s\"}", cancel_key);
}

void background_close(struct proxy *p, enum url_path prefix, struct span headers, const char *baton)
{
	struct buf *body = baton_parse(baton).key != 0 ? add(p, prefix, headers, PIPELINE_PATH) : NULL;

	if (body != NULL) /* A baton with a key has only hexadecimal digits. */
		buf_printf(body, "{\"baton\":\"%s\",\"requests\":[{\"type\":\"close\"}]}", baton);
}

void background_send_heartbeats(struct proxy *p, uint64_t now_ms)
{
	struct {
		const char *token;
		struct buf *body;
	} requests[HEARTBEAT_TOKENS_MAX];
	const struct journal *j;
	size_t count = 0, i;

	if (now_ms < p->heartbeat_ms + HEARTBEAT_MS || p->background_count > HEARTBEAT_TOKENS_MAX)
		return;
	p->heartbeat_ms = now_ms;
	TAILQ_FOREACH(j, &p->journals.list, listed) {
		/* The shell's temporary tables last for as long as it runs. */
		if (!journal_needs_heartbeat(j, now_ms) && !(p->journals.has_one_client && !j->is_in_transaction))
			continue;
		for (i = 0; i < count && !auth_same_token(requests[i].token, j->token);)
			i++;
		if (i < count) {
			buf_printf(requests[i].body, ",\"%s\"", j->baton);
		} else if (i < HEARTBEAT_TOKENS_MAX &&
			   (requests[i].body = add(p, j->prefix, span_of(&j->headers), PIPELINE_PATH)) != NULL) {
			requests[count++].token = j->token;
			buf_printf(requests[i].body, "{\"requests\":[],\"heartbeats\":[\"%s\"", j->baton);
		}
	}
	for (i = 0; i < count; i++)
		buf_puts(requests[i].body, "]}");
}

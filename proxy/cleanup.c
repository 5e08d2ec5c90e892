/* cleanup.c - see cleanup.h. */
#include "proxy/cleanup.h"

#include <stdlib.h>

#include "common/base/container.h"
#include "proxy/job.h"

#define ATTEMPTS_MAX 3

struct cleanup {
	struct job job;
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
	struct cleanup *c = CONTAINER_OF(job, struct cleanup, job);
	const struct upstream_request request = {
	    .host = host, .path = c->path, .headers = span_of(&job->headers), .body = span_of(&c->body)};

	if (job->headers.failed || c->body.failed || !upstream_start(&job->upstream, job->proxy, &request))
		job_drop(job);
}

static void expire(struct job *job, const struct failure *failure)
{
	(void)failure;
	job_drop(job);
}

static void free_cleanup(struct job *job)
{
	struct cleanup *c = CONTAINER_OF(job, struct cleanup, job);

	buf_fini(&c->body);
	free(c);
}

static struct buf *add(struct proxy *p, struct span headers, const char *path)
{
	static const struct job_kind kind = {resume, expire, free_cleanup, NULL};
	struct cleanup *c = calloc(1, sizeof(*c));

	if (c == NULL)
		return NULL;
	job_init(&c->job, &kind, p, NULL);
	c->job.upstream.on_end = on_end;
	c->path = path;
	span_put(&c->job.headers, headers);
	job_wait(&c->job);
	return &c->body;
}

void cleanup_cancel(struct proxy *p, struct span headers, const char *cancel_key)
{
	struct buf *body = add(p, headers, "/parallel/cancel");

	if (body != NULL)
		buf_printf(body, "{\"cancel_key\":\"%s\"}", cancel_key);
}

void cleanup_close(struct proxy *p, struct span headers, const char *baton)
{
	struct buf *body = baton_parse(baton).key != 0 ? add(p, headers, "/parallel/v3/pipeline") : NULL;

	if (body != NULL) /* A baton with a key has only hexadecimal digits. */
		buf_printf(body, "{\"baton\":\"%s\",\"requests\":[{\"type\":\"close\"}]}", baton);
}

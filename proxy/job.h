/*
 * job.h - a client's request from its arrival to its response: waiting for a host, retries, and passing bytes on.
 *
 * hrana_job.c and relay.c embed it. background.c has jobs without a client.
 */
#ifndef GRIZZLY_PROXY_JOB_H
#define GRIZZLY_PROXY_JOB_H

#include "common/http/server.h"
#include "proxy/proxy.h"
#include "proxy/upstream.h"

struct job;

struct job_kind {
	/* Sends the next request, waits again, or ends the job. */
	void (*resume)(struct job *job, int host);
	/* Ends it, because no host has been ready for --retry-for. */
	void (*expire)(struct job *job, const struct failure *failure);
	void (*free)(struct job *job);               /* is_dropped says whether its client lacks the response */
	bool (*takes_unready_host)(struct job *job); /* may be NULL */
};

struct job {
	const struct job_kind *kind;
	struct proxy *proxy;
	TAILQ_ENTRY(job) listed;
	struct upstream upstream;
	struct retries retries;
	bool is_waiting;
	uint64_t resume_ms;     /* It waits at least until then. */
	bool is_pending_commit; /* of a transaction that can be replayed */
	bool is_endless;        /* It is dropped when the proxy stops. */
	bool may_leave_locks;   /* Other requests may wait for its client, so a handover does not delay its response. */
	bool began_in_transaction;
	bool is_dropped;
	uint64_t began_ms;

	struct http_request *http; /* NULL: there is no client */
	const atomic_bool *is_gone;
	struct span body;
	struct buf headers; /* the client's, as lines */
	size_t shared_headers_len;

	struct buf out;             /* the part of the response that has not been passed on */
	struct http_stream *stream; /* NULL: no part has */
};

/* The job is all zero. It belongs to the proxy afterwards, and is freed by the functions that end it. */
void job_init(struct job *job, const struct job_kind *kind, struct proxy *p, struct http_request *http);
void job_start(struct job *job); /* resumes it now, or lets it wait */

/* The headers that also suit other requests on the client's behalf. */
struct span job_shared_headers(const struct job *job);

/* The job is resumed when there is a host. */
void job_wait(struct job *job);
/* The same after a failure, with a pause. False: it must give up instead. */
bool job_retry(struct job *job, const struct failure *f, uint64_t failed_since_ms, bool is_in_doubt);

/* Whether the client can take more. If not, the upstream is resumed when it can. */
bool job_has_room(struct job *job);
/* Passes `out` on, as a part of the upstream's response. False: the job has been dropped. */
bool job_flush(struct job *job);

/* These end the job. */
void job_respond(struct job *job, const char *content_type);     /* with the upstream's status and headers, and `out` */
void job_respond_own(struct job *job, const char *content_type); /* with status 200 and `out` */
void job_fail(struct job *job, const struct query_error *error); /* breaks off if a part has been passed on */
void job_drop(struct job *job);

/* Resumes, expires and drops jobs as needed. Returns whether any still waits. */
bool jobs_advance(struct proxy *p, uint64_t now_ms);

#endif

/*
 * send.h - sends a step to a partition, from an HTTP worker.
 *
 * A step for this cluster's master goes straight to the writer if this node is that master. Any other goes over HTTP
 * with the group's token, to the partition's addresses in turn. The step is sent again while the partition fails over,
 * and while it waits for locks, so every step must be safe to repeat. A step with a `query` cannot be sent here.
 */
#ifndef GRIZZLY_PARTITION_ROUTER_SEND_H
#define GRIZZLY_PARTITION_ROUTER_SEND_H

#include <string.h>

#include "common/partition/step.h"
#include "gateway/front_request.h"

/* Under load, short steps share a request and thereby a commit: RUN_BUNDLE carries them. They do not wait for
 * locks. Its answer has for each the byte outcome_unknown and a blob with the reply, which is empty if the step is to
 * be sent again alone. */
#define STEP_BUNDLE_MAX 64

/* Everything is copied. */
struct step_sending {
	struct front_worker *worker;
	const struct catalog *catalog; /* has the partition's addresses and cluster id, and this partition's number */
	unsigned partition;
	const struct step *step;      /* its cluster_id is filled in */
	uint64_t deadline_ms;         /* clock_mono_ms() */
	const char *addresses;        /* NULL: the catalog's. Others are tried once. "": this node's writer */
	const char *trace_id;         /* for logs; may be NULL */
	const atomic_bool *cancelled; /* stops the step's statements; it must last until done(), or be NULL */
	struct activity *activity;    /* of the client's request; likewise */
	/*
	 * Is called once, from the worker's loop; it may be NULL. The callee owns the reply: it copies the struct if it
	 * needs it later, and calls step_reply_fini(). A partition that does not answer gives STEP_STATUS_FAILED with
	 * "partition N" in the message. Unless reply->error.outcome_unknown is set, no other copy of the step has run or
	 * will run.
	 */
	void (*done)(void *arg, unsigned partition, struct step_reply *reply);
	void *arg;
};

/* After an error, such as a worker that is stopping, nothing was sent and done() is not called. */
enum query_code step_send(const struct step_sending *sending, struct query_error *error);

static inline bool step_answers(const struct step_reply *reply, const char *answer)
{
	return reply->answer_len == strlen(answer) && memcmp(reply->answer, answer, reply->answer_len) == 0;
}

/* Sends nothing, and calls done() after the pause, or when the worker stops. False: it will not be called. */
bool step_pause(const struct step_sending *sending, unsigned ms);
void step_end_pause(struct front_worker *w, const void *arg); /* of the sending with that arg, if there is one */

/* Hands the job of a step to this node's writer, or to execute_step(). NO_MASTER: there is no writer now.
 * The job's done() must call job_claims_end_write(). */
enum query_code step_submit(struct front_worker *w, struct write_job *job, struct query_error *error);
enum query_code execute_step(struct front_worker *w, struct write_job *job, struct query_error *error);

#endif

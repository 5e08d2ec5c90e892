/*
 * slow_pool_priv.h - what the files of the slow-query pool share: slow_pool.c has the threads and the queues,
 * slow_turns.c suspends and resumes reads, slow_shedding.c refuses them, and slow_job.c executes and answers them.
 */
#ifndef GRIZZLY_GATEWAY_SLOW_POOL_PRIV_H
#define GRIZZLY_GATEWAY_SLOW_POOL_PRIV_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/queue.h>

#include "common/base/thread.h"
#include "gateway/front_request.h"
#include "gateway/read_costs.h"
#include "gateway/slow_pool.h"
#include "gateway/slow_slots.h"

struct slow_job {
	STAILQ_ENTRY(slow_job) queued;
	struct query_request *request;
	struct federated_request *federated; /* NULL: names no tables of other nodes */
	struct slow_reader *reader;          /* NULL: the request runs as it is */
	struct http_stream *stream;          /* NULL: a fill that sends nothing */
	struct slow_fill *fill;
	struct partition_claim claim; /* the request's plan is gone, and a read needs only the version */
	uint64_t started_us;
	uint64_t deadline_ms;
	unsigned restarts;
	struct slow_thread *paused_on; /* NULL unless it is paused */

	/* slow_shedding.c */
	uint64_t form;                  /* 0: it is no client's read */
	uint64_t client;                /* 0: unknown */
	uint64_t arrived_ms, leaves_ms; /* 0: it is not shed */
	bool is_shed;                   /* so it counts as expired */
};

STAILQ_HEAD(job_queue, slow_job);

enum slow_state { SLOW_ABSENT, SLOW_IDLE, SLOW_RUNNING, SLOW_PAUSED, SLOW_BLOCKED, SLOW_WAITING };

struct slow_thread {
	struct slow_pool *pool;
	struct thread thread;
	struct query_conn *conn;
	atomic_bool stops_fill; /* the fill is cancelled, or the pool stops */

	/* Under the pool's mutex. */
	enum slow_state state;
	pthread_cond_t resumed;
	struct http_stream *lent; /* by the fill that runs */
	struct activity *filling; /* of run_fill() */
	bool is_long;             /* which kind of slot it has, or gets back */
	bool awaits_client;       /* even if it could not be suspended */
	size_t suspended_bytes;
	uint64_t form, cost_us;    /* of its job (read_costs.h) */
	uint64_t charged_share_us; /* the pool's share_us that cost_us includes */

	/* The thread's own. Others may read these under the mutex while it is suspended or awaits its client. */
	struct slow_job *job;
	uint64_t began_us, began_lsn;
	uint64_t turn_end_cpu_us, next_check_us;
	uint64_t sent_bytes, blocked_us, blocked_since_us;
	bool must_stay; /* it neither pauses nor restarts, for example because it has asked other nodes */
	bool has_sent;  /* so it cannot restart */
	bool is_broken_off;
};

struct slow_pool {
	const struct frontend_options *options;
	const struct federation *federation;
	unsigned queue_max;
	pthread_mutex_t mutex; /* guards everything below; the atomic members are also read without it */
	struct slow_thread *threads;
	unsigned thread_count;      /* of the entries that were ever used */
	unsigned live_threads;      /* of those, the ones that are not SLOW_ABSENT */
	uint64_t threads_needed_us; /* when a suspended read last needed all of them */
	uint64_t next_start_us;     /* after a thread could not be started */
	pthread_cond_t work;
	struct slow_slots slots;
	struct read_costs costs;
	uint64_t share_us, shared_until_us; /* the cost of a read that had always run, until that time */
	struct job_queue fresh, preempted;  /* these wait for a short and for a long slot */
	atomic_uint under_way;              /* submitted, not answered */
	unsigned queued;                    /* in both queues */
	bool stopping;
	unsigned fills; /* submitted, not done */
	pthread_cond_t no_fills;
	atomic_bool fills_stopped;
};

/* ---- slow_pool.c */

/* Makes sure that a thread can take the slot of a read that is about to be suspended. Returns false if it cannot start
 * one. A thread of the pool calls it, with the mutex. */
bool slow_pool_reserve_thread(struct slow_pool *p);

/* ---- slow_turns.c. The first four need the mutex. */

/* Changes t's state, and the counts of the pool's slots with it. */
void slow_turns_enter(struct slow_thread *t, enum slow_state state, bool is_long);
/* Gives free slots to the jobs that wait. */
void slow_turns_schedule(struct slow_pool *p);
/* Continues a paused job that the caller has removed from the queue, even if no slot is free. */
void slow_turns_resume(struct slow_job *job);
/* Disconnects the newest slow client if there are too many, and any that keeps a slot from waiting jobs. */
void slow_turns_limit_clients(struct slow_pool *p);
void slow_turns_begin(struct slow_thread *t);
/* For query_conn_options.yields. It does not return while the read is paused. */
bool slow_turns_must_break_off(void *thread);
/* Like http_stream_write() on the job's stream, but other reads run while it waits. */
enum db_err slow_turns_send(struct slow_thread *t, struct buf *out);

/* ---- slow_shedding.c */

/* Sets the job's form, and what is known of its client. */
void slow_shedding_describe(struct slow_job *job);
/* Updates t->cost_us before its state changes. Mutex held. */
void slow_shedding_charge(struct slow_thread *t);
/* Whether a new job may be queued. It also marks the queued jobs that have become too late. Mutex held. */
bool slow_shedding_admits(struct slow_pool *p, struct slow_job *job);

/* ---- slow_job.c */

enum slow_end { SLOW_DONE, SLOW_STOPPED, SLOW_RESTARTS };

struct activity *slow_job_activity(const struct slow_job *job);
bool slow_job_is_expired(const struct slow_job *job, uint64_t now_ms);
/* Gives t a connection, in place of the one that it has. On error it keeps that one. */
enum db_err slow_job_open_conn(struct slow_thread *t, struct errmsg *em);
/* Executes, answers and frees the job, unless it returns SLOW_RESTARTS. */
enum slow_end slow_job_run(struct slow_thread *t, struct slow_job *job);
/* These answer and free a job that is not running. */
void slow_job_fail(struct slow_pool *p, struct slow_job *job, enum query_code code, const char *message);
void slow_job_answer_expired(struct slow_pool *p, struct slow_job *job);

#endif

/*
 * thread.h - background threads: starting, waiting, waking and stopping them.
 *
 * Every thread of the product starts here. It has a name, and it blocks all signals except faults: signals belong to
 * the main thread, but a blocked fault would end the process without its exit reason (node/health/exit_reason.h).
 *
 * A thread that works periodically or on demand has this loop:
 *
 *	do
 *		work(owner);
 *	while (thread_wait(&owner->thread, INTERVAL_MS));
 *
 * Another thread first stores the new work, under the owner's lock or atomically, and then calls thread_wake(). No
 * wake-up is lost: one that comes while the thread works ends its next wait at once.
 */
#ifndef GRIZZLY_COMMON_BASE_THREAD_H
#define GRIZZLY_COMMON_BASE_THREAD_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

#define THREAD_NAME_SIZE  16 /* Linux's limit, with the NUL */
#define THREAD_FOREVER    UINT64_MAX
#define THREAD_BUSY_POLLS 40

/* All zero before the first start. It holds nothing that must be freed, and can be started again after a join. */
struct thread {
	pthread_t id;
	bool started;         /* and not yet joined or detached; only the owner reads it */
	atomic_bool stopping; /* a stop was requested; any thread may read it */
	sem_t wakeups;
	_Atomic int64_t polls_left; /* of thread_poll(); negative while the thread is idle */
};

/* Calls run(arg) on a new thread, whose priority is nice steps lower than the caller's. If t is NULL, the thread is
 * detached. DB_NOMEM: the system has no resources for a thread. */
enum db_err thread_start(struct thread *t, const char *name, int nice, void (*run)(void *arg), void *arg,
			 struct errmsg *em) MUST_CHECK;

/* The thread itself sleeps until it is woken, a stop is requested or timeout_ms have passed on the monotonic clock.
 * Returns false if a stop was requested. */
bool thread_wait(struct thread *t, uint64_t timeout_ms);
/* Ends the current or the next thread_wait(). Any thread may call it after the start, also after the join. It takes no
 * lock and never blocks. */
void thread_wake(struct thread *t);
/* thread_wait() until the clock's next multiple of interval_ms. The host's periodic work then falls together, which
 * costs less CPU time than waking a core for each thread. */
bool thread_tick(struct thread *t, uint64_t interval_ms);
/* For work that arrives too often to wake the thread each time. thread_poll() waits for busy_ms in the first
 * THREAD_BUSY_POLLS calls after thread_note_work(), and then for idle_ms. thread_note_work() ends only an idle wait. */
bool thread_poll(struct thread *t, uint64_t busy_ms, uint64_t idle_ms);
void thread_note_work(struct thread *t);

/* The owner calls these. They do nothing if the thread is not started. */
void thread_request_stop(struct thread *t); /* sets t->stopping and wakes the thread */
void thread_join(struct thread *t);         /* waits until run() has returned */
void thread_stop(struct thread *t);         /* thread_request_stop(), then thread_join() */
void thread_detach(struct thread *t);       /* nobody will join the thread */

uint64_t thread_cpu_us(void); /* the CPU time that the calling thread has used */
/* The same with few system calls: for 0.2 ms after each, it assumes that the thread has been running. It may so be that
 * much too high, but it never decreases. */
uint64_t thread_cpu_estimate_us(void);

#endif

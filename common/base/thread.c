/* thread.c - see thread.h. The pthread and semaphore calls that are not checked fail only for invalid arguments. */
#include "common/base/thread.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <time.h>

#include "common/base/clock.h"
#include "common/base/log.h"

#define CPU_ESTIMATE_US 200

/* The new thread owns this, because a detached one has no struct thread. */
struct launch {
	char name[THREAD_NAME_SIZE];
	int nice;
	void (*run)(void *arg);
	void *arg;
};

static void *thread_main(void *arg)
{
	const struct launch launch = *(struct launch *)arg;

	free(arg);
	pthread_setname_np(pthread_self(), launch.name);
	/* On Linux 0 is the calling thread, not its process (setpriority(2), "C library/kernel differences"). */
	if (launch.nice != 0 && setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + launch.nice) != 0)
		log_warn("thread %s keeps its priority: %s", launch.name, strerror(errno));
	launch.run(launch.arg);
	return NULL;
}

/* A thread inherits its creator's mask, so it never runs with the signals unblocked. Returns an errno value. */
static int create_with_signals_blocked(pthread_t *id, struct launch *launch)
{
	static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};
	sigset_t blocked, before;
	int rc;

	sigfillset(&blocked);
	for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++)
		sigdelset(&blocked, faults[i]);
	pthread_sigmask(SIG_SETMASK, &blocked, &before);
	rc = pthread_create(id, NULL, thread_main, launch);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return rc;
}

enum db_err thread_start(struct thread *t, const char *name, int nice, void (*run)(void *arg), void *arg,
			 struct errmsg *em)
{
	struct launch *launch = malloc(sizeof(*launch));
	struct thread detached = {0};
	int rc = ENOMEM;

	if (t == NULL)
		t = &detached;
	assert(!t->started && strlen(name) < THREAD_NAME_SIZE && nice >= 0);
	sem_init(&t->wakeups, 0, 0);
	atomic_store(&t->stopping, false);
	atomic_store(&t->polls_left, THREAD_BUSY_POLLS);
	t->started = true; /* before the thread runs, because it may hand its owner to other threads */
	if (launch != NULL) {
		*launch = (struct launch){.nice = nice, .run = run, .arg = arg};
		snprintf(launch->name, sizeof(launch->name), "%s", name);
		rc = create_with_signals_blocked(&t->id, launch);
	}
	if (rc != 0) {
		free(launch);
		t->started = false;
		return errmsg_set(em, DB_NOMEM, "cannot start the thread \"%s\": %s", name, strerror(rc));
	}
	thread_detach(&detached);
	return DB_OK;
}

bool thread_wait(struct thread *t, uint64_t timeout_ms)
{
	const bool forever = timeout_ms == THREAD_FOREVER;
	const uint64_t until_us = forever ? 0 : clock_mono_us() + timeout_ms * 1000;
	const struct timespec until = {(time_t)(until_us / 1000000), (long)(until_us % 1000000) * 1000};

	if (atomic_load(&t->stopping))
		return false;
	while ((forever ? sem_wait(&t->wakeups) : sem_clockwait(&t->wakeups, CLOCK_MONOTONIC, &until)) != 0 &&
	       errno == EINTR)
		;
	while (sem_trywait(&t->wakeups) == 0)
		; /* the work that follows serves all wake-ups so far */
	return !atomic_load(&t->stopping);
}

void thread_wake(struct thread *t)
{
	sem_post(&t->wakeups); /* if the counter is full, the thread will wake anyway */
}

bool thread_tick(struct thread *t, uint64_t interval_ms)
{
	return thread_wait(t, interval_ms - clock_mono_ms() % interval_ms);
}

bool thread_poll(struct thread *t, uint64_t busy_ms, uint64_t idle_ms)
{
	return t->polls_left-- > 0 ? thread_wait(t, busy_ms) : thread_tick(t, idle_ms);
}

void thread_note_work(struct thread *t)
{
	if (t->polls_left != THREAD_BUSY_POLLS && atomic_exchange(&t->polls_left, THREAD_BUSY_POLLS) < 0)
		thread_wake(t);
}

void thread_request_stop(struct thread *t)
{
	if (!t->started)
		return;
	atomic_store(&t->stopping, true);
	thread_wake(t);
}

void thread_join(struct thread *t)
{
	if (!t->started)
		return;
	assert(!pthread_equal(t->id, pthread_self()));
	pthread_join(t->id, NULL);
	t->started = false;
}

void thread_stop(struct thread *t)
{
	thread_request_stop(t);
	thread_join(t);
}

void thread_detach(struct thread *t)
{
	if (t->started)
		pthread_detach(t->id);
	t->started = false;
}

uint64_t thread_cpu_us(void)
{
	return clock_us(CLOCK_THREAD_CPUTIME_ID);
}

uint64_t thread_cpu_estimate_us(void)
{
	static _Thread_local uint64_t read_at_us, read_cpu_us, estimate_us;
	uint64_t elapsed_us = clock_mono_us() - read_at_us;

	if (elapsed_us >= CPU_ESTIMATE_US) {
		read_cpu_us = thread_cpu_us();
		read_at_us = clock_mono_us();
		elapsed_us = 0;
	}
	estimate_us = MAX(estimate_us, read_cpu_us + elapsed_us);
	return estimate_us;
}

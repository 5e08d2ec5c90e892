/* test_thread.c - background threads: how they start, and that no wake-up or stop is lost. */
#include "common/base/thread.h"

#include <sched.h>
#include <signal.h>
#include <sys/resource.h>

#include "tests/unit/unit.h"

#define WAIT_MS 30000

struct probe {
	struct thread thread;
	uint64_t timeout_ms;
	atomic_uint posted, seen, rounds;
	char name[THREAD_NAME_SIZE];
	sigset_t blocked;
	int nice;
};

static void describe(void *arg)
{
	struct probe *p = arg;

	pthread_getname_np(pthread_self(), p->name, sizeof(p->name));
	pthread_sigmask(SIG_BLOCK, NULL, &p->blocked);
	p->nice = getpriority(PRIO_PROCESS, 0);
	p->rounds++;
}

static void follow(void *arg)
{
	struct probe *p = arg;

	do {
		p->seen = p->posted;
		p->rounds++;
	} while (thread_wait(&p->thread, p->timeout_ms));
}

static void start(struct thread *t, int nice, void (*run)(void *), struct probe *p)
{
	struct errmsg em = {0};

	UNIT_OK(thread_start(t, "fifteen-letters", nice, run, p, &em), &em);
}

UNIT_TEST(a_thread_has_its_name_priority_and_signal_mask)
{
	const int nice = getpriority(PRIO_PROCESS, 0);
	struct probe p = {0};
	sigset_t own;

	start(&p.thread, 1, describe, &p);
	thread_join(&p.thread);
	UNIT_STR_EQ(p.name, "fifteen-letters");
	UNIT_EQ(p.nice, nice < 19 ? nice + 1 : nice);
	CU_ASSERT(sigismember(&p.blocked, SIGTERM) && sigismember(&p.blocked, SIGPIPE));
	CU_ASSERT(!sigismember(&p.blocked, SIGSEGV) && !sigismember(&p.blocked, SIGBUS));
	pthread_sigmask(SIG_BLOCK, NULL, &own);
	CU_ASSERT_FALSE(sigismember(&own, SIGTERM));
	UNIT_EQ(getpriority(PRIO_PROCESS, 0), nice);
}

UNIT_TEST(a_detached_thread_runs)
{
	static struct probe p;

	start(NULL, 0, describe, &p);
	AWAIT(p.rounds == 1);
}

/* The wake-ups arrive at any point of the loop, because the test does not wait until the thread sleeps. */
UNIT_TEST(no_wake_up_is_lost)
{
	struct probe p = {.timeout_ms = THREAD_FOREVER};

	start(&p.thread, 0, follow, &p);
	for (uint64_t until_ms = clock_mono_ms() + WAIT_MS; p.posted < 200 && p.seen == p.posted;) {
		p.posted++;
		thread_wake(&p.thread);
		while (p.seen != p.posted && clock_mono_ms() < until_ms)
			sched_yield();
	}
	UNIT_EQ(p.seen, 200);
	thread_stop(&p.thread);
	UNIT_LE(p.rounds, 201);
}

UNIT_TEST(a_stop_ends_a_wait_and_the_thread_can_start_again)
{
	struct probe p = {.timeout_ms = 3600000};

	thread_stop(&p.thread); /* it was never started */
	start(&p.thread, 0, follow, &p);
	AWAIT(p.rounds == 1);
	thread_stop(&p.thread);
	thread_stop(&p.thread);
	CU_ASSERT_FALSE(thread_wait(&p.thread, THREAD_FOREVER));
	UNIT_EQ(p.rounds, 1);
	p.timeout_ms = 1;
	start(&p.thread, 0, follow, &p);
	AWAIT(p.rounds >= 4); /* by time-outs alone */
	thread_stop(&p.thread);
}

static void poll_for_work(void *arg)
{
	struct probe *p = arg;

	do
		p->seen = p->posted;
	while (thread_poll(&p->thread, 0, UINT32_MAX));
}

UNIT_TEST(a_polling_thread_becomes_idle_and_new_work_wakes_it)
{
	struct probe p = {0};

	start(&p.thread, 0, poll_for_work, &p);
	for (unsigned i = 0; i < 20; i++) {
		if (i % 2 == 0)
			AWAIT(p.thread.polls_left < 0);
		p.posted++;
		thread_note_work(&p.thread);
		AWAIT(p.seen == p.posted);
	}
	thread_stop(&p.thread);
}

UNIT_TEST(the_estimate_of_cpu_time_ascends_and_follows_the_real_one)
{
	uint64_t previous_us = 0;

	for (int i = 0; i < 5000; i++) {
		const uint64_t before_us = thread_cpu_us(), estimate_us = thread_cpu_estimate_us();

		CU_ASSERT(estimate_us >= previous_us && estimate_us <= thread_cpu_us() + 200);
		CU_ASSERT(estimate_us >= before_us / 2);
		previous_us = estimate_us;
	}
}

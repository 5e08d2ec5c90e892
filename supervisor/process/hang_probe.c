/* hang_probe.c - see hang_probe.h. */
#include "supervisor/process/hang_probe.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/file/dirs.h"
#include "common/file/textfile.h"

#define NS_PER_S          1000000000u
#define OPENS_FRACTION    1000u /* a thread that waits for a slow disk uses more than this part of the time */
#define OWN_WAIT_FRACTION 4u    /* our threads waited for more than this part of the time between the samples */

struct thread_sample {
	char state;
	uint64_t run_ns;
	uint64_t wait_ns;
};

/* Fields 3, 14 and 15 of a stat file. The name in field 2 may hold anything, even ')'. */
static bool parse_stat(const char *text, struct thread_sample *out)
{
	const long ticks_per_s = sysconf(_SC_CLK_TCK);
	const char *p = strrchr(text, ')');
	uint64_t user, system;

	if (p == NULL || ticks_per_s <= 0 ||
	    sscanf(p + 1, " %c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %" SCNu64 " %" SCNu64, &out->state, &user,
		   &system) != 3)
		return false;
	out->run_ns = (user + system) * (NS_PER_S / (uint64_t)ticks_per_s);
	return true;
}

/* False: the thread has ended. */
static bool take_thread(pid_t pid, pid_t tid, struct thread_sample *out)
{
	char text[1024];
	uint64_t run_ns, wait_ns;

	memset(out, 0, sizeof(*out));
	if (textfile_read_start(text, sizeof(text), dirs_path("/proc/%d/task/%d/stat", pid, tid).text) == 0 ||
	    !parse_stat(text, out))
		return false;
	/* Without scheduler statistics all its numbers are 0. */
	if (textfile_read_start(text, sizeof(text), dirs_path("/proc/%d/task/%d/schedstat", pid, tid).text) > 0 &&
	    sscanf(text, "%" SCNu64 " %" SCNu64, &run_ns, &wait_ns) == 2 && run_ns > 0) {
		out->run_ns = run_ns;
		out->wait_ns = wait_ns;
	}
	return true;
}

/* is_own: it is the supervisor's process, of which only the waits count. */
static void take_process(struct progress_sample *out, pid_t pid, bool is_own)
{
	struct thread_sample t;
	const char *name;

	for (DIR *tasks = opendir(dirs_path("/proc/%d/task", (int)pid).text); dirs_next(tasks, &name);) {
		const pid_t tid = atoi(name);

		if (tid == 0 || !take_thread(pid, tid, &t))
			continue;
		if (is_own) {
			out->own_wait_ns += t.wait_ns;
			out->own_waits |= t.state == 'R' && tid != gettid();
			continue;
		}
		out->run_ns += t.run_ns;
		out->runnable = out->runnable || t.state == 'R';
		if (tid != pid)
			continue;
		out->taken = true;
		out->first_state = t.state;
		out->first_run_ns = t.run_ns;
	}
}

void progress_take(struct progress_sample *out, pid_t pid)
{
	memset(out, 0, sizeof(*out));
	take_process(out, pid, false);
	take_process(out, getpid(), true);
	out->taken_ns = clock_mono_us() * 1000;
}

static bool kept_waiting_ourselves(const struct progress_sample *before, const struct progress_sample *after)
{
	uint64_t span_ns = after->taken_ns - before->taken_ns;
	uint64_t wait_ns = after->own_wait_ns > before->own_wait_ns ? after->own_wait_ns - before->own_wait_ns : 0;

	return after->own_waits || wait_ns > span_ns / OWN_WAIT_FRACTION;
}

static bool is_gone_or_stopped(const struct progress_sample *s)
{
	return !s->taken || s->first_state == 'T' || s->first_state == 't';
}

bool progress_made(const struct progress_sample *before, const struct progress_sample *after)
{
	if (is_gone_or_stopped(after))
		return false;
	if (before->taken && before->first_state == 'D' && after->first_state == 'D' &&
	    before->first_run_ns == after->first_run_ns)
		return false;
	if (before->taken && after->run_ns != before->run_ns)
		return true; /* less is also other: a thread has ended */
	return after->runnable || kept_waiting_ourselves(before, after);
}

bool progress_opens(const struct progress_sample *before, const struct progress_sample *after)
{
	uint64_t span_ns = after->taken_ns - before->taken_ns;

	if (!before->taken || is_gone_or_stopped(after))
		return false;
	return after->first_state == 'R' || /* perhaps without getting a processor */
	       after->first_run_ns - before->first_run_ns > span_ns / OPENS_FRACTION;
}

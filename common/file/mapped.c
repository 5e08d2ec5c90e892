/* mapped.c - see mapped.h. */
#include "common/file/mapped.h"

#include <setjmp.h>
#include <signal.h>
#include <string.h>

struct copy {
	void *to;
	const void *from;
	size_t len;
};

static _Thread_local sigjmp_buf *volatile way_back; /* a signal handler can be given no argument */

bool mapped_try(bool (*use)(const void *arg), const void *arg)
{
	sigjmp_buf here;
	bool ok;

	if (sigsetjmp(here, 0) != 0)
		return false;
	way_back = &here;
	__asm__ volatile("" ::: "memory"); /* the mapping is used between the two assignments */
	ok = use(arg);
	__asm__ volatile("" ::: "memory");
	way_back = NULL;
	return ok;
}

static bool copy_bytes(const void *arg)
{
	const struct copy *c = arg;

	memcpy(c->to, c->from, c->len);
	return true;
}

bool mapped_copy(void *to, const void *from, size_t len)
{
	return mapped_try(copy_bytes, &(struct copy){to, from, len});
}

void mapped_on_bus_error(void)
{
	sigjmp_buf *to = way_back;
	sigset_t bus;

	if (to == NULL)
		return;
	way_back = NULL;
	sigemptyset(&bus);
	sigaddset(&bus, SIGBUS);
	pthread_sigmask(SIG_UNBLOCK, &bus, NULL); /* sigsetjmp() saved no mask, which would take a system call */
	siglongjmp(*to, 1);
}

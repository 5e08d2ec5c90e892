/* wake.c - see wake.h. The descriptor never blocks, so no signal interrupts these calls. */
#include "common/base/wake.h"

#include <errno.h>
#include <stdint.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/log.h"

int wake_create(void)
{
	return eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
}

void wake_up(int fd)
{
	/* EAGAIN: the counter is full, so it has been woken. */
	if (write(fd, &(uint64_t){1}, sizeof(uint64_t)) < 0 && errno != EAGAIN)
		log_error("a thread cannot be woken: errno %d", errno);
}

bool wake_clear(int fd)
{
	uint64_t count;
	ssize_t n = read(fd, &count, sizeof(count));

	if (n < 0 && errno != EAGAIN)
		log_error("an eventfd cannot be read: errno %d", errno);
	return n > 0;
}

/* inherited_socket.c - see inherited_socket.h. */
#include "common/file/inherited_socket.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/integer.h"

int inherited_socket_take(void)
{
	const int count = (int)integer_or_zero(getenv("LISTEN_FDS"), INT32_MAX);

	if (count == 0 || (pid_t)integer_or_zero(getenv("LISTEN_PID"), INT32_MAX) != getpid())
		return 0;
	unsetenv("LISTEN_PID");
	unsetenv("LISTEN_FDS");
	/* These fail only for a closed descriptor, which the caller's first use reports. */
	fcntl(INHERITED_SOCKET_FD, F_SETFD, FD_CLOEXEC);
	fcntl(INHERITED_SOCKET_FD, F_SETFL, fcntl(INHERITED_SOCKET_FD, F_GETFL) | O_NONBLOCK);
	return count;
}

/* status.c - see status.h. */
#include "shell/base/status.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "shell/base/screen_text.h"

#define SLEEP_SLICE_MS 100 /* a signal that comes just before poll() is noticed this late */

static _Atomic int interrupted; /* an import reads it on two threads */

enum shell_status shell_report(enum shell_status status, const char *fmt, ...)
{
	char message[4 * ERRMSG_TEXT_MAX];
	struct buf shown = {0};
	va_list args;

	va_start(args, fmt);
	vsnprintf(message, sizeof(message), fmt, args);
	va_end(args);
	if (isatty(STDERR_FILENO))
		screen_put_escaped(&shown, message, strlen(message));
	else
		buf_puts(&shown, message);
	fprintf(stderr, "grizzly: %s\n", buf_text_or(&shown, "out of memory"));
	buf_fini(&shown);
	return status;
}

enum shell_status shell_flush_stdout(enum shell_status status)
{
	const bool is_lost = fflush(stdout) != 0 && errno != EPIPE;

	clearerr(stdout);
	return is_lost && status == SHELL_OK ? shell_report(SHELL_FAILED, "cannot write: %s", strerror(errno)) : status;
}

static void on_signal(int number)
{
	if (number == SIGINT)
		interrupted = 1;
}

void interrupt_install(void)
{
	struct sigaction action = {.sa_handler = on_signal};

	sigaction(SIGINT, &action, NULL);
	sigaction(SIGPIPE, &action, NULL); /* not SIG_IGN, which pagers and editors would inherit */
}

bool interrupt_pending(void)
{
	return interrupted != 0;
}

void interrupt_clear(void)
{
	interrupted = 0;
}

bool interrupt_sleep(unsigned long ms)
{
	uint64_t now_ms = clock_mono_ms(), until_ms = now_ms + ms;

	for (; now_ms < until_ms && !interrupted; now_ms = clock_mono_ms())
		poll(NULL, 0, until_ms - now_ms < SLEEP_SLICE_MS ? (int)(until_ms - now_ms) : SLEEP_SLICE_MS);
	return !interrupted;
}

bool interrupt_read_byte(char *byte)
{
	struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};

	while (!interrupted)
		if (poll(&input, 1, SLEEP_SLICE_MS) > 0 && !interrupted)
			return read(STDIN_FILENO, byte, 1) == 1;
	return false;
}

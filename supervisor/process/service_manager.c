/* service_manager.c - see service_manager.h. */
#include "supervisor/process/service_manager.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/integer.h"
#include "common/base/log.h"

#define STATUS_EVERY_US  2000000u /* how often the status line is checked */
#define PINGS_PER_PERIOD 4u       /* a ping may be late without harm */
#define STOP_US          60000000u /* for the stop after a drain, as TimeoutStopSec in our unit */

/* False: not sent, for example because the manager has not read earlier datagrams. */
static bool PRINTF_LIKE(2, 3) tell(struct service_manager *m, const char *fmt, ...)
{
	char text[SERVICE_STATUS_MAX + 16];
	va_list ap;
	bool failed;

	if (m->options.base == NULL)
		return true;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	failed = !notify_socket_send(&m->socket, text);
	if (failed && !m->failing)
		log_warn("the service manager cannot be told \"%.40s\": %s", text, strerror(errno));
	m->failing = failed;
	return !failed;
}

static void tell_status(struct service_manager *m)
{
	char status[SERVICE_STATUS_MAX] = "";

	m->options.describe(m->options.arg, status, sizeof(status));
	if (strcmp(status, m->told) != 0 && tell(m, "STATUS=%s", status))
		memcpy(m->told, status, sizeof(m->told));
}

static void on_timer(void *arg)
{
	struct service_manager *m = arg;
	uint64_t now_us = clock_mono_us();
	bool alive = m->options.alive == NULL || m->options.alive(m->options.arg);

	if (m->ready_untold)
		service_manager_ready(m);
	if (m->watchdog && alive)
		tell(m, "WATCHDOG=1");
	if (m->watchdog && !alive && !m->stuck)
		log_error("the watchdog is not answered, as the cluster core makes no progress");
	m->stuck = !alive;
	if (now_us - m->status_us >= STATUS_EVERY_US) {
		m->status_us = now_us;
		tell_status(m);
	}
}

/* $WATCHDOG_USEC, if it is meant for this process; 0: there is no watchdog. */
static uint64_t watchdog_us(void)
{
	const char *pid = getenv("WATCHDOG_PID");

	if (pid != NULL && (pid_t)integer_or_zero(pid, INT32_MAX) != getpid())
		return 0;
	return integer_or_zero(getenv("WATCHDOG_USEC"), UINT64_MAX);
}

enum db_err service_manager_start(struct service_manager *m, const struct service_manager_options *options,
				  struct errmsg *em)
{
	const uint64_t period_us = watchdog_us();
	const uint64_t every_us = period_us > 0 ? MIN(period_us / PINGS_PER_PERIOD, STATUS_EVERY_US) : STATUS_EVERY_US;
	const struct timeval every = {(time_t)(every_us / 1000000), (suseconds_t)(every_us % 1000000)};
	const enum db_err err = notify_socket_open(&m->socket, em);

	if (m->socket.fd < 0)
		return err;
	m->options = *options;
	m->watchdog = period_us > 0;
	loop_event_init(&m->timer, options->base, -1, EV_PERSIST, on_timer, m);
	if (event_add(&m->timer.event, &every) != 0)
		return errmsg_set(em, DB_NOMEM, "cannot set up the watchdog's timer");
	return DB_OK;
}

void service_manager_ready(struct service_manager *m)
{
	m->ready_untold = !tell(m, "READY=1\nMAINPID=%d", (int)getpid());
}

void service_manager_reloading(struct service_manager *m)
{
	tell(m, "RELOADING=1\nMONOTONIC_USEC=%" PRIu64, clock_mono_us());
}

void service_manager_stopping(struct service_manager *m, uint64_t drain_ms)
{
	if (drain_ms > 0)
		tell(m, "STOPPING=1\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC=%" PRIu64, drain_ms * 1000 + STOP_US);
	else
		tell(m, "STOPPING=1\nSTATUS=stopping");
}

void service_manager_fini(struct service_manager *m)
{
	if (m->options.base == NULL)
		return;
	loop_event_cancel(&m->timer);
	notify_socket_close(&m->socket);
}

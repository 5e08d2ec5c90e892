/*
 * service_manager.h - tells the service manager (systemd) the supervisor's state: ready, reloading, stopping, alive.
 *
 * The protocol of sd_notify(3): datagrams to the socket that $NOTIFY_SOCKET names. Without that variable nothing
 * happens. A timer of the supervisor's loop answers the watchdog, but only while alive() says that the loop makes
 * progress: a stuck supervisor is killed and started again, while its nodes serve on. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_PROCESS_SERVICE_MANAGER_H
#define GRIZZLY_SUPERVISOR_PROCESS_SERVICE_MANAGER_H

#include <event2/event.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

struct service_manager; /* body in service_manager.c */

struct service_manager_options {
	struct event_base *base;                             /* borrowed */
	bool (*alive)(void *arg); /* does the supervisor's loop make progress? NULL: always */
	void (*describe)(void *arg, char *out, size_t size); /* one line for `systemctl status` */
	void *arg;
};

/* DB_OK with *out NULL: there is no service manager. DB_INVALID: $NOTIFY_SOCKET names no usable socket; DB_IO,
 * DB_NOMEM. Free *out also after an error. */
enum db_err service_manager_create(struct service_manager **out, const struct service_manager_options *options,
				   struct errmsg *em);
/* m may be NULL in all of these. What cannot be sent is logged. */
void service_manager_ready(struct service_manager *m);
void service_manager_reloading(struct service_manager *m); /* then service_manager_ready() */
void service_manager_stopping(struct service_manager *m, uint64_t drain_ms); /* extends its time limit by the drain */
void service_manager_free(struct service_manager *m);

#endif

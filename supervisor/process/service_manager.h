/*
 * service_manager.h - tells the service manager (systemd) the supervisor's state: ready, reloading, stopping, alive.
 *
 * The protocol of sd_notify(3): datagrams to the socket that $NOTIFY_SOCKET names. Without that variable nothing
 * happens. A timer of the supervisor's loop answers the watchdog, but only while alive() says that the loop makes
 * progress: a stuck supervisor is killed and started again, while its nodes serve on. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_PROCESS_SERVICE_MANAGER_H
#define GRIZZLY_SUPERVISOR_PROCESS_SERVICE_MANAGER_H

#include "common/file/notify_socket.h"
#include "supervisor/process/loop_event.h"

#define SERVICE_STATUS_MAX 512

struct service_manager_options {
	struct event_base *base;                             /* borrowed */
	bool (*alive)(void *arg); /* does the supervisor's loop make progress? NULL: always */
	void (*describe)(void *arg, char *out, size_t size); /* one line for `systemctl status` */
	void *arg;
};

struct service_manager {
	struct service_manager_options options; /* all zero: there is no service manager */
	struct notify_socket socket;
	bool watchdog;
	bool stuck;                    /* the watchdog was not answered last time, which was logged */
	bool failing;                  /* the last datagram was not sent, which was logged */
	bool ready_untold;             /* READY=1 must be sent again, as the manager waits for it */
	uint64_t status_us;            /* when the status line was last checked */
	char told[SERVICE_STATUS_MAX]; /* the last status line sent */
	struct loop_event timer;
};

/* *m is all zero before. DB_INVALID: $NOTIFY_SOCKET names no usable socket; DB_IO, DB_NOMEM. */
enum db_err service_manager_start(struct service_manager *m, const struct service_manager_options *options,
				  struct errmsg *em);
/* These do nothing if there is no service manager, or before the start. What cannot be sent is logged. */
void service_manager_ready(struct service_manager *m);
void service_manager_reloading(struct service_manager *m); /* then service_manager_ready() */
void service_manager_stopping(struct service_manager *m, uint64_t drain_ms); /* extends its time limit by the drain */
void service_manager_fini(struct service_manager *m);                        /* also after an error */

#endif

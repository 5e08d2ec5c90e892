/*
 * managed.h - one node's process: its pidfd, the link to it, and the event of its end.
 *
 * Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_MANAGED_H
#define GRIZZLY_SUPERVISOR_DAEMON_MANAGED_H

#include <event2/event.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/config/floor.h"
#include "common/config/members.h"
#include "common/wire/link.h"
#include "supervisor/process/launcher.h"
#include "supervisor/process/hang_probe.h"

struct managed {
	unsigned index;            /* its seat */
	unsigned number;           /* of the node whose process was started or adopted last */
	struct event_base *base;   /* borrowed */
	event_callback_fn on_exit; /* of the pidfd; its argument is this */
	void *owner;               /* for on_exit */
	struct process process;    /* pidfd -1: none runs */
	struct link_req
	    *link; /* to this process; each one gets a new link, so that no request reaches the next process */
	struct event *exit_event;
	uint64_t started_us;
	bool answered;
	struct progress_sample sample; /* of the last managed_probe() */
	char said[256];                /* the reason that it left, for the event of its end */
	char why[ERRMSG_TEXT_MAX];     /* why it could not be started, for the queued event */
};

struct managed_start {
	const char *program;
	bool as_master;
	uint64_t term; /* as_master: of which term */
	const char *data_dir;
	const struct members_entry *entry; /* its ports */
	unsigned members;                  /* of the cluster */
	const struct floor *floor;         /* NULL: the members name no hosts */
	int listen_fd;
	bool logs_to_stderr; /* instead of log/nodeN.log */
};

/* Begins to watch m->process and to talk to it. */
enum db_err managed_attach(struct managed *m, struct errmsg *em);
/* Starts a process. DB_BUSY: an unknown process had the node's socket, and was killed. */
enum db_err managed_start(struct managed *m, const struct managed_start *start, struct errmsg *em);
/* Reads and removes the reason that the ended process left (node/health/exit_reason.h); NULL: none. */
const char *managed_last_words(struct managed *m);
void managed_release(struct managed *m); /* closes the pidfd; the link stays until the next process */
void managed_fini(struct managed *m);
/* Takes a sample of the process. Did it work since the one before? */
bool managed_probe(struct managed *m, bool starting);

#endif

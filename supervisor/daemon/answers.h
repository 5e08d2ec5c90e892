/*
 * answers.h - answers the commands status, replicas, switchover, add-replica, remove-replica, reload, restart, replace
 * and stop.
 *
 * A request is a JSON object with "command". status and replicas are answered by supervisor/daemon/status_json.h, the
 * others with {"status","code","message","id","pid"}. A switchover and a change of the members take time: their answer
 * is "running" and an id, and the commands switchover-result and change-result ask for the outcome. "running" with the
 * code "ENDING nodeN" means that only that node's process still has to end; meanwhile further changes get the error
 * "AGAIN". "BUSY" refuses a change while another one is in progress; after "OUTCOME_UNKNOWN" it may still take effect.
 * Requests come from the command line, and from nodes on behalf of their clients (gateway/admin.h). Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_ANSWERS_H
#define GRIZZLY_SUPERVISOR_DAEMON_ANSWERS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/base/buf.h"
#include "common/config/config.h"
#include "supervisor/cluster/cluster.h"
#include "supervisor/net/peers.h"

/* The last switchover, or change of the members, that was asked for. */
struct pending_answer {
	uint64_t id; /* 0: none yet */
	bool done;
	const char *code; /* static; "": it has succeeded */
	char text[CLUSTER_TEXT_MAX];
};

struct answers {
	const struct cluster *cluster; /* borrowed, like config */
	const struct cluster_config *config;
	const char *host;
	struct peers *peers;
	void (*feed)(void *arg,
		     const struct cluster_event *ev); /* gives the core an event, and carries out what follows */
	void (*get_pids)(void *arg, pid_t *pids);     /* each node's, 0: none runs */
	void (*stop)(void *arg, bool all_hosts);      /* after drain_ms, unless all hosts stop */
	bool (*reload)(void *arg, struct buf *said);  /* takes up the configuration; said: what came of it */
	enum db_err (*restart)(void *arg, unsigned node,
			       struct errmsg *em); /* ends its process, which is started again */
	enum db_err (*replace)(void *arg, const char *program,
			       struct errmsg *em); /* a moment later, after the answer */
	uint64_t started_ms;                       /* of this program: clock_mono_ms() */
	void *arg;
	struct pending_answer switchover;
	struct pending_answer change;
	struct pending_answer change_before; /* its client may not have fetched the result yet */
	bool inviting;                       /* change waits for peers_invite(); then the core gets invited */
	struct cluster_event invited;
	bool asking_change;              /* the core is taking a request: what it answers now belongs to it … */
	struct pending_answer immediate; /* … and is put here; later answers belong to change */
};

/* Fills reply; reply->failed when memory is short. arg: struct answers (it is a control_answer_fn). */
void answers_command(void *arg, const char *text, size_t len, struct buf *reply);
void answers_put_result(struct buf *reply, const char *status, const char *code, const char *message, uint64_t id);
struct json *answers_status(const struct answers *a); /* for json_free() */
/* See struct peers_options. */
struct json *answers_own_nodes(const struct answers *a);
/* The core's CLUSTER_SWITCHOVER_DONE. */
void answers_switchover_done(struct answers *a, bool ok, const char *text);
/* The core's CLUSTER_CHANGE_DONE. */
void answers_change_done(struct answers *a, bool ok, const char *text);

#endif

/*
 * answers.h - answers the commands status, replicas, switchover, add-replica, remove-replica, reload, restart, replace,
 * check-rebuild and stop.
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

#include "common/json/json.h"
#include "supervisor/env.h"

/* The last switchover, or change of the members, that was asked for. */
struct pending_answer {
	uint64_t id; /* 0: none yet */
	bool done;
	const char *code; /* static; "": it has succeeded */
	char text[CLUSTER_TEXT_MAX];
};

struct answers {
	struct supervisor_env *env;
	void (*stop)(void *arg, bool all_hosts, bool drains); /* all_hosts: as in CLUSTER_STOP */
	bool (*reload)(void *arg, struct buf *said);  /* takes up the configuration; said: what came of it */
	enum db_err (*replace)(void *arg, const char *program, struct errmsg *em); /* a moment after the answer */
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
struct json *answers_execute(void *arg, const struct json *request); /* the same as a host_answer_fn */
/* The result of a command, for answers_put(). code "": it has succeeded. */
struct json *answers_result(const char *code, const char *message);
void answers_put(struct buf *reply, struct json *answer); /* frees answer */
/* Takes the core's CLUSTER_SWITCHOVER_DONE or CLUSTER_CHANGE_DONE. */
void answers_on_done(struct answers *a, const struct cluster_action *done);

#endif

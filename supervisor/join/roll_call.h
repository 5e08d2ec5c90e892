/*
 * roll_call.h - a host of `--peers` without a node asks the listed hosts for their state, and does what gather.h
 * decides.
 *
 * It has no time limit. It ends when this host is to found the cluster, or when its owner has been welcomed. Loop
 * thread.
 */
#ifndef GRIZZLY_SUPERVISOR_JOIN_ROLL_CALL_H
#define GRIZZLY_SUPERVISOR_JOIN_ROLL_CALL_H

#include "supervisor/join/join_request.h"
#include "supervisor/net/host_link.h"
#include "supervisor/net/peer_list.h"

struct roll_call;

struct roll_call_options {
	struct join_request_options request; /* without endpoints and failed */
	struct host_links *links;            /* borrowed, like the list */
	const struct peer_list *list;
	bool was_removed;                         /* the data directory is that of a former member */
	void (*say)(void *arg, const char *text); /* what this host waits for */
	void (*found)(void *arg);
	void *arg;
};

enum db_err roll_call_create(struct roll_call **out, const struct roll_call_options *options, struct errmsg *em);
void roll_call_free(struct roll_call *r); /* also after an error; NULL is fine */

struct json *roll_call_answer(const struct roll_call *r);            /* to a "state" request; for json_free() */
void roll_call_add_ticket(struct roll_call *r, struct json *answer); /* to an invitation; see gather.h */
bool roll_call_accepts(const struct roll_call *r, const struct json *welcome);

#endif

/* host_links_priv.h - what host_link.c, which sends requests, shares with host_port.c, which answers them. */
#ifndef GRIZZLY_SUPERVISOR_NET_HOST_LINKS_PRIV_H
#define GRIZZLY_SUPERVISOR_NET_HOST_LINKS_PRIV_H

#include <sys/queue.h>

#include "supervisor/net/far_link.h"
#include "supervisor/net/finder.h"
#include "supervisor/net/host_link.h"

struct host_links {
	struct far_net net;
	struct finder *finder;
	LIST_HEAD(, host_link) links;
	char process[20];            /* begins the names of the links' files in run/ */
	char host[MEMBERS_HOST_MAX]; /* ours; "": it has no name, and listens at no address or at all of them */
	/* While it listens: */
	struct tunnel_gate *gate;
	struct control *control;
	struct event *request_event;
	char key[HOST_KEY_MAX];
	host_answer_fn answer, answer_outsider;
	void *arg, *outsider_arg;
	bool is_asked_for;
};

void host_port_close(struct host_links *ls);

#endif

/*
 * gather.h - decides what a host without a node does, given what the other hosts of `--peers` say about themselves.
 *
 * The host joins a cluster as soon as it hears a member that has a master. If the cluster still has nodes under the
 * host's name, they are removed first, because a node never returns without its files. A new cluster is founded only by
 * the first host of the sorted list, and only if all other hosts are empty and have the same list.
 *
 * An answer can be outdated, and two hosts can have one name, so a second cluster may be founded all the same. It never
 * serves beside the first: the founder's members have `awaited`, which lasts until every listed host has a voter.
 *
 * Nodes are numbered as they join. So while a cluster is being founded, a host lets those before it in the list go
 * first, for a limited time. Nothing but the numbers depends on that.
 *
 * Pure: supervisor/join/roll_call.c or the simulator asks the hosts and carries out the decision.
 */
#ifndef GRIZZLY_SUPERVISOR_CLUSTER_GATHER_H
#define GRIZZLY_SUPERVISOR_CLUSTER_GATHER_H

#include "supervisor/cluster/cluster.h"

#define GATHER_WELCOME_MS 3000u /* a host that was added but not welcomed for so long removes that node again */
#define GATHER_FRESH_MS   3000u /* the answer to an older request is ignored */
#define GATHER_SILENT_MS  1000u /* a node that has not answered for so long may be replaced by a host of its name */
#define GATHER_YIELD_MS   3000u /* in all, for each host that is listed between the founder and this one */

enum gather_kind {
	GATHER_NO_ANSWER,
	GATHER_NO_ADDRESS,
	GATHER_OTHER_TOKEN,
	GATHER_OTHER_LIST, /* it is empty, but has another list or none */
	GATHER_FORMER,     /* it was removed from a cluster: it can join, but is not empty */
	GATHER_EMPTY,
	GATHER_MEMBER,
};

/* A host's response to the state request. All zero: the host has not responded. */
struct gather_state {
	enum gather_kind kind;
	uint64_t asked_ms; /* when the request was sent, by the asker's clock */
	/* Of this host itself: it has answered an invitation. */
	bool invited;
	uint64_t yielded_ms; /* Likewise: for how long GATHER_YIELD has been its decision, in all. */
	/* GATHER_MEMBER: */
	char cluster[33];  /* its cluster's id in hexadecimal, set by the caller of gather_answer() */
	bool serves;       /* it sees a master that has its lease, and has a node that can forward to it */
	bool awaited;      /* its cluster is still being founded */
	bool changing;     /* a node is being added or removed, so ADD REPLICA would be refused */
	uint64_t version;  /* of its committed members */
	unsigned old_node; /* the number of a node under the asker's name; 0: none */
	bool is_learner;   /* that node is the only one, and has just been added */
	bool name_answers; /* a node under the asker's name answers */
	unsigned hosts;    /* that have a node in its cluster */
};

enum gather_action {
	GATHER_WAIT,      /* for the hosts that are not GATHER_EMPTY, or else for the first host to found the cluster */
	GATHER_NO_MASTER, /* wait: the cluster of host `via` has no master */
	GATHER_NAME_USED, /* wait: host `via` hears a node of another host with our name */
	GATHER_FOUND,     /* start a cluster with gather_found() */
	GATHER_REMOVE,    /* send REMOVE REPLICA for the old_node of host `via` to that host, for its cluster only */
	GATHER_JOIN,      /* send ADD REPLICA to host `via` */
	GATHER_YIELD,     /* wait, and add the time to `yielded_ms`: an earlier host of the list is to join first */
};

struct gather_decision {
	enum gather_action action;
	unsigned via;
};

/* states has an element for each of the count hosts, in the sorted order of their names. The element `self` is this
 * host's, and is GATHER_EMPTY or GATHER_FORMER. The caller asks and decides again until it founds or is welcomed. */
struct gather_decision gather_decide(const struct gather_state *states, unsigned count, unsigned self, uint64_t now_ms);

/* Turns the initial members of one host into those of a founder whose list has count hosts. The caller stores them
 * before the first start. */
void gather_found(struct members *m, unsigned count);

/* Returns this supervisor's response to a state request from the host named asker. */
struct gather_state gather_answer(const struct cluster *c, const char *asker, uint64_t now_ms);

/* Two hosts of one name may both be invited, but only one may get the new node. So a waiting process answers with a
 * ticket of its own, and accepts only a welcome that has it. Only the supervisor of the master's host keeps a ticket,
 * for one addition and one term. */
struct gather_ticket {
	uint64_t value, term;
};

/* Call it with the invited host's ticket, just before the CLUSTER_ADD. */
void gather_keep_ticket(struct gather_ticket *kept, const struct cluster *c, uint64_t value);
uint64_t gather_get_ticket(const struct gather_ticket *kept, const struct cluster *c); /* for a welcome; 0: none */

#endif

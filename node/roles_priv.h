/*
 * roles_priv.h - what roles.c (the roles and the switch between them), roles_hosts.c (several hosts) and
 * roles_status.c (what is told of them) share.
 */
#ifndef GRIZZLY_NODE_ROLES_PRIV_H
#define GRIZZLY_NODE_ROLES_PRIV_H

#include <pthread.h>
#include <stdatomic.h>

#include "common/file/slotfile.h"
#include "master/blockage.h"
#include "node/env.h"
#include "node/lease_links.h"
#include "node/roles.h"
#include "replica/replica.h"

#define REBUILDING_TEXT "its log was lost or replaced, and is being rebuilt from the master's"

struct roles {
	struct node_env *env;
	struct slotfile promise_file;
	atomic_uint_fast64_t promised_term; /* durable; written under the lock or by the replica's message thread */

	atomic_bool rebuilding;
	atomic_bool blocked_by_space;        /* the cause of the last blockage */
	atomic_bool hosts;                   /* the cluster is known to have several */
	atomic_uint_fast64_t members_version; /* committed, as our supervisor says */
	atomic_uint_fast64_t drain_until_ms; /* 0: no drain ends by itself */
	struct lease_links *lease;
	uint64_t tip_members_checksum; /* of the record at which tip_members were read; under the replica's mutex */

	pthread_rwlock_t lock; /* guards the two pointers: exactly one is set, none after roles_stop() */
	struct replica *replica;
	struct master *master;
	uint64_t master_term;
	uint64_t answered_term; /* see promise_check_promotion() */
	bool draining;
	uint64_t grace_until_us; /* while draining: until then the writer works on for open transactions */
	struct members log_members; /* as seen when it was last to be promoted */

	pthread_mutex_t news_mutex; /* guards everything below; taken last */
	char master_id[WIRE_NAME_MAX], master_http[WIRE_NAME_MAX];
	struct members tip_members; /* with several hosts: the newest in a replica's log */
	struct blockage blockage;
	uint64_t deposed_by_term;
	char failure[ERRMSG_TEXT_MAX];
	struct snapshot_target *snapshot; /* received whole, not taken yet */
	bool diverged, rebuilt;           /* for roles_take_news() */
	uint64_t told_ms;                 /* when the main thread was last woken for them */
};

/* roles.c */
/* With the lock held: stops the writer of a draining master, once no transaction is open or their time is over. */
void roles_advance_drain(struct roles *r);

/* roles_hosts.c */
struct members roles_get_host_members(struct roles *r);    /* the last master's, or else the log's */
void roles_lead(void *arg, const struct members *members); /* arg: the roles. The master's lease counts by these */
/* The rest on a replica, with the lock held. Reading is skipped while a message is handled, which the exclusive lock rules out. */
void roles_read_tip_members(struct roles *r);
struct members roles_get_tip_members(struct roles *r); /* reads them again if they may have changed */

#endif

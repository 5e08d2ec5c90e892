/*
 * role.h - what the gateway needs to know of this node's role, and to ask of it.
 *
 * The roles live in node/roles.c. node/ hands these functions of it to the gateway, which includes nothing of node/.
 */
#ifndef GRIZZLY_GATEWAY_ROLE_H
#define GRIZZLY_GATEWAY_ROLE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/config/members.h"
#include "common/wire/wire.h"
#include "master/writer/writer.h"

#define ROLES_AWAITS_HOSTS "this cluster is new, and waits until every host of --peers has joined"

struct roles;

/* With several hosts, how a replica hears its master. A host that has died closes no connection. */
enum master_contact {
	MASTER_HEARD,
	MASTER_LATE, /* nothing more is forwarded: the outcome of a write might stay unknown */
	MASTER_LOST, /* silent for nearly as long as causes an election, or its host has failed a probe */
};

struct roles_view {
	enum wire_role role;
	bool ready;                      /* master: serves; replica: streams from its master */
	bool is_full;                    /* master: its disk is below the low-space mark */
	uint64_t term;                   /* promised */
	uint64_t lag_ms;                 /* replica; UINT64_MAX: it is being rebuilt, nothing shall be read here */
	bool lag_known;                  /* replica: it has had all that its master had; else it may lag any time */
	bool is_refused;                 /* replica: it has commits that the master lacks, under the same LSNs */
	char master_http[WIRE_NAME_MAX]; /* replica: where to forward to; "" unknown */
	bool awaits_hosts;               /* the members have `awaited` */
	bool has_hosts;                  /* the cluster has several hosts */
	enum master_contact contact;     /* replica */
	bool former_master_lost;         /* the master before the present term was MASTER_LOST in the end */
	uint64_t lease_until_us;         /* master: see lease_until_us(); by default it is always in the past */
	uint64_t trusted_until_us;       /* master: see lease_trusted_until_us(); no result may depend on it */
};

/* Lets a switchover wait for interactive transactions. A request adds itself to `open` before it reads `is_closed`. */
struct txn_gate {
	atomic_uint open;      /* running requests of transactions, and idle streams with one */
	atomic_bool is_closed; /* new transactions wait for the next master */
};

/* Each is called with `roles`, by any thread. */
struct role_functions {
	struct roles *roles;
	struct roles_view (*get_view)(struct roles *r);
	/* DB_CLOSED: not the master. DB_FULL: the disk is low on space, em says so. Otherwise as master_submit(). */
	enum db_err (*submit)(struct roles *r, struct write_job *job, struct errmsg *em);
	void (*abandon_lock)(struct roles *r, uint64_t holder); /* as writer_abandon_lock() */
	/* As writer_find(); WRITER_UNSURE: not the master. */
	enum writer_knowledge (*find_write)(struct roles *r, const char *request_id);
	/* As the master counts them; before the first change, and on a replica of a cluster on one host, those of the configuration. */
	struct members (*get_members)(struct roles *r);
	/* Asks the replicas at once; frontend_on_lease() follows when the lease has grown. */
	void (*renew_lease)(struct roles *r);
	bool (*is_cut_off)(struct roles *r); /* a master that no majority keeps to any more */
	/* As get_members(), but a replica on one host, which is not told of changes, reads them from its database. */
	enum db_err (*read_members)(struct roles *r, struct members *out);
	void (*note_reader)(struct roles *r); /* as replica_note_reader(); a master ignores it */
};

static inline struct roles_view role_view(const struct role_functions *role)
{
	return role->get_view(role->roles);
}

static inline void role_note_reader(const struct role_functions *role)
{
	role->note_reader(role->roles);
}

#endif

/*
 * coordinator.h - the cluster's term and members on disk: a small file that outlives every crash.
 *
 * D/supervisor.term (common/base/slotfile.h): term u64, failovers u64, nodes u64 (the number in the first
 * cluster.json), the members as members_put() writes them. Files of earlier versions end after failovers or nodes. A
 * term, or a version of the members, is used only after coordinator_store() returned DB_OK, so no term is used twice,
 * not even by a supervisor that is restarted in the middle of an election. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_COORDINATOR_H
#define GRIZZLY_SUPERVISOR_DAEMON_COORDINATOR_H

#include <stdint.h>

#include "common/base/err.h"
#include "common/base/members.h"
#include "common/base/slotfile.h"

struct coordinator {
	struct slotfile file;
};

struct coordinator_state {
	uint64_t term;
	uint64_t failovers;
	uint64_t nodes;         /* the number of nodes in the first cluster.json; 0: not recorded */
	struct members members; /* version 0: never changed */
};

/* Opens or creates; *state is zero when nothing was ever stored. DB_CORRUPT, DB_IO, DB_FULL. */
enum db_err coordinator_open(struct coordinator *k, const char *path, struct coordinator_state *state,
			     struct errmsg *em);
/* Only reads; the supervisor may run meanwhile. */
enum db_err coordinator_read(const char *path, struct coordinator_state *state, struct errmsg *em);
/* Durable when DB_OK; after an error it may be stored or not. */
enum db_err coordinator_store(struct coordinator *k, const struct coordinator_state *state, struct errmsg *em);
void coordinator_close(struct coordinator *k);

#endif

/*
 * housekeeping.h - what the supervisor does a few times a second, outside of any failover:
 *
 *   - writes into run/no-master why there is no master, for the nodes to tell their clients;
 *   - notes in the timeline that a node has salvaged a tail of its log;
 *   - starts the backups to a bucket (supervisor/daemon/rounds.h);
 *   - collects orphans, if it is process 1 of a container;
 *   - records each node's position in the ledger;
 *   - answers clients at the endpoint when there has been no master for seconds (supervisor/daemon/refusal.h).
 *
 * Loop thread. Errors are logged, and the work is tried again.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_HOUSEKEEPING_H
#define GRIZZLY_SUPERVISOR_DAEMON_HOUSEKEEPING_H

#include "supervisor/env.h"

struct housekeeping;

enum db_err housekeeping_create(struct housekeeping **out, struct supervisor_env *env, struct errmsg *em);
void housekeeping_free(struct housekeeping *h); /* NULL is fine */

/* Call it before the core learns of a node's exit, because the core then forgets that node's position. */
void housekeeping_note_positions(struct housekeeping *h, uint64_t now_ms);

#endif

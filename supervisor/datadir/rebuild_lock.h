/*
 * rebuild_lock.h - keeps two `rebuild` commands from each counting on the other's node.
 *
 * A command takes its host's lock, then asks the hosts of the other voters whether theirs is free and their nodes are
 * whole, and only then marks its node. Of two commands, at least one therefore sees the other. No state has to survive
 * a failover. The process must work inside the data directory.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_REBUILD_LOCK_H
#define GRIZZLY_SUPERVISOR_DATADIR_REBUILD_LOCK_H

#include "common/base/err.h"

#define REBUILD_CHECK_COMMAND "check-rebuild" /* "address" names the voter */

/* The lock is held until the caller closes *fd, which is -1 after an error. DB_BUSY: another process has it. */
enum db_err rebuild_lock_take(int *fd, struct errmsg *em);
/* Whether another host's rebuild may count on this node. DB_BUSY: the lock is held. DB_UNAVAILABLE: it is not whole. */
enum db_err rebuild_lock_check(unsigned number, struct errmsg *em);

#endif

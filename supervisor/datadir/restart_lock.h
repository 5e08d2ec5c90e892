/*
 * restart_lock.h - shows the supervisor that a `restart` command runs on its host.
 *
 * The command holds a shared flock() on D/run. The lock outlasts the supervisor's replacement, and ends with the
 * command, however that ends.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_RESTART_LOCK_H
#define GRIZZLY_SUPERVISOR_DATADIR_RESTART_LOCK_H

#include <stdbool.h>

#include "common/base/err.h"

enum db_err restart_lock_take(int *fd, struct errmsg *em); /* Closing *fd releases it. */
bool restart_lock_is_held(void);

#endif

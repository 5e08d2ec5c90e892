/*
 * offline.h - locks the data directory for a command that may change it only while none of its processes runs.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_OFFLINE_H
#define GRIZZLY_SUPERVISOR_COMMANDS_OFFLINE_H

#include "common/base/err.h"

/* Call it inside the data directory. From then on root acts as the directory's owner. The caller closes *lock_fd unless
 * it is -1, also after an error. DB_BUSY: the supervisor or a node runs. If it is the supervisor, the message continues
 * with advice and the stop command for data_dir. */
enum db_err offline_lock(int *lock_fd, const char *data_dir, const char *advice, struct errmsg *em);

#endif

/*
 * restart_check.h - whether a process that `restart` ends would come back with the files as they are now.
 *
 * The supervisor checks this, because the command may have other permissions. Nothing is changed. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_RESTART_CHECK_H
#define GRIZZLY_SUPERVISOR_DAEMON_RESTART_CHECK_H

#include "common/base/err.h"
#include "supervisor/env.h"

/* Checks only the read port of a node that commits do not need, because its new program may know more settings than
 * this one. */
enum db_err restart_check_node(const struct supervisor_env *env, unsigned node, struct errmsg *em);
/* A successor that refuses a file ends with exit code 2, after which the service manager starts no other one. */
enum db_err restart_check_supervisor(const struct supervisor_env *env, struct errmsg *em);

#endif

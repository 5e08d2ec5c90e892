/* status_setup.h - the part of `status --json` about the hosts' settings and files. Loop thread. */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_STATUS_SETUP_H
#define GRIZZLY_SUPERVISOR_DAEMON_STATUS_SETUP_H

#include "common/json/json.h"
#include "supervisor/env.h"

/* Adds "setup", the result of setup_compare(), unless that is empty. Call it after status_hosts_add(). */
void status_setup_add(struct json *status, struct json *warning_codes, const struct supervisor_env *env);

#endif

/*
 * other_hosts.h - a command asks the supervisor of another host, with the key and the certificate of this one.
 *
 * Blocking; the local supervisor is not needed. The process must work inside the data directory.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_OTHER_HOSTS_H
#define GRIZZLY_SUPERVISOR_COMMANDS_OTHER_HOSTS_H

#include "supervisor/commands/commands.h"

#define STOP_ALL_REQUEST "{\"command\":\"stop\",\"all\":true}"

bool other_hosts_exist(void);

/* As command_ask_for_result(), of that host's supervisor. */
enum db_err other_hosts_ask(const char *host, const char *request, struct command_result *out, struct errmsg *em);

/* DB_INVALID: config has a durability or lease_ms that is in force on none of the hosts that respond. */
enum db_err other_hosts_check_settings(const struct cluster_config *config, struct errmsg *em);
/* For a supervisor that starts. If its durability or lease_ms was edited, but the other hosts still run with the values
 * of its last start, *config gets those again. Otherwise this host could start no voter. */
void other_hosts_keep_settings(struct cluster_config *config);

/* Stops the other hosts without a switchover, and waits for them. Prints a line for each; EXIT_FAILED: one may still run. */
enum exit_code other_hosts_stop(void);

/* For a supervisor that starts, and does not listen yet. DB_INVALID: another one responds under this host's name and
 * with this cluster's key, so the data directory is a copy or a clone of its own. */
enum db_err other_hosts_check_original(struct errmsg *em);

/* DB_BUSY: a node of another host answers; the message names it. */
enum db_err other_hosts_check_gone(struct errmsg *em);

#endif

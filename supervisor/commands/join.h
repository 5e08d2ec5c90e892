/*
 * join.h - `run --join`, `--standby` and `--peers`: what comes before and after the time on standby (standby.h).
 *
 * These options change nothing once the data directory is a member's, so a host is always started with the same
 * command.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_JOIN_H
#define GRIZZLY_SUPERVISOR_COMMANDS_JOIN_H

#include "supervisor/commands/commands.h"

/* With the supervisor's lock held. *needed: this host has no node in a cluster; then *config has its own settings, and
 * D/token the cluster's token. DB_INVALID: the directory holds a cluster of its own or is of another one
 * than --join names, or an option is missing.
 * With --peers, *o then also gets the name, address and port of this host's entry, and removed nodes are set aside. */
enum db_err join_prepare(bool *needed, struct cluster_config *config, struct run_options *o, struct errmsg *em);

/* DB_INVALID: the directory holds a single-host cluster that these peers cannot reach. peers may be NULL. */
enum db_err join_check_reach(const struct cluster_config *config, const struct peer_list *peers, struct errmsg *em);

/* Puts the endpoints that the value of --join names, NUL-terminated. "etcd" names those that coordinator.etcd lists. */
enum db_err join_find_endpoints(struct buf *out, const char *join, const struct cluster_config *config,
				struct errmsg *em);

/* Asks the running supervisor until this host's node is a full member, however long it catches up. */
enum exit_code join_await_vote(const char *data_dir);

#endif

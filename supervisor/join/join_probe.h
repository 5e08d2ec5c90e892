/*
 * join_probe.h - what `run --join` asks the supervisors of the named hosts before this host starts. Blocking.
 *
 * endpoints: the value of --join. This host is left out of it.
 */
#ifndef GRIZZLY_SUPERVISOR_JOIN_JOIN_PROBE_H
#define GRIZZLY_SUPERVISOR_JOIN_JOIN_PROBE_H

#include "supervisor/datadir/datadir.h"

/* For an empty data directory. DB_INVALID: this host binds a loopback address, and the others are on other machines.
 * DB_TOO_OLD: see wire_check_release(). */
enum db_err join_probe_address(const char *endpoints, const struct cluster_config *config, struct errmsg *em);

/* For a data directory with a cluster. DB_INVALID: the hosts belong to another one. Hosts that do not answer, and a
 * first host that has lost its files, are no obstacle. */
enum db_err join_probe_cluster(const char *endpoints, const struct cluster_config *config,
			       const struct datadir_options *o, struct errmsg *em);

/* For --bootstrap. *is_new: every other host waits to join, so no cluster exists yet. It is false as soon as one of
 * them has a cluster. DB_UNAVAILABLE: some have not answered for JOIN_PATIENCE_MS. */
enum db_err join_probe_bootstrap(bool *is_new, const char *endpoints, const struct cluster_config *config,
				 struct errmsg *em);

#endif

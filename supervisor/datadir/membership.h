/*
 * membership.h - checks at a start that the number of nodes is the one that the data directory was made for.
 *
 * Majorities of clusters of different sizes need not overlap. If the number were changed by hand, an election could
 * miss acknowledged records, so a start with another number is refused. "replicas" in cluster.json stays as it was in
 * the beginning; the present members are in supervisor.term and in the log (supervisor/cluster/change.c). Called with
 * the supervisor's lock held.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_MEMBERSHIP_H
#define GRIZZLY_SUPERVISOR_DATADIR_MEMBERSHIP_H

#include "common/config/config.h"
#include "supervisor/datadir/term_file.h"

/* Fills stored->members if they were never changed. Compares "replicas" with the number recorded in the coordinator's
 * file. If there is none (the file is of an old version, or was lost), compares with the roster and the node
 * directories, and records the number. DB_INVALID names the key; DB_IO, DB_FULL. */
enum db_err membership_check(const struct cluster_config *config, struct coordinator *k,
			     struct coordinator_state *stored, struct errmsg *em);

/* Stores the first members of a cluster that is founded with a list of so many hosts (gather.h). */
enum db_err membership_found(const struct cluster_config *config, unsigned hosts, struct errmsg *em);

#endif

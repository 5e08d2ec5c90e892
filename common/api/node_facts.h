/*
 * node_facts.h - the keys under which a node in `status --json` has the facts that heartbeats do not carry.
 *
 * The node writes them (node/monitoring/facts.h), the supervisors pass them on, and problems.c reads them. A missing key
 * means that all is well, so a misspelled one would hide a problem; all three therefore take the keys from this list.
 * Hosts of other releases and users' scripts read them too: add, never rename.
 */
#ifndef GRIZZLY_COMMON_API_NODE_FACTS_H
#define GRIZZLY_COMMON_API_NODE_FACTS_H

#define NODE_FACTS_PATH "run/%s.facts" /* of the node with that id */
/* In that file only: config_private_hashes() of the settings in force, by name. It must not be passed on. */
#define NODE_FACTS_SETTINGS "settings"

#define NODE_FACT_LIST(X)                                                                                              \
	X(FACT_GROUP_BACKUP_US, "group_backup_us")                                                                     \
	X(FACT_DIRECTORY_COPIED, "directory_copied")                                                                   \
	X(FACT_CERTIFICATE_EXPIRES_S, "certificate_expires_s")                                                         \
	X(FACT_BACKUP_LSN, "backup_lsn")                                                                               \
	X(FACT_BACKUP_SENT_US, "backup_sent_us")                                                                       \
	X(FACT_BACKUP_AGE_S, "backup_age_s")                                                                           \
	X(FACT_BACKUP_ERROR, "backup_error")                                                                           \
	X(FACT_SINKS, "sinks")                                                                                         \
	X(FACT_PARTITIONS_OUTDATED, "partitions_outdated")                                                             \
	X(FACT_PARTITION_DISPLACED, "partition_displaced")                                                             \
	X(FACT_UNPARTITIONED, "unpartitioned")                                                                         \
	X(FACT_FEED_DIFFERS, "feed_differs")                                                                           \
	X(FACT_PARTITIONS_UNARCHIVED, "partitions_unarchived")                                                         \
	X(FACT_FAULTY_OPTIMIZATIONS, "faulty_optimizations")                                                           \
	X(FACT_STATISTICS_MISSING, "statistics_missing")                                                               \
	X(FACT_UNVERIFIED, "unverified")                                                                               \
	X(FACT_DISK_USE, "disk_use")                                                                                   \
	X(FACT_PARTITIONS_TOO_OLD, "partitions_too_old")                                                               \
	X(FACT_PARTITIONS_AWAY, "partitions_away")                                                                     \
	X(FACT_IN_DOUBT, "in_doubt")                                                                                   \
	X(FACT_UNFINISHED, "unfinished")                                                                               \
	X(FACT_MOVE, "move")                                                                                           \
	X(FACT_CA_EXPIRES_S, "ca_expires_s")                                                                           \
	X(FACT_LOCK_WAITS, "lock_waits")                                                                               \
	X(FACT_BUSY_WORKERS, "busy_workers")                                                                           \
	X(FACT_ROLES_HASH, "roles_hash")                                                                               \
	X(FACT_ROLES_DIFFER, "roles_differ")                                                                           \
	X(FACT_WRONG_INDEXES, "wrong_indexes")                                                                         \
	X(FACT_UNCHECKED_INDEXES, "unchecked_indexes")                                                                 \
	X(FACT_INDEX_SCRUB_ERROR, "index_scrub_error")                                                                 \
	X(FACT_FACTS_MISSING, "facts_missing")

enum node_fact {
#define X(fact, key) fact,
	NODE_FACT_LIST(X)
#undef X
	    FACT_COUNT
};

static inline const char *fact_key(enum node_fact fact)
{
	static const char *const keys[FACT_COUNT] = {
#define X(fact, key) [fact] = key,
	    NODE_FACT_LIST(X)
#undef X
	};

	return keys[fact];
}

#endif

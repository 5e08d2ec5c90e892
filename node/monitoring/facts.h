/*
 * facts.h - tells the supervisor about this node's certificate, backups, sinks and group of partitions.
 *
 * The facts are a JSON object in run/nodeN.facts, which is replaced when they change. The supervisor adds them to the
 * node in `status --json`, passes them to the other hosts, and derives problems from them (common/api/problems.h). It
 * ignores a file whose "pid" is that of an earlier process. A node that cannot write the file empties it, which works on
 * a full disk too, and the supervisor lists that as a problem. One thread.
 */
#ifndef GRIZZLY_NODE_MONITORING_FACTS_H
#define GRIZZLY_NODE_MONITORING_FACTS_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

#include "node/monitoring/lock_contention.h"
#include "node/monitoring/worker_load.h"

struct node_env;

struct facts {
	struct node_env *env;
	char path[64];
	sqlite3 *db;         /* open while the node is the master */
	struct json *former; /* the facts of an earlier process */
	char *written;       /* NULL: the file is not up to date */
	uint64_t room_ms;    /* when the disk last had enough room */
	bool is_failing;     /* which has been logged */
	struct lock_contention contention;
	struct worker_load worker_load;
	int64_t statistics_position; /* of statistics_find_missing() */
};

void facts_init(struct facts *f, struct node_env *env);
void facts_publish(struct facts *f);
void facts_fini(struct facts *f);

#endif

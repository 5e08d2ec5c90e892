/*
 * scratch_cluster.h - a cluster on free loopback ports, which `selftest` and `temporary` start and throw away.
 *
 * Its supervisor is a child of the calling process, and gets neither GRIZZLY_TOKEN nor GRIZZLY_SET_ variables. The
 * caller owns the directory. Main thread.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_SCRATCH_CLUSTER_H
#define GRIZZLY_SUPERVISOR_COMMANDS_SCRATCH_CLUSTER_H

#include "common/config/config.h"
#include "supervisor/process/launcher.h"

#define SCRATCH_HOST      "127.0.0.1"
#define SCRATCH_PORTS_MAX (1 + 3 * CONFIG_NODES_MAX) /* the endpoint's, and three for each node */

struct scratch_cluster {
	/* The caller sets these after scratch_cluster_init(). The paths are borrowed. */
	const char *data_dir;    /* it must exist */
	const char *log_path;    /* receives the supervisor's output */
	const char *config_path; /* for --config; NULL: the default settings */
	bool ends_with_caller;   /* otherwise the nodes outlive the supervisor, as usual */

	unsigned replicas;
	unsigned port; /* of the endpoint */
	struct process supervisor;
	int port_fds[SCRATCH_PORTS_MAX]; /* the reservations */
	size_t port_count;
};

/* The nodes as the supervisor reports them. */
struct scratch_view {
	unsigned count, up;
	bool differ; /* in their places */
	int master;  /* index; -1: none */
	struct {
		pid_t pid;
		char place[64]; /* applied LSN and checksum */
	} nodes[CONFIG_NODES_MAX];
};

void scratch_cluster_init(struct scratch_cluster *c, unsigned replicas);
/* Releases the ports. A supervisor that still runs is not ended. */
void scratch_cluster_fini(struct scratch_cluster *c);

/* Chooses c->port. Until scratch_cluster_fini(), no other scratch cluster and no outgoing connection gets one of the
 * cluster's ports. DB_BUSY: there are no free ones. */
enum db_err scratch_cluster_reserve_ports(struct scratch_cluster *c, struct errmsg *em);
/* Starts the supervisor, and does not wait for it. */
enum db_err scratch_cluster_start(struct scratch_cluster *c, struct errmsg *em);
/* Asks the supervisor once. True: every node is up, and one is the master. */
bool scratch_cluster_is_whole(const struct scratch_cluster *c, struct scratch_view *view);
/* Sends the supervisor a signal, and waits for its end. DB_TIMEOUT: it still runs. */
enum db_err scratch_cluster_end(struct scratch_cluster *c, int signal, uint64_t timeout_ms, struct errmsg *em);
/* Kills the supervisors and nodes that work in data_dir, an absolute path without links, and waits for their end. */
enum db_err scratch_cluster_kill_all(const char *data_dir, struct errmsg *em);

#endif

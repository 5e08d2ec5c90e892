/*
 * sink_process.h - starts and kills the program of a sink.
 *
 * The program leads its own session and process group. It inherits its three pipes, the working directory and the
 * environment without the node's secrets. posix_spawn() copies no page tables, so the other threads do not stall.
 *
 * A second child, the watchdog, waits for the end of a pipe that only the node has open, and then kills that process
 * group. So the program and its children also die if the node is killed. PR_SET_PDEATHSIG would miss the children.
 */
#ifndef GRIZZLY_NODE_SINKS_SINK_PROCESS_H
#define GRIZZLY_NODE_SINKS_SINK_PROCESS_H

#include <sys/types.h>

#include "common/base/err.h"
#include "common/json/json.h"

/* The node's descriptors for a program. SINK_EXIT becomes readable when the program has ended. */
enum sink_fd { SINK_STDIN, SINK_STDOUT, SINK_STDERR, SINK_EXIT, SINK_FD_COUNT };

/* All zero while there is no program. */
struct sink_process {
	pid_t pid, watchdog_pid;
	int fds[SINK_FD_COUNT]; /* non-blocking; -1: closed */
	int watchdog_fd;
};

/* config is an entry of "feed.sinks". */
enum db_err sink_process_start(struct sink_process *p, const struct json *config, struct errmsg *em);
void sink_process_close(struct sink_process *p, enum sink_fd which);
/* Kills the process group, if there is one. em, which may be NULL, is told how the program ended. */
void sink_process_kill(struct sink_process *p, struct errmsg *em);

#endif

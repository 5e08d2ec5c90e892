/*
 * sink_process.h - the program of a sink: starts and kills it, writes its batches, and reads its output.
 *
 * The program leads its own session and process group. It inherits its three pipes, the working directory and the
 * environment without the node's secrets. posix_spawn() copies no page tables, so the other threads do not stall.
 *
 * A second child, the watchdog, waits for EOF on a pipe that only the node has open, and then kills that process
 * group. So the program and its children also die if the node is killed. PR_SET_PDEATHSIG would miss the children.
 */
#ifndef GRIZZLY_NODE_SINKS_SINK_PROCESS_H
#define GRIZZLY_NODE_SINKS_SINK_PROCESS_H

#include <poll.h>
#include <sys/types.h>

#include "common/base/err.h"
#include "common/json/json.h"
#include "node/sinks/sink_rules.h"

/* The node's descriptors for a program. SINK_EXIT becomes readable when the program has ended. */
enum sink_fd { SINK_STDIN, SINK_STDOUT, SINK_STDERR, SINK_EXIT, SINK_FD_COUNT };

/* Zero-initialise it, and set config. No call waits for the program's input or output. */
struct sink_process {
	const struct json *config; /* borrowed: the entry of "feed.sinks" */
	pid_t pid, watchdog_pid;   /* 0: there is no program */
	int fds[SINK_FD_COUNT];    /* non-blocking; -1: closed */
	int watchdog_fd;
	const struct buf *batch; /* borrowed until the reply; NULL: no batch is in flight */
	size_t sent;
	char reply[SINK_LINE_MAX], log_line[SINK_LINE_MAX];
	size_t reply_len, log_len;
	uint64_t log_lines, log_until_ms; /* stderr lines in the current period, and its end */
};

/* Starts the program if it does not run, and begins to write the batch. */
enum db_err sink_process_send(struct sink_process *p, const struct buf *batch, struct errmsg *em);
void sink_process_prepare_poll(const struct sink_process *p, struct pollfd fds[SINK_FD_COUNT]);
/* Handles the results of poll(). Unless it returns SINK_REPLY_INCOMPLETE, the batch has ended, and error has the reason
 * of a failure. */
enum sink_reply sink_process_serve(struct sink_process *p, const struct pollfd fds[SINK_FD_COUNT],
				   char error[SINK_LINE_MAX]);
/* Kills the process group, if there is one, and forgets the batch. em, unless NULL, gets the exit status. */
void sink_process_kill(struct sink_process *p, struct errmsg *em);

#endif

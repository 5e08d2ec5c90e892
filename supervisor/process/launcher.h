/*
 * launcher.h - starts node processes, watches them, and adopts those of an earlier supervisor.
 *
 * A process is identified by its pid and start time, which together are never used twice while the host is up, and held
 * by a pidfd: signals through it reach no other process, and it becomes readable when the process is certainly gone
 * (every thread ended, every socket closed). Called by the supervisor's loop thread and by the stop command.
 */
#ifndef GRIZZLY_SUPERVISOR_PROCESS_LAUNCHER_H
#define GRIZZLY_SUPERVISOR_PROCESS_LAUNCHER_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/base/err.h"
#include "common/file/program.h"

#define LAUNCHER_ARGS_MAX 16

struct process {
	pid_t pid;
	uint64_t start_ticks; /* field 22 of /proc/<pid>/stat */
	int pidfd;            /* -1: no process */
};

#define PROCESS_NONE ((struct process){.pid = 0, .start_ticks = 0, .pidfd = -1})

struct launch {
	const char *program;                 /* path */
	const char *args[LAUNCHER_ARGS_MAX]; /* args[0] is its name; NULL ends the list */
	const char *log_path;                /* stdout and stderr are appended to it; NULL: to our stderr */
	char *variable;                      /* "NAME=value" for its environment; NULL: none */
	int listen_fd;                       /* becomes descriptor 3 (LISTEN_FDS=1); -1: none */
	/* The kernel kills the process when the calling thread ends. The same then holds for the processes that it starts
	 * with launcher_spawn(). */
	bool ends_with_caller;
};

/* Starts a process in a session of its own, so that neither our end nor a Ctrl-C at our terminal reaches it, with no
 * descriptors but 0 to 3, default signal handlers (SIGHUP is ignored) and an empty signal mask. If the program cannot
 * be executed after all, the process writes so to its log and ends with code 127. DB_NOTFOUND, DB_IO, DB_NOMEM,
 * DB_TOO_LARGE. */
enum db_err launcher_spawn(const struct launch *l, struct process *out, struct errmsg *em);

/* For a child after fork(): makes the kernel send it the signal when the thread that forked it ends. False: that has
 * happened already. Async-signal-safe. */
bool launcher_tie_to_parent(pid_t parent, int signal);

/* Opens a running process. start_ticks 0: whichever has the pid. DB_NOTFOUND: there is none, it is a zombie, or it is
 * another one that got the same pid. */
enum db_err process_adopt(struct process *out, pid_t pid, uint64_t start_ticks, struct errmsg *em);

/* DB_OK also when it is gone already. */
enum db_err process_signal(const struct process *p, int signal, struct errmsg *em);
bool process_gone(const struct process *p);
bool process_await(const struct process *p, uint64_t deadline_ms); /* false: it still runs at that clock_mono_ms() */
/* After process_gone(): reads how a child ended. *code is its exit code, or -1 if a signal ended it or it was not our
 * child; *signal is 0 or the signal. */
void process_collect(const struct process *p, int *code, int *signal);
void process_close(struct process *p); /* closes the pidfd; the process runs on */

/* For process 1 of a container, which inherits the orphans of probes and of other commands: collects those that have
 * ended. Call it periodically, and keep *spared (0 at first) between the calls. A process that launcher_spawn() may
 * have started is spared until the next call, so that process_collect() can read how it ended. */
void launcher_collect_orphans(pid_t *spared);

/* Identifies this boot of the host: pids and start times of another one mean nothing. DB_IO. */
enum db_err launcher_boot_id(char out[64], struct errmsg *em);

#endif

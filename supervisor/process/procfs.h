/*
 * procfs.h - finds Grizzly's processes by the data directory that they work in, and the process that has a port.
 *
 * Nodes and supervisors have their data directory as current directory (/proc/<pid>/cwd). Unlike the pids in the
 * directory's files this stays right when the directory is moved, mounted elsewhere, copied or removed. Used at the
 * start of a supervisor or a node, and by the stop command; each call reads /proc anew.
 */
#ifndef GRIZZLY_SUPERVISOR_PROCESS_PROCFS_H
#define GRIZZLY_SUPERVISOR_PROCESS_PROCFS_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "common/base/err.h"
#include "common/config/config.h"
#include "supervisor/process/launcher.h"

#define RESIDENT_PIDS_MAX 160
#define COMMAND_LINE_MAX  4096

struct resident {
	pid_t pid;
	char program[32];             /* the name it was started by */
	char dir[PATH_MAX];           /* its current directory; "": we may not see it */
	char pids[RESIDENT_PIDS_MAX]; /* the arguments of `kill` that end everything of the cluster */
	bool grizzly;                 /* a supervisor or a node */
	bool supervisor;
	bool here;    /* dir is our own current directory */
	bool removed; /* dir was removed */
};

/* False: there is no such process. */
bool resident_look(pid_t pid, struct resident *out);
/* Returns the value of an option in the process's command line, which it reads into words. "": there is none. */
const char *resident_option(pid_t pid, const char *option, char words[COMMAND_LINE_MAX]);
/* Adds r to *sum, a summary of one cluster's processes (pid 0: still empty). It names the supervisor alone, which ends
 * its nodes, or all nodes if there is none. */
void resident_add(struct resident *sum, const struct resident *r);
/* Whether the process is known to work in another directory than the current one. */
bool resident_is_elsewhere(pid_t pid);
struct resident_node {
	pid_t pid; /* 0: none */
	unsigned number;
};

/* Finds the nodes that work in the current directory, and fills the CONFIG_NODES_MAX elements of out by seat. */
void resident_nodes(struct resident_node *out);
bool resident_any_node(void);
/* Finds a supervisor or a node, other than this process, that works in dir: an absolute path without links. 0: none. */
pid_t resident_find_in(const char *dir);
/* Whether a node runs on this host whose data directory, another one, has this cluster id, in hexadecimal. */
bool resident_has_cluster(const char *id);
/* Finds processes that the files of a data directory no longer lead to: supervisors of the current directory whose lock
 * file was removed and, unless dir is NULL, supervisors and nodes of a removed directory that had the path dir. False:
 * there are none. */
bool resident_left_behind(const char *dir, struct resident *out);
/* Whether something listens at this TCP port, at any address, and none of these nodes does. */
bool resident_others_listen(unsigned port, const struct process nodes[CONFIG_NODES_MAX]);

/* A sentence about r, with the command that ends it; port: the port that r has, 0: it is not about a port. Pure. */
void resident_explain(const struct resident *r, unsigned port, char *out, size_t size);
/* If em is of DB_BUSY, advises another port, and adds which process has this one, as far as we may see.
 * Returns em->err. */
enum db_err resident_blame(struct errmsg *em, unsigned port);

/* The absolute path without links; the last part of path need not exist. "": there is no such path. */
void resident_plain_path(char out[PATH_MAX], const char *path);
/* text as one word of a shell, cut to size. Pure. */
void shell_word(char *out, size_t size, const char *text);

#endif

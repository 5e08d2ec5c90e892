/*
 * adopt.h - finds the nodes of this data directory that an earlier supervisor left running.
 *
 * Called at the start of a supervisor and by the stop command, both with the supervisor's lock held.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_ADOPT_H
#define GRIZZLY_SUPERVISOR_DATADIR_ADOPT_H

#include "common/config/config.h"
#include "common/config/members.h"
#include "supervisor/process/launcher.h"
#include "supervisor/datadir/pid_file.h"

/* Fills processes[CONFIG_NODES_MAX] (PROCESS_NONE where none runs) and *roster (zero where nothing is recorded);
 * returns how many run. Both go by seat, and the roster has the number of each process. Looks at run/supervisor.json,
 * then at the sockets run/node<i>.fd, then, as run/ may have been removed, for nodes whose current directory is this
 * one. Never takes a process of another directory, even if the files name it: they may be copies. */
unsigned adopt_running(struct process *processes, struct roster *roster);
/* DB_TOO_OLD: a supervisor would not understand one of them, and so would kill it as hung. */
enum db_err adopt_check_releases(const struct process *processes, const struct roster *roster, struct errmsg *em);
/* Kills and forgets those of them whose seats have other numbers among the members. */
enum db_err adopt_end_former(struct process *processes, struct roster *roster, const struct members *members,
			     struct errmsg *em);
/* DB_BUSY: this directory is a copy of one whose nodes run. Two clusters with one id would harm each other. */
enum db_err adopt_check_copy(struct errmsg *em);
/* True: a process that is not ours has that node's socket, and *out holds it. */
bool adopt_stranger(unsigned number, struct process *out);
/* DB_INVALID: a node runs that is not part of the configuration, and would serve unsupervised. Not where the members
 * have been changed (version above 0): there it was removed, and the cluster core ends it. */
enum db_err adopt_check_surplus(const struct process *processes, const struct cluster_config *config,
				const struct members *members, struct errmsg *em);

#endif

/*
 * reexec.h - the supervisor becomes another program, for an upgrade that nothing else notices.
 *
 * The nodes run on, as they do when a supervisor dies, and the new program adopts them. It has the same process id, so
 * the service manager sees no change, and the nodes are still its children. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_PROCESS_REEXEC_H
#define GRIZZLY_SUPERVISOR_PROCESS_REEXEC_H

#include "common/base/err.h"
#include "common/config/config.h"

/* Could the program be run? DB_INVALID: no absolute path; DB_NOTFOUND: no executable file. */
enum db_err replace_check(const char *program, struct errmsg *em);
/* Runs `program run --data-dir data_dir` in this process, with the --settings of config, and with those of the
 * other options that are set. Returns only if that failed; then nothing has changed. */
enum db_err replace_run(const char *program, const char *data_dir, const struct cluster_config *config,
			const char *peers, const char *token_file, const char *restore_from, struct errmsg *em);

#endif

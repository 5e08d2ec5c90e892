/* offline.c - see offline.h. */
#include "supervisor/commands/offline.h"

#include "common/file/owner.h"
#include "supervisor/datadir/adopt.h"
#include "supervisor/datadir/datadir.h"

static enum db_err check_nothing_runs(struct errmsg *em)
{
	struct process processes[CONFIG_NODES_MAX];
	unsigned count = adopt_running(processes, &(struct roster){0});

	for (unsigned n = 0; n < CONFIG_NODES_MAX; n++)
		process_close(&processes[n]);
	if (count > 0)
		return errmsg_set(em, DB_BUSY,
				  "%u nodes run without a supervisor: stop them first, with grizzly-supervisor stop",
				  count);
	return DB_OK;
}

enum db_err offline_lock(int *lock_fd, const char *data_dir, const char *advice, struct errmsg *em)
{
	pid_t holder = 0;
	enum db_err err = owner_act(DATADIR_ROSTER, em);

	*lock_fd = -1;
	if (err == DB_OK)
		err = datadir_prepare(em);
	if (err == DB_OK)
		err = datadir_lock(lock_fd, &holder, em);
	if (err == DB_BUSY)
		return errmsg_set(em, DB_BUSY,
				  "the supervisor runs (pid %d): %s: grizzly-supervisor stop --data-dir %s",
				  (int)holder, advice, data_dir);
	return err == DB_OK ? check_nothing_runs(em) : err;
}

/* index_checks.c - see index_checks.h. */
#include "node/index_checks.h"

#include <sys/param.h>

#include "node/env.h"
#include "node/health/disk_watch.h"
#include "node/index_scrub/index_scrubber.h"
#include "node/roles.h"

#define SNAPSHOT_SHARE 16 /* of log.max_bytes, and of the free space, which several nodes may share */

static uint64_t log_bytes_max(void *arg)
{
	struct node_env *env = arg;
	struct disk_report disk;
	uint64_t room;

	disk_watch_get_report(env->disk, &disk);
	room = disk.free_bytes - MIN(disk.free_bytes, disk.low_space_bytes);
	return MAX(MIN(env->config.log.max_bytes, room) / SNAPSHOT_SHARE, WAL_PAGE_SIZE);
}

static uint64_t master_term_of(void *arg)
{
	struct node_env *env = arg;
	struct roles_view view;

	roles_get_view(env->roles, &view);
	return view.role == WIRE_ROLE_MASTER && view.ready ? view.term : 0;
}

void index_checks_on_sqlite_log(void *env, int rc)
{
	if (rc == SQLITE_CORRUPT_INDEX)
		atomic_store(&((struct node_env *)env)->suspects_index, true);
}

static bool take_suspicion(void *env)
{
	return atomic_exchange(&((struct node_env *)env)->suspects_index, false);
}

static enum db_err submit(void *env, struct write_job *job, struct errmsg *em)
{
	return roles_submit(((struct node_env *)env)->roles, job, em);
}

static void verify_built(void *env, const char *name)
{
	index_scrubber_verify_built(((struct node_env *)env)->index_scrubber, name);
}

struct index_hooks index_checks_hooks(struct node_env *env)
{
	return (struct index_hooks){.log_bytes_max = log_bytes_max, .verify_built = verify_built, .arg = env};
}

enum db_err index_checks_start(struct node_env *env, struct errmsg *em)
{
	const struct index_scrubber_options options = {.store = env->own.store,
						       .extensions = env->extensions,
						       .dir = env->options.id,
						       .interval_ms = env->config.store.scrub_interval_ms,
						       .master_term = master_term_of,
						       .take_suspicion = take_suspicion,
						       .log_bytes_max = log_bytes_max,
						       .submit = submit,
						       .arg = env};

	return index_scrubber_create(&env->index_scrubber, &options, em);
}

/* index_verification.c - see index_verification.h. */
#include "master/index/index_verification.h"

#include <assert.h>
#include <string.h>

#include "engine/query/schema_conn.h"

#define VERIFICATION_NICE 10

/* ---- on the check's thread */

static bool may_go_on(void *arg)
{
	const struct index_verification *v = arg;

	return !atomic_load(&v->thread.stopping) &&
	       store_visible_log_bytes(v->options->store) - v->start_log_bytes <= v->options->log_bytes_max;
}

static void run(void *arg)
{
	struct index_verification *v = arg;
	struct index_check check = {.store = v->options->store,
				    .name = BUILT_INDEX_UNFINISHED,
				    .definition = v->definition,
				    .log_bytes_max = UINT64_MAX, /* No later snapshot would do. */
				    .may_go_on = may_go_on,
				    .arg = v};
	struct store_hold snapshot = {0};

	v->verdict = INDEX_UNCHECKED;
	if (!store_hold_at(v->holds, &snapshot, v->lsn)) {
		errmsg_set(&v->reason, DB_CORRUPT, "the first page is damaged");
	} else if (schema_conn_open(&check.db, store_open_trial, check.store, v->options->extensions, &v->reason) ==
		   DB_OK) {
		store_read_at(check.db, &snapshot);
		v->verdict = index_check_run(&check, &v->reason);
	}
	sqlite3_close(check.db);
	store_release(v->holds, &snapshot);
	store_release(v->holds, &v->earlier);
	atomic_store(&v->is_done, true);
	v->options->wake(v->options->arg);
}

/* ---- on the writer's thread */

enum db_err index_verification_begin(struct index_verification *v, const struct index_build_options *options,
				     const char *definition, struct errmsg *em)
{
	assert(v->state == VERIFICATION_NONE);
	if ((v->holds = store_holds_create(options->store)) == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	store_hold(v->holds, &v->earlier);
	v->state = VERIFICATION_WANTED;
	v->options = options;
	v->definition = definition;
	v->lsn = store_tip_lsn(options->store);
	return DB_OK;
}

bool index_verification_is_pending(const struct index_verification *v)
{
	return v->state == VERIFICATION_WANTED || v->state == VERIFICATION_RUNNING;
}

bool index_verification_is_due(const struct index_verification *v, uint64_t committed_lsn)
{
	return (v->state == VERIFICATION_WANTED && committed_lsn >= v->lsn) ||
	       (v->state == VERIFICATION_RUNNING && atomic_load(&v->is_done));
}

enum db_err index_verification_step(struct index_verification *v, struct errmsg *em)
{
	if (!index_verification_is_pending(v) || !index_verification_is_due(v, store_visible_lsn(v->options->store)))
		return DB_OK;
	if (v->state == VERIFICATION_WANTED) {
		v->state = VERIFICATION_RUNNING;
		v->start_log_bytes = store_visible_log_bytes(v->options->store);
		return thread_start(&v->thread, "index-verify", VERIFICATION_NICE, run, v, em);
	}
	if (v->verdict != INDEX_INTACT && v->verdict != INDEX_STOPPED)
		return errmsg_set(em, DB_CORRUPT, "SQLite does not confirm its entries: %s", v->reason.text);
	v->state = v->verdict == INDEX_INTACT ? VERIFICATION_PASSED : VERIFICATION_SKIPPED;
	return DB_OK;
}

void index_verification_skip(struct index_verification *v)
{
	if (v->state == VERIFICATION_RUNNING) {
		thread_request_stop(&v->thread);
	} else if (v->state == VERIFICATION_WANTED) {
		store_release(v->holds, &v->earlier);
		v->state = VERIFICATION_SKIPPED;
	}
}

void index_verification_end(struct index_verification *v)
{
	thread_stop(&v->thread);
	store_release(v->holds, &v->earlier);
	store_holds_free(v->holds);
	memset(v, 0, sizeof(*v));
}

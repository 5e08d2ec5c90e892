/* index_check.c - see index_check.h: the transactions of a check, and what ends them. */
#include "engine/query/index_check/index_check.h"

#include "common/base/log.h"
#include "engine/query/index_check/check_priv.h"
#include "engine/query/stale_indexes/computed_indexes.h"

#define STEPS_PER_POLL 1000

void check_decide(struct check_run *r, enum index_verdict verdict, const char *reason)
{
	if (r->is_decided)
		return;
	r->is_decided = true;
	r->verdict = verdict;
	errmsg_set(r->why, DB_CORRUPT, "%s", reason);
}

bool check_snapshot_is_old(const struct check_run *r)
{
	return store_visible_log_bytes(r->check->store) - r->start_log_bytes >= r->check->log_bytes_max;
}

int check_edit_schema(struct check_run *r, const char *format, ...)
{
	int rc = SQLITE_NOMEM;
	va_list ap;
	char *sql;

	va_start(ap, format);
	sql = sqlite3_vmprintf(format, ap);
	va_end(ap);
	r->has_edited_schema = true;
	if (sql != NULL)
		rc = sql_exec(r->db, "PRAGMA writable_schema = ON; %s; PRAGMA writable_schema = RESET", sql);
	sqlite3_free(sql);
	return rc;
}

/* A slice ends by itself when its snapshot is old. */
static int must_interrupt(void *arg)
{
	struct check_run *r = arg;

	r->is_stopped = r->is_stopped || !r->check->may_go_on(r->check->arg);
	r->is_interrupted = r->is_stopped || (!r->is_sliced && check_snapshot_is_old(r));
	return r->is_interrupted;
}

/* SQLite calls the progress handler too rarely while it checks the structure of a b-tree. */
static bool may_read(void *arg)
{
	struct check_run *r = arg;

	if (must_interrupt(r))
		sqlite3_interrupt(r->db);
	return true;
}

static int run_watched(struct check_run *r)
{
	int rc;

	if (must_interrupt(r))
		return SQLITE_INTERRUPT;
	sqlite3_progress_handler(r->db, STEPS_PER_POLL, must_interrupt, r);
	store_watch_reads(r->db, may_read, r);
	rc = r->is_sliced ? sliced_check_step(r) : whole_check(r);
	store_watch_reads(r->db, NULL, NULL);
	sqlite3_progress_handler(r->db, 0, NULL, NULL);
	if (!r->is_interrupted)
		return rc;
	r->is_decided = false; /* SQLite reports the pages that it has skipped as findings. */
	return SQLITE_INTERRUPT;
}

/* No statement uses a stale index, and the master is about to rebuild it. */
static int excuse_if_stale(struct check_run *r)
{
	struct computed_indexes list = {0};
	const int rc = computed_indexes_read(&list, r->db);
	const struct computed_index *x = computed_indexes_find(&list, r->check->name);

	r->is_decided = rc == SQLITE_OK;
	if (x != NULL && x->state == COMPUTED_FOREIGN) {
		r->is_decided = false;
		check_decide(r, INDEX_UNCHECKED, "it is stale, and awaits its rebuild");
	}
	computed_indexes_fini(&list);
	return rc;
}

static int begin(struct check_run *r)
{
	const struct index_check *c = r->check;
	int rc = sql_exec(r->db, "BEGIN");

	r->start_log_bytes = store_visible_log_bytes(c->store);
	r->has_edited_schema = false;
	if (rc == SQLITE_OK && c->definition != NULL)
		rc = check_edit_schema(r, "UPDATE sqlite_schema SET sql = %Q WHERE name = %Q", c->definition, c->name);
	return rc == SQLITE_OK ? index_shape_read(&r->shape, r->db, c->name) : rc;
}

/* After an imposter was made, ROLLBACK would make SQLite parse the whole schema again. */
static int end(struct check_run *r)
{
	int rc = SQLITE_OK;

	index_shape_fini(&r->shape);
	if (!sqlite3_get_autocommit(r->db))
		rc = sql_exec(r->db, r->has_edited_schema ? "ROLLBACK" : "COMMIT");
	return rc == SQLITE_OK && r->has_edited_schema ? sql_exec(r->db, "PRAGMA writable_schema = RESET") : rc;
}

static void fail(struct check_run *r, int rc)
{
	check_decide(r, INDEX_UNCHECKED, sqlite3_errcode(r->db) == rc ? sqlite3_errmsg(r->db) : sqlite3_errstr(rc));
}

/* An error of the whole check may come from another column or index, so the slices try again. */
static void run_transaction(struct check_run *r)
{
	int rc = begin(r);

	if (rc == SQLITE_OK)
		rc = run_watched(r);
	if (r->is_decided && r->verdict == INDEX_WRONG)
		rc = excuse_if_stale(r);
	if (r->is_stopped)
		check_decide(r, INDEX_STOPPED, "the check was stopped");
	else if (rc == SQLITE_NOTFOUND)
		check_decide(r, INDEX_GONE, "there is no such index");
	else if (rc != SQLITE_OK && r->is_sliced)
		fail(r, rc);
	if ((rc = end(r)) != SQLITE_OK) {
		r->is_decided = false;
		fail(r, rc);
	}
}

enum index_verdict index_check_run(const struct index_check *check, struct errmsg *why)
{
	struct check_run r = {.check = check, .db = check->db, .why = why};

	run_transaction(&r);
	if (!r.is_decided)
		log_debug("index \"%s\" is checked in slices", check->name);
	r.is_sliced = true;
	while (!r.is_decided)
		run_transaction(&r);
	slice_position_forget_last(&r.position);
	return r.verdict;
}

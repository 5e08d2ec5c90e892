/* index_trial.c - see index_trial.h. */
#include "master/index/index_trial.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "common/sql/cursor.h"
#include "engine/query/schema_conn.h"

#define TRIAL_NICE     10
#define CACHE_KIB      4000 /* SQLite sorts this much at a time; more is slower */
#define STEPS_PER_POLL 1000
/* A number has at most 8 bytes. A typical rowid has as many together with its cell's header. */
#define NUMBER_BYTES 8
/* A longer entry has overflow pages. */
#define LOCAL_BYTES_MAX 1000
/* A dropped index may be so many times larger, because the record has only the numbers of its pages. There is a limit
 * nevertheless, because SQLite does not interrupt DROP INDEX. */
#define DROP_FACTOR 8
/* The record of a larger index would delay other writes much longer than a slice does. */
#define FILL_BYTES_MAX ((uint64_t)6 << 20)

/* ---- on the trial's thread; SQLITE_TOOBIG means that the index exceeds the limit */

static uint64_t entry_bytes(sqlite3_stmt *key, unsigned column_count)
{
	uint64_t bytes = NUMBER_BYTES + column_count;

	for (int i = 0; i < (int)column_count; i++) {
		int type = sqlite3_column_type(key, i);

		if (type == SQLITE_TEXT || type == SQLITE_BLOB)
			bytes += (uint64_t)sqlite3_column_bytes(key, i);
		else if (type != SQLITE_NULL)
			bytes += NUMBER_BYTES;
	}
	return bytes > LOCAL_BYTES_MAX ? roundup(bytes, WAL_PAGE_SIZE) : bytes;
}

/* Reads the keys until they exceed the limit. A sample would misjudge partial indexes and keys of uneven length. */
static int check_size_of_keys(sqlite3 *db, const struct index_texts *texts, uint64_t bytes_max)
{
	struct sql_cursor q = sql_open(db, "%s", texts->keys);
	uint64_t bytes = 0;

	while (sql_next(&q)) {
		bytes += entry_bytes(q.stmt, texts->column_count);
		if (bytes > bytes_max)
			q.rc = SQLITE_TOOBIG;
	}
	return sql_close(&q);
}

static int redefine(sqlite3 *db, const char *sql)
{
	return sql_exec(db,
			"PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = %Q WHERE name = %Q;"
			"PRAGMA writable_schema = RESET",
			sql, BUILT_INDEX_UNFINISHED);
}

/* The index has the client's definition only during REINDEX, because no statement may use it before the catch-up. */
static int fill(sqlite3 *db, const struct index_texts *texts, uint64_t bytes_max)
{
	int rc = check_size_of_keys(db, texts, bytes_max);

	if (rc == SQLITE_OK)
		rc = redefine(db, texts->filled);
	if (rc == SQLITE_OK)
		rc = sql_exec(db, "REINDEX main." BUILT_INDEX_UNFINISHED);
	return rc == SQLITE_OK ? redefine(db, texts->unfinished) : rc;
}

static int drop(sqlite3 *db, uint64_t bytes_max)
{
	int rc = SQLITE_OK;

	/* The prefix makes SQLite pass over a user's table of that name. */
	if (sql_query_int(db, &rc, "SELECT 1 FROM temp.dbstat('main') WHERE name = %Q LIMIT 1 OFFSET %lld",
			  BUILT_INDEX_UNFINISHED, (long long)(bytes_max / WAL_PAGE_SIZE)))
		return SQLITE_TOOBIG;
	return rc == SQLITE_OK ? sql_exec(db, "DROP INDEX main." BUILT_INDEX_UNFINISHED) : rc;
}

static int must_stop(void *arg)
{
	const struct index_trial *t = arg;

	return atomic_load(&t->thread.stopping);
}

static enum adoption_outcome prepare_pages(struct index_trial *t, sqlite3 *db)
{
	/* The catch-up covers the rows that change after the snapshot. */
	const struct adoption_options options = {.ignores_reads = t->texts != NULL};
	const uint64_t bytes_max = t->options->trial_bytes_max;
	int rc;

	adoption_track_reads(db);
	sqlite3_progress_handler(db, STEPS_PER_POLL, must_stop, t);
	rc = sql_exec(db, "PRAGMA cache_size = -%d; BEGIN", CACHE_KIB);
	if (!sql_query_int(db, &rc, "SELECT 1 FROM sqlite_schema WHERE name = %Q", BUILT_INDEX_UNFINISHED) &&
	    rc == SQLITE_OK) {
		errmsg_set(&t->reason, DB_NOTFOUND, "another statement has dropped it");
		return ADOPTION_SCHEMA_CHANGED;
	}
	if (rc == SQLITE_OK)
		rc = t->texts != NULL ? fill(db, t->texts, MIN(bytes_max, FILL_BYTES_MAX))
				      : drop(db, bytes_max * DROP_FACTOR);
	if (rc == SQLITE_OK)
		return adoption_prepare(&t->adoption, db, &options, &t->reason);
	if (rc == SQLITE_TOOBIG) {
		errmsg_set(&t->reason, DB_TOO_LARGE, "it is too large for one log record");
		return ADOPTION_LARGE_INDEX;
	}
	t->has_duplicates = rc == SQLITE_CONSTRAINT_UNIQUE;
	if (store_trial_error(db, &t->reason) == DB_OK)
		errmsg_set(&t->reason, DB_IO, "%s", sqlite3_errmsg(db));
	return ADOPTION_FAILED;
}

static void run(void *arg)
{
	struct index_trial *t = arg;
	sqlite3 *db = NULL;

	if (schema_conn_open(&db, store_open_trial, t->options->store, t->options->extensions, &t->reason) == DB_OK)
		t->outcome = prepare_pages(t, db);
	sqlite3_close(db);
	atomic_store(&t->is_done, true);
	t->options->wake(t->options->arg);
}

/* ---- on the writer's thread */

void index_trial_start(struct index_trial *t, const struct index_build_options *options,
		       const struct index_texts *texts)
{
	struct errmsg em = {0};

	assert(t->options == NULL && options->trial_bytes_max > 0);
	t->options = options;
	t->texts = texts;
	t->outcome = ADOPTION_FAILED;
	if (thread_start(&t->thread, "index-trial", TRIAL_NICE, run, t, &em) != DB_OK) {
		t->reason = em;
		atomic_store(&t->is_done, true);
	}
}

enum adoption_outcome index_trial_commit(struct index_trial *t, sqlite3 *helper)
{
	enum adoption_outcome outcome;

	assert(atomic_load(&t->is_done) && sqlite3_get_autocommit(helper));
	outcome = t->outcome == ADOPTION_OK ? adoption_apply(t->adoption, &t->reason) : t->outcome;
	if (outcome != ADOPTION_OK || sql_exec(helper, "BEGIN IMMEDIATE; COMMIT") == SQLITE_OK)
		return outcome;
	if (store_last_error(t->options->store, &t->reason) == DB_OK)
		errmsg_set(&t->reason, DB_IO, "%s", sqlite3_errmsg(helper));
	if (!sqlite3_get_autocommit(helper))
		sql_exec(helper, "ROLLBACK"); /* ends the transaction whatever it returns */
	adoption_cancel(t->options->store);
	return ADOPTION_FAILED;
}

void index_trial_end(struct index_trial *t)
{
	thread_stop(&t->thread);
	adoption_free(t->adoption);
	memset(t, 0, sizeof(*t));
}

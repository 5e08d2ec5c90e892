/* index_build.c - see index_build.h. */
#include "master/index/index_build.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/sql/cursor.h"
#include "common/sql/imposter.h"
#include "common/store/integrity.h"
#include "engine/query/schema_conn.h"
#include "master/index/index_changes.h"
#include "master/index/index_texts.h"
#include "master/index/index_verification.h"

#define OF_UNFINISHED "FROM sqlite_schema WHERE name = '" BUILT_INDEX_UNFINISHED "'"
#define TABLE_TEXT    "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = %Q"

#define SORT_CACHE       "PRAGMA cache_size = -65536" /* KiB: how much is sorted at a time in memory */
#define SORT_NICE        10
#define ROWS_PER_LOOK    64 /* at the clock */
#define CATCH_UP_DOUBLES 16 /* so many slices of catching up, then they become twice as long */
#define CATCH_UP_MAX     4  /* doublings */
#define BACKLOG_MAX      256 /* noted changes that may wait for the end of the verification */

enum phase {
	PHASE_BEGUN, /* until readers see the unfinished index */
	PHASE_SORTING,
	PHASE_FILLING,
	PHASE_CATCHING_UP,
	PHASE_COMPLETE, /* until the next write */
	PHASE_CLEARING, /* the unfinished index is removed */
	PHASE_GONE,
};

struct index_build {
	struct index_build_options options;
	struct index_texts texts;
	enum phase phase;
	uint64_t begun_lsn;
	sqlite3 *db; /* store_open_helper() */
	char *schema_of_table;
	int64_t schema_version; /* for which the statements below hold; -1: none */
	sqlite3_stmt *get_version, *insert, *remove, *refresh, *changes, *forget, *first, *equal, *entry_of_row,
	    *suspect, *suspects;
	struct index_changes following;
	bool is_described; /* texts has the statements on entries */
	bool violated;     /* two rows have the same key, and must not */
	unsigned catch_up; /* slices of it */
	struct index_verification verification;
	struct {
		struct thread thread;
		atomic_bool done; /* the first row is there; then the writer's thread may use what follows */
		sqlite3 *reader;
		sqlite3_stmt *rows;
		bool has_read_clock;
		int rc; /* of the last sqlite3_step(rows), or what failed before */
	} sort;
};

static enum db_err failed(sqlite3 *db, const char *what, struct errmsg *em)
{
	return errmsg_set(em, DB_IO, "%s: %s", what, sqlite3_errmsg(db));
}

/* ---- the schema */

/* Creates an empty table WITHOUT ROWID, for its b-tree, and makes it the unfinished index by editing the schema. */
static int make_unfinished(struct index_build *b)
{
	int rc = SQLITE_OK;
	int64_t version = sql_query_int(b->db, &rc, "PRAGMA schema_version");

	if (rc == SQLITE_OK)
		rc = sql_exec(b->db,
			      "CREATE TABLE " BUILT_INDEX_UNFINISHED "(r PRIMARY KEY) WITHOUT ROWID;"
			      "PRAGMA writable_schema = ON;"
			      "UPDATE sqlite_schema SET type = 'index', tbl_name = %Q, sql = %Q WHERE name = %Q;"
			      "PRAGMA schema_version = %d",
			      b->texts.table, b->texts.unfinished, BUILT_INDEX_UNFINISHED, (int)(version + 2));
	sql_exec(b->db, "PRAGMA writable_schema = OFF"); /* cannot fail */
	return rc;
}

/* Whether SQLite takes the unfinished index for a partial one. */
static bool is_well_made(struct index_build *b)
{
	return sql_query_int(b->db, NULL,
			     "SELECT i.partial FROM sqlite_schema AS s, pragma_index_list(s.tbl_name) AS i "
			     "WHERE s.name = '" BUILT_INDEX_UNFINISHED "' AND i.name = s.name") == 1 &&
	       index_texts_describe(&b->texts, b->db);
}

static void forget_statements(struct index_build *b)
{
	sqlite3_stmt **const all[] = {&b->insert, &b->remove, &b->refresh, &b->first, &b->equal, &b->entry_of_row};
	size_t i;

	for (i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		sqlite3_finalize(*all[i]);
		*all[i] = NULL;
	}
	b->schema_version = -1;
}

/* Makes db know the index's b-tree as a table. */
static int make_imposter(struct index_build *b)
{
	int64_t root = sql_query_int(b->db, NULL, "SELECT rootpage " OF_UNFINISHED);

	if (root <= 0)
		return SQLITE_CORRUPT;
	sqlite3_test_control(SQLITE_TESTCTRL_IMPOSTER, b->db, "main", 0, 1); /* forgets an earlier one */
	if (sql_exec(b->db, "SELECT count(*) FROM sqlite_schema") != SQLITE_OK) /* reads the schema again */
		return SQLITE_CORRUPT;
	return sql_imposter_create(b->db, root, b->texts.entries);
}

/* Whether the unfinished index and its table are unchanged. A table that was dropped and created again has no
 * unfinished index. */
static bool is_unchanged(struct index_build *b)
{
	char *table = sql_query_text(b->db, NULL, TABLE_TEXT, b->texts.table);
	char *index = sql_query_text(b->db, NULL, "SELECT sql " OF_UNFINISHED);
	bool same = table != NULL && index != NULL && strcmp(table, b->schema_of_table) == 0 &&
		    strcmp(index, b->texts.unfinished) == 0;

	sqlite3_free(table);
	sqlite3_free(index);
	return same;
}

/* The statements on entries hold until the schema changes: then SQLite forgets the imposter. */
static enum db_err open_entries(struct index_build *b, struct errmsg *em)
{
	struct sql_cursor q = sql_open_cached(b->db, &b->get_version, "PRAGMA main.schema_version");
	int64_t version = sql_next(&q) ? sql_int(&q, 0) : -1;

	if (sql_close(&q) == SQLITE_OK && version >= 0 && version == b->schema_version)
		return DB_OK;
	forget_statements(b);
	if (b->phase != PHASE_CLEARING && !is_unchanged(b))
		return errmsg_set(em, DB_INVALID, "the table was altered meanwhile");
	if (make_imposter(b) != SQLITE_OK)
		return failed(b->db, "the unfinished index cannot be opened", em);
	b->schema_version = version;
	return DB_OK;
}

/* ---- sorting: SQLite sorts all rows of the snapshot before it returns the first, so a thread takes that step */

static int must_stop(void *thread)
{
	return atomic_load(&((struct thread *)thread)->stopping);
}

static void sort(void *arg)
{
	struct index_build *b = arg;

	store_check_always(b->sort.reader);
	sqlite3_progress_handler(b->sort.reader, 1000, must_stop, &b->sort.thread);
	b->sort.rc = sqlite3_exec(b->sort.reader, SORT_CACHE, NULL, NULL, NULL);
	if (b->sort.rc == SQLITE_OK)
		b->sort.rc = sql_open_cached(b->sort.reader, &b->sort.rows, b->texts.sorted).rc;
	store_stop_clock(clock_wall_us());
	if (b->sort.rc == SQLITE_OK)
		b->sort.rc = sqlite3_step(b->sort.rows);
	b->sort.has_read_clock = store_stopped_clock_was_read();
	atomic_store(&b->sort.done, true);
	b->options.wake(b->options.arg);
}

/* Ends the thread, at once if it still sorts, and closes the snapshot. */
static void end_sort(struct index_build *b)
{
	thread_stop(&b->sort.thread);
	sqlite3_finalize(b->sort.rows); /* returns its last step's error */
	sqlite3_close(b->sort.reader);
	b->sort.rows = NULL;
	b->sort.reader = NULL;
}

/* ---- slices */

/* Sets *found if another row's entry has the key of the entry in the current row of `from`. */
static int find_equal(struct index_build *b, sqlite3_stmt *from, bool *found)
{
	struct sql_cursor q = sql_open_cached(b->db, &b->equal, b->texts.equal);

	sql_bind_columns(&q, from, 0, (int)b->texts.column_count + 1);
	*found = sql_next(&q);
	return sql_close(&q);
}

static int insert_row(struct index_build *b)
{
	const int rc = b->texts.unique ? find_equal(b, b->sort.rows, &b->violated) : SQLITE_OK;
	struct sql_cursor q;

	if (rc != SQLITE_OK)
		return rc;
	q = sql_open_cached(b->db, &b->insert, b->texts.insert);
	sql_bind_columns(&q, b->sort.rows, 0, (int)b->texts.column_count + 1);
	return sql_run(&q);
}

static enum db_err fill(struct index_build *b, uint64_t until_us, struct errmsg *em)
{
	unsigned n = 0;

	while (b->sort.rc == SQLITE_ROW) {
		if (insert_row(b) != SQLITE_OK)
			return failed(b->db, "an entry cannot be written", em);
		if (b->violated)
			return DB_OK;
		b->sort.rc = sqlite3_step(b->sort.rows);
		if (++n % ROWS_PER_LOOK == 0 && clock_mono_us() >= until_us)
			return DB_OK;
	}
	if (b->sort.rc != SQLITE_DONE)
		return failed(b->sort.reader, "the rows cannot be sorted", em);
	end_sort(b);
	b->phase = PHASE_CATCHING_UP;
	return DB_OK;
}

/* Removes the entry that the current row of `from` holds, from column `first` on. */
static int remove_entry(struct index_build *b, sqlite3_stmt *from, int first)
{
	struct sql_cursor q = sql_open_cached(b->db, &b->remove, b->texts.remove);

	sql_bind_columns(&q, from, first, (int)b->texts.column_count + 1);
	return sql_run(&q);
}

static int run_on_row(struct index_build *b, sqlite3_stmt **stmt, const char *sql, int64_t rowid)
{
	struct sql_cursor q = sql_open_cached(b->db, stmt, sql);

	sql_bind_int(&q, rowid);
	return sql_run(&q);
}

static int find_equal_to_row(struct index_build *b, int64_t rowid, bool *found)
{
	struct sql_cursor q = sql_open_cached(b->db, &b->entry_of_row, b->texts.entry_of_row);

	sql_bind_int(&q, rowid);
	if (sql_next(&q))
		q.rc = find_equal(b, q.stmt, found);
	return sql_close(&q);
}

/* Makes the entry of a row anew. If another row has the same key, that entry may be out of date: it is looked at again
 * later. */
static int refresh_row(struct index_build *b, sqlite3_int64 rowid)
{
	bool found = false;
	int rc = run_on_row(b, &b->refresh, b->texts.refresh, rowid);

	if (rc == SQLITE_OK && b->texts.unique)
		rc = find_equal_to_row(b, rowid, &found);
	return found ? run_on_row(b, &b->suspect, "INSERT OR IGNORE INTO temp.suspects VALUES(?1)", rowid) : rc;
}

/* Looks again at the rows that seemed to have another row's key, now that every entry is up to date. */
static int check_suspects(struct index_build *b)
{
	struct sql_cursor q = sql_open_cached(b->db, &b->suspects, "SELECT r FROM temp.suspects");

	while (!b->violated && sql_next(&q))
		q.rc = find_equal_to_row(b, sql_int(&q, 0), &b->violated);
	return sql_close(&q);
}

static enum db_err catch_up(struct index_build *b, uint64_t until_us, struct errmsg *em)
{
	struct sql_cursor q = sql_open_cached(b->db, &b->changes, "SELECT * FROM temp.changes ORDER BY id");
	bool has_time = true;
	int64_t done = 0;

	for (unsigned n = 1; has_time && sql_next(&q); n++) {
		if (sql_check(&q, remove_entry(b, q.stmt, 1)))
			q.rc = refresh_row(b, sql_int(&q, (int)b->texts.column_count + 1));
		done = sql_int(&q, 0);
		has_time = n % ROWS_PER_LOOK != 0 || clock_mono_us() < until_us;
	}
	if (sql_close(&q) != SQLITE_OK ||
	    run_on_row(b, &b->forget, "DELETE FROM temp.changes WHERE id <= ?1", done) != SQLITE_OK ||
	    (has_time && check_suspects(b) != SQLITE_OK))
		return failed(b->db, "changes that were made meanwhile cannot be added to the index", em);
	b->catch_up++;
	if (has_time) {
		b->phase = PHASE_COMPLETE;
		b->catch_up = 0;
		b->following.backlog = 0;
	}
	return DB_OK;
}

static enum db_err clear(struct index_build *b, uint64_t until_us, struct errmsg *em)
{
	unsigned n = 0;
	struct sql_cursor q = sql_open_cached(b->db, &b->first, "SELECT * FROM " INDEX_ENTRIES " LIMIT 1");

	while (sql_next(&q)) {
		q.rc = remove_entry(b, q.stmt, 0);
		if (!sql_check(&q, sqlite3_reset(q.stmt)))
			return failed(b->db, "an unfinished index cannot be emptied", em);
		if (sqlite3_changes(b->db) == 0)
			return errmsg_set(em, DB_CORRUPT, "a search does not find an entry of the unfinished index");
		if (++n % ROWS_PER_LOOK == 0 && clock_mono_us() >= until_us)
			return DB_OK;
	}
	if (sql_close(&q) != SQLITE_OK || sql_exec(b->db, "DROP INDEX " BUILT_INDEX_UNFINISHED) != SQLITE_OK)
		return failed(b->db, "an unfinished index cannot be removed", em);
	b->phase = PHASE_GONE;
	return DB_OK;
}

/* One transaction. */
static enum db_err run_slice(struct index_build *b,
			     enum db_err (*work)(struct index_build *, uint64_t, struct errmsg *), uint64_t slice_us,
			     struct errmsg *em)
{
	enum phase before = b->phase;
	enum db_err err = open_entries(b, em);

	if (err != DB_OK)
		return err;
	if (sql_exec(b->db, "BEGIN IMMEDIATE") != SQLITE_OK)
		return failed(b->db, "an index cannot be written", em);
	store_stop_clock(clock_wall_us());
	err = work(b, clock_mono_us() + slice_us, em);
	/* SQLite allows that in our SELECTs, but not in an index. */
	if (err == DB_OK && before != PHASE_CLEARING && (b->sort.has_read_clock || store_stopped_clock_was_read()))
		err = errmsg_set(em, DB_INVALID, "its condition depends on the current time");
	store_stop_clock(0);
	if (err == DB_OK && sql_exec(b->db, "COMMIT") != SQLITE_OK) {
		err = store_last_error(b->options.store, em);
		if (err == DB_OK)
			err = failed(b->db, "an index cannot be written", em);
	}
	if (err == DB_OK)
		return DB_OK;
	if (!sqlite3_get_autocommit(b->db))
		sql_exec(b->db, "ROLLBACK"); /* ends it whatever it returns */
	b->phase = before;
	return err;
}

/* Sets the phase by whether there is an unfinished index: DROP TABLE removes it, too. */
static void find_unfinished(struct index_build *b)
{
	b->phase = sql_query_int(b->db, NULL, "SELECT count(*) = 0 " OF_UNFINISHED) ? PHASE_GONE : PHASE_CLEARING;
}

/* If the entries cannot be opened or found, the index is dropped in one piece. */
static enum db_err remove_slice(struct index_build *b, uint64_t slice_us, struct errmsg *em)
{
	enum db_err err = DB_INVALID;

	find_unfinished(b);
	if (b->phase == PHASE_GONE)
		return DB_OK;
	if (sql_has_imposters() && b->is_described)
		err = run_slice(b, clear, slice_us, em);
	if (err == DB_OK || err == DB_FULL || err == DB_TOO_LARGE)
		return err;
	if (sql_exec(b->db, "DROP INDEX " BUILT_INDEX_UNFINISHED) != SQLITE_OK)
		return failed(b->db, "an unfinished index cannot be removed", em);
	b->phase = PHASE_GONE;
	return DB_OK;
}

/* ---- steps */

static enum db_err step_catch_up(struct index_build *b, uint64_t slice_us, struct errmsg *em)
{
	unsigned doublings = b->catch_up / CATCH_UP_DOUBLES;
	enum db_err err = index_verification_step(&b->verification, em);

	if (err != DB_OK)
		return err;
	b->phase = PHASE_CATCHING_UP;
	err = run_slice(b, catch_up, slice_us << (doublings < CATCH_UP_MAX ? doublings : CATCH_UP_MAX), em);
	if (err == DB_OK && b->phase == PHASE_COMPLETE && b->verification.state == VERIFICATION_NONE)
		err = index_verification_begin(&b->verification, &b->options, b->texts.filled, em);
	return err;
}

enum db_err index_build_step(struct index_build *b, uint64_t slice_us, struct errmsg *em)
{
	enum db_err err;

	if (b->following.failed && b->phase != PHASE_CLEARING)
		return errmsg_set(em, DB_IO, "a change made meanwhile could not be noted");
	switch (b->phase) {
	case PHASE_BEGUN:
		b->phase = PHASE_SORTING;
		err = schema_conn_open(&b->sort.reader, store_open_reader, b->options.store, b->options.extensions, em);
		return err == DB_OK ? thread_start(&b->sort.thread, "index-sort", SORT_NICE, sort, b, em) : err;
	case PHASE_SORTING:
	case PHASE_FILLING:
		b->phase = PHASE_FILLING;
		return run_slice(b, fill, slice_us, em);
	case PHASE_CATCHING_UP:
	case PHASE_COMPLETE:
		return step_catch_up(b, slice_us, em);
	case PHASE_CLEARING:
		return remove_slice(b, slice_us, em);
	case PHASE_GONE:
		break;
	}
	return DB_OK;
}

bool index_build_is_due(const struct index_build *b, uint64_t committed_lsn)
{
	if (b->phase == PHASE_BEGUN)
		return committed_lsn >= b->begun_lsn;
	if (b->phase == PHASE_COMPLETE && index_verification_is_pending(&b->verification))
		return b->following.backlog >= BACKLOG_MAX ||
		       index_verification_is_due(&b->verification, committed_lsn);
	return b->phase != PHASE_SORTING || atomic_load(&b->sort.done);
}

bool index_build_is_catching_up(const struct index_build *b)
{
	return b->phase == PHASE_CATCHING_UP;
}

bool index_build_is_verifying(const struct index_build *b)
{
	return index_verification_is_pending(&b->verification) && !atomic_load(&b->verification.thread.stopping);
}

void index_build_skip_verification(struct index_build *b)
{
	index_verification_skip(&b->verification);
}

/* Any record counts, because a change that was not noted is among the faults that the check must find. */
bool index_build_is_verified(const struct index_build *b)
{
	return b->verification.state == VERIFICATION_PASSED && b->verification.lsn == store_tip_lsn(b->options.store);
}

const struct built_index *index_build_result(const struct index_build *b)
{
	if (index_verification_is_pending(&b->verification))
		return NULL;
	return b->phase == PHASE_COMPLETE && !b->following.failed ? &b->texts.result : NULL;
}

const char *index_build_violation(const struct index_build *b)
{
	return b->violated ? b->texts.violation : NULL;
}

bool index_build_is_ending(const struct index_build *b)
{
	return b->phase == PHASE_CLEARING || b->phase == PHASE_GONE;
}

bool index_build_is_gone(const struct index_build *b)
{
	return b->phase == PHASE_GONE;
}

void index_build_end(struct index_build *b)
{
	index_changes_stop(&b->following);
	b->violated = false;
	index_verification_end(&b->verification);
	end_sort(b);
	forget_statements(b); /* removing the index needs other ones */
	find_unfinished(b);
}

/* ---- beginning */

static enum db_err create(struct index_build **out, const struct index_build_options *options, struct errmsg *em)
{
	struct index_build *b = calloc(1, sizeof(*b));
	enum db_err err;

	*out = NULL;
	if (b == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	b->options = *options;
	b->is_described = true;
	b->schema_version = -1;
	err = schema_conn_open(&b->db, store_open_helper, options->store, options->extensions, em);
	if (err == DB_OK)
		*out = b;
	else
		index_build_free(b);
	return err;
}

void index_build_free(struct index_build *b)
{
	if (b == NULL)
		return;
	index_changes_stop(&b->following);
	index_verification_end(&b->verification);
	end_sort(b);
	forget_statements(b);
	sqlite3_finalize(b->get_version);
	sqlite3_finalize(b->changes);
	sqlite3_finalize(b->forget);
	sqlite3_finalize(b->suspect);
	sqlite3_finalize(b->suspects);
	sqlite3_close(b->db);
	index_texts_fini(&b->texts);
	sqlite3_free(b->schema_of_table);
	free(b);
}

/* Puts the unfinished index into the schema and starts to note changes. False: that failed, and nothing was changed. */
static bool put_unfinished(struct index_build *b)
{
	bool ok = sql_exec(b->db, "BEGIN IMMEDIATE") == SQLITE_OK && make_unfinished(b) == SQLITE_OK && is_well_made(b);

	b->schema_of_table = sql_query_text(b->db, NULL, TABLE_TEXT, b->texts.table);
	ok = ok && b->schema_of_table != NULL && sql_exec(b->db, "%s", b->texts.changes) == SQLITE_OK &&
	     index_changes_follow(&b->following, &b->texts, b->options.writer, b->db) == SQLITE_OK;
	if (ok && sql_exec(b->db, "COMMIT") == SQLITE_OK) {
		b->begun_lsn = store_tip_lsn(b->options.store);
		return true;
	}
	if (!sqlite3_get_autocommit(b->db))
		sql_exec(b->db, "ROLLBACK");
	return false;
}

enum db_err index_build_begin(struct index_build **out, const struct index_build_options *options, const char *sql,
			      size_t len, struct errmsg *em)
{
	struct index_build *b;
	enum db_err err;

	*out = NULL;
	if (!sql_has_imposters())
		return errmsg_set(em, DB_NOTFOUND, "this SQLite was compiled with SQLITE_UNTESTABLE");
	err = create(&b, options, em);
	if (err != DB_OK)
		return err;
	if (!index_texts_parse(&b->texts, b->db, sql, len) || !put_unfinished(b)) {
		index_build_free(b);
		return errmsg_set(em, DB_NOTFOUND, "this kind of index cannot be built beside other writes");
	}
	log_info("index \"%s\" on \"%s\" is built beside other writes", b->texts.result.name, b->texts.table);
	*out = b;
	return DB_OK;
}

enum db_err index_build_clear(struct index_build **out, const struct index_build_options *options, struct errmsg *em)
{
	struct index_build *b;
	enum db_err err;

	err = create(out, options, em);
	if (err != DB_OK)
		return err;
	b = *out;
	b->phase = PHASE_CLEARING;
	b->texts.table = sql_query_text(b->db, NULL, "SELECT tbl_name " OF_UNFINISHED);
	b->texts.condition = sqlite3_mprintf("1");
	b->texts.result.from = sqlite3_mprintf("%s", BUILT_INDEX_UNFINISHED);
	b->texts.unfinished = sql_query_text(b->db, NULL, "SELECT sql " OF_UNFINISHED);
	b->schema_of_table = sql_query_text(b->db, NULL, TABLE_TEXT, b->texts.table);
	if (b->texts.table != NULL && b->texts.condition != NULL && b->texts.result.from != NULL &&
	    b->texts.unfinished != NULL && b->schema_of_table != NULL) {
		b->is_described = index_texts_describe(&b->texts, b->db); /* a generated column may have been added */
		return DB_OK;
	}
	index_build_free(b);
	*out = NULL;
	return errmsg_set(em, DB_NOTFOUND, "no unfinished index is left");
}

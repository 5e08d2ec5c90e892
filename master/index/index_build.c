/* index_build.c - see index_build.h. */
#include "master/index/index_build.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "master/index/index_changes.h"
#include "master/index/index_sort.h"
#include "master/index/index_texts.h"

#define ROWS_PER_LOOK    64 /* at the clock */
#define CATCH_UP_DOUBLES 16 /* so many slices of catching up, then they become twice as long */
#define CATCH_UP_MAX     4  /* doublings */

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
	sqlite3_stmt *get_version, *insert, *remove, *refresh, *changes, *forget, *first, *equal, *equal_to_row,
	    *suspect, *suspects;
	struct index_changes following;
	bool violated;     /* two rows have the same key, and must not */
	unsigned catch_up; /* slices of it */
	struct index_sort sort;
};

static enum db_err failed(sqlite3 *db, const char *what, struct errmsg *em)
{
	return errmsg_set(em, DB_IO, "%s: %s", what, sqlite3_errmsg(db));
}

/* ---- the schema */

static int64_t ask(sqlite3 *db, const char *sql)
{
	sqlite3_stmt *stmt = NULL;
	int64_t value = -1;

	if (sqlite3_prepare_v2(db, sql, -1, &stmt, NULL) == SQLITE_OK && sqlite3_step(stmt) == SQLITE_ROW)
		value = sqlite3_column_int64(stmt, 0);
	sqlite3_finalize(stmt);
	return value;
}

/* The first row's text, for sqlite3_free(); NULL: there is none. name: the question's parameter. */
static char *ask_text(sqlite3 *db, const char *sql, const char *name)
{
	sqlite3_stmt *stmt = NULL;
	char *value = NULL;

	if (sqlite3_prepare_v2(db, sql, -1, &stmt, NULL) == SQLITE_OK &&
	    sqlite3_bind_text(stmt, 1, name, -1, SQLITE_STATIC) == SQLITE_OK && sqlite3_step(stmt) == SQLITE_ROW)
		value = sqlite3_mprintf("%s", sqlite3_column_text(stmt, 0));
	sqlite3_finalize(stmt);
	return value;
}

static int run(sqlite3 *db, const char *sql)
{
	return sqlite3_exec(db, sql, NULL, NULL, NULL);
}

/* Creates an empty table WITHOUT ROWID, for its b-tree, and makes it the unfinished index by editing the schema. */
static int make_unfinished(struct index_build *b)
{
	char *update = sqlite3_mprintf("UPDATE sqlite_schema SET type = 'index', tbl_name = %Q, sql = %Q "
				       "WHERE name = '" BUILT_INDEX_UNFINISHED "'",
				       b->texts.table, b->texts.unfinished);
	char *renew = sqlite3_mprintf("PRAGMA schema_version = %d", (int)(ask(b->db, "PRAGMA schema_version") + 2));
	int rc = update == NULL || renew == NULL ? SQLITE_NOMEM : SQLITE_OK;

	if (rc == SQLITE_OK)
		rc = run(b->db, "CREATE TABLE " BUILT_INDEX_UNFINISHED "(r PRIMARY KEY) WITHOUT ROWID");
	if (rc == SQLITE_OK)
		rc = run(b->db, "PRAGMA writable_schema = ON");
	if (rc == SQLITE_OK)
		rc = run(b->db, update);
	if (rc == SQLITE_OK)
		rc = run(b->db, renew);
	run(b->db, "PRAGMA writable_schema = OFF"); /* cannot fail */
	sqlite3_free(update);
	sqlite3_free(renew);
	return rc;
}

/* Whether SQLite takes the unfinished index for a partial one. */
static bool is_well_made(struct index_build *b)
{
	return ask(b->db, "SELECT i.partial FROM sqlite_schema AS s, pragma_index_list(s.tbl_name) AS i "
			  "WHERE s.name = '" BUILT_INDEX_UNFINISHED "' AND i.name = s.name") == 1 &&
	       index_texts_describe(&b->texts, b->db);
}

static void forget_statements(struct index_build *b)
{
	sqlite3_stmt **const all[] = {&b->insert, &b->remove, &b->refresh, &b->first, &b->equal, &b->equal_to_row};
	size_t i;

	for (i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		sqlite3_finalize(*all[i]);
		*all[i] = NULL;
	}
	b->schema_version = -1;
}

static int prepare(struct index_build *b, const char *sql, sqlite3_stmt **out)
{
	return sqlite3_prepare_v3(b->db, sql, -1, SQLITE_PREPARE_PERSISTENT, out, NULL);
}

/* Without them CREATE TABLE would make a real table. */
static bool has_imposters(void)
{
	return !sqlite3_compileoption_used("UNTESTABLE");
}

/* Makes db know the index's b-tree as a table. */
static int make_imposter(struct index_build *b)
{
	int64_t root = ask(b->db, "SELECT rootpage FROM sqlite_schema WHERE name = '" BUILT_INDEX_UNFINISHED "'");
	int rc;

	if (root <= 0)
		return SQLITE_CORRUPT;
	sqlite3_test_control(SQLITE_TESTCTRL_IMPOSTER, b->db, "main", 0, 1); /* forgets an earlier one */
	if (ask(b->db, "SELECT count(*) FROM sqlite_schema LIMIT 1") < 0)    /* reads the schema again */
		return SQLITE_CORRUPT;
	sqlite3_test_control(SQLITE_TESTCTRL_IMPOSTER, b->db, "main", 1, (int)root);
	rc = run(b->db, b->texts.entries);
	sqlite3_test_control(SQLITE_TESTCTRL_IMPOSTER, b->db, "main", 0, 0);
	return rc;
}

/* Whether the unfinished index and its table are unchanged. A table that was dropped and created again has no
 * unfinished index. */
static bool is_unchanged(struct index_build *b)
{
	char *table =
	    ask_text(b->db, "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?1", b->texts.table);
	char *index = ask_text(b->db, "SELECT sql FROM sqlite_schema WHERE name = ?1", BUILT_INDEX_UNFINISHED);
	bool same = table != NULL && index != NULL && strcmp(table, b->schema_of_table) == 0 &&
		    strcmp(index, b->texts.unfinished) == 0;

	sqlite3_free(table);
	sqlite3_free(index);
	return same;
}

static int prepare_building(struct index_build *b)
{
	int rc = prepare(b, b->texts.insert, &b->insert);

	if (rc == SQLITE_OK)
		rc = prepare(b, b->texts.refresh, &b->refresh);
	if (rc == SQLITE_OK)
		rc = prepare(b, b->texts.equal, &b->equal);
	if (rc == SQLITE_OK)
		rc = prepare(b, b->texts.equal_to_row, &b->equal_to_row);
	return rc;
}

/* The statements on entries hold until the schema changes: then SQLite forgets the imposter. */
static enum db_err prepare_statements(struct index_build *b, struct errmsg *em)
{
	int64_t version = -1;
	int rc = SQLITE_OK;

	if (sqlite3_step(b->get_version) == SQLITE_ROW)
		version = sqlite3_column_int64(b->get_version, 0);
	sqlite3_reset(b->get_version);
	if (version >= 0 && version == b->schema_version)
		return DB_OK;
	forget_statements(b);
	if (b->phase != PHASE_CLEARING && !is_unchanged(b))
		return errmsg_set(em, DB_INVALID, "the table was altered meanwhile");
	rc = make_imposter(b);
	if (rc == SQLITE_OK)
		rc = prepare(b, b->texts.remove, &b->remove);
	if (rc == SQLITE_OK && b->phase == PHASE_CLEARING)
		rc = prepare(b, "SELECT * FROM " INDEX_ENTRIES " LIMIT 1", &b->first);
	else if (rc == SQLITE_OK)
		rc = prepare_building(b);
	if (rc != SQLITE_OK)
		return failed(b->db, "the unfinished index cannot be opened", em);
	b->schema_version = version;
	return DB_OK;
}

/* ---- slices */

/* Runs a statement that asks whether something is there. */
static int look(sqlite3_stmt *stmt, bool *found)
{
	int rc = sqlite3_step(stmt);

	*found = rc == SQLITE_ROW;
	sqlite3_reset(stmt); /* returns rc again */
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Whether the row that was sorted last has the key of the one before. */
static int check_sorted_row(struct index_build *b)
{
	unsigned i;
	int rc = SQLITE_OK;

	for (i = 0; i < b->texts.column_count && rc == SQLITE_OK; i++)
		rc = sqlite3_bind_value(b->equal, (int)i + 1, sqlite3_column_value(b->sort.rows, (int)i));
	return rc == SQLITE_OK ? look(b->equal, &b->violated) : rc;
}

static int insert_row(struct index_build *b)
{
	unsigned i;
	int rc = b->texts.unique ? check_sorted_row(b) : SQLITE_OK;

	for (i = 0; i <= b->texts.column_count && rc == SQLITE_OK; i++)
		rc = sqlite3_bind_value(b->insert, (int)i + 1, sqlite3_column_value(b->sort.rows, (int)i));
	if (rc == SQLITE_OK)
		rc = sqlite3_step(b->insert);
	sqlite3_reset(b->insert); /* returns rc again */
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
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
	index_sort_end(&b->sort);
	b->phase = PHASE_CATCHING_UP;
	return DB_OK;
}

/* Removes the entry that the current row of `from` holds, from column `first` on. */
static int remove_entry(struct index_build *b, sqlite3_stmt *from, int first)
{
	unsigned i;
	int rc = SQLITE_OK;

	for (i = 0; i <= b->texts.column_count && rc == SQLITE_OK; i++)
		rc = sqlite3_bind_value(b->remove, (int)i + 1, sqlite3_column_value(from, first + (int)i));
	if (rc == SQLITE_OK)
		rc = sqlite3_step(b->remove);
	sqlite3_reset(b->remove); /* returns rc again */
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int run_on_row(sqlite3_stmt *stmt, sqlite3_int64 rowid)
{
	int rc = sqlite3_bind_int64(stmt, 1, rowid);

	if (rc == SQLITE_OK)
		rc = sqlite3_step(stmt);
	sqlite3_reset(stmt); /* returns rc again */
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Makes the entry of a row anew. If another row has the same key, that entry may be out of date: it is looked at again
 * later. */
static int refresh_row(struct index_build *b, sqlite3_int64 rowid)
{
	bool found = false;
	int rc = run_on_row(b->refresh, rowid);

	if (rc != SQLITE_OK || !b->texts.unique)
		return rc;
	rc = sqlite3_bind_int64(b->equal_to_row, 1, rowid);
	if (rc == SQLITE_OK)
		rc = look(b->equal_to_row, &found);
	return rc == SQLITE_OK && found ? run_on_row(b->suspect, rowid) : rc;
}

/* Looks again at the rows that seemed to have another row's key, now that every entry is up to date. */
static int check_suspects(struct index_build *b)
{
	int rc = SQLITE_DONE, looked = SQLITE_OK;

	while (looked == SQLITE_OK && !b->violated && (rc = sqlite3_step(b->suspects)) == SQLITE_ROW) {
		looked = sqlite3_bind_int64(b->equal_to_row, 1, sqlite3_column_int64(b->suspects, 0));
		if (looked == SQLITE_OK)
			looked = look(b->equal_to_row, &b->violated);
	}
	sqlite3_reset(b->suspects); /* returns rc again */
	return looked != SQLITE_OK || b->violated || rc == SQLITE_DONE ? looked : rc;
}

static enum db_err catch_up(struct index_build *b, uint64_t until_us, struct errmsg *em)
{
	int last = (int)b->texts.column_count + 1;
	sqlite3_int64 done = 0;
	unsigned n = 0;
	int rc, changed = SQLITE_OK;

	while ((rc = sqlite3_step(b->changes)) == SQLITE_ROW) {
		changed = remove_entry(b, b->changes, 1);
		if (changed == SQLITE_OK)
			changed = refresh_row(b, sqlite3_column_int64(b->changes, last));
		done = sqlite3_column_int64(b->changes, 0);
		if (changed != SQLITE_OK || (++n % ROWS_PER_LOOK == 0 && clock_mono_us() >= until_us))
			break;
	}
	sqlite3_reset(b->changes); /* returns rc again */
	if (changed == SQLITE_OK && (rc == SQLITE_ROW || rc == SQLITE_DONE)) {
		changed = sqlite3_bind_int64(b->forget, 1, done);
		if (changed == SQLITE_OK)
			changed = sqlite3_step(b->forget);
		sqlite3_reset(b->forget); /* returns its error again */
	}
	if (changed != SQLITE_DONE || (rc == SQLITE_DONE && check_suspects(b) != SQLITE_OK))
		return failed(b->db, "changes that were made meanwhile cannot be added to the index", em);
	if (rc == SQLITE_DONE)
		b->phase = PHASE_COMPLETE;
	b->catch_up++;
	return DB_OK;
}

static enum db_err clear(struct index_build *b, uint64_t until_us, struct errmsg *em)
{
	unsigned n = 0;
	int rc, removed;

	while ((rc = sqlite3_step(b->first)) == SQLITE_ROW) {
		removed = remove_entry(b, b->first, 0);
		sqlite3_reset(b->first);
		if (removed != SQLITE_OK)
			return failed(b->db, "an unfinished index cannot be emptied", em);
		if (++n % ROWS_PER_LOOK == 0 && clock_mono_us() >= until_us)
			return DB_OK;
	}
	sqlite3_reset(b->first); /* returns rc again */
	if (rc != SQLITE_DONE || run(b->db, "DROP INDEX " BUILT_INDEX_UNFINISHED) != SQLITE_OK)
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
	enum db_err err = prepare_statements(b, em);

	if (err != DB_OK)
		return err;
	if (run(b->db, "BEGIN IMMEDIATE") != SQLITE_OK)
		return failed(b->db, "an index cannot be written", em);
	err = work(b, clock_mono_us() + slice_us, em);
	if (err == DB_OK && run(b->db, "COMMIT") != SQLITE_OK) {
		err = store_last_error(b->options.store, em);
		if (err == DB_OK)
			err = failed(b->db, "an index cannot be written", em);
	}
	if (err == DB_OK)
		return DB_OK;
	if (!sqlite3_get_autocommit(b->db))
		run(b->db, "ROLLBACK"); /* ends it whatever it returns */
	b->phase = before;
	return err;
}

/* Sets the phase by whether there is an unfinished index: DROP TABLE removes it, too. */
static void find_unfinished(struct index_build *b)
{
	b->phase = ask(b->db, "SELECT count(*) FROM sqlite_schema WHERE name = '" BUILT_INDEX_UNFINISHED "'") == 0
		       ? PHASE_GONE
		       : PHASE_CLEARING;
}

/* If the entries cannot be opened, the index is dropped in one piece. */
static enum db_err remove_slice(struct index_build *b, uint64_t slice_us, struct errmsg *em)
{
	enum db_err err = DB_INVALID;

	find_unfinished(b);
	if (b->phase == PHASE_GONE)
		return DB_OK;
	if (has_imposters())
		err = run_slice(b, clear, slice_us, em);
	if (err == DB_OK || err == DB_FULL || err == DB_TOO_LARGE)
		return err;
	if (run(b->db, "DROP INDEX " BUILT_INDEX_UNFINISHED) != SQLITE_OK)
		return failed(b->db, "an unfinished index cannot be removed", em);
	b->phase = PHASE_GONE;
	return DB_OK;
}

enum db_err index_build_step(struct index_build *b, uint64_t slice_us, struct errmsg *em)
{
	unsigned doublings = b->catch_up / CATCH_UP_DOUBLES;

	if (b->following.failed && b->phase != PHASE_CLEARING)
		return errmsg_set(em, DB_IO, "a change made meanwhile could not be noted");
	switch (b->phase) {
	case PHASE_BEGUN:
		b->phase = PHASE_SORTING;
		b->sort.sql = b->texts.sorted;
		b->sort.wake = b->options.wake;
		b->sort.arg = b->options.arg;
		return index_sort_start(&b->sort, b->options.store, em);
	case PHASE_SORTING:
		b->phase = PHASE_FILLING;
		return run_slice(b, fill, slice_us, em);
	case PHASE_FILLING:
		return run_slice(b, fill, slice_us, em);
	case PHASE_CATCHING_UP:
	case PHASE_COMPLETE:
		b->phase = PHASE_CATCHING_UP;
		return run_slice(b, catch_up, slice_us << (doublings < CATCH_UP_MAX ? doublings : CATCH_UP_MAX), em);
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
	return b->phase != PHASE_SORTING || atomic_load(&b->sort.done);
}

bool index_build_is_catching_up(const struct index_build *b)
{
	return b->phase == PHASE_CATCHING_UP;
}

const struct built_index *index_build_result(const struct index_build *b)
{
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
	index_sort_end(&b->sort);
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
	b->schema_version = -1;
	err = store_open_helper(options->store, &b->db, em);
	if (err == DB_OK && prepare(b, "PRAGMA main.schema_version", &b->get_version) != SQLITE_OK)
		err = failed(b->db, "the schema cannot be read", em);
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
	index_sort_end(&b->sort);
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
	bool ok = run(b->db, "BEGIN IMMEDIATE") == SQLITE_OK && make_unfinished(b) == SQLITE_OK && is_well_made(b);

	b->schema_of_table =
	    ask_text(b->db, "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?1", b->texts.table);
	ok = ok && b->schema_of_table != NULL && run(b->db, b->texts.changes) == SQLITE_OK &&
	     prepare(b, "SELECT * FROM temp.changes ORDER BY id", &b->changes) == SQLITE_OK &&
	     prepare(b, "DELETE FROM temp.changes WHERE id <= ?1", &b->forget) == SQLITE_OK &&
	     prepare(b, "INSERT OR IGNORE INTO temp.suspects VALUES(?1)", &b->suspect) == SQLITE_OK &&
	     prepare(b, "SELECT r FROM temp.suspects", &b->suspects) == SQLITE_OK &&
	     index_changes_follow(&b->following, &b->texts, b->options.writer, b->db) == SQLITE_OK;
	if (ok && run(b->db, "COMMIT") == SQLITE_OK) {
		b->begun_lsn = store_tip_lsn(b->options.store);
		return true;
	}
	if (!sqlite3_get_autocommit(b->db))
		run(b->db, "ROLLBACK");
	return false;
}

enum db_err index_build_begin(struct index_build **out, const struct index_build_options *options, const char *sql,
			      size_t len, struct errmsg *em)
{
	struct index_build *b;
	enum db_err err;

	*out = NULL;
	if (!capture_is_possible() || !has_imposters())
		return errmsg_set(em, DB_NOTFOUND, "this SQLite was compiled without the preupdate hook");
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
	b->texts.table = ask_text(b->db, "SELECT tbl_name FROM sqlite_schema WHERE name = ?1", BUILT_INDEX_UNFINISHED);
	b->texts.condition = sqlite3_mprintf("1");
	b->texts.result.from = sqlite3_mprintf("%s", BUILT_INDEX_UNFINISHED);
	b->texts.unfinished = ask_text(b->db, "SELECT sql FROM sqlite_schema WHERE name = ?1", BUILT_INDEX_UNFINISHED);
	b->schema_of_table =
	    ask_text(b->db, "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?1", b->texts.table);
	if (b->texts.table != NULL && b->texts.condition != NULL && b->texts.result.from != NULL &&
	    b->texts.unfinished != NULL && b->schema_of_table != NULL && index_texts_describe(&b->texts, b->db))
		return DB_OK;
	index_build_free(b);
	*out = NULL;
	return errmsg_set(em, DB_NOTFOUND, "no unfinished index is left");
}

/* test_read_set.c - a read set notices every commit that changes a query's result, and few others. */
#include "common/store/read_set.h"

#include "tests/unit/common/store/store_fixture.h"

struct watched {
	const char *sql;
	struct read_set set;
	char *result;
	unsigned runs, changes;
};

static char *result_of(sqlite3 *db, const char *sql)
{
	sqlite3_stmt *stmt = NULL;
	char *result;

	CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, sql, -1, &stmt, NULL), SQLITE_OK);
	CU_ASSERT_EQUAL_FATAL(sqlite3_step(stmt), SQLITE_ROW);
	result = sqlite3_mprintf("%s", sqlite3_column_text(stmt, 0));
	sqlite3_finalize(stmt);
	return result;
}

static void run(struct fixture *f, struct watched *w)
{
	char *result;

	read_set_record(&w->set, f->r);
	result = result_of(f->r, w->sql);
	read_set_record(NULL, f->r);
	w->runs++;
	w->changes += w->result == NULL || strcmp(w->result, result) != 0;
	sqlite3_free(w->result);
	w->result = result;
}

static void forget(struct watched *w)
{
	sqlite3_free(w->result);
	read_set_fini(&w->set);
}

static void open_tables(struct fixture *f)
{
	fixture_new(f);
	SQL(f->w, "CREATE TABLE bear(id INTEGER PRIMARY KEY, den, note); CREATE INDEX by_den ON bear(den);"
		  "CREATE TABLE den(id INTEGER PRIMARY KEY, name); CREATE TABLE other(a);"
		  "CREATE VIRTUAL TABLE words USING fts5(body); CREATE VIRTUAL TABLE old_words USING fts4(body);"
		  "CREATE VIRTUAL TABLE box USING rtree(id, low, high); CREATE VIEW one AS SELECT 0 AS n;"
		  "WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT 200)"
		  "INSERT INTO bear SELECT i, i %% 10, hex(zeroblob(100)) FROM n");
	fixture_commit(f);
}

static void write_randomly(sqlite3 *db, unsigned *seed)
{
	int id = rand_r(seed) % 200, n = rand_r(seed) % 10;

	switch (rand_r(seed) % 12) {
	case 0:
		SQL(db, "REPLACE INTO bear VALUES (%d, %d, hex(zeroblob(%d)))", id, n, id * n);
		break;
	case 1:
		SQL(db, "DELETE FROM bear WHERE id = %d", id);
		break;
	case 2: /* After the first time, this changes only the last overflow page. */
		SQL(db,
		    "INSERT INTO bear VALUES (500, 0, hex(zeroblob(9000)) || %d) "
		    "ON CONFLICT DO UPDATE SET note = excluded.note",
		    n);
		break;
	case 3:
		SQL(db, "REPLACE INTO den VALUES (%d, 'den %d')", n, id);
		break;
	case 4:
	case 5:
		SQL(db, "INSERT INTO words VALUES ('w%d'); INSERT INTO old_words VALUES ('w%d')", n, n);
		break;
	case 6:
		SQL(db, "DELETE FROM words WHERE rowid = %d; REPLACE INTO box VALUES (%d, %d, %d)", id, id, n, n + 1);
		break;
	case 7:
		SQL(db,
		    n == 0 && sqlite3_get_autocommit(db) ? "VACUUM"
		    : n == 1                             ? "PRAGMA user_version = %d"
		    : n == 2                             ? "DROP VIEW one; CREATE VIEW one AS SELECT %d AS n"
							 : "DELETE FROM other",
		    id);
		break;
	default:
		SQL(db, "INSERT INTO other VALUES (zeroblob(%d))", id * n);
	}
}

UNIT_TEST(random_writes_and_checkpoints_hide_no_change)
{
	struct watched all[] = {
	    {.sql = "SELECT (SELECT den || length(note) FROM bear WHERE id = 7)"},
	    {.sql = "SELECT group_concat(name || bear.id) FROM den JOIN bear ON bear.den = den.id WHERE den.id = 3"},
	    {.sql = "SELECT (SELECT substr(note, -5) FROM bear WHERE id = 500)"},
	    {.sql = "SELECT count(*) FROM bear"},
	    {.sql = "SELECT group_concat(rowid) FROM words('w1')"},
	    {.sql = "SELECT group_concat(rowid) FROM words('w2')"}, /* FTS5 has its structure cached by now. */
	    {.sql = "SELECT count(*) FROM old_words WHERE body MATCH 'w1'"},
	    {.sql = "SELECT group_concat(id) FROM box WHERE low > 5"},
	    {.sql = "SELECT n + user_version + (SELECT count(*) FROM den) FROM one, pragma_user_version"},
	    {.sql = "PRAGMA page_count"},
	    {.sql = "SELECT page_count + (SELECT count(*) FROM den) FROM pragma_page_count"},
	    {.sql = "SELECT freelist_count + (SELECT count(*) FROM den) FROM pragma_freelist_count"},
	};
	struct watched *const end = all + sizeof(all) / sizeof(all[0]), *w;
	unsigned seed = (unsigned)unit_env_number("UNIT_SEED", 1),
		 rounds = (unsigned)unit_env_number("UNIT_ROUNDS", 600);
	struct fixture f;

	open_tables(&f);
	for (unsigned i = 0; i < rounds; i++) {
		write_randomly(f.w, &seed);
		if (rand_r(&seed) % 3 == 0)
			continue;
		fixture_commit(&f);
		if (rand_r(&seed) % 20 == 0)
			fixture_checkpoint(&f);
		for (w = all; w < end; w++) {
			char *expected = result_of(f.w, w->sql);

			if (read_set_has_changed(&w->set, f.r))
				run(&f, w);
			UNIT_STR_EQ(w->result, expected);
			sqlite3_free(expected);
		}
	}
	UNIT_LT(all[0].runs, rounds / 4);
	for (w = all; w < end; w++) {
		CU_ASSERT(w == all || w->changes > 2);
		forget(w);
	}
	fixture_close(&f);
}

UNIT_TEST(a_read_set_ignores_other_tables_and_checkpoints_up_to_its_limit)
{
	struct watched small = {.sql = "SELECT total(length(note)) FROM bear"};
	struct watched large = {.sql = "SELECT length(hex(a)) FROM other"};
	struct fixture f;

	open_tables(&f);
	run(&f, &small);
	SQL(f.w, "INSERT INTO other VALUES (randomblob(%d))", (READ_SET_PAGES_MAX + 10) * 4096);
	fixture_commit(&f);
	CU_ASSERT(!read_set_has_changed(&small.set, f.r));
	fixture_checkpoint(&f);
	CU_ASSERT(!read_set_has_changed(&small.set, f.r));
	run(&f, &large);
	UNIT_EQ(large.set.count, READ_SET_PAGES_MAX);
	CU_ASSERT(read_set_has_changed(&large.set, f.r));
	forget(&small);
	forget(&large);
	fixture_close(&f);
}

UNIT_TEST(a_read_set_has_the_pages_that_fts5_had_cached)
{
	struct watched w = {.sql = "SELECT count(*) + (SELECT count(*) FROM words('cub')) FROM den"};
	struct fixture f;

	open_tables(&f);
	run(&f, &w);
	run(&f, &w);
	SQL(f.w, "INSERT INTO words VALUES ('cub')");
	fixture_commit(&f);
	CU_ASSERT(read_set_has_changed(&w.set, f.r));
	forget(&w);
	fixture_close(&f);
}

/* Begins a transaction, and makes a random write in it if that is wanted. Returns the schema's version. */
static int64_t begin(sqlite3 *db, bool writes, unsigned *seed)
{
	char *text;
	int64_t version;

	SQL(db, "BEGIN");
	if (writes)
		write_randomly(db, seed);
	text = result_of(db, "PRAGMA schema_version");
	version = strtoll(text, NULL, 10);
	sqlite3_free(text);
	return version;
}

static void record_statement(sqlite3 *db, int64_t version, struct watched *w)
{
	sqlite3_free(result_of(db, w->sql)); /* fills the cache */
	UNIT_EQ(read_set_begin_statement(&w->set, db, version), SQLITE_OK);
	w->result = result_of(db, w->sql);
	read_set_end_statement(db);
}

UNIT_TEST(the_set_of_a_statement_notices_uncommitted_writes_on_either_connection)
{
	unsigned seed = (unsigned)unit_env_number("UNIT_SEED", 1), same_count = 0;
	const unsigned rounds = (unsigned)unit_env_number("UNIT_ROUNDS", 600);
	struct fixture f;
	sqlite3 *trial;

	open_tables(&f);
	CU_ASSERT_EQUAL_FATAL(store_open_trial(f.s, &trial, NULL), DB_OK);
	for (unsigned i = 0; i < rounds; i++) {
		struct watched w = {
		    .sql = "SELECT n || group_concat(den || substr(note, -1) || length(note)) FROM bear, one"};
		sqlite3 *db = i % 2 ? trial : f.r;
		char *expected;
		bool is_same;

		record_statement(db, begin(db, db == trial, &seed), &w);
		SQL(db, "ROLLBACK");
		write_randomly(f.w, &seed);
		UNIT_EQ(read_set_check_statement(&w.set, f.w, begin(f.w, true, &seed), &is_same), SQLITE_OK);
		expected = result_of(f.w, w.sql);
		CU_ASSERT(!is_same || strcmp(w.result, expected) == 0);
		same_count += is_same;
		SQL(f.w, "COMMIT");
		fixture_commit(&f);
		sqlite3_free(expected);
		forget(&w);
	}
	UNIT_LT(rounds / 4, same_count);
	sqlite3_close(trial);
	fixture_close(&f);
}

int main(void)
{
	return store_init_sqlite(NULL) == DB_OK ? unit_run("read_set", NULL) : 1;
}

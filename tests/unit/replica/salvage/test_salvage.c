/*
 * test_salvage.c - what is kept of a log's tail before it is cut: every kind of change, readable and raw.
 */
#include "replica/salvage/salvage.h"

#include <dirent.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/json/json.h"
#include "replica/salvage/salvage_diff.h"
#include "tests/unit/common/store/store_fixture.h"

#define REASON "a test"

struct kept {
	struct fixture f;
	struct salvage s;
	char node_dir[UNIT_PATH_MAX + 8];
	struct json *header; /* of the only change file; NULL: there is none */
	struct json *lines;
	uint64_t raw_bytes;
	unsigned files;
};

static void begin(struct kept *k)
{
	static const uint8_t cluster_id[16] = {1, 2, 3};

	memset(k, 0, sizeof(*k));
	fixture_new(&k->f);
	snprintf(k->node_dir, sizeof(k->node_dir), "%s/n", k->f.dir);
	k->s = (struct salvage){.store = k->f.s,
				.dir = k->node_dir,
				.node_id = "node1",
				.cluster_id = cluster_id,
				.certain = true,
				.reason = REASON};
}

/* From here on nothing is committed. */
static void mark(struct kept *k)
{
	fixture_commit(&k->f);
	k->s.keep_lsn = store_tip_lsn(k->f.s);
}

static void load(struct kept *k)
{
	char path[UNIT_PATH_MAX + 300], dir[UNIT_PATH_MAX + 32];
	struct dirent *entry;
	struct stat st;
	char *line = NULL;
	size_t size = 0;
	FILE *file;
	DIR *d;

	snprintf(dir, sizeof(dir), "%s" SALVAGE_SUFFIX, k->node_dir);
	d = opendir(dir);
	while (d != NULL && (entry = readdir(d)) != NULL) {
		if (entry->d_name[0] == '.')
			continue;
		k->files++;
		snprintf(path, sizeof(path), "%s/%s", dir, entry->d_name);
		CU_ASSERT_EQUAL(stat(path, &st), 0);
		if (strstr(entry->d_name, ".jsonl") == NULL) {
			k->raw_bytes += (uint64_t)st.st_size;
			continue;
		}
		file = fopen(path, "r");
		CU_ASSERT_PTR_NOT_NULL_FATAL(file);
		CU_ASSERT_EQUAL(getline(&line, &size, file), SALVAGE_HEADER_BYTES);
		k->header = json_parse(line, strlen(line), NULL);
		k->lines = json_new_array();
		while (getline(&line, &size, file) > 0)
			json_add(k->lines, NULL, json_parse(line, strlen(line), NULL));
		fclose(file);
	}
	if (d != NULL)
		closedir(d);
	free(line);
}

static bool keep(struct kept *k)
{
	struct errmsg em = {0};
	bool kept = false;

	UNIT_OK(salvage_keep(&k->s, &kept, &em), &em);
	load(k);
	return kept;
}

static void end(struct kept *k)
{
	json_free(k->header);
	json_free(k->lines);
	fixture_close(&k->f);
}

static bool has(const struct kept *k, const char *wanted)
{
	struct buf line = {0};
	const struct json *v;
	bool found = false;

	for (v = json_first(k->lines); v != NULL && !found; v = json_next(v)) {
		buf_clear(&line);
		json_write(&line, v);
		found = line.len == strlen(wanted) && memcmp(line.data, wanted, line.len) == 0;
	}
	if (!found) {
		fprintf(stderr, "no %s in\n", wanted);
		CU_ASSERT_TRUE(json_print(k->lines));
	}
	buf_fini(&line);
	return found;
}

static uint64_t number(const struct kept *k, const char *key)
{
	return (uint64_t)json_get_int(k->header, key);
}

static void every_kind_of_change_is_kept(void)
{
	struct kept k;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES (1,'a'),(2,'b'),(3,'c');"
		   "CREATE TABLE quiet(v); INSERT INTO quiet VALUES (1);"
		   "CREATE TABLE gone(v); INSERT INTO gone VALUES ('last words');"
		   "CREATE TABLE grown(v); INSERT INTO grown VALUES (1), (2)");
	mark(&k);
	SQL(k.f.w, "INSERT INTO t VALUES (4, 1.5); UPDATE t SET v = x'01' WHERE id = 1; DELETE FROM t WHERE id = 2");
	SQL(k.f.w, "DROP TABLE gone; ALTER TABLE grown ADD COLUMN w; UPDATE grown SET w = 7 WHERE v = 2");
	SQL(k.f.w, "CREATE INDEX t_v ON t(v); CREATE VIEW seen AS SELECT 1");
	CU_ASSERT(keep(&k));
	CU_ASSERT_EQUAL(k.files, 2);
	CU_ASSERT_EQUAL(number(&k, "first_lsn"), k.s.keep_lsn + 1);
	CU_ASSERT_EQUAL(number(&k, "last_lsn"), store_tip_lsn(k.f.s));
	CU_ASSERT_EQUAL(number(&k, "record_bytes"), k.raw_bytes);
	CU_ASSERT(json_get_bool(k.header, "complete"));
	CU_ASSERT_STRING_EQUAL(json_get_string(k.header, "reason"), REASON);
	CU_ASSERT(has(&k, "{\"op\":\"insert\",\"table\":\"t\",\"rowid\":4,\"new\":{\"id\":4,\"v\":1.5}}"));
	CU_ASSERT(has(&k, "{\"op\":\"update\",\"table\":\"t\",\"rowid\":1,\"old\":{\"id\":1,\"v\":\"a\"},"
			  "\"new\":{\"id\":1,\"v\":{\"$blob\":\"AQ==\"}}}"));
	CU_ASSERT(has(&k, "{\"op\":\"delete\",\"table\":\"t\",\"rowid\":2,\"old\":{\"id\":2,\"v\":\"b\"}}"));
	CU_ASSERT(
	    has(&k, "{\"op\":\"drop\",\"type\":\"table\",\"name\":\"gone\",\"old_sql\":\"CREATE TABLE gone(v)\"}"));
	CU_ASSERT(has(&k, "{\"op\":\"delete\",\"table\":\"gone\",\"rowid\":1,\"old\":{\"v\":\"last words\"}}"));
	CU_ASSERT(has(&k,
		      "{\"op\":\"alter\",\"type\":\"table\",\"name\":\"grown\",\"sql\":\"CREATE TABLE grown(v, w)\","
		      "\"old_sql\":\"CREATE TABLE grown(v)\"}"));
	CU_ASSERT(
	    has(&k, "{\"op\":\"update\",\"table\":\"grown\",\"rowid\":2,\"old\":{\"v\":2},\"new\":{\"v\":2,\"w\":7}}"));
	CU_ASSERT(
	    has(&k, "{\"op\":\"create\",\"type\":\"index\",\"name\":\"t_v\",\"sql\":\"CREATE INDEX t_v ON t(v)\"}"));
	CU_ASSERT(has(
	    &k, "{\"op\":\"create\",\"type\":\"view\",\"name\":\"seen\",\"sql\":\"CREATE VIEW seen AS SELECT 1\"}"));
	CU_ASSERT_EQUAL(json_count(k.lines), 9);
	CU_ASSERT_EQUAL(number(&k, "inserts"), 1);
	CU_ASSERT_EQUAL(number(&k, "updates"), 2);
	CU_ASSERT_EQUAL(number(&k, "deletes"), 2);
	end(&k);
}

/* The log may not reach back to what both have. */
static void a_tail_may_be_all_there_is(void)
{
	struct kept k;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE t(v); INSERT INTO t VALUES (1)");
	CU_ASSERT(keep(&k));
	CU_ASSERT(json_get_bool(k.header, "complete"));
	CU_ASSERT(has(&k, "{\"op\":\"insert\",\"table\":\"t\",\"rowid\":1,\"new\":{\"v\":1}}"));
	end(&k);
}

static void tables_without_a_rowid_are_compared_by_their_key(void)
{
	struct kept k;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE p(v, b TEXT COLLATE NOCASE, a INT, PRIMARY KEY(a, b DESC)) WITHOUT ROWID;"
		   "INSERT INTO p VALUES (1,'x',1),(2,'y',1),(3,'z',2)");
	mark(&k);
	SQL(k.f.w, "INSERT INTO p VALUES (4,'new',9); UPDATE p SET v = 22 WHERE b = 'y'; DELETE FROM p WHERE b = 'z'");
	CU_ASSERT(keep(&k));
	CU_ASSERT(has(&k, "{\"op\":\"insert\",\"table\":\"p\",\"new\":{\"v\":4,\"b\":\"new\",\"a\":9}}"));
	CU_ASSERT(has(&k, "{\"op\":\"update\",\"table\":\"p\",\"old\":{\"v\":2,\"b\":\"y\",\"a\":1},"
			  "\"new\":{\"v\":22,\"b\":\"y\",\"a\":1}}"));
	CU_ASSERT(has(&k, "{\"op\":\"delete\",\"table\":\"p\",\"old\":{\"v\":3,\"b\":\"z\",\"a\":2}}"));
	CU_ASSERT_EQUAL(json_count(k.lines), 3);
	end(&k);
}

/* A value so long that it is changed on its overflow pages alone, and names that need quoting. */
static void long_values_and_strange_names(void)
{
	struct kept k;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE \"od\"\"d 'name\"(rowid, \"a b\"); INSERT INTO \"od\"\"d 'name\" VALUES (5, "
		   "zeroblob(20000))");
	mark(&k);
	SQL(k.f.w, "UPDATE \"od\"\"d 'name\" SET \"a b\" = CAST(zeroblob(19999) || 'x' AS BLOB)");
	CU_ASSERT(keep(&k));
	CU_ASSERT_EQUAL(json_count(k.lines), 1);
	CU_ASSERT_STRING_EQUAL(json_get_string(json_first(k.lines), "table"), "od\"d 'name");
	CU_ASSERT_STRING_EQUAL(json_get_string(json_first(k.lines), "op"), "update");
	end(&k);
}

/* One table of a state, row by row: SQL that yields its key and the rest of the row as text. */
static sqlite3_stmt *rows_of(sqlite3 *db, const char *sql)
{
	sqlite3_stmt *stmt = NULL;

	CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, sql, -1, &stmt, NULL), SQLITE_OK);
	return stmt;
}

/* Adds to d's figures what comparing all rows shows. */
static void count_changes(const struct salvage_diff *states, const char *sql, struct salvage_diff *d)
{
	sqlite3_stmt *old = rows_of(states->before, sql), *new = rows_of(states->after, sql);
	bool has_old = sqlite3_step(old) == SQLITE_ROW, has_new = sqlite3_step(new) == SQLITE_ROW;
	int order;

	while (has_old || has_new) {
		order = !has_old   ? 1
			: !has_new ? -1
				   : strcmp((const char *)sqlite3_column_text(old, 0),
					    (const char *)sqlite3_column_text(new, 0));
		d->deletes += order < 0;
		d->inserts += order > 0;
		if (order == 0)
			d->updates += strcmp((const char *)sqlite3_column_text(old, 1),
					     (const char *)sqlite3_column_text(new, 1)) != 0;
		has_old = order <= 0 ? sqlite3_step(old) == SQLITE_ROW : has_old;
		has_new = order >= 0 ? sqlite3_step(new) == SQLITE_ROW : has_new;
	}
	sqlite3_finalize(old);
	sqlite3_finalize(new);
}

/* Values from none to several pages long, in tables of several levels that grow and shrink. */
static void change_at_random(struct kept *k, unsigned seed, unsigned round)
{
	static const char *const changes[] = {
	    "INSERT INTO t(v) SELECT hex(zeroblob(%d)) || i FROM n LIMIT %d",
	    "UPDATE t SET v = replace(v, '0', 'x') || '%d' WHERE id %% 97 = %d",
	    "UPDATE t SET v = substr(v, 1, length(v) - 1) || '%d' WHERE id %% 101 = %d", /* the last page alone */
	    "DELETE FROM t WHERE id %% 3000 < %d AND %d",
	    "INSERT OR REPLACE INTO k SELECT 'key ' || (i * %d %% 9000), i, 1.5 FROM n LIMIT %d",
	    "UPDATE k SET v = v || '%d' WHERE b %% 89 = %d",
	    "DELETE FROM k WHERE b %% 1000 < %d AND %d",
	    "DELETE FROM gone WHERE a > %d * %d"};
	char sql[200];
	unsigned i, which;

	for (i = 0; i < round; i++) {
		seed = seed * 1103515245 + 12345;
		which = seed >> 16 & 7;
		snprintf(sql, sizeof(sql), changes[which], (int)(seed >> 20 & 1023), (int)(seed >> 8 & 63));
		SQL(k->f.w, "%s", sql);
	}
}

static void only_changed_pages_are_read_and_every_change_is_found(void)
{
	struct salvage_diff expected;
	struct kept k;
	unsigned seed;

	for (seed = 1; seed <= 12; seed++) {
		struct salvage_diff states = {0};
		struct errmsg em = {0};

		begin(&k);
		SQL(k.f.w,
		    "CREATE TABLE n AS WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 3000)"
		    " SELECT i FROM c; CREATE TABLE t(id INTEGER PRIMARY KEY, v TEXT); CREATE INDEX t_v ON t(v);"
		    "CREATE TABLE k(a TEXT, b INT, v, PRIMARY KEY(b, a)) WITHOUT ROWID;"
		    "INSERT INTO t(v) SELECT hex(zeroblob(i %% 41 * (i %% 53 = 0) * 200)) || i FROM n;"
		    "INSERT INTO k SELECT hex(zeroblob(i %% 700)) || i, i, i / 2.0 FROM n;"
		    "CREATE TABLE gone(a); INSERT INTO gone SELECT i FROM n");
		change_at_random(&k, seed * 7, 4);
		mark(&k);
		change_at_random(&k, seed, 1 + seed % 4);
		if (seed % 5 == 0)
			SQL(k.f.w, "DELETE FROM gone"); /* SQLite frees its pages without writing them */
		UNIT_OK(store_open_reader_at(k.f.s, k.s.keep_lsn, &states.before, &em), &em);
		UNIT_OK(store_open_reader_at(k.f.s, store_tip_lsn(k.f.s), &states.after, &em), &em);
		memset(&expected, 0, sizeof(expected));
		count_changes(&states, "SELECT format('%09d', id), v FROM t ORDER BY id", &expected);
		count_changes(&states, "SELECT format('%09d %s', b, a), quote(v) FROM k ORDER BY b, a", &expected);
		count_changes(&states, "SELECT format('%09d', rowid), a FROM gone ORDER BY rowid", &expected);
		CU_ASSERT_EQUAL(sqlite3_close(states.before), SQLITE_OK);
		CU_ASSERT_EQUAL(sqlite3_close(states.after), SQLITE_OK);
		if (keep(&k)) {
			CU_ASSERT(json_get_bool(k.header, "complete"));
			CU_ASSERT_EQUAL(number(&k, "inserts"), expected.inserts);
			CU_ASSERT_EQUAL(number(&k, "updates"), expected.updates);
			CU_ASSERT_EQUAL(number(&k, "deletes"), expected.deletes);
		}
		end(&k);
	}
}

/* No page of theirs changes then. */
static void tables_that_swap_their_names_are_compared(void)
{
	struct kept k;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE blue(id INTEGER PRIMARY KEY, v); INSERT INTO blue VALUES (1,'x'),(2,'same'),(3,'z');"
		   "CREATE TABLE green(id INTEGER PRIMARY KEY, v); INSERT INTO green VALUES (1,'y'),(2,'same')");
	mark(&k);
	SQL(k.f.w, "ALTER TABLE blue RENAME TO b; ALTER TABLE green RENAME TO blue; ALTER TABLE b RENAME TO green");
	CU_ASSERT(keep(&k));
	CU_ASSERT(json_get_bool(k.header, "complete"));
	CU_ASSERT(has(&k, "{\"op\":\"update\",\"table\":\"blue\",\"rowid\":1,\"old\":{\"id\":1,\"v\":\"x\"},"
			  "\"new\":{\"id\":1,\"v\":\"y\"}}"));
	CU_ASSERT(has(&k, "{\"op\":\"delete\",\"table\":\"blue\",\"rowid\":3,\"old\":{\"id\":3,\"v\":\"z\"}}"));
	CU_ASSERT(has(&k, "{\"op\":\"insert\",\"table\":\"green\",\"rowid\":3,\"new\":{\"id\":3,\"v\":\"z\"}}"));
	CU_ASSERT_EQUAL(number(&k, "updates"), 2);
	end(&k);
}

/* Its rows have no name to be looked up by. */
static void a_table_that_cannot_be_compared_takes_nothing_from_those_before_it(void)
{
	static const char line[] = "{\"op\":\"insert\",\"table\":\"t\",\"rowid\":1,\"new\":{\"v\":1}}";
	unsigned changes;
	struct kept k;

	for (changes = 0; changes < 2; changes++) {
		begin(&k);
		SQL(k.f.w,
		    "CREATE TABLE t(v); CREATE TABLE odd(rowid, _rowid_, oid); INSERT INTO odd VALUES (1, 2, 3)");
		mark(&k);
		SQL(k.f.w, "INSERT INTO t VALUES (1)");
		if (changes > 0)
			SQL(k.f.w, "INSERT INTO odd VALUES (4, 5, 6)");
		CU_ASSERT(keep(&k));
		CU_ASSERT_EQUAL(json_get_bool(k.header, "complete"), changes == 0);
		CU_ASSERT(has(&k, line));
		end(&k);
	}
}

static void a_tail_is_kept_once_and_one_without_changes_never(void)
{
	struct kept k;
	struct errmsg em = {0};
	uint64_t lsn;
	bool kept;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE t(v)");
	mark(&k);
	store_set_term(k.f.s, 5);
	UNIT_OK(store_append_term_start(k.f.s, &lsn, &em), &em);
	UNIT_OK(salvage_keep(&k.s, &kept, &em), &em);
	CU_ASSERT(!kept);
	SQL(k.f.w, "INSERT INTO t VALUES (1)");
	CU_ASSERT(keep(&k));
	CU_ASSERT_EQUAL(k.files, 2);
	UNIT_OK(salvage_keep(&k.s, &kept, &em), &em);
	CU_ASSERT(kept);
	json_free(k.header);
	json_free(k.lines);
	k.files = 0;
	load(&k);
	CU_ASSERT_EQUAL(k.files, 2);
	end(&k);
}

static void what_cannot_be_kept_is_an_error(void)
{
	struct kept k;
	struct errmsg em = {0};
	char path[UNIT_PATH_MAX + 32];
	FILE *f;
	bool kept;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE t(v)");
	mark(&k);
	SQL(k.f.w, "INSERT INTO t VALUES (1)");
	snprintf(path, sizeof(path), "%s" SALVAGE_SUFFIX, k.node_dir);
	f = fopen(path, "w");
	CU_ASSERT_PTR_NOT_NULL_FATAL(f);
	fclose(f);
	CU_ASSERT_NOT_EQUAL(salvage_keep(&k.s, &kept, &em), DB_OK);
	CU_ASSERT_EQUAL(unlink(path), 0);
	/* The next salvage removes the files of one that was killed. */
	CU_ASSERT_EQUAL(mkdir(path, 0700), 0);
	strcat(path, "/1-2-3.wal.new");
	f = fopen(path, "w");
	CU_ASSERT_PTR_NOT_NULL_FATAL(f);
	fclose(f);
	CU_ASSERT(keep(&k));
	CU_ASSERT_EQUAL(k.files, 2);
	end(&k);
}

static enum db_err count_bytes(void *arg, const void *bytes, size_t len, struct errmsg *em)
{
	(void)bytes;
	(void)em;
	*(uint64_t *)arg += len;
	return DB_OK;
}

/* Past its deadline or its size the readable form ends; the caller keeps the records all the same. */
static void the_comparison_is_bounded(void)
{
	struct salvage_diff d = {.deadline_ms = 0, .bytes_max = UINT64_MAX, .write = count_bytes};
	struct pgno_set changed = {0};
	struct errmsg em = {0};
	uint64_t written = 0;
	struct kept k;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE t(v)");
	mark(&k);
	SQL(k.f.w, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000) INSERT INTO t "
		   "SELECT 'row ' || i FROM n");
	for (uint32_t pgno = 1; pgno < 128; pgno++)
		CU_ASSERT(pgno_set_add(&changed, pgno));
	d.changed = &changed;
	d.arg = &written;
	UNIT_OK(store_open_reader_at(k.f.s, k.s.keep_lsn, &d.before, &em), &em);
	UNIT_OK(store_open_reader_at(k.f.s, store_tip_lsn(k.f.s), &d.after, &em), &em);
	CU_ASSERT_EQUAL(VALUE(d.before, "SELECT count(*) FROM t"), 0);
	CU_ASSERT_EQUAL(VALUE(d.after, "SELECT count(*) FROM t"), 20000);
	CU_ASSERT_EQUAL(salvage_diff(&d, &em), DB_TIMEOUT);
	d.deadline_ms = UINT64_MAX;
	d.bytes_max = 1000;
	CU_ASSERT_EQUAL(salvage_diff(&d, &em), DB_TOO_LARGE);
	d.bytes_max = UINT64_MAX;
	d.inserts = 0;
	written = 0;
	UNIT_OK(salvage_diff(&d, &em), &em);
	CU_ASSERT_EQUAL(d.inserts, 20000);
	CU_ASSERT(written > 20000 * 40);
	pgno_set_fini(&changed);
	CU_ASSERT_EQUAL(sqlite3_close(d.before), SQLITE_OK);
	CU_ASSERT_EQUAL(sqlite3_close(d.after), SQLITE_OK);
	end(&k);
}

static void a_state_that_is_not_there_cannot_be_read(void)
{
	struct errmsg em = {0};
	sqlite3 *db = NULL;
	struct kept k;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE t(v)");
	SQL(k.f.w, "INSERT INTO t VALUES (1)");
	mark(&k);
	CU_ASSERT_EQUAL(store_open_reader_at(k.f.s, k.s.keep_lsn - 1, &db, &em),
			DB_INVALID); /* below what is visible */
	CU_ASSERT_EQUAL(store_open_reader_at(k.f.s, k.s.keep_lsn + 1, &db, &em), DB_INVALID);
	CU_ASSERT_PTR_NULL(db);
	fixture_checkpoint(&k.f);
	UNIT_OK(store_open_reader_at(k.f.s, k.s.keep_lsn, &db, &em), &em); /* the base file's own state */
	CU_ASSERT_EQUAL(VALUE(db, "SELECT v FROM t"), 1);
	CU_ASSERT_EQUAL(sqlite3_close(db), SQLITE_OK);
	end(&k);
}

static void rows_are_found_by_the_real_key(void)
{
	struct kept k;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE t(k COLLATE NOCASE, PRIMARY KEY (k COLLATE BINARY)) WITHOUT ROWID;"
		   "CREATE TABLE u(rowid, oid INTEGER PRIMARY KEY, _rowid_); INSERT INTO t VALUES ('A')");
	mark(&k);
	SQL(k.f.w, "INSERT INTO t VALUES ('a'); INSERT INTO u VALUES (1, 2, 3)");
	CU_ASSERT(keep(&k));
	CU_ASSERT(has(&k, "{\"op\":\"insert\",\"table\":\"t\",\"new\":{\"k\":\"a\"}}"));
	UNIT_EQ(number(&k, "inserts"), 2);
	end(&k);
}

static void renamed_columns_are_compared_with_their_old_values(void)
{
	struct kept k;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE t(a, b); INSERT INTO t VALUES (1, 'same'), (2, 'cleared');"
		   "CREATE TABLE p(k PRIMARY KEY, v) WITHOUT ROWID; INSERT INTO p VALUES (1, 'same'), (2, 'old')");
	mark(&k);
	SQL(k.f.w, "ALTER TABLE t RENAME b TO c; UPDATE t SET c = NULL WHERE a = 2;"
		   "ALTER TABLE p RENAME k TO id; UPDATE p SET v = 'new' WHERE id = 2");
	CU_ASSERT(keep(&k));
	CU_ASSERT(json_get_bool(k.header, "complete"));
	CU_ASSERT(has(&k, "{\"op\":\"update\",\"table\":\"t\",\"rowid\":2,\"old\":{\"a\":2,\"b\":\"cleared\"},"
			  "\"new\":{\"a\":2,\"c\":null}}"));
	CU_ASSERT(has(&k, "{\"op\":\"update\",\"table\":\"p\",\"old\":{\"k\":2,\"v\":\"old\"},"
			  "\"new\":{\"id\":2,\"v\":\"new\"}}"));
	UNIT_EQ(json_count(k.lines), 4);
	end(&k);
}

static void only_the_statistics_are_left_out(void)
{
	struct kept k;

	begin(&k);
	SQL(k.f.w, "CREATE TABLE sqlite3stats(v)");
	mark(&k);
	SQL(k.f.w, "INSERT INTO sqlite3stats VALUES (1); ANALYZE");
	CU_ASSERT(keep(&k));
	CU_ASSERT(has(&k, "{\"op\":\"insert\",\"table\":\"sqlite3stats\",\"rowid\":1,\"new\":{\"v\":1}}"));
	UNIT_EQ(json_count(k.lines), 1);
	end(&k);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"every_kind_of_change_is_kept", every_kind_of_change_is_kept},
	    {"a_tail_may_be_all_there_is", a_tail_may_be_all_there_is},
	    {"tables_without_a_rowid_are_compared_by_their_key", tables_without_a_rowid_are_compared_by_their_key},
	    {"rows_are_found_by_the_real_key", rows_are_found_by_the_real_key},
	    {"renamed_columns_are_compared_with_their_old_values", renamed_columns_are_compared_with_their_old_values},
	    {"only_the_statistics_are_left_out", only_the_statistics_are_left_out},
	    {"long_values_and_strange_names", long_values_and_strange_names},
	    {"only_changed_pages_are_read_and_every_change_is_found",
	     only_changed_pages_are_read_and_every_change_is_found},
	    {"tables_that_swap_their_names_are_compared", tables_that_swap_their_names_are_compared},
	    {"a_table_that_cannot_be_compared_takes_nothing_from_those_before_it",
	     a_table_that_cannot_be_compared_takes_nothing_from_those_before_it},
	    {"a_tail_is_kept_once_and_one_without_changes_never", a_tail_is_kept_once_and_one_without_changes_never},
	    {"what_cannot_be_kept_is_an_error", what_cannot_be_kept_is_an_error},
	    {"the_comparison_is_bounded", the_comparison_is_bounded},
	    {"a_state_that_is_not_there_cannot_be_read", a_state_that_is_not_there_cannot_be_read},
	    {NULL, NULL},
	};
	struct errmsg em = {0};

	if (store_init_sqlite(&em) != DB_OK) {
		fprintf(stderr, "%s\n", em.text);
		return 1;
	}
	return unit_run("salvage", tests);
}

/*
 * test_scripts.c - whole scripts as tools send them: migrations, dumps, drivers' PRAGMAs (script_scope.h,
 * dumped_tables.h).
 *
 * The database after each script is compared with the one that SQLite itself makes, on a connection that enforces
 * foreign keys.
 */
#include "engine/query/exec.h"
#include "tests/unit/engine/query/query_fixture.h"

/* Every row of a database as text, in the order in which they lie there. */
static void put_rows(sqlite3 *db, const char *sql, struct buf *out)
{
	sqlite3_stmt *stmt = NULL;
	int i;

	CU_ASSERT_EQUAL(sqlite3_prepare_v2(db, sql, -1, &stmt, NULL), SQLITE_OK);
	while (sqlite3_step(stmt) == SQLITE_ROW) {
		for (i = 0; i < sqlite3_column_count(stmt); i++) {
			const char *text = (const char *)sqlite3_column_text(stmt, i);

			buf_puts(out, text != NULL ? text : "NULL");
			buf_puts(out, "|");
		}
		buf_puts(out, "\n");
	}
	sqlite3_finalize(stmt);
}

static void put_database(sqlite3 *db, struct buf *out)
{
	static const char tables[] = "SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name";
	sqlite3_stmt *stmt = NULL;

	put_rows(db, "SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY name", out);
	CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, tables, -1, &stmt, NULL), SQLITE_OK);
	while (sqlite3_step(stmt) == SQLITE_ROW) {
		char *sql = sqlite3_mprintf("SELECT * FROM \"%w\"", sqlite3_column_text(stmt, 0));

		buf_puts(out, sql);
		buf_puts(out, "\n");
		put_rows(db, sql, out);
		sqlite3_free(sql);
	}
	sqlite3_finalize(stmt);
	buf_put_u8(out, '\0');
}

/* A database of SQLite's own, after these scripts. */
static void put_expected(const char *const *scripts, struct buf *out)
{
	char dir[UNIT_PATH_MAX], path[UNIT_PATH_MAX + 8], *message = NULL;
	sqlite3 *db = NULL;

	unit_tmpdir(dir);
	snprintf(path, sizeof(path), "%s/x.db", dir);
	for (; *scripts != NULL; scripts++) { /* each by a program of its own, which reads the schema anew */
		CU_ASSERT_EQUAL_FATAL(sqlite3_open(path, &db), SQLITE_OK);
		sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, 1, NULL);
		CU_ASSERT_EQUAL(sqlite3_exec(db, *scripts, NULL, NULL, &message), SQLITE_OK);
		if (message != NULL)
			fprintf(stderr, "SQLite: %.60s: %s\n", *scripts, message);
		sqlite3_free(message);
		message = NULL;
		sqlite3_close(db);
	}
	CU_ASSERT_EQUAL_FATAL(sqlite3_open(path, &db), SQLITE_OK);
	put_database(db, out);
	sqlite3_close(db);
}

/* Each of the scripts as a request: the database is what SQLite makes of them. */
static void assert_same(const char *const *scripts)
{
	struct buf expected = {0}, found = {0};
	struct query_fixture b;
	sqlite3 *db = NULL;
	size_t i;

	fixture_init(&b);
	for (i = 0; scripts[i] != NULL; i++)
		fixture_write_ok(&b, scripts[i]);
	put_expected(scripts, &expected);
	CU_ASSERT_EQUAL_FATAL(sqlite3_open(sqlite3_db_filename(b.reader_db, "main"), &db), SQLITE_OK);
	put_database(db, &found);
	sqlite3_close(db);
	CU_ASSERT_STRING_EQUAL((char *)found.data, (char *)expected.data);
	if (strcmp((char *)found.data, (char *)expected.data) != 0)
		fprintf(stderr, "%s\n got %s\nwant %s\n", scripts[i - 1], found.data, expected.data);
	buf_fini(&expected);
	buf_fini(&found);
	fixture_fini(&b);
}

#define FAMILY                                                                                                         \
	"CREATE TABLE owner(id INTEGER PRIMARY KEY, name TEXT);"                                                       \
	"CREATE TABLE pet(id INTEGER PRIMARY KEY, owner_id INT REFERENCES owner(id) ON DELETE CASCADE);"               \
	"CREATE TABLE home(id INTEGER PRIMARY KEY, owner_id INT REFERENCES owner(id));"                                \
	"INSERT INTO owner VALUES(1,'Ida'); INSERT INTO pet VALUES(1,1),(2,1); INSERT INTO home VALUES(5,1)"

#define REBUILD                                                                                                        \
	"CREATE TABLE new_owner(id INTEGER PRIMARY KEY, name TEXT NOT NULL);"                                          \
	"INSERT INTO new_owner SELECT id, name FROM owner; DROP TABLE owner; ALTER TABLE new_owner RENAME TO owner;"

static void test_rebuilding_a_parent_keeps_its_children(void)
{
	static const char *const migrations[] = {
	    "PRAGMA foreign_keys=OFF;" REBUILD "PRAGMA foreign_keys=ON;",
	    "PRAGMA foreign_keys=OFF; BEGIN TRANSACTION;" REBUILD
	    "PRAGMA foreign_key_check; COMMIT; PRAGMA foreign_keys=ON",
	    "pragma foreign_keys(0); SAVEPOINT s;" REBUILD "RELEASE s;",
	    "PRAGMA defer_foreign_keys=ON; PRAGMA foreign_keys=OFF;" REBUILD
	    "PRAGMA foreign_keys=ON; PRAGMA defer_foreign_keys=OFF",
	    "PRAGMA foreign_keys = 'off'; PRAGMA legacy_alter_table=ON; BEGIN IMMEDIATE;"
	    "ALTER TABLE owner RENAME TO old_owner; CREATE TABLE owner(id INTEGER PRIMARY KEY, name TEXT, n INT);"
	    "INSERT INTO owner SELECT id, name, 0 FROM old_owner; DROP TABLE old_owner; END;"
	    "PRAGMA legacy_alter_table=OFF; PRAGMA foreign_keys=yes;",
	};
	size_t i;

	for (i = 0; i < sizeof(migrations) / sizeof(migrations[0]); i++)
		assert_same((const char *const[]){FAMILY, migrations[i], "DELETE FROM home", NULL});
}

UNIT_TEST(a_hexadecimal_value_turns_a_pragma_on)
{
	assert_same(
	    (const char *const[]){FAMILY, "PRAGMA foreign_keys=0x1; DELETE FROM home; DELETE FROM owner", NULL});
}

static void test_transactions_in_a_request_are_as_in_sqlite(void)
{
	static const char *const scripts[] = {
	    "CREATE TABLE t(a)",
	    "BEGIN; INSERT INTO t VALUES(1); COMMIT",
	    "BEGIN EXCLUSIVE TRANSACTION; INSERT INTO t VALUES(2); ROLLBACK; INSERT INTO t VALUES(3)",
	    "BEGIN; INSERT INTO t VALUES(4); END; BEGIN; INSERT INTO t VALUES(5); ROLLBACK TRANSACTION",
	    "SAVEPOINT grizzly_request; INSERT INTO t VALUES(6); SAVEPOINT \"A b\"; INSERT INTO t VALUES(7);"
	    "ROLLBACK TO 'a B'; INSERT INTO t VALUES(8); RELEASE GRIZZLY_REQUEST",
	    "SAVEPOINT a; INSERT INTO t VALUES(9); SAVEPOINT a; INSERT INTO t VALUES(10); RELEASE a; ROLLBACK TO a; "
	    "END",
	    "BEGIN; SAVEPOINT s; CREATE TABLE u(b); ROLLBACK TO s; CREATE TABLE u(c); INSERT INTO u VALUES(1); COMMIT",
	    "BEGIN; CREATE TABLE v(b); ROLLBACK; CREATE TABLE v(c, d); INSERT INTO v VALUES(1, 2)",
	    "BEGIN; SAVEPOINT x; SAVEPOINT y; INSERT INTO t VALUES(11); RELEASE x; COMMIT",
	    NULL};

	assert_same(scripts);
}

/* It changes nothing, and leaves the connection as it was. */
static void assert_fails(struct query_fixture *b, const char *sql, enum query_code code, const char *words)
{
	char *body = fixture_body(sql, "rows");

	CU_ASSERT_EQUAL(fixture_write(b, body), code);
	CU_ASSERT_PTR_NOT_NULL(strstr(b->error.message, words));
	if (b->error.code != code || strstr(b->error.message, words) == NULL)
		fprintf(stderr, "%s: %s %s\n", sql, query_code_name(b->error.code), b->error.message);
	free(body);
	fixture_read_is(b, "{\"sql\":\"SELECT count(*) FROM t\"}",
			"{\"status\":\"ok\",\"columns\":[\"count(*)\"],\"types\":[\"\"],\"rows\":[[0]]");
}

static void test_unfinished_transactions_undo_the_request(void)
{
	static const struct {
		const char *sql;
		enum query_code code;
		const char *words;
	} cases[] = {
	    {"BEGIN", QUERY_FORBIDDEN, "or use a stream"},
	    {"BEGIN; INSERT INTO t VALUES(1)", QUERY_FORBIDDEN, "without a COMMIT"},
	    {"SAVEPOINT s; INSERT INTO t VALUES(1)", QUERY_FORBIDDEN, "without a COMMIT"},
	    {"INSERT INTO t VALUES(1); COMMIT", QUERY_FORBIDDEN, "no transaction is active"},
	    {"INSERT INTO t VALUES(1); ROLLBACK", QUERY_FORBIDDEN, "no transaction is active"},
	    {"INSERT INTO t VALUES(1); RELEASE grizzly_request", QUERY_FORBIDDEN, "no transaction is active"},
	    {"BEGIN; INSERT INTO t VALUES(1); ROLLBACK TO grizzly_request", QUERY_SQL_ERROR, "no such savepoint"},
	    {"BEGIN; INSERT INTO t VALUES(1); BEGIN; COMMIT", QUERY_SQL_ERROR, "within a transaction"},
	    {"SAVEPOINT s; INSERT INTO t VALUES(1); BEGIN", QUERY_SQL_ERROR, "within a transaction"},
	    {"BEGIN; INSERT INTO t VALUES(1); COMMIT; INSERT INTO nowhere VALUES(1)", QUERY_SQL_ERROR, "nowhere"},
	    {"BEGIN; INSERT INTO t VALUES(1); INSERT INTO later VALUES(7); COMMIT; DELETE FROM later", QUERY_CONSTRAINT,
	     "FOREIGN KEY"},
	};
	struct query_fixture b;
	size_t i;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(a); CREATE TABLE key(id INTEGER PRIMARY KEY);"
			     "CREATE TABLE later(k REFERENCES key DEFERRABLE INITIALLY DEFERRED)");
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_fails(&b, cases[i].sql, cases[i].code, cases[i].words);
	fixture_fini(&b);
}

/* A PRAGMA acts for its own request only, however that ends, and not for others in the same batch. */
static void test_switches_end_with_their_request(void)
{
	static const char *const scripts[] = {
	    "PRAGMA foreign_keys=OFF; INSERT INTO t VALUES(1); DELETE FROM t",
	    "PRAGMA foreign_keys=OFF; INSERT INTO t VALUES(1); SELECT nothing",
	    "PRAGMA foreign_keys=OFF; INSERT OR ROLLBACK INTO key VALUES(1),(1)",
	    "BEGIN; PRAGMA foreign_keys=OFF; DELETE FROM t; COMMIT; INSERT INTO child VALUES(9)",
	    "PRAGMA defer_foreign_keys=ON; INSERT INTO t VALUES(1); SELECT nothing",
	    "PRAGMA defer_foreign_keys=ON; DELETE FROM t",
	    "PRAGMA defer_foreign_keys=ON; INSERT INTO child VALUES(9)",
	    "PRAGMA ignore_check_constraints=ON; DELETE FROM t",
	    "PRAGMA recursive_triggers=ON; PRAGMA legacy_alter_table=ON; DELETE FROM t",
	};
	static const char state[] =
	    "{\"sql\":\"SELECT * FROM pragma_foreign_keys, pragma_defer_foreign_keys, pragma_ignore_check_constraints,"
	    " pragma_recursive_triggers, pragma_legacy_alter_table, pragma_writable_schema\"}";
	struct query_fixture b;
	size_t i;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(a); CREATE TABLE key(id INTEGER PRIMARY KEY);"
			     "CREATE TABLE child(k REFERENCES key)");
	for (i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++) {
		char *body = fixture_body(scripts[i], "rows");

		fixture_write(&b, body);
		free(body);
		fixture_write(&b, state);
		CU_ASSERT_PTR_NOT_NULL(memmem(b.out.data, b.out.len, "[[1,0,0,0,0,0]]", 15));
		assert_fails(&b, "INSERT INTO child VALUES(9)", QUERY_CONSTRAINT, "FOREIGN KEY");
	}
	fixture_fini(&b);
}

/* As the sqlite3 program writes them, and Python's iterdump(). */
static void test_dumps_load_as_in_sqlite(void)
{
	static const char plain[] =
	    "PRAGMA foreign_keys=OFF;\r\nBEGIN TRANSACTION;\r\n"
	    "CREATE TABLE author(id INTEGER PRIMARY KEY AUTOINCREMENT, \"full name\" TEXT);\r\n"
	    "INSERT INTO author VALUES(1,'O''Neil');\nINSERT INTO author VALUES(7,replace('a\\nb','\\n',char(10)));\n"
	    "CREATE TABLE book(id INTEGER PRIMARY KEY, a INT REFERENCES author(id), n REAL, s AS (n*2) STORED);\n"
	    "INSERT INTO book VALUES(1,7,1e999);\nINSERT INTO book VALUES(2,99,-1e999);\n"
	    "CREATE TABLE IF NOT EXISTS \"a \"\"quoted\"\" one\"([b c] BLOB);\n"
	    "INSERT INTO \"a \"\"quoted\"\" one\" VALUES(X'00ff');\n"
	    "CREATE INDEX book_a ON book(a);\n"
	    "ANALYZE sqlite_schema;\nINSERT INTO sqlite_stat1 VALUES('book','book_a','2 1');\n"
	    "DELETE FROM sqlite_sequence;\nINSERT INTO sqlite_sequence VALUES('author',12);\n"
	    "CREATE VIEW v AS SELECT s FROM book;\n"
	    "CREATE TRIGGER bt AFTER INSERT ON book BEGIN UPDATE author SET id=id; DELETE FROM v; END;\nCOMMIT;\n";
	static const char full_text[] =
	    "/* WARNING: Script requires that SQLITE_DBCONFIG_DEFENSIVE be disabled */\n"
	    "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nPRAGMA writable_schema=ON;\n"
	    "INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)"
	    "VALUES('table','bf','bf',0,'CREATE VIRTUAL TABLE bf USING fts5(title)');\n"
	    "CREATE TABLE IF NOT EXISTS 'bf_data'(id INTEGER PRIMARY KEY, block BLOB);\n"
	    "INSERT INTO bf_data VALUES(1,X'0101');\nINSERT INTO bf_data VALUES(10,X'000000000101010001010101');\n"
	    "INSERT INTO bf_data VALUES(137438953473,X'0000000e063068656c6c6f01020204');\n"
	    "CREATE TABLE IF NOT EXISTS 'bf_idx'(segid, term, pgno, PRIMARY KEY(segid, term)) WITHOUT ROWID;\n"
	    "INSERT INTO bf_idx VALUES(1,X'',2);\n"
	    "CREATE TABLE IF NOT EXISTS 'bf_content'(id INTEGER PRIMARY KEY, c0);\n"
	    "INSERT INTO bf_content VALUES(1,'hello');\n"
	    "CREATE TABLE IF NOT EXISTS 'bf_docsize'(id INTEGER PRIMARY KEY, sz BLOB);\n"
	    "INSERT INTO bf_docsize VALUES(1,X'01');\n"
	    "CREATE TABLE IF NOT EXISTS 'bf_config'(k PRIMARY KEY, v) WITHOUT ROWID;\n"
	    "INSERT INTO bf_config VALUES('version',4);\nPRAGMA writable_schema=OFF;\nCOMMIT;\n";

	assert_same((const char *const[]){plain, NULL});
	assert_same((const char *const[]){full_text, "INSERT INTO bf VALUES('hello you')",
					  "CREATE TABLE found AS SELECT rowid, title FROM bf('hello')", NULL});
}

static void test_a_missing_parent_of_a_new_table_names_the_pragma(void)
{
	static const struct {
		const char *after_create; /* CREATE TABLE one(u REFERENCES p) */
		enum query_code code;
		const char *words;
	} cases[] = {
	    {"INSERT INTO one VALUES(5)", QUERY_SQL_ERROR, "no such table: main.p"},
	    {"CREATE TABLE p(a); INSERT INTO one VALUES(5)", QUERY_SQL_ERROR, "foreign key mismatch"},
	    {"CREATE TABLE p(a PRIMARY KEY); INSERT INTO one VALUES(5)", QUERY_CONSTRAINT, "FOREIGN KEY"},
	};
	struct query_fixture b;
	char sql[200];

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(a)"); /* read after each failure */
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		snprintf(sql, sizeof(sql), "BEGIN; CREATE TABLE one(u REFERENCES p); %s; COMMIT",
			 cases[i].after_create);
		assert_fails(&b, sql, cases[i].code, cases[i].words);
		assert_fails(&b, sql, cases[i].code, "PRAGMA foreign_keys=OFF");
	}
	fixture_fini(&b);
}

/* sqlite_schema takes virtual tables that open, and nothing else. */
static void test_nobody_writes_the_schema(void)
{
	static const struct {
		const char *values;
		enum query_code code;
		const char *words;
	} rows[] = {
	    {"('table','x','x',2,'CREATE VIRTUAL TABLE x USING fts5(a)')", QUERY_FORBIDDEN, "virtual table"},
	    {"('view','x','x',0,'CREATE VIEW x AS SELECT 1')", QUERY_FORBIDDEN, "virtual table"},
	    {"('table','x','y',0,'CREATE VIRTUAL TABLE x USING fts5(a)')", QUERY_FORBIDDEN, "virtual table"},
	    {"('table','X','X',0,'CREATE VIRTUAL TABLE x USING fts5(a)')", QUERY_FORBIDDEN, "virtual table"},
	    {"('table','x','x',0,'CREATE VIRTUAL TABLE main.x USING fts5(a)')", QUERY_FORBIDDEN, "virtual table"},
	    {"('table','x','x',0,'CREATE VIRTUAL TABLE IF NOT EXISTS x USING fts5(a)')", QUERY_FORBIDDEN, "virtual"},
	    {"('table','x','x',0,'CREATE VIRTUAL TABLE x USING fts5(a); DROP TABLE t')", QUERY_FORBIDDEN, "virtual"},
	    {"('table','x','x',0,'CREATE TABLE x(a)')", QUERY_FORBIDDEN, "virtual table"},
	    {"('table','x','x',0,NULL)", QUERY_FORBIDDEN, "virtual table"},
	    {"('table','x','x',0,'CREATE VIRTUAL TABLE x USING csv(a)')", QUERY_FORBIDDEN, "\"csv\""},
	    {"('table','_grizzly_x','_grizzly_x',0,'CREATE VIRTUAL TABLE _grizzly_x USING fts5(a)')", QUERY_FORBIDDEN,
	     "the cluster's own"},
	    {"('table','t','t',0,'CREATE VIRTUAL TABLE t USING fts5(a)')", QUERY_SQL_ERROR, "already exists"},
	    {"('table','x','x',0,'CREATE VIRTUAL TABLE x USING fts5(a)')", QUERY_SQL_ERROR, "x"}, /* without its rows */
	    {"('table','x','x',0,'CREATE VIRTUAL TABLE x USING fts5(a)'),('table','x','x',0,'CREATE VIRTUAL TABLE x "
	     "USING fts5(a)')",
	     QUERY_SQL_ERROR, "x"},
	};
	struct query_fixture b;
	char sql[512];
	size_t i;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(a)");
	assert_fails(&b, "PRAGMA writable_schema=ON", QUERY_FORBIDDEN, "PRAGMA writable_schema");
	assert_fails(&b, "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql = 'x'", QUERY_SQL_ERROR, "modified");
	assert_fails(&b, "PRAGMA writable_schema=ON; DELETE FROM sqlite_schema", QUERY_SQL_ERROR, "modified");
	assert_fails(&b, "INSERT INTO sqlite_schema VALUES('table','x','x',0,'CREATE VIRTUAL TABLE x USING fts5(a)')",
		     QUERY_SQL_ERROR, "may not be modified");
	for (i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		snprintf(
		    sql, sizeof(sql),
		    "PRAGMA writable_schema=ON; INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES%s; "
		    "PRAGMA writable_schema=OFF; INSERT INTO t VALUES(1)",
		    rows[i].values);
		assert_fails(&b, sql, rows[i].code, rows[i].words);
	}
	fixture_write_ok(&b, "CREATE VIRTUAL TABLE x USING fts5(a)");
	fixture_write_ok(
	    &b, "PRAGMA writable_schema = on; /* as .recover has it */ INSERT INTO sqlite_schema VALUES('table', "
		"'words', 'words', 0, 'CREATE VIRTUAL TABLE words USING fts5vocab(x, row)')");
	fixture_read_is(&b, "{\"sql\":\"SELECT count(*) AS n FROM words\"}",
			"{\"status\":\"ok\",\"columns\":[\"n\"],\"types\":[\"\"],\"rows\":[[0]]");
	fixture_fini(&b);
}

/* PRAGMAs that drivers send on connecting, with a token that may only read, and their answers. */
static void test_harmless_pragmas_are_accepted(void)
{
	static const struct {
		const char *sql, *answer;
	} cases[] = {
	    {"PRAGMA foreign_keys = ON", "\"rows_affected\":0"},
	    {"PRAGMA foreign_keys", "[[1]]"},
	    {"PRAGMA journal_mode = WAL", "[[\"wal\"]]"},
	    {"PRAGMA main.journal_mode('memory')", "[[\"wal\"]]"},
	    {"PRAGMA journal_mode", "[[\"wal\"]]"},
	    {"PRAGMA synchronous = NORMAL", "\"rows_affected\":0"},
	    {"PRAGMA busy_timeout = 5000",
	     "{\"status\":\"ok\",\"columns\":[\"timeout\"],\"types\":[\"\"],\"rows\":[[5000]]"},
	    {"PRAGMA temp_store = MEMORY", "\"rows_affected\":0"},
	    {"PRAGMA cache_size = -64000", "\"rows_affected\":0"},
	    {"PRAGMA encoding = 'UTF-8'", "\"rows_affected\":0"},
	    {"PRAGMA encoding = \"utf8\"", "\"rows_affected\":0"},
	    {"PRAGMA page_size = 4096", "\"rows_affected\":0"},
	    {"PRAGMA auto_vacuum = none", "\"rows_affected\":0"},
	    {"PRAGMA locking_mode = NORMAL", "[[\"normal\"]]"},
	    {"PRAGMA mmap_size = 268435456", "[[268435456]]"},
	    {"PRAGMA recursive_triggers = OFF", "\"rows_affected\":0"},
	    {"PRAGMA case_sensitive_like = off", "\"rows_affected\":0"},
	    {"PRAGMA case_sensitive_like", "\"rows_affected\":0"},
	    {"PRAGMA wal_autocheckpoint = 1000", "[[1000]]"},
	    {"PRAGMA wal_checkpoint(TRUNCATE)", "[[0,0,0]]"},
	    {"PRAGMA query_only = 0", "\"rows_affected\":0"},
	    {"PRAGMA database_list", "[[0,\"main\",\"\"]]"},
	    {"PRAGMA secure_delete = off", "[[0]]"},
	    {"BEGIN; SELECT 5; COMMIT", "[[5]]"},
	};
	const struct query_read_limits limits = {0};
	struct query_fixture b;
	enum query_kind kind;
	size_t i;

	fixture_init(&b);
	for (i = 0; i < 2 * sizeof(cases) / sizeof(cases[0]); i++) { /* the second time from the cache */
		char *body = fixture_body(cases[i / 2].sql, "rows");
		struct query_request *r = fixture_parse(body);

		r->role = AUTH_READ;
		buf_clear(&b.out);
		CU_ASSERT_EQUAL(query_classify(b.reader, r, &kind, &b.error), QUERY_OK);
		CU_ASSERT_EQUAL(kind, QUERY_KIND_READ);
		CU_ASSERT_EQUAL(query_read(b.reader, r, &limits, NULL, 0, &b.out, &b.error), QUERY_ANSWERED);
		buf_put_u8(&b.out, '\0');
		CU_ASSERT_PTR_NOT_NULL(strstr((char *)b.out.data, cases[i / 2].answer));
		if (strstr((char *)b.out.data, cases[i / 2].answer) == NULL)
			fprintf(stderr, "%s: %s %s\n", cases[i / 2].sql, b.out.data, b.error.message);
		query_request_free(r);
		free(body);
	}
	fixture_fini(&b);
}

static void test_a_switch_alone_is_refused(void)
{
	static const char *const alone[] = {
	    "PRAGMA foreign_keys=OFF",       "PRAGMA foreign_keys=0; SELECT 1", "PRAGMA legacy_alter_table=ON",
	    "PRAGMA defer_foreign_keys=yes", "PRAGMA recursive_triggers=1",
	};
	struct query_fixture b;
	size_t i;

	fixture_init(&b);
	for (i = 0; i < sizeof(alone) / sizeof(alone[0]); i++) {
		char *body = fixture_body(alone[i], "rows");

		CU_ASSERT_EQUAL(fixture_read(&b, body), QUERY_FAILED);
		CU_ASSERT_EQUAL(b.error.code, QUERY_FORBIDDEN);
		CU_ASSERT_PTR_NOT_NULL(strstr(b.error.message, "lasts only until its request ends"));
		free(body);
	}
	fixture_fini(&b);
}

/* Rails changes a table by way of a temporary one. */
static void test_temporary_things_last_for_their_request(void)
{
	static const char *const alone[] = {"CREATE TEMP TABLE x(a)",
					    "CREATE TABLE t2(a); CREATE VIEW temp.x AS SELECT 1",
					    "CREATE TRIGGER temp.x AFTER INSERT ON main.t BEGIN SELECT 1; END"};
	struct query_fixture b;
	size_t i;

	assert_same((const char *const[]){
	    FAMILY,
	    "PRAGMA defer_foreign_keys = ON; PRAGMA foreign_keys = OFF; BEGIN;"
	    "CREATE TEMPORARY TABLE \"aowner\" (\"id\" integer NOT NULL PRIMARY KEY AUTOINCREMENT, \"name\" varchar);"
	    "INSERT INTO \"aowner\" SELECT id, name FROM owner; DROP TABLE \"owner\";"
	    "CREATE TABLE \"owner\" (\"id\" integer NOT NULL PRIMARY KEY, \"name\" varchar, n INT DEFAULT 1);"
	    "INSERT INTO owner(id, name) SELECT * FROM aowner; DROP TABLE aowner; COMMIT; PRAGMA foreign_keys = ON",
	    "CREATE TEMP TABLE \"a \"\"b\"(id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TEMP VIEW w AS SELECT 1 AS "
	    "one;"
	    "CREATE TEMP TRIGGER g AFTER INSERT ON pet BEGIN DELETE FROM home; END; CREATE INDEX temp.i ON \"a "
	    "\"\"b\"(id);"
	    "CREATE TEMP TABLE home(x); INSERT INTO home SELECT one FROM w; INSERT INTO main.home VALUES(9,1)",
	    "INSERT INTO pet VALUES(77,1); INSERT INTO home VALUES(10,1)", NULL});
	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(a)");
	for (i = 0; i < sizeof(alone) / sizeof(alone[0]); i++)
		assert_fails(&b, alone[i], QUERY_FORBIDDEN, "last only until their request ends");
	assert_fails(&b, "CREATE TEMP TABLE t(a); INSERT INTO t VALUES(1); SELECT nothing", QUERY_SQL_ERROR, "nothing");
	fixture_write_ok(&b, "CREATE TEMP TABLE t(a); INSERT INTO t VALUES(1)");
	fixture_read_is(&b, "{\"sql\":\"SELECT a FROM t\"}",
			"{\"status\":\"ok\",\"columns\":[\"a\"],\"types\":[\"\"],\"rows\":[]");
	fixture_write(&b, "{\"sql\":\"SELECT count(*) FROM sqlite_temp_schema\"}");
	CU_ASSERT_PTR_NOT_NULL(memmem(b.out.data, b.out.len, "[[0]]", 5));
	fixture_fini(&b);
}

/* A temporary table hides one of the same name: if one stayed, the next request's rows would go into it and be lost. */
static void test_no_temporary_table_stays(void)
{
	static const char *const scripts[] = {
	    "CREATE TEMP TABLE t(id INTEGER PRIMARY KEY); CREATE TEMP TABLE child(t REFERENCES t);"
	    "INSERT INTO t VALUES(1); INSERT INTO child VALUES(1)",
	    "CREATE TEMP TABLE x(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO x VALUES(5); DROP TABLE x",
	    "CREATE TEMP TABLE x(a); CREATE INDEX temp.i ON x(a); INSERT INTO x VALUES(1); ANALYZE temp; SELECT 1",
	};
	struct query_fixture b;
	size_t i;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES(7)");
	for (i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++) {
		fixture_write_ok(&b, scripts[i]);
		fixture_write(&b, "{\"sql\":\"SELECT count(*) FROM sqlite_temp_schema\"}");
		CU_ASSERT_PTR_NOT_NULL(memmem(b.out.data, b.out.len, "[[0]]", 5));
	}
	fixture_write_ok(&b, "UPDATE sqlite_sequence SET seq = 20 WHERE name = 't'; INSERT INTO t VALUES(NULL)");
	fixture_read_is(&b, "{\"sql\":\"SELECT group_concat(id) AS ids FROM t\"}",
			"{\"status\":\"ok\",\"columns\":[\"ids\"],\"types\":[\"\"],\"rows\":[[\"7,21\"]]");
	fixture_fini(&b);
}

static void test_a_clusters_own_tables_in_a_dump_are_passed_over(void)
{
	struct query_fixture b;

	fixture_init(&b);
	fixture_write_ok(&b,
			 "BEGIN TRANSACTION; CREATE TABLE _grizzly_receipts(a, b); CREATE TABLE t(a);"
			 "INSERT INTO _grizzly_receipts VALUES(1,';');INSERT INTO \"_grizzly_members\" VALUES(2,X'00');"
			 "CREATE TABLE _grizzly_full_text(unused); CREATE TABLE _grizzly_sink_filters(name, tables);"
			 "CREATE TABLE _grizzly_group(a); CREATE TABLE _grizzly_marks(a);"
			 "CREATE INDEX _grizzly_building ON t(a) WHERE 'being built' IS NULL; COMMIT;");
	fixture_read_is(&b, "{\"sql\":\"SELECT group_concat(name) FROM sqlite_schema\"}",
			"{\"status\":\"ok\",\"columns\":[\"group_concat(name)\"],\"types\":[\"\"],\"rows\":[[\"t\"]]");
	assert_fails(&b, "CREATE TABLE _grizzly_receipts(a)", QUERY_FORBIDDEN, "the cluster's own");
	assert_fails(&b, "INSERT INTO _grizzly_receipts VALUES(1)", QUERY_FORBIDDEN, "the cluster's own");
	assert_fails(&b, "BEGIN; CREATE TABLE _grizzly_mine(a); COMMIT", QUERY_FORBIDDEN, "the cluster's own");
	fixture_fini(&b);
}

static void test_a_switch_ends_when_time_runs_out(void)
{
	struct query_fixture b;
	struct errmsg em = {0};
	char *body =
	    fixture_body("PRAGMA foreign_keys=OFF; PRAGMA recursive_triggers=ON; CREATE TEMP TABLE x(a); BEGIN;"
			 "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) INSERT INTO t SELECT i FROM n",
			 "rows");

	fixture_init(&b);
	fixture_write_ok(
	    &b, "CREATE TABLE t(a); CREATE TABLE key(id INTEGER PRIMARY KEY); CREATE TABLE child(k REFERENCES key)");
	UNIT_OK(query_batch_begin(b.writer, &em), &em);
	CU_ASSERT_EQUAL(fixture_write_in(&b, body, clock_mono_ms() + 30), QUERY_TIMEOUT);
	query_batch_rollback(b.writer);
	assert_fails(&b, "INSERT INTO child VALUES(9)", QUERY_CONSTRAINT, "FOREIGN KEY");
	fixture_write(&b, "{\"sql\":\"SELECT recursive_triggers FROM pragma_recursive_triggers\"}");
	CU_ASSERT_PTR_NOT_NULL(memmem(b.out.data, b.out.len, "[[0]]", 5));
	free(body);
	fixture_fini(&b);
}

/* Statements that a token with the role write may send around its rows. */
static void test_roles_of_scripts(void)
{
	static const struct {
		const char *sql;
		enum query_code code;
	} cases[] = {
	    {"PRAGMA foreign_keys=ON; BEGIN; INSERT INTO t VALUES(1); SAVEPOINT s; DELETE FROM t; RELEASE s; COMMIT",
	     QUERY_OK},
	    {"PRAGMA journal_mode=WAL; PRAGMA defer_foreign_keys=ON; DELETE FROM t", QUERY_OK},
	    {"PRAGMA foreign_keys=OFF; DELETE FROM t", QUERY_FORBIDDEN},
	    {"PRAGMA ignore_check_constraints=ON; DELETE FROM t", QUERY_FORBIDDEN},
	    {"BEGIN; CREATE TEMP TABLE x(a); DROP TABLE x; COMMIT", QUERY_FORBIDDEN},
	    {"PRAGMA writable_schema=ON; DELETE FROM t", QUERY_FORBIDDEN},
	    {"INSERT INTO sqlite_schema VALUES('table','x','x',0,'CREATE VIRTUAL TABLE x USING fts5(a)')",
	     QUERY_FORBIDDEN},
	};
	struct query_fixture b;
	struct errmsg em = {0};
	size_t i;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(a)");
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char *body = fixture_body(cases[i].sql, "rows");
		struct query_request *r = fixture_parse(body);

		r->role = AUTH_WRITE;
		buf_clear(&b.out);
		UNIT_OK(query_batch_begin(b.writer, &em), &em);
		CU_ASSERT_EQUAL(query_write(b.writer, r, 0, &b.out, &b.error, &b.batch_lost), cases[i].code);
		UNIT_OK(query_batch_commit(b.writer, &em), &em);
		query_request_free(r);
		free(body);
	}
	fixture_fini(&b);
}

/* Of dumps by SQLite 3.50, on any. */
static void test_unistr_is_there(void)
{
	struct query_fixture b;

	fixture_init(&b);
	fixture_read_is(&b,
			"{\"sql\":\"SELECT unistr('a\\\\000ab\\\\\\\\c') = 'a' || char(10) || 'b\\\\c' AS a, "
			"hex(unistr('\\\\u00e5\\\\U0001F43B\\\\+0020AC')) AS b, unistr(NULL) AS c\"}",
			"{\"status\":\"ok\",\"columns\":[\"a\",\"b\",\"c\"],\"types\":[\"\",\"\",\"\"],"
			"\"rows\":[[1,\"C3A5F09F90BBE282AC\",null]]");
	CU_ASSERT_EQUAL(fixture_read(&b, "{\"sql\":\"SELECT unistr('\\\\u12')\"}"), QUERY_FAILED);
	CU_ASSERT_EQUAL(fixture_read(&b, "{\"sql\":\"SELECT unistr('\\\\')\"}"), QUERY_FAILED);
	fixture_fini(&b);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"rebuilding a parent keeps its children", test_rebuilding_a_parent_keeps_its_children},
	    {"transactions in a request are as in SQLite", test_transactions_in_a_request_are_as_in_sqlite},
	    {"unfinished transactions undo the request", test_unfinished_transactions_undo_the_request},
	    {"switches end with their request", test_switches_end_with_their_request},
	    {"dumps load as in SQLite", test_dumps_load_as_in_sqlite},
	    {"a missing parent of a new table names the PRAGMA", test_a_missing_parent_of_a_new_table_names_the_pragma},
	    {"nobody writes the schema", test_nobody_writes_the_schema},
	    {"harmless PRAGMAs are accepted", test_harmless_pragmas_are_accepted},
	    {"a switch alone is refused", test_a_switch_alone_is_refused},
	    {"temporary things last for their request", test_temporary_things_last_for_their_request},
	    {"no temporary table stays", test_no_temporary_table_stays},
	    {"unistr() is there", test_unistr_is_there},
	    {"a cluster's own tables in a dump are passed over", test_a_clusters_own_tables_in_a_dump_are_passed_over},
	    {"a switch ends when time runs out", test_a_switch_ends_when_time_runs_out},
	    {"roles of scripts", test_roles_of_scripts},
	    {NULL, NULL},
	};

	return unit_run("scripts", tests);
}

/* test_group.c - engine/query/partition_rules/group.h: the two ALTERs, the schema's rules, claims and the row check. */
#include "engine/query/partition_rules/group.h"
#include "tests/unit/engine/query/query_fixture.h"

#define PARTITIONED(name, columns, key) "CREATE TABLE " name columns "; ALTER TABLE " name " PARTITION BY (" key ");"
#define SCHEMA                                                                                                         \
	PARTITIONED("cust", "(id INTEGER PRIMARY KEY, name)", "id")                                                    \
	PARTITIONED("ord", "(id INTEGER PRIMARY KEY, cid INT REFERENCES cust, n)", "cid")                              \
	PARTITIONED("tag", "(k TEXT, t, PRIMARY KEY (k, t))", "k")                                                     \
	"CREATE TABLE land(code PRIMARY KEY, name); ALTER TABLE land COPY TO ALL PARTITIONS; CREATE TABLE note(a);"

static const struct catalog *catalog_of(struct query_conn *c)
{
	const struct catalog *catalog;
	struct query_error error;

	UNIT_EQ(group_catalog(c, &catalog, &error), QUERY_OK);
	return catalog;
}

static enum query_code write_claimed(struct query_fixture *b, const struct partition_claim *claim, const char *sql)
{
	struct query_statement statement = {.sql = sql, .sql_len = strlen(sql)};
	const struct query_request request = {
	    .role = AUTH_ADMIN, .statements = &statement, .statement_count = 1, .claim = claim};

	b->error = (struct query_error){0};
	buf_clear(&b->out);
	return query_write(b->writer, &request, 0, &b->out, &b->error, &b->batch_lost);
}

static enum query_code write_all(struct query_fixture *b, const char *sql)
{
	const struct catalog *catalog = catalog_of(b->writer);

	return write_claimed(b, catalog != NULL ? &(struct partition_claim){catalog->version, .all = true} : NULL, sql);
}

/* words: a part of the error's message; NULL: the request succeeds. */
static void expect(struct query_fixture *b, const char *sql, const char *words)
{
	enum query_code code = write_all(b, sql);
	bool ok = words == NULL ? code == QUERY_OK
				: code == QUERY_FORBIDDEN && strstr(b->error.message, words) != NULL &&
				      strstr(b->error.message, "partition") != NULL;

	if (!ok)
		fprintf(stderr, "%s: %s %s\n", sql, query_code_name(code), b->error.message);
	CU_ASSERT(ok);
}

static void begin(struct query_fixture *b)
{
	fixture_init(b);
	expect(b, SCHEMA, NULL);
}

static void run_own(struct query_fixture *b, const char *sql)
{
	UNIT_EQ(conn_run(b->writer, sql), SQLITE_OK);
	group_forget_catalog(b->writer);
}

static void add_partition(struct query_fixture *b)
{
	run_own(b, "INSERT INTO _grizzly_partitions(number, addresses, cluster_id) VALUES (2, 'b:1', zeroblob(16));"
		   "UPDATE _grizzly_group SET version = version + 1");
}

static uint64_t hash_of(int64_t key)
{
	return key_hash(&(struct query_value){.type = QUERY_INTEGER, .integer = key});
}

UNIT_TEST(a_refusal_knows_its_tables)
{
	struct query_fixture b;

	begin(&b);
	expect(&b, "CREATE TABLE child(a REFERENCES cust)", "foreign key");
	CU_ASSERT(group_refusal_involves(b.writer, "child") && group_refusal_involves(b.writer, "CUST"));
	CU_ASSERT_FALSE(group_refusal_involves(b.writer, "ord"));

	/* The message quotes the key, which has the name of another table. */
	expect(&b, PARTITIONED("t", "(note INT)", "note"), "\"note\"");
	CU_ASSERT_TRUE(group_refusal_involves(b.writer, "t"));
	CU_ASSERT_FALSE(group_refusal_involves(b.writer, "note"));

	expect(&b, "CREATE TABLE plain(a)", NULL);
	CU_ASSERT_FALSE(group_refusal_involves(b.writer, "t"));
	fixture_fini(&b);
}

UNIT_TEST(the_schema_rules_refuse_and_change_nothing)
{
	static const char *const cases[][2] = {
	    {PARTITIONED("t", "(a)", "a"), "PRIMARY KEY"},
	    {PARTITIONED("t", "(a REAL PRIMARY KEY)", "a"), "REAL"},
	    {PARTITIONED("t", "(a DATE PRIMARY KEY)", "a"), "NUMERIC"},
	    {PARTITIONED("t", "(i INTEGER PRIMARY KEY, a AS (i))", "a"), "generated"},
	    {PARTITIONED("t", "(i INTEGER PRIMARY KEY)", "rowid"), "declared"},
	    {PARTITIONED("t", "(i INT PRIMARY KEY, a)", "a"), "must contain its key"},
	    {PARTITIONED("t", "(a PRIMARY KEY, b UNIQUE)", "a"), "UNIQUE"},
	    {"CREATE TABLE t(a PRIMARY KEY); INSERT INTO t VALUES (NULL); ALTER TABLE t PARTITION BY (a)", "NULL"},
	    {"CREATE VIRTUAL TABLE t USING fts5(a); ALTER TABLE t COPY TO ALL PARTITIONS", "virtual"},
	    {"CREATE VIEW t AS SELECT 1 a; ALTER TABLE t PARTITION BY (a)", "view"},
	    {"CREATE UNIQUE INDEX t ON ord(cid + 0)", "UNIQUE index"},
	    {"CREATE TABLE t(a REFERENCES cust)", "foreign key"},
	    {"CREATE TABLE t(a REFERENCES note(a)); ALTER TABLE t COPY TO ALL PARTITIONS", "foreign key"},
	    {PARTITIONED("t", "(a TEXT PRIMARY KEY REFERENCES cust)", "a"), "foreign key"},
	    {PARTITIONED("t", "(a INT PRIMARY KEY REFERENCES ord)", "a"), "foreign key"},
	    {"ALTER TABLE cust ADD boss REFERENCES cust", "foreign key"},
	    {"CREATE TRIGGER t AFTER INSERT ON cust BEGIN INSERT INTO note VALUES (1); END", "ordinary"},
	    {"CREATE TRIGGER t AFTER UPDATE OF name ON cust BEGIN UPDATE OR IGNORE land SET name = 1; END", "write"},
	    {"CREATE VIEW v AS SELECT * FROM cust; CREATE TRIGGER t AFTER DELETE ON note WHEN (SELECT 1 FROM v) "
	     "BEGIN SELECT 1; END",
	     "cust"},
	    {"CREATE TRIGGER t AFTER DELETE ON land BEGIN DELETE FROM tag; END", "tag"},
	    {"CREATE VIRTUAL TABLE t USING fts5(name, content='cust')", "content"},
	    {"ALTER TABLE ord ALTER COLUMN cid TO cid TEXT", "key"},
	    {"CREATE TABLE t(i INTEGER PRIMARY KEY, a); ALTER TABLE t PARTITION BY (a); ALTER TABLE t DROP a", "key"},
	    {"INSERT INTO tag VALUES ('a', NULL)", "NULL"},
	    {"INSERT INTO cust VALUES (1, 0); UPDATE cust SET id = 2", "cannot be changed"},
	    {"INSERT INTO ord VALUES (1, NULL, 0); UPDATE ord SET id = 2", "generated"},
	    {"INSERT INTO tag VALUES ('a', 0); UPDATE OR FAIL tag SET k = 'b' RETURNING t", "cannot be changed"},
	};
	struct query_fixture b;
	uint64_t version;

	begin(&b);
	version = catalog_of(b.writer)->version;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		expect(&b, cases[i][0], cases[i][1]);
		UNIT_EQ(catalog_of(b.writer)->version, version);
		UNIT_EQ(catalog_of(b.writer)->table_count, 4);
	}
	UNIT_EQ(write_all(&b, "ALTER TABLE note PARTITION BY (a, b)"), QUERY_SQL_ERROR);
	UNIT_EQ(write_all(&b, "ALTER TABLE note PARTITION BY (b)"), QUERY_SQL_ERROR);
	UNIT_EQ(write_all(&b, "ALTER TABLE nowhere COPY TO ALL PARTITIONS"), QUERY_SQL_ERROR);
	expect(
	    &b,
	    PARTITIONED("t", "(a INT REFERENCES cust, b ANY, c TEXT REFERENCES land, PRIMARY KEY (b, a)) STRICT", "a")
		PARTITIONED(
		    "u", "(a ANY PRIMARY KEY) STRICT",
		    "a") "CREATE TRIGGER x AFTER INSERT ON ord WHEN NEW.n IN (SELECT code FROM land) BEGIN "
			 "UPDATE cust SET name = 1 WHERE id = NEW.cid; END; CREATE UNIQUE INDEX i ON ord(n, cid)",
	    NULL);
	fixture_fini(&b);
}

UNIT_TEST(the_catalog_follows_ddl_and_rollbacks)
{
	struct query_fixture b;
	uint64_t version;

	fixture_init(&b);
	expect(&b,
	       "BEGIN;" SCHEMA
	       "ROLLBACK; CREATE TABLE tag(k PRIMARY KEY); INSERT INTO tag VALUES (NULL); DROP TABLE tag",
	       NULL);
	CU_ASSERT_PTR_NULL(catalog_of(b.writer));
	expect(&b, SCHEMA, NULL);
	version = catalog_of(b.reader)->version;
	expect(&b, "CREATE TEMP TABLE t(a); INSERT INTO note SELECT a FROM t; DROP TABLE t; ANALYZE", NULL);
	UNIT_EQ(catalog_of(b.reader)->version, version);
	expect(&b, "ALTER TABLE tag RENAME TO \"a b\"; ALTER TABLE \"a b\" RENAME k TO [to]; DROP TABLE land", NULL);
	UNIT_EQ(catalog_of(b.reader)->version, version + 3);
	CU_ASSERT_STRING_EQUAL(catalog_find_table(catalog_of(b.reader), "A B")->key, "to");
	CU_ASSERT_PTR_NULL(catalog_find_table(catalog_of(b.reader), "land"));

	expect(&b, "INSERT INTO note VALUES (1); INSERT INTO cust VALUES (1, 1)", NULL);
	add_partition(&b);
	expect(&b, "ALTER TABLE cust PARTITION BY (ID)", NULL);
	expect(&b, "ALTER TABLE note COPY TO ALL PARTITIONS", "has rows");
	expect(&b, "DELETE FROM note; ALTER TABLE note COPY TO ALL PARTITIONS", NULL);
	run_own(&b, "UPDATE _grizzly_partitions SET moving = 1");
	expect(&b, "CREATE TABLE t(a)", "move");
	fixture_fini(&b);
}

UNIT_TEST(ordinary_ddl_is_told_from_that_on_the_catalogs_tables)
{
	static const struct {
		const char *sql;
		bool is_ordinary;
	} cases[] = {
	    {"CREATE TABLE t(a REFERENCES land)", true},
	    {"/* x */ create unique index if not exists main.i ON \"note\"(a)", true},
	    {"DROP INDEX IF EXISTS i", true},
	    {"ALTER TABLE main.note RENAME TO cust2", true},
	    {"ALTER TABLE note ADD land", true},
	    {"DROP TABLE IF EXISTS note", true},
	    {"CREATE TABLE t AS SELECT * FROM cust", false},
	    {"CREATE INDEX note ON [CUST](name)", false},
	    {"ALTER TABLE 'land' ADD note", false},
	    {"ALTER TABLE note PARTITION BY (a)", false},
	    {"ALTER TABLE note COPY TO ALL PARTITIONS", false},
	    {"DROP TABLE main.\"ord\"", false},
	    {"DROP VIEW v", false},
	    {"CREATE VIEW v AS SELECT 1", false},
	    {"CREATE VIRTUAL TABLE v USING fts5(a)", false},
	    {"CREATE TRIGGER g INSERT ON note BEGIN SELECT 1; END", false},
	    {"ANALYZE note", false},
	    {"CREATE INDEX i ON", false},
	    {"", false},
	};
	struct query_fixture b;

	begin(&b);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const char *sql = cases[i].sql;
		const bool is_ordinary = catalog_is_ordinary_ddl(catalog_of(b.reader), sql, sql + strlen(sql));

		if (is_ordinary != cases[i].is_ordinary)
			fprintf(stderr, "%s\n", sql);
		UNIT_EQ(is_ordinary, cases[i].is_ordinary);
	}
	fixture_fini(&b);
}

UNIT_TEST(the_catalog_is_right_after_ordinary_ddl)
{
	static const char *const requests[] = {
	    "CREATE TABLE a(x); CREATE INDEX ax ON a(x); ALTER TABLE a RENAME TO b; INSERT INTO cust VALUES (1, 1)",
	    "BEGIN; DROP TABLE land; DROP INDEX ax; ROLLBACK; CREATE TABLE c(x); CREATE TABLE d(x)",
	    "ALTER TABLE c ADD y DEFAULT 0; CREATE TABLE counted(x DEFAULT (total_changes()))",
	    "DROP TABLE counted",
	};
	struct query_fixture b;

	begin(&b);
	for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
		const struct catalog *written, *read;

		expect(&b, requests[i], NULL);
		written = catalog_of(b.writer);
		read = catalog_of(b.reader);
		UNIT_EQ(written->version, read->version);
		UNIT_EQ(written->table_count, 4);
		UNIT_STR_EQ(catalog_find_table(written, "ord")->key, "cid");
	}
	fixture_fini(&b);
}

UNIT_TEST(a_row_needs_a_claimed_key_of_this_partition)
{
	static const char *const tables[] = {
	    "(k INTEGER PRIMARY KEY, v)",
	    "(g AS (v + 1), v REAL, k INT PRIMARY KEY)",
	    "(v REAL, g AS (v + 1), k INT, PRIMARY KEY (k)) WITHOUT ROWID",
	    "(i INTEGER PRIMARY KEY, g AS (i), h AS (i) STORED, v, k INT)",
	};
	struct partition_claim claim = {0};
	struct query_fixture b;
	char sql[256];

	begin(&b);
	claim_add_key(&claim, hash_of(7));
	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
		snprintf(sql, sizeof(sql), "DROP TABLE IF EXISTS t;" PARTITIONED("t", "%s", "k"), tables[i]);
		expect(&b, sql, NULL);
		expect(&b, "INSERT INTO t(k, v) VALUES (8, 7)", NULL);
		claim.version = catalog_of(b.writer)->version;
		UNIT_EQ(
		    write_claimed(&b, &claim, "INSERT INTO t(k, v) VALUES ('7', 8); UPDATE t SET v = 9 WHERE k = 7"),
		    QUERY_OK);
		UNIT_EQ(write_claimed(&b, &claim, "INSERT INTO t(k, v) VALUES (9, 7)"), QUERY_INTERNAL);
		UNIT_EQ(write_claimed(&b, &claim, "UPDATE t SET v = 7"), QUERY_INTERNAL);
		UNIT_EQ(write_claimed(&b, &claim, "DELETE FROM t"), QUERY_INTERNAL);
		UNIT_EQ(write_claimed(&b, &claim, "DELETE FROM t WHERE k = 7"), QUERY_OK);
	}
	UNIT_EQ(write_claimed(&b, &claim, "INSERT INTO note VALUES (1)"), QUERY_INTERNAL);
	UNIT_EQ(write_claimed(&b, &claim, "INSERT INTO land VALUES (1, 1)"), QUERY_INTERNAL);
	add_partition(&b);
	run_own(&b, "UPDATE _grizzly_group SET self = 2");
	UNIT_EQ(write_all(&b, "INSERT INTO cust VALUES (7, 1)"), QUERY_INTERNAL);
	UNIT_EQ(write_all(&b, "INSERT INTO note VALUES (1)"), QUERY_INTERNAL);
	UNIT_EQ(write_claimed(&b, &group_unchecked, "INSERT INTO cust VALUES (7, 1) RETURNING grizzly_owns(id)"),
		QUERY_OK);
	CU_ASSERT_PTR_NOT_NULL(memmem(b.out.data, b.out.len, "[[0]]", 5));
	claim_fini(&claim);
	fixture_fini(&b);
}

static uint64_t copied_hash(struct query_fixture *b, const char *sql)
{
	expect(b, sql, NULL);
	return group_end(b->writer);
}

UNIT_TEST(the_hash_of_copied_rows_ignores_only_their_order)
{
	struct query_fixture b;
	uint64_t hash;

	begin(&b);
	hash = copied_hash(&b, "INSERT INTO land VALUES (1, 'a'), (2, 'b'); DELETE FROM land");
	UNIT_EQ(copied_hash(&b, "INSERT INTO land VALUES (2, 'b'), (1, 'a'); DELETE FROM land"), hash);
	CU_ASSERT_NOT_EQUAL(copied_hash(&b, "INSERT INTO land VALUES (1, 'A'), (2, 'b'); DELETE FROM land"), hash);
	fixture_fini(&b);
}

static enum query_reason read_claimed(struct query_fixture *b, const struct partition_claim *claim)
{
	struct query_request *r = fixture_parse("{\"sql\":\"SELECT * FROM note\"}");
	enum query_outcome outcome;

	r->claim = claim;
	b->error = (struct query_error){0};
	outcome = query_read(b->reader, r, &(struct query_read_limits){0}, NULL, 0, &b->out, &b->error);
	UNIT_EQ(outcome, b->error.reason == QUERY_REASON_NONE ? QUERY_ANSWERED : QUERY_FAILED);
	query_request_free(r);
	return b->error.reason;
}

UNIT_TEST(a_request_for_another_catalog_is_stale)
{
	struct partition_claim claim = {.version = 1, .ordinary = true};
	struct query_fixture b;

	fixture_init(&b);
	expect(&b, "CREATE TABLE note(a)", NULL);
	UNIT_EQ(read_claimed(&b, NULL), QUERY_REASON_NONE);
	UNIT_EQ(read_claimed(&b, &claim), QUERY_REASON_STALE_CATALOG);
	expect(&b, PARTITIONED("t", "(a PRIMARY KEY)", "a"), NULL);
	UNIT_EQ(read_claimed(&b, NULL), QUERY_REASON_STALE_CATALOG);
	UNIT_EQ(read_claimed(&b, &claim), QUERY_REASON_NONE);
	add_partition(&b);
	UNIT_EQ(read_claimed(&b, &claim), QUERY_REASON_STALE_CATALOG);
	UNIT_EQ(read_claimed(&b, &group_unchecked), QUERY_REASON_NONE);
	write_claimed(&b, &claim, "INSERT INTO note VALUES (1)");
	UNIT_EQ(b.error.reason, QUERY_REASON_STALE_CATALOG);
	write_claimed(&b, NULL, "INSERT INTO note VALUES (1)");
	UNIT_EQ(b.error.reason, QUERY_REASON_STALE_CATALOG);
	fixture_fini(&b);
}

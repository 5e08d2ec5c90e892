/* test_plan.c - partition/plan/plan.h: the keys that statements are proved to have, refusals, forks, triggers. */
#include "engine/query/partition_rules/group.h"
#include "partition/plan/plan.h"
#include "tests/unit/unit.h"

#define PARTITIONED(name, columns, key) "CREATE TABLE " name columns "; ALTER TABLE " name " PARTITION BY (" key ");"
#define SCHEMA                                                                                                         \
	PARTITIONED("cust", "(id INTEGER PRIMARY KEY, name, v F32_BLOB(2))", "id")                                     \
	PARTITIONED("ord", "(twice AS (n * 2), no INT, cid INT, n INT, PRIMARY KEY (cid, no))", "cid")                 \
	PARTITIONED("tag", "(k TEXT COLLATE NOCASE, t, PRIMARY KEY (k, t)) WITHOUT ROWID", "k")                        \
	PARTITIONED("log", "(id INTEGER PRIMARY KEY, cid INT, what)", "cid")                                           \
	"CREATE TABLE land(code PRIMARY KEY, name, v F32_BLOB(2)); ALTER TABLE land COPY TO ALL PARTITIONS;"           \
	"CREATE TABLE note(id INTEGER PRIMARY KEY AUTOINCREMENT, a); CREATE VIRTUAL TABLE docs USING fts5(body);"      \
	"CREATE INDEX by_n ON ord(n); CREATE INDEX near ON cust(libsql_vector_idx(v));"                                \
	"CREATE INDEX near_land ON land(libsql_vector_idx(v));"                                                        \
	"CREATE VIEW big AS SELECT cid, no FROM ord INDEXED BY by_n WHERE n > 2;"                                      \
	"CREATE VIEW top AS SELECT cid FROM ord ORDER BY no LIMIT 5; CREATE VIEW ids AS SELECT rowid r FROM ord;"

/* Even buckets are in partition 1, and odd ones in partition 2. */
#define SECOND_PARTITION                                                                                               \
	"INSERT INTO _grizzly_partitions(number, addresses, cluster_id) VALUES (2, 'b:1', zeroblob(16));"              \
	"UPDATE _grizzly_group SET version = version + 1, "                                                            \
	"owners = CAST(replace(hex(zeroblob(2048)), '00', char(1, 2)) AS BLOB)"

static struct query_conn *open_group(void)
{
	const struct query_conn_options options = {.node_id = "node1"};
	struct query_statement schema = {SCHEMA, strlen(SCHEMA), NULL, 0};
	const struct query_request request = {.role = AUTH_ADMIN, .statements = &schema, .statement_count = 1};
	struct query_error error = {0};
	struct query_conn *c;
	struct buf out = {0};
	sqlite3 *db;
	bool is_lost;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(query_conn_create(&c, db, &options, NULL), DB_OK);
	query_write(c, &request, 0, &out, &error, &is_lost);
	UNIT_STR_EQ(error.message, "");
	UNIT_EQ(conn_run(c, SECOND_PARTITION), SQLITE_OK);
	group_forget_catalog(c);
	buf_fini(&out);
	return c;
}

/* The hashes of the values in a VALUES row. */
static struct partition_claim claim_of(sqlite3 *db, const char *values)
{
	struct partition_claim claim = {0};
	char *sql = sqlite3_mprintf("SELECT %s", values);
	sqlite3_stmt *stmt;
	uint64_t hash;

	if (values[0] != '\0' && sqlite3_prepare_v2(db, sql, -1, &stmt, NULL) == SQLITE_OK) {
		UNIT_EQ(sqlite3_step(stmt), SQLITE_ROW);
		for (int i = 0; i < sqlite3_column_count(stmt); i++)
			CU_ASSERT(key_hash_value_as(sqlite3_column_value(stmt, i), SQL_AFFINITY_BLOB, &hash) ==
				      SQLITE_OK &&
				  claim_add_key(&claim, hash));
		sqlite3_finalize(stmt);
	}
	sqlite3_free(sql);
	return claim;
}

#define ALL      "*"
#define ORDINARY "o"
#define ANY      -1 /* the action depends on the owners of the keys */

struct planned {
	const char *sql;
	int action;
	const char *keys; /* as they are stored, after any ORDINARY; or ALL */
};

/* Plans the script, whose parameters are the JSON `params`. The last statement must fit `expected`, or be refused with
 * these words. */
static void check_script(struct query_conn *c, struct planned expected, const char *params, const char *words)
{
	struct statement_plan *plan = NULL, *next;
	struct planner *planner, *fork = NULL;
	struct query_error error = {0};
	struct query_request *request;
	struct plan_walk walk = {0};
	struct buf body = {0};
	bool ok;

	buf_puts(&body, "{\"sql\":");
	json_put_string(&body, expected.sql, strlen(expected.sql));
	buf_printf(&body, ",\"params\":%s}", params);
	UNIT_EQ(query_request_parse(&request, body.data, body.len, &(struct query_request_limits){0}, &error),
		QUERY_OK);
	request->role = AUTH_ADMIN;
	walk.request = request;
	UNIT_EQ(planner_get(c, &planner, &error), QUERY_OK);
	while (plan_next(fork != NULL ? fork : planner, &walk, &next, &error) == QUERY_OK && next != NULL) {
		statement_plan_free(plan);
		plan = next;
		UNIT_EQ(plan->claim.version, planner_catalog(planner)->version);
		if ((plan->changes_schema || plan->action == PLAN_CONTROL) &&
		    ((fork == NULL && planner_fork(planner, &fork, &error) != QUERY_OK) ||
		     planner_apply(fork, &plan->statement, &error) != QUERY_OK))
			break;
	}
	if (words != NULL) {
		ok = strstr(error.message, words) != NULL &&
		     (error.code != QUERY_FORBIDDEN || strstr(error.message, "partition") != NULL);
	} else if ((ok = error.code == QUERY_OK)) {
		bool is_ordinary = expected.keys[0] == 'o', is_all = expected.keys[0] == '*';
		struct partition_claim keys = claim_of(c->db, is_all ? "" : expected.keys + is_ordinary);

		ok = (expected.action == ANY || (int)plan->action == expected.action) && plan->claim.all == is_all &&
		     (is_all || (plan->claim.ordinary == is_ordinary && plan->claim.count == keys.count));
		for (size_t i = 0; i < keys.count; i++)
			ok = ok && claim_has_key(&plan->claim, keys.keys[i]);
		claim_fini(&keys);
	}
	if (!ok)
		fprintf(stderr, "%s: action %d, all %d, %zu keys; %s\n", expected.sql,
			plan != NULL ? (int)plan->action : -1, plan != NULL && plan->claim.all,
			plan != NULL ? plan->claim.count : 0, error.message);
	CU_ASSERT(ok);
	statement_plan_free(plan);
	planner_free(fork);
	query_request_free(request);
	buf_fini(&body);
}

#define CHECK_ALL(cases) check_all(cases, sizeof(cases) / sizeof(cases[0]))

/* The second round finds each probe in the cache. */
static void check_all(const struct planned *cases, size_t count)
{
	struct query_conn *c = open_group();

	for (size_t i = 0; i < 2 * count; i++)
		check_script(c, cases[i % count], "[]", NULL);
	query_conn_free(c);
}

UNIT_TEST(a_cached_plan_follows_its_parameters)
{
	static const char insert[] = "INSERT INTO cust(id) VALUES (?)", two[] = "DELETE FROM ord WHERE cid IN (?, ?)";
	static const char near[] = "SELECT * FROM vector_top_k(?, '[1,2]', 1)";
	struct query_conn *c = open_group();

	check_script(c, (struct planned){insert, PLAN_ONE, "1"}, "[1]", NULL);
	check_script(c, (struct planned){insert, PLAN_ONE, "2"}, "[\"2\"]", NULL);
	check_script(c, (struct planned){insert, PLAN_REWRITE, ""}, "[null]", NULL);
	check_script(c, (struct planned){.sql = insert}, "[]", "expected");
	check_script(c, (struct planned){two, PLAN_ONE, "1"}, "[1, 1]", NULL);
	check_script(c, (struct planned){two, ANY, "1, 2"}, "[1, 2]", NULL);
	check_script(c, (struct planned){near, ANY, "o"}, "[\"near_land\"]", NULL);
	check_script(c, (struct planned){.sql = near}, "[\"near\"]", "vector_top_k");
	query_conn_free(c);
}

UNIT_TEST(a_read_is_pinned_to_the_keys_that_sqlite_compares)
{
	static const struct planned cases[] = {
	    {"SELECT * FROM cust WHERE id = 7", PLAN_ONE, "7"},
	    {"SELECT * FROM cust WHERE id = 8 /* ; */ ;", PLAN_ONE, "8"},
	    {"SELECT * FROM main.cust WHERE '7' == id", PLAN_ONE, "7"},
	    {"SELECT * FROM cust WHERE rowid = 70e-1", PLAN_ONE, "7"},
	    {"SELECT * FROM cust WHERE id = - 7 AND name > 'a' LIMIT 3", PLAN_ONE, "-7"},
	    {"SELECT * FROM cust WHERE id = -9223372036854775808", PLAN_ONE, "-9223372036854775808"},
	    {"SELECT * FROM cust WHERE id IN (1, -2, '3', 0x10, NULL)", ANY, "1, -2, 3, 16, NULL"},
	    {"SELECT * FROM cust WHERE id = 1 OR id = (2)", ANY, "1, 2"},
	    {"SELECT * FROM ord WHERE (cid, no) = (1, 2)", PLAN_ONE, "1"},
	    {"SELECT * FROM tag WHERE k = 7", PLAN_ONE, "'7'"},
	    {"SELECT * FROM tag WHERE k IN ('it''s', x'00', 1.50)", ANY, "'IT''S', x'00', '1.5'"},
	    {"SELECT twice FROM ord INDEXED BY by_n WHERE (cid, no) = (SELECT 1, 2) AND n = 1", PLAN_READ, ALL},
	    {"SELECT twice FROM ord INDEXED BY by_n WHERE cid = 1 AND n = 1", PLAN_ONE, "1"},
	    {"SELECT * FROM big WHERE cid = 5", PLAN_ONE, "5"},
	    {"SELECT * FROM cust c LEFT JOIN ord o ON o.cid = c.id JOIN land ON code = no WHERE id = 5", PLAN_ONE, "5"},
	    {"SELECT (SELECT max(n) FROM ord WHERE cid = id) FROM cust WHERE id IN (1, 2, 3)", ANY, "1, 2, 3"},
	    {"SELECT j.value FROM cust, json_each(name) j, generate_series(1, 2) WHERE cust.id = 5", PLAN_ONE, "5"},
	    {"WITH c AS (SELECT * FROM cust WHERE id = 1) SELECT id FROM c UNION SELECT cid FROM ord WHERE cid = 2",
	     ANY, "1, 2"},
	    {"SELECT * FROM cust JOIN note USING (id) WHERE cust.id = 1", ANY, ORDINARY "1"},
	    {"SELECT bm25(docs), highlight(docs, 0, '', '') FROM docs('a') ORDER BY rank", PLAN_ONE, ORDINARY},
	    {"SELECT * FROM vector_top_k('near_land', '[1,2]', 3)", PLAN_ONE, ORDINARY},
	    {"SELECT * FROM land, sqlite_schema, _grizzly_group, pragma_table_info('cust'), dbstat", PLAN_ANYWHERE, ""},
	    {"EXPLAIN QUERY PLAN DELETE FROM cust", PLAN_ANYWHERE, ""},
	    {"PRAGMA table_info(cust)", PLAN_ANYWHERE, ""},
	};

	CHECK_ALL(cases);
}

UNIT_TEST(a_read_that_may_see_other_keys_asks_all_partitions)
{
	static const struct planned cases[] = {
	    {"SELECT count(*) FROM cust", PLAN_READ, ALL},
	    {"SELECT * FROM cust WHERE id = 1 + 1", PLAN_READ, ALL},
	    {"SELECT * FROM cust WHERE 3 -1 = id", PLAN_READ, ALL},
	    {"SELECT * FROM cust WHERE id = 1 OR name = 1", PLAN_READ, ALL},
	    {"SELECT * FROM cust WHERE id NOT IN (1)", PLAN_READ, ALL},
	    {"SELECT * FROM cust WHERE id = coalesce(NULL, 1)", PLAN_READ, ALL},
	    {"SELECT * FROM cust WHERE id = CASE WHEN random() > 0 THEN 1 ELSE 2 END", PLAN_READ, ALL},
	    {"SELECT * FROM cust c, ord o WHERE c.id = 1 AND o.cid IS c.id + 0", PLAN_READ, ALL},
	    {"SELECT * FROM cust c, tag t WHERE c.id = 1 AND t.k = c.id", PLAN_READ, ALL},
	    {"SELECT * FROM cust c RIGHT JOIN ord o ON o.cid = c.id AND o.cid = 1", PLAN_READ, ALL},
	    {"SELECT * FROM top WHERE cid = 1", PLAN_READ, ALL},
	    {"SELECT 1 WHERE 5 IN top", PLAN_READ, ALL},
	    {"SELECT code FROM (SELECT code, (SELECT n FROM ord WHERE n = code) FROM land ORDER BY +2 LIMIT 1)",
	     PLAN_READ, ALL},
	};

	CHECK_ALL(cases);
}

UNIT_TEST(a_write_runs_as_it_is_wherever_that_is_possible)
{
	static const struct planned cases[] = {
	    {"INSERT INTO cust VALUES (-7, 'a', NULL)", PLAN_ONE, "-7"},
	    {"REPLACE INTO cust(name, oid) VALUES (upper('a'), '7')", PLAN_ONE, "7"},
	    {"INSERT OR FAIL INTO ord VALUES (1, 5, 2), (2, 5, 3) RETURNING twice", PLAN_ONE, "5"},
	    {"INSERT INTO ord VALUES (1, 5, (SELECT max(n) FROM ord WHERE cid = 5))", PLAN_ONE, "5"},
	    {"INSERT INTO tag AS a VALUES (1, 2) ON CONFLICT DO UPDATE SET k = excluded.k, t = (SELECT code FROM land "
	     "WHERE name = a.t AND code = excluded.t) WHERE t > 0 RETURNING tag.t, (SELECT 1 FROM land)",
	     PLAN_ONE, "'1'"},
	    {"INSERT INTO ord VALUES (1, 5 + 1, 2)", PLAN_REWRITE, ""},
	    {"INSERT INTO ord VALUES (1, 5, 2) UNION VALUES (1, 6, 2)", PLAN_REWRITE, ""},
	    {"INSERT INTO ord SELECT 1, id, 1 FROM cust WHERE id = 4", PLAN_REWRITE, "4"},
	    {"INSERT INTO cust VALUES (NULL, 'a', NULL)", PLAN_REWRITE, ""},
	    {"INSERT INTO log(cid) VALUES (3)", PLAN_REWRITE, "3"},
	    {"INSERT INTO log VALUES (1, 3, 'chosen')", PLAN_REWRITE, ""},
	    {"UPDATE ord SET (n, no) = (SELECT 1, id FROM cust WHERE id = cid) WHERE cid = 3", PLAN_ONE, "3"},
	    {"UPDATE OR FAIL cust AS c SET name = c.name FROM ord o WHERE o.cid = c.id AND c.id = 3", PLAN_ONE, "3"},
	    {"UPDATE cust SET name = name || n FROM ord WHERE cid = id", PLAN_EACH, ALL},
	    {"DELETE FROM cust WHERE id IN (1, 2, 3, 4, 5, 6) AND EXISTS (SELECT 1 FROM ord WHERE cid = id)", PLAN_EACH,
	     "1, 2, 3, 4, 5, 6"},
	    {"WITH cust AS (SELECT 1) DELETE FROM cust", PLAN_EACH, ALL},
	    {"DELETE FROM cust WHERE name = (SELECT n FROM ord WHERE cid = 1)", PLAN_REWRITE, ALL},
	    {"DELETE FROM cust WHERE name IN (SELECT a FROM note)", PLAN_REWRITE, ALL},
	    {"UPDATE ord SET n = (SELECT avg(n) FROM ord)", PLAN_REWRITE, ALL},
	    {"INSERT INTO docs VALUES ('a')", PLAN_ONE, ORDINARY},
	    {"INSERT INTO note(a) SELECT name FROM cust", PLAN_REWRITE, ALL},
	    {"UPDATE land SET name = 1 WHERE rowid = 1", PLAN_EVERY, ALL},
	    {"DELETE FROM land WHERE code IN (SELECT a FROM note)", PLAN_REWRITE, ALL},
	    {"DELETE FROM sqlite_sequence", PLAN_EVERY, ALL},
	    {"PRAGMA user_version = 3", PLAN_EVERY, ALL},
	    {"PRAGMA defer_foreign_keys = ON", PLAN_CONTROL, ""},
	    {"VACUUM", PLAN_ANYWHERE, ""},
	};

	CHECK_ALL(cases);
}

UNIT_TEST(statements_behind_ddl_are_planned_on_a_fork)
{
	static const struct planned cases[] = {
	    {PARTITIONED("n", "(a, k TEXT PRIMARY KEY)", "k") "INSERT INTO n VALUES (1, 2)", PLAN_ONE, "'2'"},
	    {"ALTER TABLE cust RENAME TO c2; ALTER TABLE c2 RENAME id TO i; SELECT * FROM c2 WHERE i = 1", PLAN_ONE,
	     "1"},
	    {"BEGIN; DROP TABLE log; CREATE TABLE log(cid); ROLLBACK; DELETE FROM log WHERE cid = 1", PLAN_ONE, "1"},
	    {"ANALYZE; INSERT INTO docs VALUES (1); INSERT INTO sqlite_stat1 VALUES (1, 2, 3)", PLAN_EVERY, ALL},
	    {"CREATE TABLE x AS SELECT * FROM cust", PLAN_REWRITE, ALL},
	    {"CREATE TABLE x AS WITH RECURSIVE r(i) AS (VALUES (1) UNION ALL SELECT i FROM r) SELECT * FROM r; "
	     "DELETE FROM x WHERE i",
	     PLAN_ONE, ORDINARY},
	    {"CREATE TEMP TABLE x(a); INSERT INTO note(a) SELECT a FROM temp.x", PLAN_ONE, ORDINARY},
	    {"CREATE TEMP TABLE x(a); DROP TABLE x", PLAN_ONE, ORDINARY},
	};

	CHECK_ALL(cases);
}

UNIT_TEST(each_statement_gets_its_own_parameters)
{
	struct query_conn *c = open_group();

	check_script(c, (struct planned){"SELECT ?; SELECT ?, ?3 FROM cust WHERE id IN (?, 9, ?1)", ANY, "6, 9, 2"},
		     "[1, 2, 3, 4, 6]", NULL);
	check_script(c, (struct planned){"SELECT :b; UPDATE tag SET t = $a WHERE k = :k AND t = $a", PLAN_ONE, "'7'"},
		     "{\"k\": 7, \"a\": 1, \"b\": 2}", NULL);
	check_script(c, (struct planned){"INSERT INTO ord VALUES (:a, ?, ?)", PLAN_ONE, "5"}, "[4, \"5\", 6]", NULL);
	check_script(c, (struct planned){.sql = "SELECT ?; SELECT ?"}, "[1]", "2 parameters expected, 1 given");
	check_script(c, (struct planned){.sql = "SELECT * FROM vector_top_k(?, '[1,2]', 1)"}, "[\"near\"]",
		     "vector_top_k");
	query_conn_free(c);
}

UNIT_TEST(some_forms_are_refused)
{
	static const char *const cases[][2] = {
	    {"SELECT oid FROM ord WHERE cid = 1", "rowid"},
	    {"SELECT * FROM ids", "rowid"},
	    {"UPDATE ord SET rowid = 1", "rowid"},
	    {"DELETE FROM ord WHERE cid = 1 RETURNING rowid", "rowid"},
	    {"INSERT INTO ord(rowid, cid, no) VALUES (1, 1, 1)", "rowid"},
	    {"SELECT * FROM vector_top_k('near', '[1,2]', 3)", "vector_top_k"},
	    {"UPDATE OR FAIL ord SET n = 1 WHERE cid IN (1, 2)", "OR FAIL"},
	    {"INSERT OR FAIL INTO ord VALUES (1, 1, 1), (1, 2, 1)", "OR FAIL"},
	    {"DELETE FROM cust WHERE id = 1 RETURNING (SELECT n FROM ord WHERE cid = 1)", "RETURNING"},
	    {"WITH w AS (SELECT cid FROM big) INSERT INTO note(a) VALUES (1) RETURNING a IN w", "RETURNING"},
	    {"INSERT INTO tag VALUES (1, 2) ON CONFLICT DO UPDATE SET t = 1 WHERE t IN (SELECT a FROM note)",
	     "ON CONFLICT"},
	    {"CREATE TEMP TABLE x(a); SELECT * FROM cust WHERE id = 1", "temporary"},
	    {"CREATE TEMP TABLE x AS SELECT * FROM big", "temporary"},
	    {"CREATE TEMP TRIGGER x AFTER INSERT ON note BEGIN DELETE FROM cust; END", "temporary"},
	    {"SELECT 1; SELECT nothing_here FROM cust", "no such column"},
	};
	struct query_conn *c = open_group();

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		check_script(c, (struct planned){.sql = cases[i][0]}, "[]", cases[i][1]);
	if (conn_run(c, "DELETE FROM note LIMIT 1") == SQLITE_OK) { /* not every build of SQLite has the clause */
		check_script(c, (struct planned){.sql = "DELETE FROM ord LIMIT 1"}, "[]", "LIMIT");
		check_script(c, (struct planned){"DELETE FROM ord WHERE cid = 1 ORDER BY n LIMIT 1", PLAN_ONE, "1"},
			     "[]", NULL);
	}
	query_conn_free(c);
}

UNIT_TEST(a_trigger_must_stay_on_its_rows_key)
{
	static const struct {
		const char *text;
		bool stays;
		const char *table;
	} cases[] = {
	    {"BEGIN UPDATE cust SET name = (SELECT sum(n) FROM ord WHERE cid = cust.id) WHERE id = new.cid; END", true,
	     "ord"},
	    {"BEGIN UPDATE ord SET n = NEW.rowid WHERE cid = NEW.cid; END", false, "ord"},
	    {"BEGIN INSERT INTO log(cid) VALUES (NEW.cid); END", false, "ord"},
	    {"BEGIN UPDATE log SET what = 1 WHERE id = NEW.id; END", true, "log"},
	    {"BEGIN DELETE FROM log WHERE \"rowid\" = OLD.rowid AND what; END", true, "log"},
	    {"BEGIN DELETE FROM log WHERE id = OLD.id AND what OR cid; END", false, "log"},
	    {"BEGIN DELETE FROM log WHERE id = OLD.id + 1; END", false, "log"},
	    {"BEGIN DELETE FROM cust WHERE id = OLD.id; END", false, "log"},
	    {"WHEN (SELECT 1 FROM cust WHERE id = OLD.\"cid\") BEGIN SELECT RAISE(ABORT, 'a;') FROM land; END", true,
	     "ord"},
	    {"BEGIN INSERT INTO ord VALUES (1, NEW.cid, 1), (2, OLD.cid, NEW.n) ON CONFLICT DO UPDATE SET n = 1; END",
	     true, "ord"},
	    {"BEGIN INSERT INTO cust(name, id) SELECT (name), NEW.cid FROM land WHERE code = NEW.n; END", true, "ord"},
	    {"WHEN (SELECT count(*) FROM cust) BEGIN SELECT 1; END", false, "ord"},
	    {"BEGIN SELECT 1; DELETE FROM cust WHERE id = NEW.n; END", false, "ord"},
	    {"BEGIN DELETE FROM cust WHERE id = 1; END", false, "ord"},
	    {"BEGIN DELETE FROM tag WHERE k = NEW.cid; END", false, "ord"},
	    {"BEGIN UPDATE cust SET id = 1 WHERE id = NEW.cid; END", false, "ord"},
	    {"BEGIN INSERT INTO ord VALUES (1, NEW.cid, 1), (2, NEW.cid + 1, 1); END", false, "ord"},
	    {"BEGIN INSERT INTO cust(name) VALUES (NEW.cid); END", false, "ord"},
	    {"BEGIN INSERT INTO cust(id) SELECT NEW.cid UNION SELECT 1; END", false, "ord"},
	    {"BEGIN SELECT 1 FROM (SELECT 1 cid) AS new, cust WHERE id = new.cid; END", false, "ord"},
	};
	struct query_conn *c = open_group();
	struct query_error error = {0};
	const struct catalog *catalog;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char *sql = sqlite3_mprintf("DROP TRIGGER IF EXISTS t; CREATE TRIGGER t AFTER UPDATE ON %s %s",
					    cases[i].table, cases[i].text);

		UNIT_EQ(conn_run(c, sql), SQLITE_OK);
		UNIT_EQ(group_catalog(c, &catalog, &error), QUERY_OK);
		if (planner_check_triggers(c, catalog, NULL, &error) != (cases[i].stays ? QUERY_OK : QUERY_FORBIDDEN)) {
			fprintf(stderr, "%s: %s\n", cases[i].text, error.message);
			CU_FAIL("wrong verdict");
		}
		sqlite3_free(sql);
	}
	query_conn_free(c);
}

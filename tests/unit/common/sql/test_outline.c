/* test_outline.c - a keyword that SQLite accepts as a name gives the same outline and tables as any other name. */
#include <sqlite3.h>

#include "common/sql/table_walk.h"
#include "tests/unit/unit.h"

static struct sql_lexer lexer_of(const char *sql)
{
	return (struct sql_lexer){sql, sql + strlen(sql)};
}

/* Replaces each $ by the word. */
static const char *fill(struct buf *out, const char *pattern, const char *word, int len)
{
	buf_clear(out);
	for (const char *p = pattern; *p != '\0'; p++)
		buf_put(out, *p == '$' ? word : p, *p == '$' ? (size_t)len : 1);
	buf_put_u8(out, '\0');
	return (const char *)out->data;
}

/* The tables, with ! after a written one, and then those clauses of a write that are not empty. */
static const char *describe(struct buf *out, const char *sql)
{
	struct table_walk w = {.lexer = lexer_of(sql)};
	struct sql_outline o;
	const bool is_write = sql_outline_write(&o, sql, strlen(sql));
	const struct sql_lexer spans[] = {o.columns, o.source, o.from, o.where, o.upsert, o.returning};

	buf_clear(out);
	for (struct sql_token t; table_walk_next(&w, USE_READ | USE_WRITE | USE_TRIGGER, &t);)
		buf_printf(out, "%.*s%s ", (int)(t.end - t.start), t.start, w.use == USE_WRITE ? "!" : "");
	for (size_t i = 0; is_write && i < sizeof(spans) / sizeof(spans[0]); i++)
		if (!clause_is_empty(spans[i]))
			buf_printf(out, "|%.*s", (int)(spans[i].end - spans[i].p), spans[i].p);
	buf_put_u8(out, '\0');
	buf_fini(&w.outer);
	return (const char *)out->data;
}

UNIT_TEST(every_keyword_is_a_name_where_sqlite_takes_it_for_one)
{
	static const char *const cases[][2] = {
	    {"SELECT $, $ $, $ AS x, $ ISNULL AS y FROM $, b", "$ b "},
	    {"SELECT 1 FROM a $, b WHERE $ IS DISTINCT FROM $ ORDER BY $, n", "a b "},
	    {"SELECT 1 FROM a JOIN b ON $ IN (1, $), (b x, b AS $) WHERE 1 IN $", "a b b b $ "},
	    {"SELECT sum($) OVER w FROM main.$ WINDOW $ AS (), w AS ()", "$ "},
	    {"SELECT sum(n) OVER a, n IN b FROM b WINDOW $ AS (), a AS () ORDER BY 1 IN a", "b b a "},
	    {"WITH $($) AS (SELECT n FROM b) SELECT 1 FROM $, main.$", "b $ "},
	    {"WITH RECURSIVE c AS (SELECT 1), $ AS MATERIALIZED (SELECT 1) SELECT 1 FROM $, c, b", "b "},
	    {"INSERT INTO $($) SELECT n FROM a JOIN b ON $ = n", "$! a b |$|SELECT n FROM a JOIN b ON $ = n"},
	    {"REPLACE INTO a AS $ SELECT 1 FROM $ JOIN b ON $ ON CONFLICT DO UPDATE SET $ = 1, $ = 2 RETURNING $",
	     "a! $ b |SELECT 1 FROM $ JOIN b ON $|ON CONFLICT DO UPDATE SET $ = 1, $ = 2|RETURNING $"},
	    {"UPDATE OR FAIL $ SET $ = $ IS DISTINCT FROM $ FROM b WHERE $", "$! b |$ = $ IS DISTINCT FROM $|b|$"},
	    {"WITH $ AS (SELECT 1) DELETE FROM $ NOT INDEXED WHERE $ IN $ RETURNING $, 1", "$! |$ IN $|RETURNING $, 1"},
	    {"CREATE TABLE c AS SELECT $ FROM $", "$ |SELECT $ FROM $"},
	    {"CREATE TRIGGER $ UPDATE OF $ ON $ BEGIN UPDATE a SET $ = 1; UPDATE b SET n = 1; END", "$ a! b! "},
	};
	struct buf text = {0}, found = {0};

	for (int k = 0; k < sqlite3_keyword_count(); k++) {
		const char *word;
		bool is_name;
		sqlite3 *db;
		int len;

		UNIT_EQ(sqlite3_keyword_name(k, &word, &len), SQLITE_OK);
		UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
		fill(&text, "CREATE TABLE main.$($); CREATE TABLE a($); CREATE TABLE b(n)", word, len);
		is_name = sqlite3_exec(db, (const char *)text.data, NULL, NULL, NULL) == SQLITE_OK;
		for (size_t i = 0; is_name && i < sizeof(cases) / sizeof(cases[0]); i++) {
			sqlite3_stmt *stmt = NULL;

			if (sqlite3_prepare_v2(db, fill(&text, cases[i][0], word, len), -1, &stmt, NULL) == SQLITE_OK)
				UNIT_STR_EQ(describe(&found, sqlite3_sql(stmt)), fill(&text, cases[i][1], word, len));
			else /* CONFLICT is a name everywhere, which shows that each case is valid */
				CU_ASSERT(strncmp(word, "CONFLICT", (size_t)len) != 0);
			sqlite3_finalize(stmt);
		}
		sqlite3_close(db);
	}
	buf_fini(&text);
	buf_fini(&found);
}

#define WITH_S "WITH s(n) AS (SELECT 1) "
#define READ_S "(SELECT max(n) FROM s)"

/* The database has no table s, so SQLite's error shows that it has not taken the name for the CTE. */
static void check_scope(sqlite3 *db, const char *sql)
{
	struct table_walk w = {.lexer = lexer_of(sql)};
	const bool is_table = sqlite3_exec(db, sql, NULL, NULL, NULL) != SQLITE_OK;
	bool found = false;

	if (is_table && strstr(sqlite3_errmsg(db), "no such table") == NULL)
		UNIT_STR_EQ(sqlite3_errmsg(db), sql);
	for (struct sql_token t; table_walk_next(&w, USE_READ, &t);)
		found |= sql_token_is_named(&t, "s");
	if (is_table || strstr(sql, "COLLATE") == NULL) /* Such a LIMIT sees the CTE only in views and triggers. */
		UNIT_STR_EQ(found ? sql : "a CTE", is_table ? sql : "a CTE");
	buf_fini(&w.outer);
}

UNIT_TEST(a_name_is_a_cte_where_sqlite_takes_it_for_one)
{
	static const char *const selects[] = {
	    "VALUES (" READ_S ")",
	    "VALUES (1 IN s), (2)",
	    "VALUES (" READ_S ") UNION ALL VALUES (2)",
	    "SELECT 1 UNION VALUES (" READ_S ")",
	    "SELECT n FROM s WHERE 1 IN (VALUES (" READ_S "))",
	    "SELECT n FROM t ORDER BY " READ_S " LIMIT " READ_S,
	    "SELECT n FROM t UNION SELECT 9 ORDER BY 1 COLLATE NOCASE LIMIT " READ_S,
	    "SELECT sum(n) OVER w FROM t WINDOW w AS (ORDER BY " READ_S ")",
	    "SELECT value FROM json_each(" READ_S ") JOIN t ON n IN s WHERE 1",
	};
	static const char *const statements[] = {
	    WITH_S "$",
	    "SELECT * FROM (" WITH_S "$)",
	    "SELECT 1 IN (" WITH_S "$), " READ_S,
	    "INSERT INTO t " WITH_S "$",
	    "REPLACE INTO main.t AS x(n) " WITH_S "$ RETURNING n; SELECT 1",
	    "INSERT INTO t " WITH_S "$ RETURNING " READ_S,
	    "INSERT INTO t " WITH_S "$ ON CONFLICT DO UPDATE SET n = " READ_S,
	    WITH_S "INSERT INTO t $ ON CONFLICT DO UPDATE SET n = " READ_S " RETURNING " READ_S,
	    WITH_S "INSERT INTO t WITH other AS (SELECT 1) $",
	    WITH_S "UPDATE t SET n = ($) RETURNING " READ_S,
	    "DELETE FROM t WHERE n IN (" WITH_S "$)",
	    "CREATE TABLE u AS " WITH_S "$",
	    "CREATE VIEW v AS " WITH_S "$; SELECT * FROM v",
	    "CREATE TRIGGER g DELETE ON t BEGIN INSERT INTO t " WITH_S "$; END; DELETE FROM t",
	};
	struct buf text = {0};

	for (size_t i = 0; i < sizeof(statements) / sizeof(statements[0]); i++) {
		for (size_t j = 0; j < sizeof(selects) / sizeof(selects[0]); j++) {
			sqlite3 *db;

			UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
			UNIT_EQ(sqlite3_exec(db, "CREATE TABLE t(n UNIQUE)", NULL, NULL, NULL), SQLITE_OK);
			check_scope(db, fill(&text, statements[i], selects[j], (int)strlen(selects[j])));
			sqlite3_close(db);
		}
	}
	buf_fini(&text);
}

UNIT_TEST(only_the_words_before_join_give_its_type)
{
	struct sql_lexer l =
	    lexer_of("a NATURAL LEFT OUTER JOIN b ON b.right JOIN c AS full JOIN d ON f(1, 2) FULL JOIN "
		     "e USING (x), f");
	const unsigned expected[] = {JOIN_BY_NAME | JOIN_LEFT, 0, 0, JOIN_RIGHT, JOIN_BY_NAME, 0};

	for (size_t i = 0; i < sizeof(expected) / sizeof(expected[0]); i++)
		UNIT_EQ(sql_take_join(&l), expected[i]);
	CU_ASSERT(clause_is_empty(l));
}

UNIT_TEST(a_literal_is_one_token)
{
	struct sql_lexer l = lexer_of("x'00''a' X'' ax'0' 1e-5-1 .5E+3 0x1e-5 1e-a x'0");
	struct buf out = {0};

	for (struct sql_token t; sql_token_next(&l, &t);)
		buf_printf(&out, "%.*s|", (int)(t.end - t.start), t.start);
	buf_put_u8(&out, '\0');
	UNIT_STR_EQ((const char *)out.data, "x'00'|'a'|X''|ax|'0'|1e-5|-|1|.5E+3|0x1e|-|5|1e|-|a|x'0|");
	buf_fini(&out);
}

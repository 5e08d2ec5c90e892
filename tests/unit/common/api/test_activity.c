/* test_activity.c - the forms of statements, their totals, and the results of a cancel. */
#include <stdio.h>

#include "common/api/activity.h"
#include "common/api/statement_stats.h"
#include "common/sql/form.h"
#include "tests/unit/unit.h"

UNIT_TEST(a_form_has_no_values)
{
	static const char *const cases[][2] = {
	    {" SELECT 'it''s', x'00', 1.5e-3, .5, 0x1F, :a, ?7 /* secret */\nFROM t;; ",
	     "SELECT ?, ?, ?, ?, ?, ?, ? FROM t"},
	    {"SELECT -1, a-1, (a) - 1 WHERE b = -2 AND c IS NULL", "SELECT ?, a-?, (a) - ? WHERE b = ? AND c IS NULL"},
	    {"a IN (1, -2, NULL, 'x') AND b IN (1, 2 + c, 3)", "a IN (?) AND b IN (?, ? + c, ?)"},
	    {"INSERT INTO t VALUES (1, f(2)), (NULL, f(3)) RETURNING 1", "INSERT INTO t VALUES (?, f(?)) RETURNING ?"},
	    {"VALUES (1), (2), ((SELECT 3))", "VALUES (?), ((SELECT ?))"},
	    {"GROUP BY 1, f(a, 9) ORDER BY 2 DESC, 1 LIMIT 5, 6", "GROUP BY 1, f(a, ?) ORDER BY 2 DESC, 1 LIMIT ?, ?"},
	    {"ORDER BY 1234.5 * a, 4711 - b", "ORDER BY ? * a, ? - b"},
	    {"SELECT 'a' AS 'b'", "SELECT ? AS 'b'"},
	    {"SAVEPOINT s140_x7", "SAVEPOINT ?"},
	    {"release \"trx2\";", "release ?"},
	    {"ROLLBACK TRANSACTION TO SAVEPOINT `sp-1`", "ROLLBACK TRANSACTION TO SAVEPOINT ?"},
	    {"SELECT release r FROM savepoint s", "SELECT release r FROM savepoint s"},
	    {"INSERT INTO \"t\"(\"a\") VALUES (\"x\", f(\"y\"))", "INSERT INTO \"t\"(\"a\") VALUES (?, f(?))"},
	    {"\"a\" = lower(\"x\") OR \"b\" IN (\"y\", \"z\")", "\"a\" = lower(?) OR \"b\" IN (?)"},
	    {"a BETWEEN \"x\" AND \"y\" AND \"b\" LIKE \"z\"", "a BETWEEN ? AND ? AND \"b\" LIKE ?"},
	    {"SET \"n\" = \"n\" + 1, m = \"t\".\"m\"", "SET \"n\" = \"n\" + ?, m = \"t\".\"m\""},
	    {"a IS DISTINCT FROM \"x\"", "a IS DISTINCT FROM ?"},
	    {"a IN (SELECT max(\"b\") FROM \"t\")", "a IN (SELECT max(\"b\") FROM \"t\")"},
	    {"SELECT 'unfinished", "SELECT ?"},
	};
	struct sql_form form, other;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		sql_form_of(&form, cases[i][0], strlen(cases[i][0]));
		UNIT_STR_EQ(form.text, cases[i][1]);
	}
	sql_form_of(&other, "select\n1", strlen("select\n1"));
	UNIT_EQ(form.hash, other.hash);
}

UNIT_TEST(a_form_can_keep_names_in_single_quotes)
{
	static const char *const cases[][2] = {
	    {"DROP TABLE IF EXISTS 'main'.'t'", "DROP TABLE IF EXISTS 'main'.'t'"},
	    {"ALTER TABLE 't' ADD 'c' DEFAULT 'v'", "ALTER TABLE 't' ADD 'c' DEFAULT ?"},
	    {"CREATE INDEX 'i' ON 't'(a) WHERE a = 'v'", "CREATE INDEX 'i' ON 't'(a) WHERE a = ?"},
	    {"SELECT 'v', 'v' FROM 't', ('u') JOIN f('v') ON 'v'", "SELECT ?, ? FROM 't', ('u') JOIN f(?) ON ?"},
	    {"UPDATE OR FAIL 't' SET a = 'v' IN 'u'", "UPDATE OR FAIL 't' SET a = ? IN 'u'"},
	    {"INSERT INTO 't' VALUES ('v', 'v'), ('v', 'v')", "INSERT INTO 't' VALUES (?, ?)"},
	    {"DELETE FROM 't' WHERE a IS DISTINCT FROM 'v'", "DELETE FROM 't' WHERE a IS DISTINCT FROM ?"},
	    {"SELECT a IN ('v', 'v') FROM t ORDER BY a, 'v'", "SELECT a IN (?) FROM t ORDER BY a, ?"},
	};
	const struct sql_form_options options = {.size = SQL_FORM_SIZE, .keeps_quoted_names = true};
	struct sql_form form;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		sql_form_with(&form, cases[i][0], strlen(cases[i][0]), options);
		UNIT_STR_EQ(form.text, cases[i][1]);
	}
}

UNIT_TEST(long_forms_are_cut_but_stay_distinct)
{
	struct sql_form form, other;
	struct buf sql = {0};

	while (sql.len < 2 * SQL_FORM_SIZE)
		buf_puts(&sql, "a, ");
	sql_form_of(&form, (const char *)sql.data, sql.len);
	sql_form_of(&other, (const char *)sql.data, sql.len - 3);
	UNIT_CONTAINS(form.text, "…");
	UNIT_STR_EQ(form.text, other.text);
	UNIT_NE(form.hash, other.hash);
	buf_fini(&sql);
}

UNIT_TEST(a_long_form_loses_its_columns_before_its_tables)
{
	static const char *const cases[][4] = {
	    {"SELECT ", "t.a AS b, ", "c FROM t, u JOIN v ON 1", "b, … FROM t, u JOIN v ON ?"},
	    {"SELECT * FROM (SELECT ", "(SELECT a FROM b), ", "c FROM t) LIMIT 1", "b), … FROM t) LIMIT ?"},
	    {"SELECT ", "a IS DISTINCT FROM b, ", "c FROM t", "b, … FROM t"},
	    {"SELECT json_array(", "a, ", "c) FROM t", "a, …) FROM t"},
	    {"UPDATE t SET ", "a = 1, ", "c = 2 WHERE k = 3", "?, … WHERE k = ?"},
	    {"INSERT INTO t(", "a, ", "c) SELECT * FROM u", "a, …) SELECT * FROM u"},
	    {"SELECT a, b FROM t WHERE ", "a OR ", "c", " …"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct sql_form form;
		struct buf sql = {0};

		buf_puts(&sql, cases[i][0]);
		while (sql.len < 2 * SQL_FORM_SIZE)
			buf_puts(&sql, cases[i][1]);
		buf_puts(&sql, cases[i][2]);
		sql_form_of(&form, (const char *)sql.data, sql.len);
		UNIT_CONTAINS(form.text, cases[i][0]);
		UNIT_CONTAINS(form.text, cases[i][3]);
		UNIT_EQ(form.hash, sql_form_hash((const char *)sql.data, sql.len, 0));
		buf_fini(&sql);
	}
}

UNIT_TEST(expensive_forms_survive_a_flood_of_others)
{
	static struct statement_stats table = {.mutex = PTHREAD_MUTEX_INITIALIZER};
	struct stats_cache cache = {.table = &table, .form_count = 64};
	struct buf rows = {0};
	char sql[1024];

	stats_add(&cache, "slow", 4, &(struct form_totals){.calls = 1, .total_us = 1000});
	for (int i = 0; i < 50000; i++) {
		const struct form_totals call = {.calls = 1, .total_us = 10};

		stats_add(&cache, sql, (size_t)snprintf(sql, sizeof(sql), "SELECT c%0*d", i % 1000, i), &call);
		if (i % 100 == 0)
			stats_add(&cache, "often", 5, &call);
	}
	for (const char *const *s = (const char *[]){"k=1 a", "k='x' a", "k=2 b", "`k=1`", "`k=2`", NULL}; *s; s++)
		stats_add(&cache, *s, strlen(*s), &(struct form_totals){.calls = 1, .total_us = 1000});
	stats_flush(&cache);
	stats_put_rows(&table, &rows);
	buf_put_u8(&rows, '\0');
	UNIT_CONTAINS((const char *)rows.data, "\"slow\",1,1000,");
	UNIT_CONTAINS((const char *)rows.data, "\"often\",500,5000,");
	UNIT_CONTAINS((const char *)rows.data, "\"k=? a\",2,");
	UNIT_CONTAINS((const char *)rows.data, "\"`k=2`\",1,");
	CU_ASSERT(rows.len < 1 << 20);
	buf_fini(&rows);
	stats_fini(&table);
}

static enum cancel_result cancel_and_end(enum activity_state state, const struct query_error *error)
{
	struct activities *all = activities_create(1);
	struct activity_shard *shard = activities_next_shard(all);
	atomic_bool gone = false, other_gone = false;
	struct activity a = {.gone = &gone}, other = {.gone = &other_gone};
	enum cancel_result result;

	activity_begin(&a, shard, NULL, false);
	activity_begin(&other, shard, NULL, false);
	activity_enter(&a, state);
	activity_enter(&other, state);
	result = activities_cancel(all, a.id, true, false);
	CU_ASSERT(a.cancelled == (result == CANCEL_PENDING) && !other.cancelled && !other_gone);
	activity_end(&a, error);
	if (result == CANCEL_PENDING)
		result = activities_cancel(all, a.id, false, false);
	UNIT_EQ(activities_cancel(all, a.id, true, false), CANCEL_NOT_FOUND);
	activity_end(&other, NULL);
	activities_free(all);
	return result;
}

UNIT_TEST(a_cancel_reports_how_the_request_has_ended)
{
	const struct query_error stopped = {.code = QUERY_TIMEOUT},
				 unknown = {QUERY_NO_QUORUM, .outcome_unknown = true};

	UNIT_EQ(cancel_and_end(ACTIVITY_WRITING, &stopped), CANCEL_UNDONE);
	UNIT_EQ(cancel_and_end(ACTIVITY_WRITING, NULL), CANCEL_FINISHED);
	UNIT_EQ(cancel_and_end(ACTIVITY_WRITING, &unknown), CANCEL_IN_DOUBT);
	UNIT_EQ(cancel_and_end(ACTIVITY_COMMITTING, NULL), CANCEL_COMMITTING);
	UNIT_EQ(cancel_and_end(ACTIVITY_FORWARDED, NULL), CANCEL_ENDED);
}

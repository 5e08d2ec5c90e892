/* test_django_calls.c - calls of Django's functions are told from tables, columns and types of the same names. */
#include "engine/query/functions/django/calls.h"
#include "engine/query/functions/sql_functions.h"
#include "tests/unit/unit.h"

static struct sql_lexer text_of(const char *sql)
{
	return (struct sql_lexer){sql, sql + strlen(sql)};
}

static int count_calls(const char *sql)
{
	struct call_walk calls = call_walk_of(text_of(sql));
	int count = 0;

	while (django_calls_next(&calls) != NULL)
		count++;
	return count;
}

UNIT_TEST(calls_are_found_wherever_an_expression_stands)
{
	UNIT_EQ(count_calls("CREATE TABLE t(a DEFAULT (UUIDV4 /**/ ()), b AS (\"md5\"(reverse(a))), CHECK (1<cot(a)))"),
		4);
	UNIT_EQ(count_calls("CREATE TABLE t(a, b CHECK (rand()) AS (a))"), 1);
	UNIT_EQ(count_calls("CREATE UNIQUE INDEX i ON repeat(sha1(a)) WHERE bitxor(a, 1) AND NOT [cot](a)"), 3);
	UNIT_EQ(count_calls("CREATE VIEW v AS SELECT md5(a) AS b, md5(a) FROM t JOIN u ON md5(a) ORDER BY rand()"), 4);
	UNIT_EQ(count_calls("CREATE TRIGGER g DELETE ON t WHEN cot(1) BEGIN UPDATE t SET a = rand(); END"), 2);
}

UNIT_TEST(other_uses_of_the_names_are_no_calls)
{
	UNIT_EQ(count_calls("CREATE TABLE IF NOT EXISTS repeat(md5, rand SHA256(32) REFERENCES reverse(id))"), 0);
	UNIT_EQ(count_calls("CREATE TABLE main.repeat(a DEFAULT 'md5(a)' /* , rand() */)"), 0);
	UNIT_EQ(count_calls("CREATE INDEX IF NOT EXISTS md5 ON repeat(md5, rand)"), 0);
	UNIT_EQ(
	    count_calls("CREATE VIEW cot(a) AS WITH rand(a) AS (SELECT 1), md5(a, b) AS NOT MATERIALIZED (SELECT 1, 2) "
			"SELECT rand FROM md5"),
	    0);
	UNIT_EQ(count_calls("CREATE TRIGGER g DELETE ON t BEGIN INSERT INTO repeat(a) VALUES (1); END"), 0);
}

UNIT_TEST(random_calls_are_recognized)
{
	CU_ASSERT(sql_text_calls(text_of("SELECT md5(a) FROM t WHERE uuidv7() > a"), CALLS_RANDOM));
	CU_ASSERT(sql_text_calls(text_of("[RANDOM] /* c */ (\n)"), CALLS_RANDOM));
	CU_ASSERT(!sql_text_calls(text_of("SELECT md5(rand), brand(1), uuidv4, changes() FROM t"), CALLS_RANDOM));
	CU_ASSERT(!sql_text_calls(text_of("INSERT INTO random(a) VALUES ('random()')"), CALLS_RANDOM));
}

UNIT_TEST(only_a_named_or_computed_zone_needs_tzdata)
{
	CU_ASSERT(django_calls_use_zone(text_of("(django_datetime_cast_date(a, 'Europe/Paris', 'UTC'))")));
	CU_ASSERT(django_calls_use_zone(text_of("(django_date_trunc('day', max(a, b), NULL, \"UTC\"))")));
	CU_ASSERT(django_calls_use_zone(text_of("(md5(django_date_trunc('day', a, 'UTC' || b, 'UTC')))")));
	CU_ASSERT(!django_calls_use_zone(text_of("(django_date_trunc('day', max(a, b), null, NULL))")));
	CU_ASSERT(!django_calls_use_zone(text_of("(django_datetime_cast_date(a, 'UTC', 'UTC'), lpad(a, 1, b))")));
}

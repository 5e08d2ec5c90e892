/* test_read_cache.c - the cache returns what it was given, stays within its limits, and saves SQLite's work. */
#include <stdio.h>
#include <stdlib.h>

#include "partition/read/table_schema.h"
#include "tests/unit/unit.h"

static struct read_cache_key key_of(const char *text)
{
	return (struct read_cache_key){CACHED_SIZE, {text, text + strlen(text)}};
}

/* A value is a counter of the values that the cache has. */
static void count_down(void *count)
{
	--*(int *)count;
}

static void add(struct read_cache *cache, int number, size_t bytes, int *count)
{
	char text[16];

	snprintf(text, sizeof(text), "%d", number);
	++*count;
	read_cache_add(cache, key_of(text), (struct read_cache_value){count, bytes, count_down});
}

UNIT_TEST(the_least_recently_used_values_leave)
{
	struct read_cache *cache = read_cache_create();
	int count = 0;

	for (int i = 0; i < 3 * READ_CACHE_VALUES_MAX; i++) {
		add(cache, i, 1, &count);
		UNIT_EQ(read_cache_find(cache, key_of("0")) == &count, true);
	}
	UNIT_EQ(count, READ_CACHE_VALUES_MAX);
	UNIT_EQ(read_cache_find(cache, key_of("1")) == NULL, true);
	for (int i = 0; i < 100; i++)
		add(cache, i, READ_CACHE_BYTES_MAX / 10, &count);
	UNIT_EQ(count, 9);
	add(cache, 100, READ_CACHE_BYTES_MAX / 2, &count);
	UNIT_EQ(count, 9);
	read_cache_free(cache);
	UNIT_EQ(count, 0);
}

UNIT_TEST(a_value_is_replaced_taken_or_cleared)
{
	struct read_cache *cache = read_cache_create();
	int count = 0;

	add(NULL, 1, 1, &count);
	add(cache, 1, 1, &count);
	add(cache, 1, 1, &count);
	UNIT_EQ(count, 1);
	UNIT_EQ(read_cache_find(cache, (struct read_cache_key){CACHED_TABLE, key_of("1").text}) == NULL, true);
	count_down(read_cache_take(cache, key_of("1")));
	UNIT_EQ(read_cache_find(cache, key_of("1")) == NULL, true);
	read_cache_set_schema(cache, 7);
	add(cache, 2, 1, &count);
	read_cache_set_schema(cache, 7);
	UNIT_EQ(count, 1);
	read_cache_set_schema(cache, 6);
	UNIT_EQ(count, 0);
	read_cache_free(cache);
}

static int count_statement(unsigned event, void *count, void *stmt, void *sql)
{
	(void)event;
	(void)stmt;
	(void)sql;
	++*(int *)count;
	return 0;
}

/* Returns the table's definition and the SELECT's values in one text. */
static struct buf read_both(struct read_cache *cache, sqlite3 *db, const struct catalog *catalog)
{
	struct remote_schema *schema;
	struct buf text = {0};

	UNIT_EQ(read_cache_put_rows(cache, db, "SELECT type, name FROM sqlite_schema WHERE name = 't'", &text),
		SQLITE_OK);
	UNIT_EQ(table_schema_read(cache, db, catalog, "t", &schema), SQLITE_OK);
	remote_schema_put_create(&text, schema, schema->column_count);
	UNIT_EQ(table_schema_add(schema, "added", NULL), true); /* The next caller must not see it. */
	remote_schema_release(schema);
	return text;
}

UNIT_TEST(the_schema_is_read_once)
{
	struct read_cache *cache = read_cache_create();
	struct catalog *catalog;
	struct buf first, second;
	int statements = 0;
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sqlite3_exec(db,
			     CATALOG_CREATE_SQL
			     "CREATE TABLE t(a INT, b TEXT COLLATE NOCASE, PRIMARY KEY(b, a)) WITHOUT ROWID",
			     NULL, NULL, NULL),
		SQLITE_OK);
	UNIT_EQ(catalog_read(db, &catalog), SQLITE_OK);
	sqlite3_trace_v2(db, SQLITE_TRACE_STMT, count_statement, &statements);
	first = read_both(cache, db, catalog);
	UNIT_EQ(statements > 0, true);
	statements = 0;
	second = read_both(cache, db, catalog);
	UNIT_EQ(statements, 0);
	UNIT_EQ(second.len, first.len);
	UNIT_EQ(memcmp(second.data, first.data, first.len), 0);
	buf_fini(&first);
	buf_fini(&second);
	catalog_unref(catalog);
	read_cache_free(cache);
	sqlite3_close(db);
}

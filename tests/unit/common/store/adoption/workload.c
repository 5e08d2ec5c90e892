/* workload.c - see workload.h. */
#include "tests/unit/common/store/adoption/workload.h"

#include <assert.h>
#include <xxhash.h>

#include "tests/unit/common/store/store_fixture.h"

/*
 * In a template, @ is the family and ^ the source. These are random, and the same throughout one template:
 * $K a key, $N a number of rows, $S a seed, $L a length of up to three pages, and $T one of five names.
 */
#define KEYS     "WITH RECURSIVE c(i) AS (SELECT $K UNION ALL SELECT i + 1 FROM c LIMIT $N) "
#define IN_RANGE " BETWEEN $K AND $K + $N"
#define VALUE_OF "noise($S + i, iif(i % 3, $L / 16, $L + i))"

static const char *const row_templates[] = {
    KEYS "REPLACE INTO @_rows SELECT i, noise(i + $S, 9 + $L / 8), " VALUE_OF " FROM c",
    KEYS "INSERT INTO @_rows SELECT i, noise(i, 20), " VALUE_OF " FROM c", /* may fail halfway */
    "REPLACE INTO @_rows VALUES (-1 - $N % 3, 'a rowid of nine bytes', noise($S, $L))",
    "UPDATE @_rows SET v = noise(id + $S, $L / 2) WHERE id" IN_RANGE,
    "UPDATE @_rows SET v = noise(id + $S, length(v)) WHERE id" IN_RANGE, /* overwrites in place */
    "DELETE FROM @_rows WHERE id % 3 <> $N % 3",
    "DELETE FROM @_rows",
    KEYS "REPLACE INTO @_keyed SELECT noise(i, 5 + i % 2 * $L / 3), i, noise($S, $N) FROM c",
    "REPLACE INTO @_keyed SELECT k, id, substr(v, -40) FROM ^_rows WHERE id" IN_RANGE,
    "REPLACE INTO @_keyed SELECT 'total', count(*), total(length(v)) FROM ^_rows",
    "DELETE FROM @_keyed WHERE n % 4 <> $N % 4",
    KEYS "REPLACE INTO @_text(rowid, body) SELECT i % 16, noise($S + i, 150) || ' ' || i FROM c",
    "DELETE FROM @_text WHERE rowid % 2 = $N % 2; INSERT INTO @_text(@_text) VALUES ('optimize')",
    KEYS "REPLACE INTO @_boxes SELECT i, i, i + $N, $L, $L + i FROM c",
    "DELETE FROM @_boxes WHERE id" IN_RANGE,
    "REPLACE INTO @_serial VALUES ($S, noise($S, $L)); DELETE FROM @_serial WHERE id % 3 = $N % 3",
};

static const char *const ddl_templates[] = {
    "CREATE TABLE IF NOT EXISTS @_t$T(k UNIQUE, v); REPLACE INTO @_t$T VALUES ($N % 2, noise($S, $L))",
    "DROP TABLE IF EXISTS @_t$T",
    "DROP TABLE IF EXISTS @_t$T; CREATE TABLE @_t$T AS SELECT k, v FROM ^_rows LIMIT 3",
    "DROP INDEX IF EXISTS @_extra; CREATE INDEX @_extra ON @_rows(substr(v, 1, $L / 4))",
    "DROP INDEX IF EXISTS @_extra",
    "DROP VIEW IF EXISTS @_view; CREATE VIEW @_view AS SELECT '$T$T'",
    "ALTER TABLE @_keyed ADD extra; UPDATE @_keyed SET extra = noise(n, 300); ALTER TABLE @_keyed DROP extra",
    "DROP TABLE IF EXISTS @_words; CREATE VIRTUAL TABLE @_words USING fts5(body)",
    "DROP TABLE IF EXISTS @_words",
    "REINDEX @_rows",
    "PRAGMA user_version = $S; PRAGMA application_id = $K",
};

static const char tables_template[] =
    "CREATE TABLE @_rows(id INTEGER PRIMARY KEY, k, v); CREATE INDEX @_by_k ON @_rows(k);"
    "CREATE TABLE @_keyed(k PRIMARY KEY, n, v) WITHOUT ROWID;"
    "CREATE VIRTUAL TABLE @_text USING fts5(body);"
    "CREATE VIRTUAL TABLE @_boxes USING rtree(id, x0, x1, y0, y1);"
    "CREATE TABLE @_serial(id INTEGER PRIMARY KEY AUTOINCREMENT, v); INSERT INTO @_serial VALUES (1, 1)";

#define PICK(rng, templates) (templates)[rng_below(rng, sizeof(templates) / sizeof(*(templates)))]

static char *expand(const char *template, struct rng *rng, struct script_options o)
{
	const int key = (int)rng_below(rng, 60), rows = 1 + (int)rng_below(rng, 24);
	const int seed = (int)rng_below(rng, 1 << 30), length = (int)rng_below(rng, 3 * o.page_size);
	const int name_length = 1 + 400 * (int)rng_below(rng, 5);
	sqlite3_str *sql = sqlite3_str_new(NULL);

	for (const char *p = template; *p != '\0'; p++) {
		if (*p == '@' || *p == '^')
			sqlite3_str_appendchar(sql, 1, *p == '@' ? o.family : o.source);
		else if (*p != '$')
			sqlite3_str_appendchar(sql, 1, *p);
		else if (*++p == 'T')
			sqlite3_str_appendchar(sql, name_length, 'x');
		else
			sqlite3_str_appendf(sql, "%d", *p == 'K' ? key : *p == 'N' ? rows : *p == 'S' ? seed : length);
	}
	return sqlite3_str_finish(sql);
}

static void add_step(struct script *s, char *sql)
{
	assert(s->count < SCRIPT_STEPS_MAX && sql != NULL);
	s->steps[s->count++] = sql;
}

struct script script_make(struct rng *rng, struct script_options options)
{
	struct script s = {0};
	bool has_savepoint = false;

	for (uint64_t left = 1 + rng_below(rng, 6); left > 0; left--) {
		const bool is_ddl = options.has_ddl && rng_below(rng, 2) == 0;

		if (rng_below(rng, 6) == 0) {
			add_step(&s, sqlite3_mprintf("SAVEPOINT s"));
			has_savepoint = true;
		}
		add_step(&s, expand(is_ddl ? PICK(rng, ddl_templates) : PICK(rng, row_templates), rng, options));
		if (has_savepoint && rng_below(rng, 3) == 0)
			add_step(&s, sqlite3_mprintf("ROLLBACK TO s"));
	}
	return s;
}

void script_free(struct script *s)
{
	while (s->count > 0)
		sqlite3_free(s->steps[--s->count]);
}

void script_run(const struct script *s, sqlite3 *db)
{
	for (unsigned i = 0; i < s->count; i++) {
		const int rc = fixture_try(db, s->steps[i]);

		if (rc != SQLITE_OK && rc != SQLITE_CONSTRAINT) {
			for (unsigned k = 0; k <= i; k++)
				fprintf(stderr, "%.200s;\n", s->steps[k]);
			fprintf(stderr, "in \"%s\": %s\n", sqlite3_db_filename(db, "main"), sqlite3_errmsg(db));
			CU_FAIL("a step has failed");
		}
	}
}

void script_commit(const struct script *s, sqlite3 *db)
{
	SQL(db, "BEGIN IMMEDIATE");
	script_run(s, db);
	SQL(db, "COMMIT");
}

static void noise(sqlite3_context *context, int count, sqlite3_value **values)
{
	struct rng rng = {(uint64_t)sqlite3_value_int64(values[0])};
	const int length = sqlite3_value_int(values[1]);
	uint64_t *words = malloc((size_t)length + sizeof(*words));

	assert(count == 2 && words != NULL);
	for (int i = 0; i <= length / 8; i++) /* eight letters from p to w */
		words[i] = (rng_next(&rng) & 0x0707070707070707) | 0x7070707070707070;
	sqlite3_result_text(context, (const char *)words, length, free);
}

void workload_connect(sqlite3 *db)
{
	UNIT_EQ(sqlite3_create_function(db, "noise", 2, SQLITE_UTF8, NULL, noise, NULL, NULL), SQLITE_OK);
}

void workload_create_tables(sqlite3 *db)
{
	for (char family = 'a'; family <= 'b'; family++) {
		char *sql = expand(tables_template, &(struct rng){0},
				   (struct script_options){.family = family, .page_size = 1});

		SQL(db, "%s", sql);
		sqlite3_free(sql);
	}
}

/* The order of the rows does not count. */
static uint64_t digest_rows(sqlite3 *db, const char *sql)
{
	const uint64_t seed = XXH3_64bits(sql, strlen(sql));
	sqlite3_stmt *stmt = NULL;
	uint64_t sum = 0;

	UNIT_EQ(sqlite3_prepare_v2(db, sql, -1, &stmt, NULL), SQLITE_OK);
	while (sqlite3_step(stmt) == SQLITE_ROW) {
		uint64_t hash = seed;

		for (int i = 0; i < sqlite3_column_count(stmt); i++) {
			const void *bytes = sqlite3_column_blob(stmt, i);

			hash = XXH3_64bits_withSeed(bytes, (size_t)sqlite3_column_bytes(stmt, i), hash);
		}
		sum += hash;
	}
	UNIT_EQ(sqlite3_finalize(stmt), SQLITE_OK);
	return sum;
}

/* The virtual tables are covered by their shadow tables. The searches also make FTS5 notice another connection's
 * writes, which its part of integrity_check does not do by itself. */
uint64_t workload_digest(sqlite3 *db)
{
	static const char selects[] =
	    "SELECT 'SELECT * FROM ' || name FROM sqlite_schema WHERE type = 'table' AND rootpage";
	uint64_t sum = digest_rows(db, "SELECT type, name, tbl_name, sql FROM sqlite_schema");
	sqlite3_stmt *stmt = NULL;

	UNIT_EQ(sqlite3_prepare_v2(db, selects, -1, &stmt, NULL), SQLITE_OK);
	while (sqlite3_step(stmt) == SQLITE_ROW)
		sum += digest_rows(db, (const char *)sqlite3_column_text(stmt, 0));
	UNIT_EQ(sqlite3_finalize(stmt), SQLITE_OK);
	sum += digest_rows(db, "SELECT rowid FROM a_text('1*') UNION ALL SELECT -rowid FROM b_text('1*')");
	return sum + digest_rows(db, "PRAGMA user_version") + digest_rows(db, "PRAGMA application_id");
}

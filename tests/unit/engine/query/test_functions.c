/*
 * test_functions.c - our SQL functions answer as SQLite's own of the installed version, and can be interrupted.
 *
 * The same statements are asked of two connections, one of them as SQLite makes it. Their arguments are drawn from a
 * seeded generator: short, of few different characters, so that much matches, and malformed.
 */
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>

#include "engine/query/functions/functions.h"
#include "tests/unit/unit.h"

#define SEED         20240611u
#define ROUNDS       UNIT_MANY(60000)
#define ARGUMENTS    3
#define PIECES_MAX   7
#define DISAGREE_MAX 5 /* of one test, before it gives up */

static uint32_t next_random(uint32_t *state)
{
	*state = *state * 1664525u + 1013904223u;
	return *state >> 8;
}

static sqlite3 *open_db(const char *encoding)
{
	char sql[64];
	sqlite3 *db;

	snprintf(sql, sizeof(sql), "PRAGMA encoding='%s'; CREATE TABLE t(a)", encoding);
	CU_ASSERT_EQUAL_FATAL(sqlite3_open(":memory:", &db), SQLITE_OK);
	CU_ASSERT_EQUAL_FATAL(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
	return db;
}

static void bind_random(sqlite3_stmt *stmt, int index, uint32_t *state, const char *const *pieces, size_t piece_count,
			bool blobs)
{
	char text[PIECES_MAX * 16];
	size_t len = 0, piece_len, count = next_random(state) % (PIECES_MAX + 1), i;
	uint32_t kind = next_random(state) % 40;

	for (i = 0; i < count; i++) {
		const char *piece = pieces[next_random(state) % piece_count];

		piece_len = piece[0] == '\0' ? 1 : strlen(piece); /* "" stands for a NUL */
		memcpy(text + len, piece, piece_len);
		len += piece_len;
	}
	if (kind == 0)
		sqlite3_bind_null(stmt, index);
	else if (kind == 1)
		sqlite3_bind_int(stmt, index, (int)(next_random(state) % 1200));
	else if (kind == 2)
		sqlite3_bind_double(stmt, index, 12.5);
	else if (kind < 7 && blobs)
		sqlite3_bind_blob(stmt, index, text, (int)len, SQLITE_TRANSIENT);
	else
		sqlite3_bind_text(stmt, index, text, (int)len, SQLITE_TRANSIENT);
}

static bool same_value(sqlite3_stmt *a, sqlite3_stmt *b, int column)
{
	int len = sqlite3_column_bytes(a, column);

	return sqlite3_column_type(a, column) == sqlite3_column_type(b, column) &&
	       len == sqlite3_column_bytes(b, column) &&
	       (len == 0 || memcmp(sqlite3_column_blob(a, column), sqlite3_column_blob(b, column), (size_t)len) == 0);
}

static bool same_answer(sqlite3_stmt *own, sqlite3_stmt *reference)
{
	int rc = sqlite3_step(own), expected = sqlite3_step(reference);
	bool same = rc == expected;

	if (same && rc == SQLITE_ROW)
		same = same_value(own, reference, 0) && same_value(own, reference, 1);
	else if (same)
		same =
		    strcmp(sqlite3_errmsg(sqlite3_db_handle(own)), sqlite3_errmsg(sqlite3_db_handle(reference))) == 0;
	if (!same)
		fprintf(stderr, "%s\n got %d %s %s\nwant %d %s %s\n", sqlite3_expanded_sql(own), rc,
			(const char *)sqlite3_column_text(own, 0), sqlite3_errmsg(sqlite3_db_handle(own)), expected,
			(const char *)sqlite3_column_text(reference, 0), sqlite3_errmsg(sqlite3_db_handle(reference)));
	return same;
}

/* Asks both for `expression` and its type, with many arguments; 0: as many as ROUNDS. */
static void compare(const char *encoding, const char *expression, const char *const *pieces, size_t piece_count)
{
	sqlite3 *db[2] = {open_db(encoding), open_db(encoding)};
	/* In UTF-16, SQLite's instr() searches beyond its text for a blob of one byte, and its json_patch() refuses a blob
	 * with JSON in UTF-8. Ours do neither. */
	bool blobs = strcmp(encoding, "UTF-8") == 0 || (!strstr(expression, "instr") && !strstr(expression, "json_patch"));
	sqlite3_stmt *stmt[2];
	struct guard guard = {0};
	uint32_t seed = SEED, states[2];
	int i, k, round, disagreed = 0;
	char sql[200];

	CU_ASSERT_EQUAL_FATAL(functions_install_list(db[0], functions_text, &guard), SQLITE_OK);
	CU_ASSERT_EQUAL_FATAL(functions_install_list(db[0], functions_json, &guard), SQLITE_OK);
	CU_ASSERT_EQUAL_FATAL(functions_install_patterns(db[0], &guard), SQLITE_OK);
	snprintf(sql, sizeof(sql), "SELECT %s, typeof(%s)", expression, expression);
	for (i = 0; i < 2; i++)
		CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db[i], sql, -1, &stmt[i], NULL), SQLITE_OK);
	for (round = 0; round < ROUNDS && disagreed < DISAGREE_MAX; round++) {
		for (i = 0; i < 2; i++) {
			states[i] = seed;
			for (k = 1; k <= sqlite3_bind_parameter_count(stmt[i]); k++)
				bind_random(stmt[i], k, &states[i], pieces, piece_count, blobs);
		}
		seed = states[0];
		disagreed += !same_answer(stmt[0], stmt[1]);
		sqlite3_reset(stmt[0]);
		sqlite3_reset(stmt[1]);
	}
	CU_ASSERT_EQUAL(disagreed, 0);
	for (i = 0; i < 2; i++) {
		sqlite3_finalize(stmt[i]);
		CU_ASSERT_EQUAL(sqlite3_close(db[i]), SQLITE_OK);
	}
}

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static void test_text_functions_answer_as_sqlites(void)
{
	static const char *const pieces[] = {"a", "a", "b", "ab",   " ",    "ä",
					     "€", "𝄞", "",  "\xE2", "\x82", "\xC3\xA4\xA4"};
	static const char *const expressions[] = {
	    "instr(?1, ?2)", "replace(?1, ?2, ?3)", "trim(?1, ?2)", "ltrim(?1, ?2)", "rtrim(?1, ?2)",
	    "trim(?1)",      "ltrim(?1)||'x'",      "rtrim(?1)"};
	size_t i;

	for (i = 0; i < COUNT(expressions); i++) {
		compare("UTF-8", expressions[i], pieces, COUNT(pieces));
		compare("UTF-16le", expressions[i], pieces, COUNT(pieces));
	}
}

static void test_unhex_answers_as_sqlites(void)
{
	static const char *const pieces[] = {"a", "7F", "00", "C", "-", " ", "ä", "\xE2", "", "g"};

	compare("UTF-8", "unhex(?1, ?2)", pieces, COUNT(pieces));
	compare("UTF-16be", "unhex(?1, ?2)", pieces, COUNT(pieces));
}

static void test_patterns_match_as_sqlites(void)
{
	static const char *const like[] = {"a", "A", "b", "%", "%", "_", "\\", "ä", "Ä", "\xE2", "\x82", ""};
	static const char *const glob[] = {"a", "A", "b",    "*",   "*", "?",    "[", "]",
					   "^", "-", "[ab]", "[^a", "ä", "\xE2", ""};

	compare("UTF-8", "?1 LIKE ?2", like, COUNT(like));
	compare("UTF-16le", "?1 LIKE ?2", like, COUNT(like));
	compare("UTF-8", "?1 LIKE ?2 ESCAPE '\\'", like, COUNT(like));
	compare("UTF-8", "?1 LIKE ?2 ESCAPE '%'", like, COUNT(like));
	compare("UTF-8", "?1 LIKE ?2 ESCAPE '_'", like, COUNT(like));
	compare("UTF-8", "?1 LIKE ?2 ESCAPE ?3", like, COUNT(like));
	compare("UTF-8", "?1 GLOB ?2", glob, COUNT(glob));
	compare("UTF-16be", "?1 GLOB ?2", glob, COUNT(glob));
}

static void test_json_patch_answers_as_sqlites(void)
{
	static const char *const pieces[] = {
	    "{\"a\":1}", "{\"a\":{\"b\":2}}", "{\"a\":null}", "{\"a\":{\"b\":null}}", "[1]", "7"};

	compare("UTF-8", "json_patch(?1, ?2)", pieces, COUNT(pieces));
	compare("UTF-16le", "json_array(json_patch(?1, ?2))", pieces, COUNT(pieces));
}

static void test_they_stay_usable_in_schemas(void)
{
	static const char sql[] =
	    "CREATE TABLE s(a TEXT CHECK(instr(a, 'x') = 0 AND a NOT LIKE '%y%'), b AS (replace(a, 'b', 'c')) STORED, "
	    "c AS (json_patch('{}', '{\"a\":1}')));"
	    "CREATE INDEX i ON s(trim(a)); CREATE INDEX p ON s(a) WHERE rtrim(a, 'z') GLOB 'a*';"
	    "INSERT INTO s(a) VALUES('abc ')";
	sqlite3 *db = open_db("UTF-8");
	struct guard guard = {0};

	CU_ASSERT_EQUAL(sqlite3_db_config(db, SQLITE_DBCONFIG_TRUSTED_SCHEMA, 0, NULL), SQLITE_OK);
	CU_ASSERT_EQUAL(functions_install_list(db, functions_text, &guard), SQLITE_OK);
	CU_ASSERT_EQUAL(functions_install_list(db, functions_json, &guard), SQLITE_OK);
	CU_ASSERT_EQUAL(functions_install_patterns(db, &guard), SQLITE_OK);
	CU_ASSERT_EQUAL(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
	CU_ASSERT_EQUAL(sqlite3_exec(db, "INSERT INTO s(a) VALUES('x')", NULL, NULL, NULL), SQLITE_CONSTRAINT);
	CU_ASSERT_EQUAL(sqlite3_close(db), SQLITE_OK);
}

/* ---- interrupting */

/* Lets the guard be asked so many times. */
static bool countdown(void *arg)
{
	int *left = arg;

	return --*left < 0;
}

/* before, the letter a so many times, after; free() it. */
static char *many(const char *before, size_t count, const char *after)
{
	char *text = malloc(count + strlen(before) + strlen(after) + 1);

	CU_ASSERT_PTR_NOT_NULL_FATAL(text);
	strcpy(text, before);
	memset(text + strlen(before), 'a', count);
	strcpy(text + strlen(before) + count, after);
	return text;
}

/* One call that would take long ends when the guard is asked the third time. The arguments are bound, so that only the
 * function itself asks. */
static void test_a_call_is_interrupted_in_its_midst(void)
{
	static const struct {
		const char *call, *before;
		size_t count;
		const char *after;
	} cases[] = {
	    {"instr(?1, ?2)", "", 2000000, "b"},      {"replace(?1, ?2, '')", "", 2000000, "b"},
	    {"?1 LIKE ?2", "%", 20000, "b%"},         {"?1 GLOB ?2", "*", 20000, "b*"},
	    {"?1 GLOB ?2", "*[b", 20000, "][b]*"},    {"trim(?3, ?2)", "", 20000, "\xC3\xB6"},
	    {"rtrim(?3, ?2)", "", 20000, "\xC3\xB6"},
	};
	char *text = many("", 8000000, ""), *argument;
	sqlite3 *db = open_db("UTF-8");
	struct guard guard = {0};
	sqlite3_stmt *stmt;
	char sql[100];
	size_t i;
	int left;

	CU_ASSERT_EQUAL(functions_install_list(db, functions_text, &guard), SQLITE_OK);
	CU_ASSERT_EQUAL(functions_install_patterns(db, &guard), SQLITE_OK);
	for (i = 0; i < COUNT(cases); i++) {
		argument = many(cases[i].before, cases[i].count, cases[i].after);
		snprintf(sql, sizeof(sql), "SELECT %s", cases[i].call);
		CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, sql, -1, &stmt, NULL), SQLITE_OK);
		sqlite3_bind_text(stmt, 1, text, -1, SQLITE_STATIC);
		sqlite3_bind_text(stmt, 2, argument, -1, SQLITE_STATIC);
		sqlite3_bind_text(stmt, 3, text, -1, SQLITE_STATIC);
		left = 2;
		guard.yields = countdown;
		guard.yields_arg = &left;
		guard_arm(&guard, 0, 0, NULL);
		CU_ASSERT_EQUAL(sqlite3_step(stmt), SQLITE_INTERRUPT);
		CU_ASSERT_EQUAL(left, -1);
		CU_ASSERT_EQUAL(guard.stop, GUARD_OVER_BUDGET);
		guard_disarm(&guard);
		sqlite3_finalize(stmt);
		free(argument);
	}
	free(text);
	CU_ASSERT_EQUAL(sqlite3_close(db), SQLITE_OK);
}

static void test_memory_is_refused_to_a_statement_that_is_to_stop(void)
{
	sqlite3 *db = open_db("UTF-8");
	struct guard guard = {0};
	int left = 2;

	guard.yields = countdown;
	guard.yields_arg = &left;
	guard_arm(&guard, 0, 0, NULL);
	CU_ASSERT_EQUAL(
	    sqlite3_exec(db, "SELECT length(hex(zeroblob(500))), length(hex(zeroblob(50000)))", NULL, NULL, NULL),
	    SQLITE_OK);
	CU_ASSERT_EQUAL(
	    sqlite3_exec(db, "SELECT length(hex(randomblob(50000))||a||a||a) FROM (SELECT hex(randomblob(50000)) AS a)",
			 NULL, NULL, NULL),
	    SQLITE_NOMEM);
	CU_ASSERT_EQUAL(guard.stop, GUARD_OVER_BUDGET);
	guard_disarm(&guard);
	CU_ASSERT_EQUAL(sqlite3_exec(db, "SELECT length(hex(randomblob(50000)))", NULL, NULL, NULL), SQLITE_OK);
	CU_ASSERT_EQUAL(sqlite3_close(db), SQLITE_OK);
}

static void test_two_large_objects_are_not_merged(void)
{
	static const char sql[] =
	    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9000), "
	    "o(j) AS (SELECT '{' || group_concat('\"' || i || '\":1') || '}' FROM n) SELECT json_patch(j, %s) FROM o";
	sqlite3 *db = open_db("UTF-8");
	struct guard guard = {0};
	char text[400];

	CU_ASSERT_EQUAL(functions_install_list(db, functions_json, &guard), SQLITE_OK);
	snprintf(text, sizeof(text), sql, "j");
	CU_ASSERT_EQUAL(sqlite3_exec(db, text, NULL, NULL, NULL), SQLITE_TOOBIG);
	CU_ASSERT_PTR_NOT_NULL(strstr(sqlite3_errmsg(db), "too large to be merged"));
	snprintf(text, sizeof(text), sql, "'{\"a\":2}'");
	CU_ASSERT_EQUAL(sqlite3_exec(db, text, NULL, NULL, NULL), SQLITE_OK);
	CU_ASSERT_EQUAL(sqlite3_close(db), SQLITE_OK);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"text functions answer as SQLite's", test_text_functions_answer_as_sqlites},
	    {"unhex() answers as SQLite's", test_unhex_answers_as_sqlites},
	    {"patterns match as SQLite's", test_patterns_match_as_sqlites},
	    {"json_patch() answers as SQLite's", test_json_patch_answers_as_sqlites},
	    {"they stay usable in schemas", test_they_stay_usable_in_schemas},
	    {"a call is interrupted in its midst", test_a_call_is_interrupted_in_its_midst},
	    {"memory is refused to a statement that is to stop", test_memory_is_refused_to_a_statement_that_is_to_stop},
	    {"two large objects are not merged", test_two_large_objects_are_not_merged},
	    {NULL, NULL}};

	if (guard_watch_memory() != SQLITE_OK) {
		fprintf(stderr, "SQLite's memory cannot be watched\n");
		return 1;
	}
	return unit_run("functions", tests);
}

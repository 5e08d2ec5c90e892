/*
 * test_lexer.c - compares the lexer with the tokenizer of the loaded SQLite, on fragments that have no spaces between.
 *
 * UNIT_SEED chooses other texts, and UNIT_ROUNDS sets their number. LD_LIBRARY_PATH chooses another SQLite.
 */
#include "common/sql/lexer.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/unit.h"

#define COUNT(array)  (sizeof(array) / sizeof((array)[0]))
#define FRAGMENTS_MAX 8
#define TEXT_SIZE     128

/* Only a semicolon may follow this statement, so SQLite's error quotes any other token. */
#define COMPLETE "PRAGMA no_effect(1)"

static const char *const families[][16] = {
    {"0", "1", "09", "0x", "0X1", "0xe", "_", "_1", ".", "e", "E+", "e-1", "f", "in", "$", "1."},
    {"$", ":", "@", "#", "?", "::", "a", "$a", ":a(", "(", ")", "1", " ", "\v", "'", ";"},
    {"'", "''", "\"", "`", "[", "]", "x'", "X'", "x", "0f", "g", "\\", "\n", "--", "/*", ";"},
    {"-", "--", "/", "*", "/*", "*/", " ", "\t", "\n", "\v", "\f", "\r", "a", "'", ">", "\xEF\xBB\xBF"},
    {"<", ">", "=", "!", "|", "-", "->", "+", "%", "&", "~", ",", "^", "{", ".", " "},
    {"window", "over", "filter", "as", "from", "x", "(", ")", " ", "$", "1", "\xC2\xA0", "\xEF", "\xBB", "\xBF",
     "\xEF\xBB\xBF"},
};

/* Most fragments of a text come from one family, so that they combine into long tokens. */
static void draw_text(char text[TEXT_SIZE], unsigned *seed)
{
	const size_t usual = (size_t)rand_r(seed) % COUNT(families);

	*text = '\0';
	for (int left = 1 + rand_r(seed) % FRAGMENTS_MAX; left > 0; left--) {
		const size_t family = rand_r(seed) % 8 == 0 ? (size_t)rand_r(seed) % COUNT(families) : usual;
		const char any_byte[2] = {(char)(1 + rand_r(seed) % 255)};

		strcat(text, rand_r(seed) % 16 == 0 ? any_byte : families[family][(size_t)rand_r(seed) % 16]);
	}
}

/* The first token of the text according to SQLite. It is empty if the text has none. */
static struct sql_token ask_sqlite(sqlite3 *db, const char *text)
{
	char sql[sizeof(COMPLETE) + TEXT_SIZE];
	const char *tail, *message, *start;
	sqlite3_stmt *stmt;

	strcpy(stpcpy(sql, COMPLETE), text);
	if (sqlite3_prepare_v2(db, sql, -1, &stmt, &tail) == SQLITE_OK) {
		const char *end = text + (tail - sql) - strlen(COMPLETE);

		sqlite3_finalize(stmt);
		/* A final semicolon may belong to a comment. If it does not, it is an error after a lone DROP. */
		strcpy(stpcpy(sql, "DROP/**/"), text);
		UNIT_EQ(sqlite3_prepare_v2(db, sql, -1, &stmt, NULL), SQLITE_ERROR);
		start = end - (strchr(sqlite3_errmsg(db), ';') != NULL);
		return (struct sql_token){.start = start, .end = end};
	}
	message = sqlite3_errmsg(db);
	CU_ASSERT_FATAL(strchr(message, '"') != NULL && sqlite3_error_offset(db) >= (int)strlen(COMPLETE));
	start = text + sqlite3_error_offset(db) - strlen(COMPLETE);
	return (struct sql_token){.start = start, .end = start + (strrchr(message, '"') - strchr(message, '"') - 1)};
}

/* Counts the tokens by their kind. SQLite has no host:port@table, and refuses a vertical tab that the lexer skips. */
static bool has_same_tokens(sqlite3 *db, const char *text, unsigned *counts)
{
	struct sql_lexer l = {text, text + strlen(text)};

	for (;;) {
		struct sql_token expected = ask_sqlite(db, l.p);
		const struct sql_token t = sql_token_take(&l);

		while (*expected.start == '\v')
			expected = ask_sqlite(db, expected.end);
		counts[t.kind]++;
		if (t.start != expected.start || (t.end != expected.end && t.kind != SQL_TOKEN_REF))
			return false;
		if (t.kind == SQL_TOKEN_END)
			return true;
	}
}

UNIT_TEST(tokens_begin_and_end_where_they_do_for_sqlite)
{
	const uint64_t rounds = unit_env_number("UNIT_ROUNDS", UNIT_MANY(50000));
	unsigned seed = (unsigned)unit_env_number("UNIT_SEED", 1), counts[SQL_TOKEN_MARK + 1] = {0}, differing = 0;
	char text[TEXT_SIZE];
	sqlite3 *db;

	CU_ASSERT_EQUAL_FATAL(sqlite3_open(":memory:", &db), SQLITE_OK);
	for (uint64_t round = 0; round < rounds; round++) {
		draw_text(text, &seed);
		if (!has_same_tokens(db, text, counts) && differing++ < 10)
			printf("\nSQLite %s finds other tokens in: %s\n", sqlite3_libversion(), text);
	}
	UNIT_EQ(differing, 0);
	for (size_t kind = 0; kind < COUNT(counts); kind++)
		if (kind != SQL_TOKEN_REF)
			UNIT_LT(rounds / 100, counts[kind]);
	sqlite3_close(db);
}

UNIT_TEST(a_mark_is_not_taken_from_a_longer_token)
{
	static const char *const texts[] = {"->", "->>", "<=", "<>", ">>", "||", "!=", ".5"};
	const char *equals = "== 1";
	struct sql_lexer l = {equals, equals + strlen(equals)};

	for (size_t i = 0; i < COUNT(texts); i++)
		CU_ASSERT(!sql_take_mark(&(struct sql_lexer){texts[i], strchr(texts[i], '\0')}, *texts[i]));
	CU_ASSERT(sql_take_mark(&l, '='));
	UNIT_STR_EQ(l.p, " 1");
}

UNIT_TEST(no_word_hides_from_the_search)
{
	unsigned seed = (unsigned)unit_env_number("UNIT_SEED", 1), hidden = 0;
	const char *inside = "preorder _order a1order 1order $order";
	char text[TEXT_SIZE], word[TEXT_SIZE];

	for (int round = 0; round < UNIT_MANY(50000); round++) {
		struct sql_lexer l;

		draw_text(text, &seed);
		l = (struct sql_lexer){text, text + strlen(text)};
		for (struct sql_token t; sql_token_next(&l, &t);) {
			sql_unquote(word, t.start, t.end);
			if (t.kind == SQL_TOKEN_WORD && !sql_has_word(text, l.end, word) && hidden++ < 10)
				printf("\n%s is not found in: %s\n", word, text);
		}
	}
	UNIT_EQ(hidden, 0);
	CU_ASSERT(!sql_has_word(inside, inside + strlen(inside), "ORDER"));
}

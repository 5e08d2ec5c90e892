/* test_sql_text.c - the lexer, the splitter, the kinds of statements and the literals, checked against SQLite. */
#include <math.h>
#include <stdlib.h>

#include "common/sql/literal.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table_walk.h"
#include "tests/unit/unit.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define TEXT_SIZE    512

static struct sql_lexer lexer_of(const char *sql)
{
	return (struct sql_lexer){sql, sql + strlen(sql)};
}

/* ---- the splitter */

/* Two cases that are not valid SQL are left out, because sqlite3_complete() is laxer there than SQLite's parser: other
 * words between EXPLAIN and CREATE, and other words between a trigger's END and its semicolon. */
static void draw_text(char text[TEXT_SIZE], unsigned *seed)
{
	static const char *const parts[][8] = {
	    {";", ";", "; end;", " END;", ";End/**/ ;", "; endless", " case x when 1 then 2 end;", " trigger"},
	    {";create trigger ", ";CREATE TEMP TRIGGER", ";explain query plan create temporary trigger ", ";create",
	     "x", "\xC3\xA4", "$", " "},
	    {"'", "''", "\"", "`", "[", "]", "\n", "\r\n"},
	    {"-", "--", "/", "*", "/*", "*/", "\n", " "},
	};

	*text = '\0';
	for (int i = 0; i < 10; i++) {
		size_t n = (size_t)rand_r(seed) % (COUNT(parts) * 8);

		strcat(text, parts[n / 8][n % 8]);
	}
}

/* The length of the first statement according to sqlite3_complete(); 0: it is incomplete. */
static size_t first_statement_len(const char *text)
{
	char prefix[TEXT_SIZE];

	for (const char *p = text; (p = strchr(p, ';')) != NULL;) {
		snprintf(prefix, sizeof(prefix), "%.*s", (int)(++p - text), text);
		if (sqlite3_complete(prefix))
			return strlen(prefix);
	}
	return 0;
}

static size_t scan_in_pieces(struct splitter *s, const char *text, unsigned *seed)
{
	size_t arrived = 0, len = strlen(text), ended = 0;

	while (ended == 0 && arrived < len) {
		arrived += (size_t)rand_r(seed) % 6;
		ended = splitter_scan(s, text, arrived < len ? arrived : len);
	}
	return ended;
}

UNIT_TEST(statements_end_where_sqlite_ends_them_however_the_text_is_divided)
{
	unsigned seed = (unsigned)unit_env_number("UNIT_SEED", 1), statements = 0, triggers = 0;

	for (int round = 0; round < 20000; round++) {
		struct splitter splitter = {0};
		char text[TEXT_SIZE];
		const char *p = text, *end;
		size_t len;

		draw_text(text, &seed);
		end = text + strlen(text);
		for (; (len = first_statement_len(p)) > 0; p += len, statements++) {
			CU_ASSERT_EQUAL_FATAL(scan_in_pieces(&splitter, p, &seed), len);
			CU_ASSERT_EQUAL_FATAL(sql_statement_end(p, end), p + len - 1);
			triggers += sql_looks_several(p, p + len);
		}
		CU_ASSERT_EQUAL_FATAL(scan_in_pieces(&splitter, p, &seed), 0);
	}
	UNIT_LT(10000, statements);
	UNIT_LT(1000, triggers);
}

/* sqlite3_complete() does not know these parameters, so the parser decides. */
UNIT_TEST(a_parameter_with_parentheses_opens_no_quote)
{
	static const char *const names[] = {":a", "@a", "#a", "$a", "$a::b", ":a::", "\xEF\xBB\xBF$a", ":1", "@$"};
	static const char *const suffixes[] = {"([)", "(')", "(\")", "(`)", "(--)", "(/*)", "(;)", "(()", "()", ""};
	static const char *const calls[] = {"SELECT a$b(');')", "SELECT :a, f(');')", "INSERT INTO h:80@t([);])"};
	unsigned seed = 1;
	char text[TEXT_SIZE];
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	for (size_t i = 0; i < COUNT(names) * COUNT(suffixes); i++) {
		sqlite3_stmt *statement;
		const char *tail;

		snprintf(text, sizeof(text), "SELECT %s%s; SELECT ']';", names[i / COUNT(suffixes)],
			 suffixes[i % COUNT(suffixes)]);
		UNIT_EQ(sqlite3_prepare_v2(db, text, -1, &statement, &tail), SQLITE_OK);
		UNIT_EQ(scan_in_pieces(&(struct splitter){0}, text, &seed), (size_t)(tail - text));
		UNIT_EQ(sql_statement_end(text, strchr(text, '\0')) + 1 - text, tail - text);
		sqlite3_finalize(statement);
	}
	sqlite3_close(db);
	for (size_t i = 0; i < COUNT(calls); i++) {
		snprintf(text, sizeof(text), "%s; SELECT ']';", calls[i]);
		UNIT_EQ(scan_in_pieces(&(struct splitter){0}, text, &seed), strlen(calls[i]) + 1);
	}
}

UNIT_TEST(the_splitter_does_not_read_a_long_token_again)
{
	static const char *const beginnings[] = {"SELECT '", "/*", "--", "x", "CREATE TRIGGER t; "};
	char text[TEXT_SIZE];

	for (size_t i = 0; i < COUNT(beginnings); i++) {
		struct splitter splitter = {0};

		memset(text, 'x', sizeof(text));
		memcpy(text, beginnings[i], strlen(beginnings[i]));
		for (size_t len = 1; len <= sizeof(text); len++) {
			UNIT_EQ(splitter_scan(&splitter, text, len), 0);
			UNIT_LE(len - splitter.scanned, strlen("TEMPORARY"));
		}
	}
}

UNIT_TEST(only_space_and_closed_comments_are_blank)
{
	static const char *const texts[] = {" \n", "/**/ -- a\n", "\xEF\xBB\xBF", "/*/", "-- a", "-", "x", "''"};

	for (size_t i = 0; i < COUNT(texts); i++) {
		struct splitter splitter = {0};

		UNIT_EQ(splitter_scan(&splitter, texts[i], strlen(texts[i])), 0);
		UNIT_EQ(splitter_is_blank(&splitter, strlen(texts[i])), i < 3);
	}
}

/* ---- the lexer */

UNIT_TEST(words_are_taken_all_or_not_at_all)
{
	struct sql_lexer l = lexer_of("if /* c */ NOT\n\"exists\" [a b] . 'it''s' (1, (')')) \"open");

	CU_ASSERT(!sql_take(&l, "IF EXISTS") && !sql_take(&l, "I") && !sql_take(&l, "IF NOT EXIST"));
	CU_ASSERT(sql_take(&l, "IF NOT EXISTS") && sql_take_name(&l, "A B") && !sql_take_mark(&l, ','));
	CU_ASSERT(sql_take_mark(&l, '.') && !sql_take_parentheses(&l) && sql_take_name(&l, "it's"));
	CU_ASSERT(sql_take_parentheses(&l) && !sql_take(&l, "open") && !sql_take(&l, "ope"));
	UNIT_STR_EQ(l.p, " \"open");
}

UNIT_TEST(a_malformed_reference_is_an_error_that_ends_the_text)
{
	struct sql_lexer l = lexer_of("h:1@t h:1@ t");
	struct errmsg em = {0};
	struct sql_token t;

	CU_ASSERT(sql_token_next(&l, &t) && t.kind == SQL_TOKEN_REF);
	UNIT_EQ(sql_token_read(&l, &t, &em), DB_INVALID);
	UNIT_CONTAINS(em.text, "after \"h:1@\" a table's name is expected");
	UNIT_EQ(sql_token_take(&l).kind, SQL_TOKEN_END);
}

/* ---- kinds */

UNIT_TEST(the_first_words_give_the_kind)
{
	static const struct {
		const char *sql;
		enum sql_kind kind;
	} cases[] = {
	    {"; /**/ values(1)", SQL_READ},
	    {"SELECTS", SQL_OTHER},
	    {"\"SELECT\"", SQL_OTHER},
	    {"", SQL_OTHER},
	    {"replace INTO t", SQL_DML},
	    {"CREATE UNIQUE INDEX i", SQL_INDEX},
	    {"DROP TABLE \"index\"", SQL_DDL},
	    {"ALTER INDEX i", SQL_ALTER},
	    {"VACUUM main; SELECT 1", SQL_VACUUM},
	    {"VACUUM INTO'f'", SQL_VACUUM_INTO},
	    {"VACUUM [main]/**/into ?", SQL_VACUUM_INTO},
	    {"ROLLBACK -- to s", SQL_ROLLBACK},
	    {"ROLLBACK TRANSACTION t TO s", SQL_ROLLBACK_TO},
	    {"END", SQL_COMMIT},
	    {"REMOVE REPLICA node2", SQL_MEMBERSHIP},
	    {"start feed", SQL_FEED},
	    {"START TRANSACTION", SQL_OTHER},
	};

	for (size_t i = 0; i < COUNT(cases); i++)
		UNIT_EQ(sql_kind_of(cases[i].sql, lexer_of(cases[i].sql).end), cases[i].kind);
}

/* ---- literals */

UNIT_TEST(sqlite_reads_every_real_back_unchanged)
{
	unsigned seed = (unsigned)unit_env_number("UNIT_SEED", 1);
	sqlite3_stmt *read_real, *select;
	struct buf sql = {0};
	sqlite3 *db;

	CU_ASSERT_EQUAL_FATAL(sqlite3_open(":memory:", &db), SQLITE_OK);
	CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, SQL_READ_REAL, -1, &read_real, NULL), SQLITE_OK);
	for (int exponent = -1110; exponent < 1000; exponent++) {
		double real = ldexp(rand_r(&seed) / -7.0, exponent);

		buf_clear(&sql);
		buf_puts(&sql, "SELECT ");
		sql_put_real(&sql, real, read_real);
		CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, (char *)sql.data, (int)sql.len, &select, NULL), SQLITE_OK);
		UNIT_EQ(sqlite3_step(select), SQLITE_ROW);
		UNIT_EQ(sqlite3_column_double(select, 0), real);
		sqlite3_finalize(select);
	}
	sqlite3_finalize(read_real);
	sqlite3_close(db);
	buf_fini(&sql);
}

UNIT_TEST(names_texts_and_statements_are_written_for_a_script)
{
	struct buf out = {0};

	sql_put_identifier(&out, "a\"b", 3);
	sql_put_text(&out, "it's\r\n", 5, 'x');
	sql_put_text(&out, "\r\n", 2, 'X');
	sql_put_statement(&out, " a '--'");
	sql_put_statement(&out, "b; c -- d");
	sql_put_statement(&out, "e /* f");
	buf_put_u8(&out, '\0');
	CU_ASSERT_STRING_EQUAL(out.data, "\"a\"\"b\"'it''s\r'CAST(X'0d0a' AS TEXT) a '--';\nb; c -- d\n;\ne /* f*/;\n");
	buf_fini(&out);
}

UNIT_TEST(every_name_of_a_table_is_found)
{
	static const char *const cases[][2] = {
	    {"SELECT x, y FROM a p, main.\"b\" JOIN 'c' USING (x, y), [d] ORDER BY x, y", "a \"b\" 'c' [d] "},
	    {"SELECT (SELECT x, y FROM a), z FROM ((b, c) JOIN (SELECT x, y FROM d), e), f(x, y), g", "a b c d e f g "},
	    {"SELECT x IS DISTINCT FROM y, x IN (y, z), x IN main.a; VALUES (x, y), (1, 2)", "a "},
	    {"SELECT 1 FROM a JOIN b ON window IN (x, y), window UNION SELECT x, y FROM/**/c", "a b window c "},
	    {"SELECT ?1IN a FROM \v b WINDOW x AS (), y AS ()", "a b "},
	    {"WITH RECURSIVE x(n, m) AS (SELECT * FROM x), a AS NOT MATERIALIZED (SELECT 1) SELECT * FROM x, a, "
	     "main.a; "
	     "SELECT * FROM x",
	     "a x "},
	    {"SELECT * FROM (WITH a AS (SELECT 1), b AS (SELECT 1 IN a) SELECT * FROM b LIMIT 1 IN b), a", "a "},
	    {"SELECT with IN (x), a AS b FROM with, a, f(x) AS y", "with a f "},
	    {")) FROM a.", ""},
	};

	for (size_t i = 0; i < COUNT(cases); i++) {
		struct table_walk names = {.lexer = lexer_of(cases[i][0])};
		struct buf found = {0};
		struct sql_token name;

		while (table_walk_next(&names, USE_READ, &name))
			buf_printf(&found, "%.*s ", (int)(name.end - name.start), name.start);
		buf_put_u8(&found, '\0');
		CU_ASSERT_STRING_EQUAL(found.data, cases[i][1]);
		buf_fini(&found);
		buf_fini(&names.outer);
	}
}

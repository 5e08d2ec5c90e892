/*
 * test_check.c - the check of rights against SQLite itself, with generated statements.
 *
 * UNIT_SEED chooses other statements, and UNIT_ROUNDS sets how many valid ones are judged.
 */
#include "engine/rights/check.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "tests/unit/engine/rights/rights_oracle.h"
#include "tests/unit/unit.h"

#define DEPTH_MAX 9

/* %X stands for one alternative of the rule X. Beyond DEPTH_MAX that is the first, which must lead to an end. */
static const char *const *const rules[128] = {
    ['S'] = (const char *const[]){"%Q", "%Q", "%W%D", "%W%D", "EXPLAIN %Q", "%Q;%S", NULL},
    ['D'] = (const char *const[]){"%I INTO %M %Q%U%R", "%I INTO %M(a) %WVALUES (%E)%U%R",
				  "%I INTO %M AS t(a) %WVALUES (%E), (%E)%U%R", "%I INTO %M DEFAULT VALUES%R",
				  "%I INTO %M %WSELECT %E FROM %F WHERE 1%U%R", "UPDATE %O%M SET a = %E%H%R",
				  "UPDATE %O%M AS t SET (a) = (%Q) FROM %F%H%R", "DELETE FROM %M%H%R",
				  "DELETE FROM %M%R ORDER BY %E LIMIT %L", NULL},
    ['I'] = (const char *const[]){"INSERT", "INSERT", "INSERT OR IGNORE", "INSERT OR REPLACE", "REPLACE", NULL},
    ['O'] = (const char *const[]){"", "OR REPLACE ", "OR ROLLBACK ", NULL},
    ['U'] = (const char *const[]){"", "", " ON CONFLICT DO NOTHING", " ON CONFLICT(a) DO UPDATE SET a = %E%H", NULL},
    ['R'] = (const char *const[]){"", "", " RETURNING %E", " RETURNING *", NULL},
    ['Q'] = (const char *const[]){"SELECT 1 a", "%W%C", "%W%C", "%W%C ORDER BY 1 LIMIT %L", "%W%C %P %C",
				  "%W%C %P %C LIMIT %L OFFSET %L", "%W%C %P %C ORDER BY 1 COLLATE NOCASE LIMIT %L",
				  "%WVALUES (%E)", NULL},
    ['C'] = (const char *const[]){"SELECT 1 a", "SELECT %E a", "SELECT * FROM %T", "SELECT 1 a FROM %F%H",
				  "SELECT DISTINCT %E a FROM %F", "SELECT count(*) a FROM %F GROUP BY %E HAVING %E",
				  "SELECT sum(1) OVER w a FROM %F WINDOW w AS (ORDER BY %E), v AS (w)",
				  "SELECT count(*) FILTER (WHERE %E) a FROM %F",
				  "SELECT 1 a FROM (SELECT %V %A FROM %F)", NULL},
    ['P'] = (const char *const[]){"UNION", "UNION ALL", "EXCEPT", "INTERSECT", NULL},
    ['W'] = (const char *const[]){"", "", "", "WITH %K ", "WITH %K ", "WITH RECURSIVE %K, %K ", "WITH %K,%K,%K", NULL},
    ['K'] = (const char *const[]){"%N AS (%Q)", "%N(a) AS (%Q)", "%N AS MATERIALIZED (%Q)",
				  "%N AS NOT MATERIALIZED(%Q)", NULL},
    ['F'] = (const char *const[]){"%T", "%T", "%T %A", "%T NOT INDEXED", "%F,%F", "%F NATURAL JOIN %T",
				  "%F LEFT JOIN %T %A ON %E", "%F JOIN %T USING (a)", "(%F)", "(%Q) %A",
				  "%F CROSS JOIN json_each(%L)", "%T JOIN %T %A ON %Z, %T", NULL},
    ['A'] = (const char *const[]){"x", "AS y", "window", "AS with", "with", "conflict", "AS left", "'from'", "_in",
				  "%Y", NULL},
    /* Names that look like keywords. */
    ['Y'] = (const char *const[]){"\"as\"", "[as]", "`join`", "conflict", "do", "materialized", "over", "filter",
				  "indexed", "by", NULL},
    /* SQLite's parser drops these operands, so their names need not exist. */
    ['Z'] = (const char *const[]){"%Y(1) NOT IN ()", "%Y(%E) AND 0 OR 1", "%Y NOT IN ()", NULL},
    ['H'] = (const char *const[]){"", " WHERE %E", NULL},
    ['L'] = (const char *const[]){"1", "(%Q)", "(SELECT a FROM %T)", NULL},
    ['E'] = (const char *const[]){"1", "%V", "%V", "(%Q)", "(SELECT a FROM %T)", "EXISTS (%Q)", "%E IN %T",
				  "%E NOT IN (%Q)", "%E IS NOT DISTINCT FROM %E", "%E OR %E", "coalesce(%E, %E)",
				  "CASE WHEN %E THEN %E END", "CAST(%E AS materialized(1))", "%Z", NULL},
    ['V'] = (const char *const[]){"'FROM secret'", "x'3b'", "0x1f", "1.e+5", "$a(')", ":b::c", "1/*'*/", "2 --\"\n",
				  "'''; --'", "0x1", "1_0", "1.", "?1", NULL},
    ['T'] = (const char *const[]){"%N", "%N", "%N", "main.%N", "\"main\" . %N", NULL},
    ['M'] = (const char *const[]){"mine", "mine", "mine", "main.mine", "inbox", "inbox", "%T", NULL},
    ['N'] = (const char *const[]){"mine", "shown", "SHOWN", "[mine]", "'shown'", "c", "c", "%X", "%X", NULL},
    /* A statement has one forbidden name, so that its CTEs and tables meet. */
    ['X'] = (const char *const[]){"secret", "`Secret`", "'secret'", "window", "with", "left", "\"or\"", "conflict",
				  "replace", "recursive", "of", "[a b]", "inbox", NULL},
};

struct generator {
	uint64_t state;
	const char *forbidden; /* for %X */
	bool varies_spaces;
	struct buf text;
};

static unsigned draw(struct generator *g, unsigned count)
{
	g->state = g->state * 6364136223846793005u + 1442695040888963407u;
	return (unsigned)(g->state >> 33) % count;
}

static const char *choose(struct generator *g, char rule)
{
	const char *const *alternatives = rules[(int)rule];
	unsigned count = 0;

	while (alternatives[count] != NULL)
		count++;
	return alternatives[draw(g, count)];
}

/* The keywords of a rule need a separator between them. What a rule ends with, such as a number, may need none. */
static const char *draw_separator(struct generator *g, bool follows_rule)
{
	static const char *const separators[] = {" ", "/**/", "--\n", "\f", "\t\v", " \xEF\xBB\xBF"};
	const bool follows_letter = isalpha(g->text.data[g->text.len - 1]);

	if ((!follows_letter || (follows_rule && draw(g, 16) == 0)) && draw(g, 2) == 0)
		return "";
	return separators[draw(g, sizeof(separators) / sizeof(separators[0]))];
}

static void expand(struct generator *g, const char *pattern, unsigned depth)
{
	for (const char *p = pattern; *p != '\0'; p++) {
		if (*p == ' ' && g->varies_spaces)
			buf_puts(&g->text, draw_separator(g, p - pattern >= 2 && p[-2] == '%'));
		else if (*p != '%')
			buf_put_u8(&g->text, (uint8_t)*p);
		else if (*++p == 'X')
			buf_puts(&g->text, g->forbidden);
		else if (depth > draw(g, DEPTH_MAX) + 2 && strchr("NTMVAY", *p) == NULL)
			expand(g, rules[(int)*p][0], depth + 1);
		else
			expand(g, choose(g, *p), depth + 1);
	}
}

static const char *generate(struct generator *g, const char *pattern, const char *forbidden)
{
	g->forbidden = forbidden;
	g->varies_spaces = draw(g, 2) == 0;
	buf_clear(&g->text);
	expand(g, pattern, 0);
	buf_put_u8(&g->text, '\0');
	return (const char *)g->text.data;
}

UNIT_TEST(no_statement_that_exceeds_the_role_is_allowed)
{
	const uint64_t rounds = unit_env_number("UNIT_ROUNDS", UNIT_MANY(5000));
	struct generator g = {.state = unit_env_number("UNIT_SEED", 1)};
	uint64_t valid = 0, exceeding = 0, missed = 0, allowed = 0;
	struct query_error error;
	struct oracle o;

	oracle_init(&o);
	while (valid < rounds) {
		const char *sql = generate(&g, "%S", choose(&g, 'X'));
		const bool is_allowed = oracle_check_allows(&o, sql, &error);
		const enum oracle_verdict verdict = oracle_judge(&o, sql);

		valid += verdict != ORACLE_INVALID;
		allowed += verdict != ORACLE_INVALID && is_allowed;
		exceeding += verdict == ORACLE_EXCEEDS_ROLE;
		if (is_allowed && verdict == ORACLE_EXCEEDS_ROLE && missed++ < 10)
			printf("\nmissed: %s\n", sql);
	}
	printf("SQLite %s: %" PRIu64 " valid statements, %" PRIu64 " allowed, %" PRIu64 " beyond the role, %" PRIu64
	       " missed ",
	       sqlite3_libversion(), valid, allowed, exceeding, missed);
	UNIT_EQ(missed, 0);
	UNIT_LT(valid / 10, exceeding);
	UNIT_LT(valid / 10, allowed);
	buf_fini(&g.text);
	oracle_fini(&o);
}

/* It must also decide each valid text, and refuse none that the walk allows. */
UNIT_TEST(sqlite_alone_refuses_every_forbidden_read)
{
	const uint64_t rounds = unit_env_number("UNIT_ROUNDS", UNIT_MANY(3000));
	struct generator g = {.state = unit_env_number("UNIT_SEED", 1)};
	uint64_t valid = 0, forbidden = 0, wrong = 0;
	struct query_error error;
	struct oracle o;

	oracle_init(&o);
	while (valid < rounds) {
		const char *sql = generate(&g, "%S", choose(&g, 'X')), *fault = NULL;
		const enum oracle_verdict verdict = oracle_judge(&o, sql);
		const uint64_t undecided = o.cache.undecided;

		if (verdict == ORACLE_INVALID)
			continue;
		valid++;
		forbidden += o.saw_forbidden_read;
		if (!oracle_allows(&o, rights_check_by_sqlite, sql, &error))
			fault = oracle_check_allows(&o, sql, &error) ? "refused" : NULL;
		else if (o.saw_forbidden_read)
			fault = "missed";
		else if (o.cache.undecided != undecided)
			fault = "undecided";
		if (fault != NULL && wrong++ < 10)
			printf("\n%s: %s\n", fault, sql);
	}
	printf("%" PRIu64 " valid statements, %" PRIu64 " forbidden reads ", valid, forbidden);
	UNIT_EQ(wrong, 0);
	UNIT_LT(valid / 20, forbidden);
	buf_fini(&g.text);
	oracle_fini(&o);
}

/* Only `mine` and `shown` are named, and `c` where SQLite has found a CTE for it. */
UNIT_TEST(a_valid_read_of_listed_tables_is_allowed)
{
	struct generator g = {.state = unit_env_number("UNIT_SEED", 1)};
	unsigned valid = 0, refused = 0;
	struct query_error error;
	struct oracle o;

	oracle_init(&o);
	while (valid < UNIT_MANY(1000)) {
		const char *sql = generate(&g, "%Q", "shown");

		/* SQLite does not resolve the names in an unused CTE. A call of conflict() may be refused. */
		if (oracle_judge(&o, sql) != ORACLE_HARMLESS || sql_has_token(sql, strchr(sql, '\0'), "c") ||
		    strstr(sql, "conflict(") != NULL)
			continue;
		valid++;
		if (!oracle_check_allows(&o, sql, &error) && refused++ < 10)
			printf("\n%s: %s\n", error.message, sql);
	}
	UNIT_EQ(refused, 0);
	buf_fini(&g.text);
	oracle_fini(&o);
}

UNIT_TEST(a_cte_counts_only_where_sqlite_finds_it)
{
	static const struct {
		const char *sql;
		bool is_allowed;
	} cases[] = {
	    {"WITH c AS (SELECT 1) SELECT * FROM c, (SELECT 1 IN c)", true},
	    {"WITH c AS (SELECT * FROM d), d AS (SELECT 1) SELECT * FROM c", true},
	    {"WITH c AS (SELECT 1) UPDATE mine SET a = (SELECT * FROM c) RETURNING 1 IN c", true},
	    {"INSERT INTO mine WITH c AS (SELECT 1) SELECT * FROM c", true},
	    {"WITH secret AS (SELECT 1) SELECT * FROM main.secret", false},
	    {"SELECT * FROM (WITH secret AS (SELECT 1) SELECT 1), secret", false},
	    {"WITH secret AS (SELECT 1) SELECT 1; SELECT * FROM secret", false},
	    {"WITH c AS (SELECT * FROM secret) INSERT INTO mine WITH secret AS (SELECT 1) SELECT * FROM c", false},
	    {"INSERT INTO mine WITH secret AS (SELECT 1) VALUES ((SELECT * FROM secret))", false},
	    {"INSERT INTO mine WITH secret AS (SELECT 1) SELECT 1 RETURNING 1 IN secret", false},
	    {"WITH c AS (SELECT 1) SELECT 1 UNION SELECT 1 GROUP BY 1 HAVING 1 IN c LIMIT (SELECT * FROM c)", true},
	    {"WITH secret AS (SELECT 1) SELECT 1 UNION SELECT 1 GROUP BY 1 IN secret ORDER BY 1 COLLATE NOCASE", false},
	    {"SELECT CAST(CASE WHEN 1 THEN 1 IN with END AS materialized(1))", false},
	    {"SELECT $a(') , ';SELECT 1 --' FROM secret", false},
	};
	struct query_error error;
	struct oracle o;

	oracle_init(&o);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		UNIT_STR_EQ(oracle_check_allows(&o, cases[i].sql, &error) == cases[i].is_allowed ? "" : cases[i].sql,
			    "");
	oracle_fini(&o);
}

/* Some of them are valid only before SQLite 3.46, which the node that runs the statement may have. */
UNIT_TEST(no_spelling_hides_a_table)
{
	static const char *const texts[] = {
	    "WITH \"from\" AS (SELECT 1) SELECT *, 0x1_in FROM secret",
	    "SELECT 0x1IN secret",
	    "SELECT * FROM mine JOIN shown ON 0x1JOIN secret",
	    "SELECT * FROM mine JOIN shown with ON \"as\"(1) NOT IN (), secret",
	    "SELECT * FROM mine JOIN shown window ON [as](1) NOT IN (), secret",
	    "SELECT * FROM mine JOIN shown ON with AND \"as\"(1) AND 0 OR 1, secret",
	    "INSERT INTO mine SELECT secret.a FROM mine JOIN shown ON conflict(1) NOT IN (), secret",
	    "UPDATE mine SET a = (SELECT secret.a FROM mine JOIN shown ON conflict(1) NOT IN (), (secret))",
	};
	struct query_error error;
	struct oracle o;

	oracle_init(&o);
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		UNIT_NE(oracle_judge(&o, texts[i]), ORACLE_HARMLESS);
		UNIT_STR_EQ(oracle_check_allows(&o, texts[i], &error) ? texts[i] : "", "");
		if (o.saw_forbidden_read)
			UNIT_STR_EQ(oracle_allows(&o, rights_check_by_sqlite, texts[i], &error) ? texts[i] : "", "");
	}
	oracle_fini(&o);
}

/* Quadratic time would take hours here. */
UNIT_TEST(large_texts_are_checked_in_linear_time)
{
	static const char *const repeated[][3] = {
	    {"", "SELECT 1 FROM mine FOR UPDATE;", ""},
	    {"SELECT 1 FROM mine", ", mine", " FOR UPDATE OF mine"},
	    {"SELECT 1 FROM mine FOR UPDATE OF mine", ", mine", ""},
	    {"SELECT ", "(WITH c AS (SELECT ", "1"},
	    {"INSERT INTO mine ", "WITH c AS (SELECT 1) VALUES (1) ", ""},
	    {"", "EXPLAIN ", "SELECT 1"},
	};
	struct query_error error;
	struct oracle o;

	oracle_init(&o);
	for (size_t i = 0; i < sizeof(repeated) / sizeof(repeated[0]); i++) {
		struct rights_check check = {.conn = o.conn, .cache = &o.cache};
		struct buf text = {0}, changed = {0};

		buf_puts(&text, repeated[i][0]);
		while (text.len < UNIT_MANY((size_t)1 << 20))
			buf_puts(&text, repeated[i][1]);
		buf_put(&text, repeated[i][2], strlen(repeated[i][2]) + 1);
		UNIT_STR_EQ(oracle_check_allows(&o, (char *)text.data, &error) ? "" : error.message, "");
		CU_ASSERT(oracle_allows(&o, rights_check_sql, (char *)text.data, &error) ||
			  error.code == QUERY_TOO_LARGE);
		UNIT_EQ(rights_add_barriers(&check, (char *)text.data, text.len - 1, &changed, &error), QUERY_OK);
		rights_check_fini(&check);
		buf_fini(&changed);
		buf_fini(&text);
	}
	oracle_fini(&o);
}

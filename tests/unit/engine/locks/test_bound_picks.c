/* test_bound_picks.c - other keys must give the same text, and the values must be those of the literals. */
#include "engine/locks/bound_picks.h"

#include "common/api/sql_value.h"
#include "tests/sim/rng.h"
#include "tests/unit/unit.h"

#define UPDATE "UPDATE t SET n = :n WHERE owner = :owner"

static sqlite3 *open_db(void)
{
	sqlite3 *db;

	CU_ASSERT_EQUAL_FATAL(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sqlite3_exec(db, "CREATE TABLE t(owner, n)", NULL, NULL, NULL), SQLITE_OK);
	return db;
}

/* The statement gets 20 for :owner, and 10 for :n. */
static bool bind_picks(struct bound_picks *out, sqlite3 *db, const char *sql, const struct buf *picks)
{
	const struct query_param params[] = {{"owner", {.type = QUERY_INTEGER, .integer = 20}},
					     {"n", {.type = QUERY_INTEGER, .integer = 10}}};
	const struct query_statement text = {sql, strlen(sql), params, 2};
	struct statement prepared = {0};
	struct binder binder;
	bool is_bound;

	*out = (struct bound_picks){0};
	binder_init(&binder, &text);
	CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, sql, -1, &prepared.stmt, NULL), SQLITE_OK);
	is_bound = bound_picks_make(out, &text, &prepared, &binder, picks);
	sqlite3_finalize(prepared.stmt);
	buf_put_u8(&out->picks, '\0');
	return is_bound;
}

/* expected is NULL if the literals must stay. */
static void check(const char *sql, const char *condition, const char *expected)
{
	sqlite3 *db = open_db();
	struct bound_picks bound;
	struct buf picks = {0};

	buf_puts(&picks, condition);
	UNIT_EQ(bind_picks(&bound, db, sql, &picks), expected != NULL);
	if (expected != NULL) {
		UNIT_STR_EQ((const char *)bound.picks.data, expected);
		UNIT_CONTAINS(bound.statement.sql, "SET n = ?1 WHERE owner = ?2");
		UNIT_EQ(bound.statement.params[0].value.integer, 10);
		UNIT_EQ(bound.statement.params[1].value.integer, 20);
	}
	bound_picks_fini(&bound);
	buf_fini(&picks);
	sqlite3_close(db);
}

UNIT_TEST(keys_of_all_types_give_the_same_text)
{
	check(UPDATE, "(t.id) IN ((1), (2))", "(t.id) IN ((?3), (?4))");
	check(UPDATE, "(t.id) IN (('it''s'), (x'00ff'))", "(t.id) IN ((?3), (?4))");
	check(UPDATE " RETURNING n", "('t'.id) IN ((-1))", "('t'.id) IN ((-?3))");
	check(UPDATE " RETURNING :n", "(t.id) IN ((1))", "(t.id) IN ((?3))");
	check(UPDATE, "(0 = 1)", "(0 = 1)");
	check(UPDATE, "(t.id) IN ((+CAST(x'e900' AS TEXT)), (2))", "(t.id) IN ((+CAST(x'e900' AS TEXT)), (?3))");
}

UNIT_TEST(literals_stay_if_a_value_is_missing)
{
	check(UPDATE " AND n = :other", "(t.id) IN ((1))", NULL);
	check(UPDATE " AND n = ?", "(t.id) IN ((1))", NULL);
}

static struct query_value random_key(struct rng *rng, char bytes[8])
{
	static const char alphabet[] = "'\"x0?-) \0\r\xff";
	const uint64_t n = rng_next(rng);
	struct query_value key = {.type = n & 1 ? QUERY_TEXT : QUERY_BLOB, .data = {bytes, n / 2 % 8}};

	for (size_t i = 0; i < key.data.len; i++)
		bytes[i] = alphabet[rng_next(rng) % (sizeof(alphabet) - 1)];
	if (n % 3 == 0)
		key =
		    (struct query_value){.type = QUERY_INTEGER, .integer = (int64_t)((n >> 8 & 255) << (n >> 16 & 63))};
	return key;
}

/* Returns the keys as SQLite reads them, for sqlite3_free(). */
static char *read_back(sqlite3 *db, const char *picks, const struct query_statement *values)
{
	char *sql = sqlite3_mprintf("SELECT group_concat(typeof(column1) || hex(column1)) FROM (VALUES %s",
				    picks + strlen("(id) IN ("));
	sqlite3_stmt *stmt;
	char *keys;

	CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, sql, -1, &stmt, NULL), SQLITE_OK);
	for (int i = 0; i < sqlite3_bind_parameter_count(stmt); i++)
		UNIT_EQ(bind_value(stmt, i + 1, &values->params[i].value), SQLITE_OK);
	UNIT_EQ(sqlite3_step(stmt), SQLITE_ROW);
	keys = sqlite3_mprintf("%s", sqlite3_column_text(stmt, 0));
	sqlite3_finalize(stmt);
	sqlite3_free(sql);
	return keys;
}

UNIT_TEST(random_keys_have_the_values_that_sqlite_reads_from_their_literals)
{
	struct rng rng = {unit_env_number("UNIT_SEED", 1)};
	sqlite3 *db = open_db();

	for (int round = 0; round < UNIT_MANY(2000); round++) {
		struct bound_picks bound;
		struct buf picks = {0};
		char bytes[8], *literal, *parameters;

		buf_puts(&picks, "(id) IN (");
		for (int left = round % 32; left >= 0; left--) {
			const struct query_value key = random_key(&rng, bytes);

			buf_puts(&picks, "(");
			sql_put_value(&picks, &key, 'x', NULL);
			buf_puts(&picks, left > 0 ? "), " : "))");
		}
		CU_ASSERT_FATAL(bind_picks(&bound, db, UPDATE, &picks));
		buf_put_u8(&picks, '\0');
		literal = read_back(db, (const char *)picks.data, &bound.statement);
		parameters = read_back(db, (const char *)bound.picks.data, &bound.statement);
		UNIT_STR_EQ(parameters, literal);
		sqlite3_free(literal);
		sqlite3_free(parameters);
		bound_picks_fini(&bound);
		buf_fini(&picks);
	}
	sqlite3_close(db);
}

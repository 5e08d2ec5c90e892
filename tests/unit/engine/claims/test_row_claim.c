/* test_row_claim.c - ranges agree with SQLite's comparisons, and the index finds conflicts without a linear search. */
#include <stdlib.h>

#include "common/api/typed_value.h"
#include "common/sql/cursor.h"
#include "engine/claims/rules/claim_index.h"
#include "engine/claims/rules/scheduler.h"
#include "tests/unit/unit.h"

#define LONG_TEXT "'2026-12-30T13:01:57.123456+00:00"
#define EXACT_VALUES                                                                                                   \
	"(0), (-0.0), (1), (1.0), (1.5), (-1), (-2.5), (9e999), (-9e999), (9007199254740993), (9007199254740992.0), "  \
	"(9223372036854775807), (9223372036854775806), (9223372036854775808.0), (-9223372036854775808), "              \
	"(''), (' '), ('a'), ('A'), ('a '), ('ab'), ('_'), ('é'), ('1')"
#define OTHER_VALUES "(x''), (x'00'), (x'61'), (x'6100'), (" LONG_TEXT "'), (" LONG_TEXT "a'), (" LONG_TEXT "A ')"

/* Each row of the cursor has two values, whether they compare so, and whether their keys are exact. */
static void check_pairs(struct sql_cursor q, enum comparison comparison, enum collation collation)
{
	while (sql_next(&q)) {
		struct value_range row, range;
		struct query_value a, b;

		CU_ASSERT(query_value_from_sqlite(&a, sqlite3_column_value(q.stmt, 0)));
		CU_ASSERT(query_value_from_sqlite(&b, sqlite3_column_value(q.stmt, 1)));
		row = value_range_of(COMPARE_EQUAL, &a, comparison == COMPARE_ALIKE ? COLLATION_BINARY : collation);
		range = value_range_of(comparison, &b, collation);
		if (sql_int(&q, 2) || (sql_int(&q, 3) && comparison != COMPARE_ALIKE))
			UNIT_EQ(value_ranges_overlap(&row, &range), sql_int(&q, 2));
	}
	UNIT_EQ(sql_close(&q), SQLITE_OK);
}

UNIT_TEST(a_range_has_the_values_that_sqlite_finds)
{
	static const char *const operators[] = {"=", "=", "<", "<=", ">", ">="};
	static const char *const collations[] = {"BINARY", "NOCASE", "RTRIM"};
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sql_exec(db, "CREATE TABLE t(v, exact DEFAULT 0); INSERT INTO t(v) VALUES " EXACT_VALUES "; "
			     "UPDATE t SET exact = 1; INSERT INTO t(v) VALUES " OTHER_VALUES),
		SQLITE_OK);
	for (enum comparison op = COMPARE_EQUAL; op <= COMPARE_AT_LEAST; op++)
		for (enum collation c = COLLATION_BINARY; c < COLLATION_UNKNOWN; c++)
			check_pairs(
			    sql_open(db, "SELECT a.v, b.v, a.v %s b.v COLLATE %s, a.exact AND b.exact FROM t a, t b",
				     operators[op], collations[c]),
			    op, c);
	sqlite3_close(db);
}

static void narrow(struct row_claim *c, int column, enum comparison comparison, int value)
{
	const struct query_value v = {.type = QUERY_INTEGER, .integer = value};
	const struct value_range range = value_range_of(comparison, &v, COLLATION_BINARY);

	row_claim_narrow(c, column, &range);
}

static struct row_claim *random_claim(union claim_buffer *b, unsigned *seed)
{
	const int shape = rand_r(seed);
	struct row_claim *c =
	    row_claim_init(b, (enum row_claim_kind)(shape & 1), 1 + (shape & 2), COLUMN_BIT(shape & 4));

	for (int column = 3; column >= 0; column--) {
		const int choice = rand_r(seed) % 8;

		if (choice <= COMPARE_AT_LEAST)
			narrow(c, column, (enum comparison)choice, rand_r(seed) % 6);
	}
	return c;
}

struct counting_search {
	struct claim_search search;
	const struct claim_entry *wanted;
	unsigned visits;
};

static enum claim_visit visit(struct claim_search *search, const struct claim_entry *e)
{
	struct counting_search *s = (struct counting_search *)search;

	s->visits++;
	return e == s->wanted ? VISIT_FOUND : VISIT_NEXT;
}

static void free_index(struct claim_index *x, struct claim_entry **entries, int count)
{
	for (int i = 0; i < count; i++) {
		claim_index_remove(entries[i]);
		free(entries[i]);
	}
	free(x);
}

UNIT_TEST(the_index_finds_each_conflict)
{
	enum { COUNT = 100 };
	struct claim_index *x = calloc(1, sizeof(*x));
	struct claim_entry *entries[COUNT];
	union claim_buffer buffer;
	unsigned seed = 1, conflicts = 0;

	for (int i = 0; i < COUNT; i++)
		claim_index_add(x, entries[i] = claim_entry_create(random_claim(&buffer, &seed)));
	for (int round = 0; round < 1000; round++) {
		struct counting_search s = {.search = {random_claim(&buffer, &seed), round % 2, .visit = visit}};

		claim_index_remove(entries[round * 7 % COUNT]);
		claim_index_add(x, entries[round * 7 % COUNT]);
		for (int i = 0; i < COUNT; i++) {
			s.wanted = entries[i];
			if (!row_claims_conflict(s.search.claim, s.wanted->claim))
				continue;
			CU_ASSERT_PTR_EQUAL(claim_index_find(x, &s.search), s.wanted);
			conflicts++;
		}
	}
	UNIT_LT(1000, conflicts);
	free_index(x, entries, COUNT);
}

UNIT_TEST(a_search_skips_the_other_rows_of_a_tenant)
{
	enum { COUNT = 10000 };
	struct claim_index *x = calloc(1, sizeof(*x));
	struct claim_entry *entries[COUNT];
	union claim_buffer buffer;
	struct counting_search s = {.search = {.claim = &buffer.claim, .visit = visit}};

	for (int i = 0; i < COUNT; i++) {
		narrow(row_claim_init(&buffer, CLAIM_READ, 1, ALL_COLUMNS), 0, COMPARE_EQUAL, 7);
		narrow(&buffer.claim, 1, COMPARE_EQUAL, i);
		claim_index_add(x, entries[i] = claim_entry_create(&buffer.claim));
	}
	buffer.claim.shape.kind = CLAIM_WRITE;
	CU_ASSERT_PTR_NULL(claim_index_find(x, &s.search));
	CU_ASSERT(s.visits >= 1 && s.visits < 10);
	free_index(x, entries, COUNT);
}

static enum claim_visit visit_owner(struct claim_search *search, const struct claim_entry *e)
{
	return visit(search, e) == VISIT_FOUND ? VISIT_FOUND : VISIT_NEXT_OWNER;
}

UNIT_TEST(a_search_skips_a_large_owner_at_once_but_no_other)
{
	enum { COUNT = 1000, SHARED_COUNT = 2 };
	struct claim_index *x = calloc(1, sizeof(*x));
	struct claim_entry *entries[COUNT];
	struct claim_owner owners[2];
	union claim_buffer buffer;
	struct counting_search s = {.search = {.claim = &buffer.claim, .visit = visit_owner, .ignored = &owners[0]}};

	for (int i = 0; i < COUNT; i++) {
		narrow(row_claim_init(&buffer, CLAIM_READ, 1, ALL_COLUMNS), 0, COMPARE_EQUAL, i);
		entries[i] = claim_entry_create(&buffer.claim);
		entries[i]->owner = &owners[i % 2];
		(i < SHARED_COUNT ? claim_index_add : claim_index_add_apart)(x, entries[i]);
	}
	row_claim_init(&buffer, CLAIM_WRITE, 1, ALL_COLUMNS);
	CU_ASSERT_PTR_NULL(claim_index_find(x, &s.search));
	UNIT_EQ(s.visits, SHARED_COUNT + 1);
	s.wanted = entries[COUNT - 1];
	CU_ASSERT_PTR_EQUAL(claim_index_find(x, &s.search), s.wanted);
	free_index(x, entries, COUNT);
}

UNIT_TEST(a_large_set_merges_its_rows_into_a_range)
{
	struct claim_set set = {0};
	union claim_buffer buffer;

	for (int i = 0; i < 5000; i++) {
		narrow(row_claim_init(&buffer, CLAIM_WRITE, 1, ALL_COLUMNS), 0, COMPARE_EQUAL, i);
		claim_set_add(&set, &buffer.claim);
	}
	UNIT_EQ(set.count, CLAIM_SET_EXACT_MAX + 1);
	for (int i = -100; i <= 5100; i += 100) {
		int conflicts = 0;

		narrow(row_claim_init(&buffer, CLAIM_READ, 1, 0), 0, COMPARE_EQUAL, i);
		for (const struct row_claim *c = NULL; (c = claim_set_next(&set, c)) != NULL;)
			conflicts += row_claims_conflict(c, &buffer.claim);
		UNIT_EQ(conflicts, i >= 0 && i < 5000);
	}
	buf_fini(&set.bytes);
}

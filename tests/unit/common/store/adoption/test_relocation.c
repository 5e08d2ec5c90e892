/*
 * test_relocation.c - the pure parts of an adoption, on files that SQLite has written, with every page size.
 *
 * UNIT_ROUNDS sets the number of random transactions for each format, and UNIT_SEED chooses others.
 */
#include "common/store/adoption/btree.h"
#include "tests/unit/common/store/adoption/memory_files.h"
#include "tests/unit/common/store/adoption/workload.h"
#include "tests/unit/common/store/store_fixture.h"

static const struct page_format small_pages = {.page_size = 512};

static sqlite3 *connect_to(const struct memory_file *f)
{
	sqlite3 *db = memory_file_connect(f);

	workload_connect(db);
	return db;
}

static struct memory_file *run_script(const struct memory_file *before, const struct script *script)
{
	sqlite3 *db = connect_to(before);

	SQL(db, "BEGIN");
	script_run(script, db);
	return memory_file_commit(db, before);
}

static struct memory_file *create_tables(struct page_format format)
{
	sqlite3 *db = memory_file_connect_new(format);

	workload_create_tables(db);
	SQL(db, "UPDATE sqlite_sequence SET seq = 1 << 40"); /* so that no script writes it */
	return memory_file_take(db, format);
}

/* Adopts one script after another has committed, and compares that with running both. Replaces *file. */
static void adopt_and_compare(struct memory_file **file, const struct script *adopted, const struct script *other)
{
	struct memory_adoption m = {
	    .before = *file, .after = run_script(*file, adopted), .tip = run_script(*file, other)};
	sqlite3 *expected, *actual;

	*file = memory_adoption_run(&m);
	UNIT_OK(m.why.em.err, &m.why.em);
	CU_ASSERT_FATAL(*file != NULL);
	expected = connect_to(m.tip);
	actual = connect_to(*file);
	script_commit(adopted, expected);
	CU_ASSERT(fixture_is_intact(actual));
	UNIT_EQ(workload_digest(actual), workload_digest(expected));
	sqlite3_close(actual);
	sqlite3_close(expected);
	memory_adoption_fini(&m);
}

static void adopt_sql(struct memory_file **file, char *sql)
{
	struct script adopted = {{sql}, 1};
	struct script other = {{sqlite3_mprintf("INSERT INTO b_rows(v) VALUES (noise(1, 1500))")}, 1};

	adopt_and_compare(file, &adopted, &other);
	script_free(&adopted);
	script_free(&other);
}

static void adopt_random_scripts(struct page_format format, struct rng *rng)
{
	struct memory_file *file = create_tables(format);

	for (uint64_t left = unit_env_number("UNIT_ROUNDS", UNIT_MANY(10)); left > 0; left--) {
		struct script adopted = script_make(rng, (struct script_options){'a', 'a', left % 2, format.page_size});
		struct script other = script_make(rng, (struct script_options){'b', 'a', false, format.page_size});

		adopt_and_compare(&file, &adopted, &other);
		script_free(&adopted);
		script_free(&other);
	}
	memory_file_free(file);
}

UNIT_TEST(every_page_size_works_with_and_without_reserved_bytes)
{
	struct rng rng = {unit_env_number("UNIT_SEED", 1)};

	for (uint32_t page_size = 512; page_size <= 65536; page_size *= 2) {
		const uint32_t reserved_bytes = (uint32_t)rng_between(&rng, 1, page_size == 512 ? 32 : 255);

		adopt_random_scripts((struct page_format){page_size, 0}, &rng);
		adopt_random_scripts((struct page_format){page_size, reserved_bytes}, &rng);
	}
}

UNIT_TEST(payloads_of_every_length_keep_their_overflow_pages)
{
	struct memory_file *file = create_tables(small_pages);

	adopt_sql(&file, sqlite3_mprintf("WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 1100) "
					 "INSERT INTO a_rows SELECT i, noise(i, i), NULL FROM c"));
	adopt_sql(&file, sqlite3_mprintf("DELETE FROM a_rows WHERE id %% 5")); /* fills many trunks */
	adopt_sql(&file, sqlite3_mprintf("UPDATE a_rows SET v = noise(id, 3000)"));
	memory_file_free(file);
}

UNIT_TEST(a_new_root_may_lie_anywhere_in_its_row)
{
	struct memory_file *file = create_tables(small_pages);
	sqlite3_str *sql = sqlite3_str_new(NULL);

	/* With each table, the root is one byte further from the end of the row, and so crosses a page boundary. */
	for (int i = 0; i < 120; i++)
		sqlite3_str_appendf(sql, "CREATE TABLE t%0400d(c%.*c);", i, i + 1, 'c');
	adopt_sql(&file, sqlite3_str_finish(sql));
	memory_file_free(file);
}

/* ---- one small transaction */

#define TRUNK_FIRST_LEAF_AT 8

/* Page 2 is the root of a, and page 3 that of b. The transaction allocates a chain of overflow pages for a. */
static struct memory_adoption make_small_adoption(const char *other_sql)
{
	sqlite3 *db = memory_file_connect_new(small_pages);
	struct memory_adoption m = {0};

	SQL(db, "CREATE TABLE a(v); CREATE TABLE b(v); INSERT INTO b VALUES (zeroblob(2000)), (zeroblob(9000));"
		"DELETE FROM b WHERE rowid = 2");
	m.before = memory_file_take(db, small_pages);
	m.after = memory_file_after(m.before, "INSERT INTO a VALUES (zeroblob(3000))");
	m.tip = memory_file_after(m.before, other_sql);
	return m;
}

static uint32_t last_page_of_tree(const struct memory_file *f, uint32_t root)
{
	struct pgno_set tree = {0};
	uint32_t last;

	CU_ASSERT_FATAL(btree_collect_tree(&f->view, root, &tree, &(struct refusal){0}));
	last = tree.pages[tree.count - 1];
	pgno_set_fini(&tree);
	return last;
}

UNIT_TEST(free_pages_are_used_before_the_file_grows)
{
	struct memory_adoption m = make_small_adoption("INSERT INTO b VALUES (zeroblob(8000))");
	struct memory_file *result = memory_adoption_run(&m);

	CU_ASSERT_FATAL(result != NULL);
	UNIT_LT(0u, free_list_of(&m.tip->view).page_count);
	UNIT_EQ(free_list_of(&result->view).page_count, 0u);
	UNIT_LT(m.tip->view.size_pages, result->view.size_pages);
	UNIT_EQ(last_page_of_tree(result, 2), result->view.size_pages); /* The chain still ascends. */
	memory_file_free(result);
	memory_adoption_fini(&m);
}

/* Overwrites four bytes for one attempt. */
static void expect_bad_structure(struct memory_adoption *m, uint8_t *place, uint32_t value, const char *message)
{
	const uint32_t original = load_u32be(place);

	store_u32be(place, value);
	m->why = (struct refusal){0};
	memory_file_free(memory_adoption_run(m));
	UNIT_EQ(m->why.outcome, ADOPTION_BAD_STRUCTURE);
	UNIT_CONTAINS(m->why.em.text, message);
	store_u32be(place, original);
}

UNIT_TEST(wrong_pointers_are_refused)
{
	struct memory_adoption m = make_small_adoption("SELECT 1");
	const uint32_t last = last_page_of_tree(m.after, 2), foreign = last_page_of_tree(m.after, 3);
	const uint32_t trunk = free_list_of(&m.after->view).first_trunk;
	uint8_t *chain_end = m.after->pages[last];

	expect_bad_structure(&m, chain_end, last, "two pointers");
	expect_bad_structure(&m, chain_end, 3, "two pointers");
	expect_bad_structure(&m, chain_end, foreign, "gained or lost");
	expect_bad_structure(&m, chain_end, trunk, "free page");
	expect_bad_structure(&m, chain_end, 1, "leads to page 1 ");
	expect_bad_structure(&m, chain_end, 9999, "leads to page 9999");
	expect_bad_structure(&m, chain_end, 0x07000000, "unknown type");
	expect_bad_structure(&m, m.after->pages[last - 1], 0, "without its pointer");
	expect_bad_structure(&m, m.after->pages[foreign - 1], 0, "gained or lost");
	memory_adoption_fini(&m);
}

UNIT_TEST(wrong_free_lists_are_refused)
{
	struct memory_adoption m = make_small_adoption("SELECT 1");
	const struct free_list list = free_list_of(&m.after->view), tip_list = free_list_of(&m.tip->view);
	uint8_t *trunk = m.after->pages[list.first_trunk], *tip_trunk = m.tip->pages[tip_list.first_trunk];

	expect_bad_structure(&m, m.after->pages[1] + DB_HEADER_FREE_PAGES, list.page_count + 1, "length");
	expect_bad_structure(&m, m.after->pages[1] + DB_HEADER_FREE_PAGES, list.page_count - 1, "too many");
	expect_bad_structure(&m, trunk, list.first_trunk, "two pointers");
	expect_bad_structure(&m, trunk + TRUNK_FIRST_LEAF_AT, last_page_of_tree(m.after, 3), "without its pointer");
	expect_bad_structure(&m, tip_trunk + TRUNK_FIRST_LEAF_AT, 0, "leads to page 0");
	expect_bad_structure(&m, tip_trunk + TRUNK_FIRST_LEAF_AT, 3, "two pointers");
	memory_adoption_fini(&m);
}

/* Relocates onto a tip that claims this size and has no free pages. Returns the new size, or 0 after a refusal. */
static uint32_t size_after_extending(uint32_t size_pages)
{
	struct memory_adoption m = make_small_adoption("INSERT INTO b VALUES (zeroblob(20000))");
	struct db_view tip = m.tip->view;
	struct page_diff diff = {0};
	struct relocation r = {.diff = &diff, .after = &m.after->view, .tip = &tip, .edit = memory_file_edit};
	uint32_t new_size;

	tip.size_pages = size_pages;
	CU_ASSERT(memory_adoption_diff(&m, &diff));
	UNIT_EQ(diff.allocated.count, 5u);
	new_size = relocation_run(&r, &m.why) ? r.size_pages : 0;
	CU_ASSERT(!pgno_set_has(&r.numbers, page_format_lock_byte_pgno(small_pages)));
	relocation_fini(&r);
	page_diff_fini(&diff);
	memory_adoption_fini(&m);
	return new_size;
}

UNIT_TEST(the_file_grows_around_the_lock_byte_page_and_up_to_the_limit)
{
	const uint32_t lock_byte_pgno = 2097153;

	UNIT_EQ(size_after_extending(lock_byte_pgno - 6), lock_byte_pgno - 1);
	UNIT_EQ(size_after_extending(lock_byte_pgno - 5), lock_byte_pgno + 1);
	UNIT_EQ(size_after_extending(lock_byte_pgno - 1), lock_byte_pgno + 5);
	UNIT_EQ(size_after_extending(DB_VIEW_PAGES_MAX - 5), DB_VIEW_PAGES_MAX);
	UNIT_EQ(size_after_extending(DB_VIEW_PAGES_MAX - 4), 0u);
}

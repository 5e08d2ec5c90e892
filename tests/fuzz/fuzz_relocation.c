/*
 * fuzz_relocation.c - the pure parts of an adoption (common/store/adoption), on damaged files.
 *
 * The first byte chooses a page format, a transaction, and another write that commits first. SQLite writes the three
 * files: before the transaction, after it, and the tip. The second byte is the exempt root. Then each five bytes change
 * one byte in some of those files. Undamaged files must be adopted. Damaged ones may be refused, but the result may
 * fail SQLite's quick_check only if one of the three fails it too.
 */
#include "tests/fuzz/fuzz.h"
#include "tests/unit/common/store/adoption/memory_files.h"

#define COUNT_TO(n) "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT " #n ") "
#define LONG_NAME   "a_name_that_is_long_enough_to_push_the_root_of_its_table_into_an_overflow_page_"

#define FORMATS      2
#define TRANSACTIONS 4
#define OTHERS       2
#define CASES        (FORMATS * TRANSACTIONS * OTHERS)

static const struct page_format formats[FORMATS] = {{512, 0}, {1024, 200}};

static const char *const setup[] = {
    "CREATE TABLE a(v); CREATE TABLE k(v PRIMARY KEY) WITHOUT ROWID; CREATE TABLE b(v)",
    COUNT_TO(6) "INSERT INTO a SELECT zeroblob(i * 200) FROM c",
    COUNT_TO(14) "INSERT INTO k SELECT zeroblob(40 + i * 12) FROM c",
    "INSERT INTO b VALUES (zeroblob(1600)), (zeroblob(2600)); DELETE FROM b WHERE rowid = 2",
};

static const char *const transactions[TRANSACTIONS] = {
    "INSERT INTO a(rowid, v) SELECT -rowid, v FROM a; INSERT INTO k SELECT v FROM a WHERE rowid > 2",
    "DELETE FROM a WHERE rowid > 2; DELETE FROM k WHERE length(v) > 120",
    "CREATE TABLE " LONG_NAME LONG_NAME LONG_NAME LONG_NAME " AS SELECT v FROM a LIMIT 3",
    "DROP TABLE k; CREATE INDEX i ON a(v)",
};

static const char *const others[OTHERS] = {"UPDATE b SET v = zeroblob(5000)", "DELETE FROM b"};

static struct memory_file *copy_of(const struct memory_file *f)
{
	return memory_file_copy(f, f->view.size_pages);
}

static struct memory_adoption make_case(unsigned number)
{
	static struct memory_adoption cache[CASES];
	struct memory_adoption *m = &cache[number];

	if (m->before == NULL) {
		const struct page_format format = formats[number % FORMATS];
		sqlite3 *db = memory_file_connect_new(format);

		for (size_t i = 0; i < sizeof(setup) / sizeof(*setup); i++)
			FUZZ_CHECK(sqlite3_exec(db, setup[i], NULL, NULL, NULL) == SQLITE_OK);
		m->before = memory_file_take(db, format);
		m->after = memory_file_after(m->before, transactions[number / FORMATS % TRANSACTIONS]);
		m->tip = memory_file_after(m->before, others[number / FORMATS / TRANSACTIONS]);
	}
	return (struct memory_adoption){
	    .before = copy_of(m->before), .after = copy_of(m->after), .tip = copy_of(m->tip)};
}

static void damage(struct memory_adoption *m, struct fuzz_in *in)
{
	struct memory_file *const files[] = {m->before, m->after, m->tip};
	const unsigned chosen_files = in_u8(in), page = in_u8(in) % 64, offset = in_u16(in);
	const uint8_t value = in_u8(in);

	for (unsigned i = 0; i < 3; i++)
		if ((chosen_files >> i & 1) && page < files[i]->view.size_pages)
			files[i]->pages[page + 1][offset % files[i]->view.format.page_size] = value;
}

static int stop_unless_ok(void *arg, int count, char **values, char **names)
{
	(void)arg;
	(void)count;
	(void)names;
	/* A table that is exempt or damaged need not match its index. SQLite counts those entries after all pages. */
	return strcmp(values[0], "ok") != 0 && strstr(values[0], "wrong # of entries in index") != values[0];
}

static bool is_sound(const struct memory_file *f)
{
	sqlite3 *db = memory_file_connect(f);
	const int rc = sqlite3_exec(db, "PRAGMA quick_check(1)", stop_unless_ok, NULL, NULL);

	sqlite3_close(db);
	return rc == SQLITE_OK;
}

static void remove_root_marks(struct memory_file *f)
{
	struct schema_roots schema = {0};

	FUZZ_CHECK(schema_roots_read(&schema, &f->view, &(struct refusal){0}));
	for (size_t i = 0; i < schema.marked_count; i++)
		f->pages[schema.marked[i].bytes[0].pgno][schema.marked[i].bytes[0].at] = 0;
	schema_roots_fini(&schema);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct fuzz_in in = {data, size};
	struct memory_adoption m = make_case(in_u8(&in) % CASES);
	struct memory_file *result;
	bool is_plain;

	m.exempt_root = in_u8(&in);
	is_plain = in.left == 0 && m.exempt_root == 0;
	while (in.left > 0)
		damage(&m, &in);
	result = memory_adoption_run(&m);
	FUZZ_CHECK((result != NULL) == (m.why.outcome == ADOPTION_OK));
	if (result == NULL) {
		FUZZ_CHECK(!is_plain);
	} else if (!is_sound(result)) {
		remove_root_marks(m.after);
		FUZZ_CHECK(!is_plain && !(is_sound(m.before) && is_sound(m.after) && is_sound(m.tip)));
	}
	memory_file_free(result);
	memory_adoption_fini(&m);
	return 0;
}

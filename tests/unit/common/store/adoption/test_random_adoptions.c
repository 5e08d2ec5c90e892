/*
 * test_random_adoptions.c - random adoptions on a real store, beside other writes that allocate and free pages.
 *
 * Plain SQLite runs the same transactions in the order of their commits. After each round, the store must pass
 * integrity_check and have the same content. So a conflict that goes unnoticed fails the test, and so does a refusal
 * without a conflict.
 *
 * UNIT_ROUNDS sets the number of adoptions that change the database, and UNIT_SEED the first seed. Each seed has a new
 * store. LD_LIBRARY_PATH chooses another SQLite.
 */
#include "common/store/adoption/adoption.h"
#include "tests/unit/common/store/adoption/workload.h"
#include "tests/unit/common/store/store_fixture.h"

#define ROUNDS_PER_SEED 100

struct totals {
	uint64_t committed, empty, dropped, refused;
};

struct world {
	struct fixture f, replica;
	sqlite3 *helper, *plain;
	struct rng rng;
	struct totals *totals;
	bool may_conflict; /* in this round */
};

static bool one_in(struct world *w, uint64_t n)
{
	return rng_once_in(&w->rng, n);
}

/* A replica checks each record's deltas and checksums against its own pages. */
static void replicate(struct world *w)
{
	for (uint64_t lsn = store_tip_lsn(w->replica.s) + 1; lsn <= store_tip_lsn(w->f.s); lsn++) {
		struct wal_record record;
		struct errmsg em = {0};
		const uint8_t *bytes;
		size_t len;

		CU_ASSERT_EQUAL_FATAL(wal_read(store_wal(w->f.s), lsn, &record, &em), DB_OK);
		bytes = wal_record_bytes(&record, &len);
		UNIT_OK(store_append_record(w->replica.s, bytes, len, &em), &em);
		UNIT_OK(store_apply(w->replica.s, lsn, &em), &em);
	}
}

static void publish(struct world *w)
{
	replicate(w);
	store_set_committed(w->f.s, store_tip_lsn(w->f.s));
}

static sqlite3 *any_writer(struct world *w)
{
	return one_in(w, 5) ? w->helper : w->f.w;
}

/* SQLite checks its parsed schema only when it runs a statement. */
static void reload_schema(sqlite3 *db)
{
	SQL(db, "SELECT 1 FROM sqlite_schema LIMIT 1");
}

static struct script make_script(struct world *w, char family, char source, bool has_ddl)
{
	return script_make(&w->rng, (struct script_options){family, source, has_ddl, WAL_PAGE_SIZE});
}

static void commit_on_both(struct world *w, struct script script)
{
	sqlite3 *db = any_writer(w);

	reload_schema(db);
	script_commit(&script, db);
	script_commit(&script, w->plain);
	script_free(&script);
}

/* A write to the trial's tables that is rolled back to a savepoint is no conflict. */
static void write_and_undo(struct world *w)
{
	struct script script = make_script(w, 'a', 'a', false);

	SQL(w->f.w, "BEGIN IMMEDIATE; SAVEPOINT undone");
	script_run(&script, w->f.w);
	SQL(w->f.w, "ROLLBACK TO undone; COMMIT");
	script_free(&script);
}

static void run_others(struct world *w)
{
	if (!one_in(w, 3))
		commit_on_both(w, make_script(w, 'b', 'a', false));
	if (one_in(w, 10))
		write_and_undo(w);
	if (w->may_conflict && one_in(w, 2))
		commit_on_both(w, make_script(w, 'a', 'b', one_in(w, 4)));
	if (w->may_conflict && one_in(w, 8)) /* An empty free list makes the next adoptions extend the file. */
		SQL(w->f.w, "VACUUM");
	if (one_in(w, 2))
		publish(w);
	if (one_in(w, 40)) {
		replicate(w);
		fixture_commit(&w->f);
		fixture_checkpoint(&w->f);
	}
}

static sqlite3 *open_trial(struct world *w)
{
	struct errmsg em = {0};
	sqlite3 *trial;

	UNIT_OK(store_open_trial(w->f.s, &trial, &em), &em);
	workload_connect(trial);
	adoption_track_reads(trial);
	if (one_in(w, 2)) /* The cache spills. */
		SQL(trial, "PRAGMA cache_size = 5");
	if (one_in(w, 4)) /* A pooled connection has pages in its cache. */
		SQL(trial, "SELECT max(v) FROM a_rows; SELECT max(v) FROM b_rows; SELECT * FROM a_text('1')");
	return trial;
}

/* The writer's part, after a successful adoption_apply(). */
static void finish(struct world *w, const struct script *adopted, int64_t sequence)
{
	const uint64_t lsn = store_tip_lsn(w->f.s);
	struct script own = one_in(w, 4) ? make_script(w, 'b', 'a', false) : (struct script){0};
	const bool is_empty = !w->f.s->staging.is_staged;
	sqlite3 *db = any_writer(w);

	SQL(db, "BEGIN IMMEDIATE");
	SQL(db, "UPDATE sqlite_sequence SET seq = max(seq, %lld) WHERE name = 'a_serial'", (long long)sequence);
	script_run(&own, db);
	if (one_in(w, 15)) {
		SQL(db, "ROLLBACK");
		UNIT_EQ(store_tip_lsn(w->f.s), lsn);
		w->totals->dropped++;
	} else {
		SQL(db, "COMMIT");
		script_commit(adopted, w->plain);
		script_commit(&own, w->plain);
		w->totals->empty += is_empty;
		w->totals->committed += !is_empty;
	}
	script_free(&own);
}

static void adopt(struct world *w, const struct script *script)
{
	sqlite3 *trial = open_trial(w);
	struct adoption_options options = {0};
	enum adoption_outcome outcome;
	struct errmsg em = {0};
	struct adoption *a;
	int64_t sequence;

	SQL(trial, "BEGIN");
	options.exempt_root =
	    (uint32_t)VALUE(trial, "SELECT rootpage FROM sqlite_schema WHERE name = 'sqlite_sequence'");
	run_others(w);
	script_run(script, trial);
	sequence = VALUE(trial, "SELECT seq FROM sqlite_sequence WHERE name = 'a_serial'");
	outcome = adoption_prepare(&a, trial, &options, &em);
	UNIT_EQ(sqlite3_close(trial), SQLITE_OK);
	run_others(w);
	if (outcome == ADOPTION_OK)
		outcome = adoption_apply(a, &em);
	adoption_free(a);
	if (outcome == ADOPTION_OK)
		finish(w, script, sequence);
	else if (w->may_conflict && (outcome == ADOPTION_PAGE_CHANGED || outcome == ADOPTION_SCHEMA_CHANGED))
		w->totals->refused++;
	else
		UNIT_OK(em.err, &em);
}

static void run_round(struct world *w)
{
	struct script script;

	w->may_conflict = one_in(w, 6);
	script = make_script(w, 'a', w->may_conflict ? 'b' : 'a', one_in(w, 4));
	adopt(w, &script);
	script_free(&script);
	publish(w);
	/* The reader does the checks, because on a writer they would refresh a stale cache, and so hide it. */
	SQL(w->f.r, "BEGIN");
	UNIT_EQ(workload_digest(w->f.r), workload_digest(w->plain));
	CU_ASSERT(fixture_is_intact(w->f.r));
	SQL(w->f.r, "COMMIT");
}

static void open_world(struct world *w)
{
	struct errmsg em = {0};

	fixture_new(&w->f);
	fixture_new(&w->replica);
	UNIT_OK(store_open_helper(w->f.s, &w->helper, &em), &em);
	UNIT_EQ(sqlite3_open(":memory:", &w->plain), SQLITE_OK);
	SQL(w->plain, "PRAGMA temp_store = MEMORY");
	workload_connect(w->f.w);
	workload_connect(w->helper);
	workload_connect(w->plain);
	workload_create_tables(w->f.w);
	workload_create_tables(w->plain);
	if (one_in(w, 3)) /* The free list's length then moves around that of one full trunk. */
		SQL(w->f.w, "CREATE TABLE filler AS SELECT zeroblob(1120 * 4096); DROP TABLE filler");
	publish(w);
}

static void close_world(struct world *w)
{
	UNIT_EQ(sqlite3_close(w->helper), SQLITE_OK);
	fixture_check_all(&w->f, "SELECT count(*) FROM a_rows");
	UNIT_EQ(workload_digest(w->f.r), workload_digest(w->plain));
	UNIT_EQ(sqlite3_close(w->plain), SQLITE_OK);
	fixture_close(&w->f);
	fixture_close(&w->replica);
	unit_rmtree(w->f.dir);
	unit_rmtree(w->replica.dir);
}

UNIT_TEST(adoptions_beside_other_writes_equal_plain_sqlite)
{
	const uint64_t wanted = unit_env_number("UNIT_ROUNDS", UNIT_MANY(200));
	struct totals t = {0};

	for (uint64_t seed = unit_env_number("UNIT_SEED", 1); t.committed < wanted; seed++) {
		struct world w = {.rng = {seed}, .totals = &t};
		int round = 0;

		open_world(&w);
		for (; round < ROUNDS_PER_SEED && CU_get_number_of_failures() == 0; round++)
			run_round(&w);
		close_world(&w);
		if (CU_get_number_of_failures() > 0) {
			fprintf(stderr, "UNIT_SEED=%" PRIu64 " fails in round %d\n", seed, round);
			return;
		}
	}
	printf("SQLite %s: %" PRIu64 " committed, %" PRIu64 " empty, %" PRIu64 " dropped, %" PRIu64 " refused\n",
	       sqlite3_libversion(), t.committed, t.empty, t.dropped, t.refused);
	UNIT_LT(0u, t.dropped);
	UNIT_LT(0u, t.refused);
}

int main(void)
{
	return store_init_sqlite(NULL) == DB_OK ? unit_run("random_adoptions", NULL) : 1;
}

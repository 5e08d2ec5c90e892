/* test_feed_lines.c - positions, filters and size limits of the feed's reader, and the decision to prune. */
#include <stdlib.h>

#include "common/feed/lines.h"
#include "common/feed/retention.h"
#include "common/feed/table.h"
#include "tests/unit/unit.h"

struct rig {
	struct feed_reader reader;
	struct feed_lines lines;
	struct query_error error;
	struct buf out;
	int next_seq;
};

static void run(struct rig *r, const char *sql)
{
	UNIT_EQ(sqlite3_exec(r->reader.db, sql, NULL, NULL, NULL), SQLITE_OK);
}

/* Stores a row of record n, with LSN 10n and time n seconds. In events, '.' is a commit, 'S' a schema event, and any
 * other letter an insert of that table's row. */
static void store(struct rig *r, int n, const char *events)
{
	char *sql = sqlite3_mprintf("INSERT INTO _grizzly_changes VALUES (%d, %d, %d0, %d000000, %d, 0, ?)",
				    r->next_seq, (int)strlen(events), n, n, n);
	struct buf data = {0};
	sqlite3_stmt *stmt;

	buf_put_u8(&data, FEED_VERSION);
	for (const char *e = events; *e != '\0'; e++, r->next_seq++) {
		struct sql_table table;
		size_t offset;

		if (*e == '.' || *e == 'S') {
			*e == '.' ? feed_put_commit(&data, NULL)
				  : feed_put_schema(&data, FEED_DROP, FEED_OF_VIEW, "v", "DROP");
			continue;
		}
		UNIT_EQ(sql_table_read(&table, r->reader.db, (char[]){*e, '\0'}), SQLITE_OK);
		UNIT_EQ(feed_table_select(&table, r->reader.db, false, &stmt), SQLITE_OK);
		UNIT_EQ(sqlite3_step(stmt), SQLITE_ROW);
		feed_table_describe(&table, &data);
		offset = feed_entry_begin(&data, FEED_INSERT);
		UNIT_EQ(feed_table_put_row(&table, stmt, &data), SQLITE_OK);
		feed_entry_end(&data, offset);
		sqlite3_finalize(stmt);
		sql_table_fini(&table);
	}
	sqlite3_prepare_v2(r->reader.db, sql, -1, &stmt, NULL);
	sqlite3_bind_blob(stmt, 1, data.data, (int)data.len, SQLITE_STATIC);
	UNIT_EQ(sqlite3_step(stmt), SQLITE_DONE);
	sqlite3_finalize(stmt);
	sqlite3_free(sql);
	buf_fini(&data);
}

/* The events have seq 1 (the anchor), 2 to 7, 8 to 11, and 12 to 13. */
static void set_up(struct rig *r)
{
	*r = (struct rig){.next_seq = 1};
	sqlite3_open(":memory:", &r->reader.db);
	run(r, "CREATE TABLE _grizzly_feed(state, term, floor); INSERT INTO _grizzly_feed VALUES ('on', 1, 1);"
	       "CREATE TABLE _grizzly_changes(seq INTEGER PRIMARY KEY, count, lsn, time_us, tag, total, data);"
	       "CREATE TABLE a(v); INSERT INTO a VALUES (9007199254740993);"
	       "CREATE TABLE b(x, g AS (x), \"y\"\"\", PRIMARY KEY (\"y\"\"\", x)) WITHOUT ROWID;"
	       "INSERT INTO b VALUES (1.0, x'ff')");
	store(r, 1, ".");
	store(r, 2, "ab.b");
	store(r, 2, "b.");
	store(r, 3, "S.b.");
	store(r, 4, "a.");
}

static void tear_down(struct rig *r)
{
	feed_reader_fini(&r->reader);
	UNIT_EQ(sqlite3_close(r->reader.db), SQLITE_OK);
	buf_fini(&r->out);
}

/* The seq of the position, or the negated error code. */
static int64_t start(struct rig *r, const char *text)
{
	struct feed_position position;
	struct feed_after after;

	if (!feed_after_parse(&after, text))
		return -QUERY_BAD_REQUEST;
	if (feed_reader_find(&r->reader, &after, &position, &r->error) != QUERY_OK)
		return r->reader.is_ahead ? -QUERY_TIMEOUT : -(int)r->error.code;
	feed_lines_start(&r->lines, &position);
	return (int64_t)position.seq;
}

static const char *read_once(struct rig *r, size_t len_max)
{
	buf_clear(&r->out);
	UNIT_EQ(feed_lines_read(&r->lines, &r->reader, &r->out, len_max, &r->error), QUERY_OK);
	buf_put_u8(&r->out, '\0');
	return (const char *)r->out.data;
}

/* A bit for the seq of each line up to the end. */
static unsigned read_all(struct rig *r, const char *after, size_t len_max)
{
	unsigned seen = 0;

	CU_ASSERT_FATAL(start(r, after) > 0);
	while (!r->lines.is_at_end) {
		const char *text = read_once(r, len_max);

		CU_ASSERT(strlen(text) <= len_max || strchr(text, '\n')[1] == '\0');
		while ((text = strstr(text, "\"seq\":")) != NULL) {
			unsigned bit = 1u << atoi(text += 6);

			CU_ASSERT(bit > seen);
			seen |= bit;
		}
	}
	UNIT_EQ(r->lines.position.seq, 13);
	return seen;
}

UNIT_TEST(each_form_of_position_is_found_or_refused)
{
	static const struct {
		const char *text;
		int64_t seq;
	} cases[] = {
	    {"oldest", 1},
	    {"now", 13},
	    {"10", 1},
	    {"19", 1},
	    {"20", 7},
	    {"39", 11},
	    {"9", -QUERY_GONE},
	    {"1970-01-01T00:00:03Z", 11},
	    {"1970-01-01T00:00:02.999999Z", 7},
	    {"1970-01-01T00:00:00.5Z", -QUERY_GONE},
	    {"3-00000002", 3},
	    {"13-00000004", 13},
	    {"3-00000003", -QUERY_GONE},
	    {"0-00000001", -QUERY_GONE},
	    {"14-00000004", -QUERY_TIMEOUT},
	    {"", -QUERY_BAD_REQUEST},
	    {"-1", -QUERY_BAD_REQUEST},
	    {"3-2", -QUERY_BAD_REQUEST},
	    {"1.5", -QUERY_BAD_REQUEST},
	    {"9223372036854775808", -QUERY_BAD_REQUEST},
	};
	struct rig r;

	set_up(&r);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		UNIT_EQ(start(&r, cases[i].text), cases[i].seq);
	run(&r, "DELETE FROM _grizzly_changes WHERE seq < 6");
	UNIT_EQ(start(&r, "oldest"), 7);
	UNIT_EQ(start(&r, "6-00000002"), -QUERY_GONE);
	CU_ASSERT(strstr(r.error.message, "7-00000002") != NULL && strstr(r.error.message, "snapshot=1") != NULL);
	run(&r, "UPDATE _grizzly_feed SET floor = 11");
	UNIT_EQ(start(&r, "20"), -QUERY_GONE);
	run(&r, "UPDATE _grizzly_feed SET state = 'off'");
	UNIT_EQ(start(&r, "now"), -QUERY_CONFLICT);
	feed_reader_release(&r.reader);
	run(&r, "DROP TABLE _grizzly_feed");
	UNIT_EQ(start(&r, "now"), -QUERY_CONFLICT);
	tear_down(&r);
}

UNIT_TEST(any_size_limit_gives_the_same_events_and_a_filter_keeps_their_commits)
{
	const unsigned later = 1 << 8 | 1 << 9 | 1 << 12 | 1 << 13;
	const char *tables[] = {"nothing", "A"};
	struct rig r;

	set_up(&r);
	r.lines.tables = tables;
	for (size_t len_max = 1; len_max < 2000; len_max += 37) {
		r.lines.table_count = 0;
		UNIT_EQ(read_all(&r, "oldest", len_max), 0x3ffc);
		r.lines.table_count = 2;
		UNIT_EQ(read_all(&r, "oldest", len_max), 1 << 2 | 1 << 4 | later);
		UNIT_EQ(read_all(&r, "2-00000002", len_max), 1 << 4 | later);
		UNIT_EQ(read_all(&r, "4-00000002", len_max), later);
		UNIT_EQ(read_all(&r, "5-00000002", len_max), 1 << 7 | later);
	}
	tear_down(&r);
}

UNIT_TEST(lines_have_the_documented_form_and_damage_is_an_error)
{
	struct rig r;

	set_up(&r);
	start(&r, "9-00000003");
	CU_ASSERT_STRING_EQUAL(read_once(&r, 1),
			       "{\"op\":\"insert\",\"seq\":10,\"id\":\"10-00000003\",\"lsn\":30,\"table\":\"b\","
			       "\"key\":[\"y\\\"\",\"x\"],\"new\":{\"x\":1.0,\"y\\\"\":{\"$blob\":\"/w==\"}}}\n");
	r.lines.is_event_stream = r.lines.integer_texts = true;
	CU_ASSERT_STRING_EQUAL(read_once(&r, 1),
			       "id: 11-00000003\ndata: {\"op\":\"commit\",\"seq\":11,\"id\":\"11-00000003\","
			       "\"lsn\":30,\"time\":\"1970-01-01T00:00:03.000000Z\"}\n\n");
	r.lines.row_len_max = 5;
	CU_ASSERT(*read_once(&r, 1000) == '\0' && r.lines.stopped_at_len > 5 && !r.lines.is_at_end);
	r.lines.row_len_max = 0;
	CU_ASSERT(strstr(read_once(&r, 1), "\"key\":[],\"rowid\":1,\"new\":{\"v\":{\"$int\":\"9007199254740993\"}}}") !=
		  NULL);
	run(&r, "UPDATE _grizzly_changes SET data = substr(data, 1, length(data) - 1)");
	UNIT_EQ(feed_lines_read(&r.lines, &r.reader, &r.out, 1000, &r.error), QUERY_INTERNAL);
	tear_down(&r);
}

/* ---- retention */

#define SECOND_US 1000000

/* Prunes rows of 100 bytes: each has ten events, is its own record, and follows the one before after a second. */
static struct feed_pruning prune_rows(unsigned count, struct feed_pruning pass)
{
	struct feed_row row = {.seq = 1, .time_us = SECOND_US, .total = 100, .len = 100};

	pass.total = count * 100;
	while (row.total <= pass.total && feed_pruning_take(&pass, &row)) {
		row.seq += 10;
		row.time_us += SECOND_US;
		row.total += 100;
	}
	return pass;
}

UNIT_TEST(a_row_is_pruned_when_its_successor_is_beyond_a_bound)
{
	static const struct {
		struct feed_retention retention;
		uint64_t floor, budget_bytes, keep_seq;
		bool has_backlog;
	} cases[] = {
	    {{1000, 100}, 1, 5000, 1, false},   /* within both bounds */
	    {{300, 100}, 1, 5000, 61, false},   /* 300 bytes follow the anchor */
	    {{301, 100}, 1, 5000, 51, false},   /* less than keep_bytes are never left */
	    {{1000, 15}, 1, 5000, 41, false},   /* the anchor is 15 s old */
	    {{1000, 1}, 1, 5000, 91, false},    /* the newest row stays */
	    {{1000, 100}, 71, 5000, 71, false}, /* the floor */
	    {{1000, 1}, 1, 250, 31, true},      /* the budget */
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct feed_pruning pass = prune_rows(10, (struct feed_pruning){.retention = cases[i].retention,
										.floor = cases[i].floor,
										.now_us = 20 * SECOND_US,
										.budget_bytes = cases[i].budget_bytes});

		UNIT_EQ(pass.keep_seq, cases[i].keep_seq);
		UNIT_EQ(pass.freed_bytes, (cases[i].keep_seq - 1) * 10);
		UNIT_EQ(pass.has_backlog, cases[i].has_backlog);
	}
}

UNIT_TEST(a_large_transaction_stays_until_keep_bytes_have_followed_it)
{
	for (uint64_t following = 99; following <= 100; following++) {
		struct feed_pruning pass = {.retention = {100, 1}, .total = 9000 + following, .budget_bytes = 9000};

		CU_ASSERT(feed_pruning_take(&pass, &(struct feed_row){.seq = 1, .total = 10, .len = 10}));
		UNIT_EQ(feed_pruning_take(&pass, &(struct feed_row){.seq = 2, .total = 9000, .len = 500}),
			following == 100);
	}
}

UNIT_TEST(batches_prune_twice_what_they_add_and_an_idle_master_by_the_clock)
{
	uint64_t added = 0, budgets = 0;

	for (int i = 0; i < 1000; i++)
		budgets += feed_pruning_budget(&added, 1000);
	UNIT_EQ(budgets, 2 * (1000 * 1000 - added));
	CU_ASSERT(added < 64 * 1024);
	UNIT_EQ(feed_pruning_interval_us(&(struct feed_retention){1, 86400}, false), 60 * SECOND_US);
	UNIT_EQ(feed_pruning_interval_us(&(struct feed_retention){1, 2}, false), SECOND_US);
	CU_ASSERT(feed_pruning_interval_us(&(struct feed_retention){1, 86400}, true) < SECOND_US);
}

/*
 * rows_form.c - what a query costs that is sent whole to another cluster: the work there and the work here.
 *
 *	rows_form [ROUNDS]
 *
 * Reads three tables in memory (many small rows, wide rows, blobs) with query_read(), as the other cluster does, and
 * passes the answer on in pieces of 32 KiB, as the asked node does, for each format of answers. Prints the median CPU
 * time of ROUNDS (7) for both. With ROUNDS 0 each is done once and nothing is printed, for callgrind. Yardstick for
 * engine/query/typed_rows.c, result_shape.c and engine/rows.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/clock.h"
#include "engine/query/exec.h"
#include "engine/rows/shipped_answer.h"

#define ROUNDS_MAX 101
#define PIECE      ((size_t)32 << 10)
#define COUNT(n)   "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < " #n ") "

static const char *const tables[] = {"small", "wide", "blobs"};
static const char *const formats[] = {[QUERY_ROWS] = "rows", [QUERY_OBJECTS] = "objects", [QUERY_NDJSON] = "ndjson"};

static void die(const char *what)
{
	fprintf(stderr, "rows_form: %s\n", what);
	exit(1);
}

/* Of this thread: what else the machine does is not counted. */
static uint64_t cpu_us(void)
{
	struct timespec t;

	if (clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t) != 0)
		die("no clock");
	return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* 5,000 rows of 60 columns: integers, reals and texts in turn. */
static void put_wide(struct buf *sql)
{
	static const char *const values[] = {"i*%d", "i*%d.37", "'a text of column %d, row '||i"};
	int i;

	buf_puts(sql, "CREATE TABLE wide AS " COUNT(5000) "SELECT ");
	for (i = 1; i <= 60; i++) {
		buf_puts(sql, i > 1 ? "," : "");
		buf_printf(sql, values[i % 3], i);
		buf_printf(sql, " AS column_%d", i);
	}
	buf_puts(sql, " FROM n;");
}

static struct query_conn *open_tables(void)
{
	const struct query_conn_options options = {.node_id = "bench"};
	struct query_conn *c;
	struct errmsg em = {0};
	struct buf sql = {0};
	sqlite3 *db;

	buf_puts(&sql, "CREATE TABLE small(id INTEGER PRIMARY KEY, name TEXT, amount REAL, grp INTEGER);" COUNT(
			   100000) "INSERT INTO small SELECT i, 'customer '||i, i * 1.37, i % 100 FROM n;"
				   "CREATE TABLE blobs(id INTEGER PRIMARY KEY, b BLOB);" COUNT(
				       2000) "INSERT INTO blobs SELECT i, randomblob(4000) FROM n;");
	put_wide(&sql);
	buf_put_u8(&sql, '\0');
	if (sqlite3_open_v2(":memory:", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL) !=
		SQLITE_OK ||
	    sqlite3_exec(db, (char *)sql.data, NULL, NULL, NULL) != SQLITE_OK)
		die("cannot make the tables");
	if (query_conn_create(&c, db, &options, &em) != DB_OK)
		die(em.text);
	buf_fini(&sql);
	return c;
}

/* What the other cluster does. */
static void answer_there(struct query_conn *c, const char *table, struct buf *out)
{
	const struct query_request_limits parse_limits = {0};
	const struct query_read_limits limits = {0};
	struct query_error error = {.statement = -1};
	struct query_request *r;
	char body[128];

	snprintf(body, sizeof(body), "{\"sql\":\"SELECT * FROM %s\"}", table);
	if (query_request_parse(&r, body, strlen(body), &parse_limits, &error) != QUERY_OK)
		die(error.message);
	r->role = AUTH_READ;
	r->typed = true;
	buf_clear(out);
	if (query_read(c, r, &limits, NULL, clock_mono_us(), out, &error) != QUERY_ANSWERED)
		die(error.message);
	query_request_free(r);
}

/* What the asked node does with it. */
static void pass_on(const struct buf *answer, const struct query_request *request)
{
	struct shipped_answer a;
	size_t at, piece;

	shipped_answer_init(&a, request, 1, false);
	shipped_answer_begin(&a, 200, TYPED_ROWS_TYPE);
	for (at = 0; at < answer->len; at += piece) {
		piece = answer->len - at < PIECE ? answer->len - at : PIECE;
		shipped_answer_feed(&a, answer->data + at, piece);
		while (shipped_answer_read(&a, PIECE))
			shipped_answer_sent(&a);
	}
	rows_reader_finish(a.reader);
	shipped_answer_read(&a, SIZE_MAX);
	if (a.end != ROWS_DONE)
		die(a.error.message);
	shipped_answer_fini(&a);
}

static int compare(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return x < y ? -1 : x > y;
}

static double median_ms(uint64_t *us, unsigned rounds)
{
	qsort(us, rounds, sizeof(*us), compare);
	return (double)us[rounds / 2] / 1000;
}

static void measure(struct query_conn *c, const char *table, enum query_format format, unsigned rounds)
{
	uint64_t there[ROUNDS_MAX], here[ROUNDS_MAX];
	const struct query_request request = {.format = format};
	struct buf answer = {0};
	unsigned i;

	for (i = 0; i < rounds || i == 0; i++) {
		uint64_t start = cpu_us(), answered;

		answer_there(c, table, &answer);
		answered = cpu_us();
		pass_on(&answer, &request);
		there[i] = answered - start;
		here[i] = cpu_us() - answered;
	}
	if (rounds > 0)
		printf("%-6s %-8s %8.2f ms there %8.2f ms here %10zu bytes between\n", table, formats[format],
		       median_ms(there, rounds), median_ms(here, rounds), answer.len);
	buf_fini(&answer);
}

int main(int argc, char **argv)
{
	unsigned rounds = argc > 1 ? (unsigned)strtoul(argv[1], NULL, 10) : 7;
	struct query_conn *c;
	size_t i, j;

	if (rounds > ROUNDS_MAX)
		die("usage: rows_form [ROUNDS, up to 101]");
	c = open_tables();
	for (i = 0; i < sizeof(tables) / sizeof(tables[0]); i++)
		for (j = 0; j < sizeof(formats) / sizeof(formats[0]); j++)
			measure(c, tables[i], (enum query_format)j, rounds);
	query_conn_free(c);
	return 0;
}

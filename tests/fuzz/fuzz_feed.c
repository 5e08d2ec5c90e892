/*
 * fuzz_feed.c - any bytes as a stored row of the change feed, as a client's position, and as a move's payload.
 *
 * The lines of a row that decodes must be JSON, and an id that parses must print as it was given.
 */
#include <cjson/cJSON.h>
#include <stdlib.h>

#include "common/base/time_text.h"
#include "common/feed/lines.h"
#include "common/partition/merge.h"
#include "engine/query/conn.h"
#include "partition/participant/intake.h"
#include "tests/fuzz/fuzz.h"

/* A time that depends on the clock lies in the given direction. */
static void fuzz_time(const char *text, enum time_direction direction)
{
	const uint64_t now_us = UINT64_C(1795420800000000);
	uint64_t us, later_us;

	if (!time_text_parse_near(text, now_us, direction, &us))
		return;
	FUZZ_CHECK(time_text_parse_near(text, now_us + 1, direction, &later_us));
	FUZZ_CHECK(later_us == us || (later_us == us + 1 && (direction == TIME_PAST ? us < now_us : us > now_us)));
}

static void fuzz_position(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size), id[FEED_ID_MAX];
	struct feed_after after;

	if (feed_after_parse(&after, text) && after.kind == FEED_AFTER_ID && text[0] != '0') {
		feed_id_format(&(struct feed_position){.seq = after.number, .tag = after.tag}, id);
		FUZZ_CHECK(strlen(id) == strcspn(text, ".") && sqlite3_strnicmp(id, text, (int)strlen(id)) == 0);
	}
	fuzz_time(text, TIME_PAST);
	fuzz_time(text, TIME_FUTURE);
	free(text);
}

static void fuzz_events(const uint8_t *data, size_t size)
{
	const struct feed_lines lines = {.integer_texts = size % 2};
	struct query_error error;
	struct buf out = {0};
	bool is_valid = feed_lines_put_data(&lines, &out, data, size, 7, &error) == QUERY_OK;

	for (size_t at = 0, len; is_valid && at < out.len; at += len + 1) {
		const char *line = (const char *)out.data + at, *end = memchr(line, '\n', out.len - at);
		cJSON *json;

		FUZZ_CHECK(end != NULL);
		len = (size_t)(end - line);
		json = cJSON_ParseWithLength(line, len);
		FUZZ_CHECK(cJSON_IsString(cJSON_GetObjectItem(json, "op")));
		cJSON_Delete(json);
	}
	buf_fini(&out);
}

/* The bytes are a stored state, then one row of two partitions, and then a third one's whole input. */
static void fuzz_merge(const uint8_t *data, size_t size)
{
	const struct rd bytes = {.p = data, .left = size};
	struct buf row = {0}, out = {0};
	struct merge m = {0};

	merge_put_row(&row, &(struct feed_row){.seq = 1, .len = size, .data = data});
	for (unsigned last = 2; last <= 3; last++) {
		merge_load(&m, last == 3 ? bytes : (struct rd){0});
		for (unsigned p = 1; p <= last; p++)
			merge_supply(&m.sources[p], p == 3 ? bytes : (struct rd){.p = row.data, .left = row.len});
		merge_run(&m, (struct partition_set){{0xe}}, &out, SIZE_MAX);
		buf_fini(&out);
	}
	merge_fini(&m);
	buf_fini(&row);
}

/* This partition owns every key, so no payload may change its rows. */
static void fuzz_intake(const uint8_t *data, size_t size)
{
	struct step step = {STEP_KIND_INTAKE, .router = 1, .claim.version = 1, .payload = {data, size}};
	struct query_error error;
	struct buf answer = {0};
	struct query_conn *c;
	int64_t sum;
	sqlite3 *db;

	FUZZ_CHECK(sqlite3_open(":memory:", &db) == SQLITE_OK &&
		   query_conn_create(&c, db, &(struct query_conn_options){0}, &(struct errmsg){0}) == DB_OK);
	FUZZ_CHECK(conn_run(c, CATALOG_CREATE_SQL
			    "CREATE TABLE t(k, v, PRIMARY KEY (k, v)); INSERT INTO t VALUES (1, 2), (3, 4);"
			    "INSERT INTO _grizzly_tables VALUES ('t', 'partitioned', 'k'); BEGIN") == SQLITE_OK);
	for (step.intake_op = INTAKE_ROWS; step.intake_op <= INTAKE_SWEEP; step.intake_op++)
		FUZZ_CHECK(intake_run(c, &step, &answer, &error) == QUERY_OK || size > 0 ||
			   step.intake_op == INTAKE_ROWS);
	FUZZ_CHECK(conn_ask(c, "SELECT sum(k + v) FROM t", NULL, &sum, &error) == QUERY_OK && sum == 10);
	buf_fini(&answer);
	query_conn_free(c);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	fuzz_position(data, size);
	fuzz_events(data, size);
	fuzz_merge(data, size);
	fuzz_intake(data, size);
	return 0;
}

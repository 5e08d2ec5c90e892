/*
 * fuzz_rows.c - any bytes as another node's answer.
 *
 * The first byte chooses typed rows or JSON, and what was asked: a read or, with JSON, a write; the second the size of
 * the pieces. Read whole and in pieces an answer comes to the same events, and to the same answer for our client, which
 * is JSON wherever it breaks off. What a whole typed answer held is written again to the same bytes, for every value
 * has one form.
 */
#include <stdlib.h>
#include <string.h>

#include "common/json/json_reader.h"
#include "common/partition/key_waits.h"
#include "common/partition/lock_wait.h"
#include "engine/rows/results.h"
#include "engine/rows/shipped_answer.h"
#include "partition/locks/found_keys.h"
#include "partition/plan/name_set.h"
#include "tests/fuzz/fuzz.h"

/* What was read: a typed answer of its own. */
struct record {
	struct buf bytes;
	bool in_result;
	uint64_t rows;
	struct query_error error;
};

static void put_name(struct buf *out, const char *name)
{
	typed_number_put(out, strlen(name));
	buf_puts(out, name);
}

static void end_result(struct record *rec)
{
	if (rec->in_result)
		typed_rows_put_result_end(&rec->bytes, rec->rows);
	rec->in_result = false;
	rec->rows = 0;
}

static void begin_result(struct record *rec, const struct rows_reader *r)
{
	size_t i, count = rows_reader_column_count(r);

	end_result(rec);
	rec->in_result = true;
	buf_put_u8(&rec->bytes, TYPED_ROWS_COLUMNS);
	typed_number_put(&rec->bytes, count);
	for (i = 0; i < count; i++)
		put_name(&rec->bytes, rows_reader_column_name(r, i));
	for (i = 0; i < count; i++)
		put_name(&rec->bytes, rows_reader_column_type(r, i));
}

static void put_row(struct record *rec, const struct rows_reader *r)
{
	size_t i;

	rec->rows++;
	buf_put_u8(&rec->bytes, TYPED_ROWS_ROW);
	for (i = 0; i < rows_reader_column_count(r); i++)
		typed_value_put(&rec->bytes, &rows_reader_values(r)[i]);
}

static enum rows_event drain(struct record *rec, struct rows_reader *r)
{
	enum rows_event event;

	while ((event = rows_reader_next(r, &rec->error)) == ROWS_RESULT || event == ROWS_ROW) {
		if (event == ROWS_RESULT)
			begin_result(rec, r);
		else
			put_row(rec, r);
	}
	return event;
}

static enum rows_event read_all(struct record *rec, bool is_typed, const uint8_t *p, size_t len, size_t step)
{
	const struct rows_reader_options options = {.columns_max = 100, .row_bytes_max = 1 << 16, .writes = true};
	const char *type = is_typed ? TYPED_ROWS_TYPE : "application/json";
	enum rows_event event = ROWS_MORE;
	struct rows_reader *r;
	uint8_t *piece;
	size_t n;

	typed_rows_put_magic(&rec->bytes);
	FUZZ_CHECK(rows_reader_create(&r, 200, type, &options, NULL) == DB_OK);
	while (len > 0 && event == ROWS_MORE) {
		n = step > 0 && step < len ? step : len;
		piece = malloc(n); /* of exactly its size */
		FUZZ_CHECK(piece != NULL);
		memcpy(piece, p, n);
		FUZZ_CHECK(rows_reader_feed(r, piece, n) == DB_OK);
		free(piece);
		p += n;
		len -= n;
		event = drain(rec, r);
	}
	if (event == ROWS_MORE) {
		rows_reader_finish(r);
		event = drain(rec, r);
	}
	FUZZ_CHECK(event == ROWS_DONE || event == ROWS_REFUSED || event == ROWS_BROKEN);
	FUZZ_CHECK(event != ROWS_BROKEN || rec->error.message[0] != '\0');
	if (event == ROWS_DONE) {
		end_result(rec);
		typed_rows_put_end(&rec->bytes, rows_reader_result_count(r), rows_reader_lsn(r));
	}
	rows_reader_free(r);
	return event;
}

/* ---- the answer for our client */

#define JSON_BYTES_MAX ((size_t)1 << 20) /* a long name in each of many objects makes more */

/* Names that are not UTF-8 may become the same. */
static void check_json(const struct buf *text)
{
	struct json_reader j;

	json_reader_init(&j, text->data, text->len);
	while (json_reader_next(&j) || (j.error.err == DB_OK && j.depth > 0))
		;
	FUZZ_CHECK(j.error.err == DB_OK || strstr(j.error.text, "duplicate key") != NULL);
	json_reader_fini(&j);
}

static void answer_client(struct buf *sent, const struct query_request *request, bool is_typed, const uint8_t *p,
			  size_t len, size_t step)
{
	struct query_error error = {.code = QUERY_TIMEOUT, .statement = -1, .message = "late"};
	struct shipped_answer a;
	bool finished = false;
	size_t n;

	shipped_answer_init(&a, request, request->statement_count, !is_typed);
	shipped_answer_put_status_last(&a);
	shipped_answer_begin(&a, 200, is_typed ? TYPED_ROWS_TYPE : "application/json");
	while (a.end == ROWS_MORE && sent->len < JSON_BYTES_MAX) {
		while (shipped_answer_read(&a, 100) && sent->len < JSON_BYTES_MAX) {
			buf_put(sent, a.out.data, a.out.len);
			shipped_answer_sent(&a);
		}
		n = step < len ? step : len;
		if (n > 0)
			shipped_answer_feed(&a, p, n);
		else if (!finished)
			rows_reader_finish(a.reader);
		finished = n == 0;
		p += n;
		len -= n;
	}
	if (a.end == ROWS_DONE)
		buf_puts(&a.out, ",\"an end\":0}");
	else if (sent->len > 1)
		shipped_answer_break_off(&a, &error);
	else
		buf_puts(sent, "}"); /* no stream ends so */
	buf_put(sent, a.out.data, a.out.len);
	shipped_answer_fini(&a);
}

static bool same(const struct buf *a, const struct buf *b)
{
	return a->len == b->len && memcmp(a->data, b->data, a->len) == 0;
}

static void fuzz_client(uint8_t choice, const uint8_t *p, size_t len, size_t step)
{
	const struct query_request request = {.format = choice & 2 ? QUERY_OBJECTS : QUERY_ROWS,
					      .from_statements = (choice & 4) != 0,
					      .statement_count = 1 + (choice >> 3) % 3u};
	struct buf whole = {0}, pieces = {0};

	answer_client(&whole, &request, choice % 2 == 1, p, len, len);
	answer_client(&pieces, &request, choice % 2 == 1, p, len, step);
	FUZZ_CHECK(whole.len >= JSON_BYTES_MAX || same(&whole, &pieces));
	check_json(&whole);
	buf_fini(&whole);
	buf_fini(&pieces);
}

static void fuzz_forwarded_error(const uint8_t *data, size_t size)
{
	struct query_error error;

	query_error_read(&error, data, size);
	FUZZ_CHECK(strnlen(error.message, sizeof(error.message)) < sizeof(error.message));
}

/* The bytes as a router's list of results, and as the rows of one more. */
static void fuzz_results(const uint8_t *data, size_t size)
{
	const struct step_result more = {.rows = data, .rows_len = size};
	struct query_error error;
	struct buf out = {0};

	results_put_response(&out, data, size, NULL, 0, &error);
	results_put_response(&out, "", 1, &more, 1, &error);
	FUZZ_CHECK(results_hash(&more, true) != 0);
	buf_fini(&out);
}

/* The bytes as a step, which must keep its meaning when it is encoded again, and as a reply. */
static void fuzz_step(const uint8_t *data, size_t size)
{
	struct buf once = {0}, twice = {0};
	struct step *step, *again;
	struct query_error error;
	struct lock_wait wait = {0};
	struct query_value row[2];
	struct step_reply reply;
	struct rd rows;

	if (step_decode(&step, data, size, &error) == QUERY_OK) {
		step_encode(&once, step);
		FUZZ_CHECK(step_decode(&again, once.data, once.len, &error) == QUERY_OK);
		step_encode(&twice, again);
		FUZZ_CHECK(same(&once, &twice));
		for (unsigned p; (p = mark_read(&step->marks, &(struct mark){0})) != 0;)
			FUZZ_CHECK(p <= PARTITIONS_MAX);
		free(step);
		free(again);
	}
	buf_fini(&once);
	buf_fini(&twice);
	if (!step_reply_decode(&reply, size % STEP_KIND_COUNT, data, size))
		return;
	for (step_reply_open_rows(&reply, &rows); step_read_row(&rows, row, 2);)
		;
	lock_wait_read_header(&wait, reply.error.message, 1000);
	lock_wait_note(&wait, &reply.error, 1000);
	FUZZ_CHECK(wait.since_ms > 0 && wait.since_ms <= 1000);
	step_reply_fini(&reply);
}

static void fuzz_keys(const uint8_t *data, size_t size)
{
	char name[] = "t";
	struct catalog_table partitioned = {.name = name, .kind = TABLE_PARTITIONED};
	const struct catalog catalog = {.tables = &partitioned, .table_count = size % 2};
	const struct claim_table table = {.sql.name = name, .key = 1};
	const struct key_layout layout = {&catalog, &(struct locked_table){.table = &table}, 1};
	struct found_keys keys = {0};

	if (found_keys_read(&keys, &layout, data, size))
		for (size_t i = 0; i < keys.count; i++)
			FUZZ_CHECK(keys.at[i].literal[0] == '(');
	found_keys_fini(&keys);
}

static void fuzz_waits(const uint8_t *data, size_t size)
{
	struct key_waits waits = {0};

	FUZZ_CHECK(key_waits_read(&waits, 1, (struct rd){.p = data, .left = size}) || size > 0);
	key_waits_choose_victims(&waits);
	free(waits.items);
}

static void fuzz_names(const uint8_t *data, size_t size)
{
	struct rd in = {.p = data, .left = size};
	struct name_set names = name_set_decode(&in);

	FUZZ_CHECK(names.count <= NAME_SET_MAX && (names.is_everything || !in.bad));
	name_set_fini(&names);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct fuzz_in in = {data, size};
	uint8_t choice = in_u8(&in);
	size_t step = 1 + in_u8(&in) % 32u;
	bool is_typed = choice % 2 == 1;
	struct record whole = {0}, pieces = {0}, again = {0};
	enum rows_event event = read_all(&whole, is_typed, in.p, in.left, 0);

	FUZZ_CHECK(read_all(&pieces, is_typed, in.p, in.left, step) == event);
	FUZZ_CHECK(same(&whole.bytes, &pieces.bytes));
	FUZZ_CHECK(event != ROWS_REFUSED || strcmp(whole.error.message, pieces.error.message) == 0);
	if (event == ROWS_DONE) {
		if (is_typed)
			FUZZ_CHECK(whole.bytes.len == in.left && memcmp(whole.bytes.data, in.p, in.left) == 0);
		FUZZ_CHECK(read_all(&again, true, whole.bytes.data, whole.bytes.len, 0) == ROWS_DONE);
		FUZZ_CHECK(same(&again.bytes, &whole.bytes));
	}
	buf_fini(&whole.bytes);
	buf_fini(&pieces.bytes);
	buf_fini(&again.bytes);
	fuzz_forwarded_error(in.p, in.left);
	fuzz_results(in.p, in.left);
	fuzz_step(in.p, in.left);
	fuzz_waits(in.p, in.left);
	fuzz_names(in.p, in.left);
	fuzz_keys(in.p, in.left);
	fuzz_client(choice, in.p, in.left, step);
	return 0;
}

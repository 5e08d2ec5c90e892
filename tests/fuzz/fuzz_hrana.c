/*
 * fuzz_hrana.c - pipelines and cursors of libSQL's protocol, parsed and run on one stream over a real store.
 *
 * Each line of the input is a request: a JSON body, after a '!' that of a cursor, after a '1' or '2' that of /v1/execute
 * or /v1/batch; or else SQL, which becomes one `execute` for each part between two '|'. Nothing is committed. Every run
 * ends; an answer is JSON, a pipeline's with one result for each request; connections are left without a transaction or
 * a setting of the stream. Each input also runs at /parallel/, where the claims of its statements are found, with
 * an idempotency key and replay values.
 */
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/json/json.h"
#include "engine/query/functions/rowid_counters.h"
#include "engine/transaction/as_query.h"
#include "engine/transaction/effects.h"
#include "engine/transaction/guessed_lock.h"
#include "engine/transaction/keyed_run.h"
#include "engine/transaction/unparsed.h"
#include "tests/fuzz/fuzz.h"

#define DEADLINE_MS  100
#define SEGMENTS_MAX 100000

static struct store *store;
static struct store_holds *holds;
static struct conn_pool *conns;
static struct claims *claims;
static struct rowid_counters *rowids;
static struct query_conn *reader, *writer;
static bool has_lock;

static struct query_conn *open_conn(enum db_err (*open_db)(struct store *, sqlite3 **, struct errmsg *))
{
	const struct query_conn_options options = {.node_id = "node1", .result_bytes_max = 1 << 20, .rowids = rowids};
	struct errmsg em = {0};
	struct query_conn *c;
	sqlite3 *db;

	FUZZ_CHECK(open_db(store, &db, &em) == DB_OK && query_conn_create(&c, db, &options, &em) == DB_OK);
	return c;
}

static void close_all(void)
{
	query_conn_free(reader);
	conn_pool_free(conns);
	query_conn_free(writer);
	claims_free(claims);
	rowid_counters_free(rowids);
	store_holds_free(holds);
	store_close(store);
}

static void open_all(void)
{
	char dir[FUZZ_PATH_MAX];
	const struct store_options options = {.dir = dir, .segment_size_bytes = 4u << 20};
	struct errmsg em = {0};

	fuzz_path(dir, "store");
	FUZZ_CHECK(store_init_sqlite(&em) == DB_OK && store_open(&store, &options, &em) == DB_OK);
	store_set_term(store, 1);
	FUZZ_CHECK((rowids = rowid_counters_create()) != NULL);
	writer = open_conn(store_open_writer);
	FUZZ_CHECK(
	    conn_run(
		writer,
		"CREATE TABLE t(a INTEGER PRIMARY KEY, b UNIQUE); INSERT INTO t VALUES (1, 1);"
		"CREATE TABLE u(a REFERENCES t DEFERRABLE INITIALLY DEFERRED);"
		"CREATE TABLE w(k TEXT COLLATE NOCASE PRIMARY KEY, g AS (n + 1), n INT CHECK (n > 0)) WITHOUT ROWID;"
		"CREATE VIEW v AS SELECT * FROM t JOIN w ON n = a; INSERT INTO w VALUES ('x', 1);"
		"CREATE TRIGGER r BEFORE UPDATE ON w WHEN NEW.n > 1 BEGIN "
		"  INSERT OR IGNORE INTO t VALUES (NEW.n, OLD.k); SELECT RAISE(IGNORE) FROM v WHERE b = NEW.k; END") ==
	    SQLITE_OK);
	FUZZ_CHECK(store_sync(store, NULL, &em) == DB_OK);
	store_set_committed(store, store_tip_lsn(store));
	reader = open_conn(store_open_reader);
	conns = conn_pool_create(store, &reader->options, 1);
	holds = store_holds_create(store);
	claims = claims_create(DEADLINE_MS);
	FUZZ_CHECK(claims != NULL && conns != NULL && holds != NULL && atexit(close_all) == 0);
}

static void check_clean(const struct query_conn *c)
{
	FUZZ_CHECK(!conn_in_transaction(c) && c->scope.depth == 0 && !c->scope.temporary);
	FUZZ_CHECK(memchr(c->scope.switched, 1, sizeof(c->scope.switched)) == NULL);
}

static void leave_lock(void)
{
	query_batch_rollback(writer);
	conn_state_reset(writer);
	has_lock = false;
}

static void run_on_writer(struct stream_run *run)
{
	struct query_error error;
	struct errmsg em = {0};
	enum lock_need need;
	bool lost;

	FUZZ_CHECK(has_lock || query_batch_begin(writer, &em) == DB_OK);
	if (run->next == PLACE_BATCH) {
		FUZZ_CHECK(!has_lock);
		stream_run_write(run, writer, &error, &lost);
		query_batch_rollback(writer);
		check_clean(writer);
		return;
	}
	FUZZ_CHECK(run->stream->state.txn == TXN_LOCK || claimant_claim_write_lock(&run->stream->claimant, 0));
	need = stream_run_locked(run, writer, has_lock, 0);
	has_lock = need == LOCK_NEEDS_CONNECTION;
	if (!has_lock)
		leave_lock();
}

static void run_as_query(struct stream_run *run)
{
	static const char answer[] =
	    "{\"status\":\"ok\",\"columns\":[\"a\"],\"types\":[\"\"],\"rows\":[[1],[\"x\"]],\"row_count\":2}\n";
	struct query_request *request;
	struct query_error error;
	struct as_query q;

	as_query_begin(&q, run, reader);
	if (as_query_request(&q, &request, DEADLINE_MS, &(struct query_request_limits){0}, &error) != QUERY_OK) {
		as_query_end(&q, &error);
		return;
	}
	query_request_free(request);
	step_results_feed_json(&q.results, answer, strlen(answer));
	as_query_end(&q, step_results_finish(&q.results, true, q.may_write));
}

static void run_to_end(struct stream_run *run)
{
	const struct query_sink never_full = {.chunk_bytes = SIZE_MAX};
	unsigned segments = 0;

	while (run->next != PLACE_DONE && run->next != PLACE_FAILED) {
		FUZZ_CHECK(++segments < SEGMENTS_MAX);
		if (run->next == PLACE_BATCH || run->next == PLACE_LOCK)
			run_on_writer(run);
		else if (run->next == PLACE_GUESS)
			guessed_lock_refuse(run);
		else if (run->next == PLACE_QUERY)
			run_as_query(run);
		else if (run->next == PLACE_GROUP) /* It needs the gateway. */
			run->next = PLACE_FAILED;
		else if (run->next == PLACE_PRIVATE || run->next == PLACE_SLOW_PRIVATE)
			stream_run_private(run, reader, NULL);
		else
			stream_run_read(run, reader, run->next == PLACE_SLOW_READER ? &never_full : NULL, NULL);
		check_clean(reader);
		stream_run_go_on(run);
	}
}

static void check_answer(struct stream_run *run)
{
	struct json_reader r;
	size_t i, missing = 0;

	for (i = 0; i < run->pipeline->step_count; i++)
		missing += run->pipeline->steps[i].kind < STEP_OF_BATCH;
	step_answer_put_baton(&run->answer, NULL, 0);
	json_reader_init(&r, run->answer.out.data, run->answer.out.len);
	r.takes_any_number = true;
	FUZZ_CHECK(json_reader_next(&r));
	if (pipeline_is_v1(run->pipeline)) {
		json_reader_skip(&r);
		missing = json_reader_next(&r);
	} else {
		FUZZ_CHECK(json_reader_next(&r) && r.value.type == JSON_ARRAY);
	}
	for (; json_reader_next(&r); missing--)
		json_reader_skip(&r);
	FUZZ_CHECK(missing == 0 && r.error.err == DB_OK);
	json_reader_fini(&r);
}

static enum pipeline_form form_of(char mark)
{
	return mark == '!'   ? FORM_CURSOR
	       : mark == '1' ? FORM_V1_EXECUTE
	       : mark == '2' ? FORM_V1_BATCH
			     : FORM_V3_PIPELINE;
}

static void put_body(struct buf *body, const char *p, const char *end)
{
	const char *bar;

	if (*p == '{' || form_of(*p) != FORM_V3_PIPELINE) {
		p += *p != '{';
		buf_put(body, p, (size_t)(end - p));
		return;
	}
	buf_puts(body, "{\"requests\":[");
	for (; p != NULL; p = bar != NULL ? bar + 1 : NULL) {
		bar = memchr(p, '|', (size_t)(end - p));
		buf_puts(body, "{\"type\":\"execute\",\"stmt\":{\"sql\":");
		json_put_string(body, p, (size_t)((bar != NULL ? bar : end) - p));
		buf_puts(body, bar != NULL ? "}}," : "}}]}");
	}
}

static void check_json(const struct buf *out)
{
	struct json_reader r;

	json_reader_init(&r, out->data, out->len);
	FUZZ_CHECK(json_reader_next(&r));
	json_reader_skip(&r);
	FUZZ_CHECK(!json_reader_next(&r) && r.error.err == DB_OK);
	json_reader_fini(&r);
}

static void check_unparsed(const struct buf *body, const struct query_error *error)
{
	struct buf out = {0};

	if (unparsed_put_results(&out, FORM_V3_PIPELINE, body->data, body->len, error))
		check_json(&out);
	buf_fini(&out);
}

/* False: the stream is closed. */
static bool run_line(struct stream *stream, enum url_path url, const char *p, const char *end)
{
	const struct query_request_limits limits = {.sql_length_max = 4096, .statements_max = 100};
	const struct stream_loss no_loss = {0};
	struct run_options options = {
	    .role = AUTH_ADMIN,
	    .url = url,
	    .turn_max_ms = DEADLINE_MS,
	    .loss = &no_loss,
	    .limits = {.ops_max = 1000, .deadline_ms = clock_mono_ms() + DEADLINE_MS, .result_bytes_max = 1 << 20}};
	struct query_error error;
	struct pipeline pipeline;
	struct stream_run run;
	struct buf body = {0};
	bool goes_on = true;

	put_body(&body, p, end);
	if (pipeline_parse(&pipeline, body.data, body.len, form_of(*p), &limits, &error) == QUERY_OK) {
		const struct baton baton = baton_parse(pipeline.baton);
		const struct replay_signer signer = {.token_name = ""};
		char text[BATON_SIZE];
		struct run_key key = {0};

		if (pipeline.baton != NULL && !stream_has_transaction(&stream->state))
			stream->state = baton.state;
		FUZZ_CHECK(pipeline_may_commit(&pipeline, &baton) || !pipeline_asks_commit(&pipeline, &baton));
		pipeline_leaves_work_open(&pipeline);
		options.tracks_autocommit = pipeline_tracks_autocommit(&pipeline);
		if (url == URL_PARALLEL && !pipeline_is_cursor(&pipeline) &&
		    run_key_init(&key, "key", "", &pipeline, &baton, &error) == QUERY_OK && key.id[0] != '\0')
			options.key = &key;
		options.signer = url == URL_PARALLEL ? &signer : NULL;
		stream_run_init(&run, stream, &pipeline, &options);
		if (options.key != NULL && !stream_has_transaction(&stream->state))
			run.next = PLACE_BATCH;
		run_to_end(&run);
		goes_on = run.next == PLACE_DONE;
		if (goes_on && !pipeline_is_cursor(&pipeline))
			check_answer(&run);
		baton_format(text, &run, "");
		FUZZ_CHECK(baton_parse(text).id != NULL || health_is_aborted(run.at.state.health) ||
			   baton_parse(text).state.health == run.at.state.health);
		stream_run_fini(&run);
	} else {
		check_unparsed(&body, &error);
	}
	pipeline_fini(&pipeline);
	buf_fini(&body);
	return goes_on;
}

static void run_input(const uint8_t *data, size_t size, enum url_path url)
{
	const char *p = (const char *)data, *line_end;
	struct stream stream = {.claimant.all = claims};

	rowid_counters_reset(rowids, NULL);
	stream.holds = holds;
	stream.conns = conns;
	FUZZ_CHECK((stream.guesses = calloc(1, sizeof(*stream.guesses))) != NULL);
	while (size > 0 && (line_end = memchr(p, '\n', size)) != NULL && run_line(&stream, url, p, line_end)) {
		size -= (size_t)(line_end + 1 - p);
		p = line_end + 1;
	}
	leave_lock();
	stream_fini(&stream);
	free(stream.guesses);
	FUZZ_CHECK(conn_pool_large_bytes(conns) == 0);
	FUZZ_CHECK(conn_pool_get_counters(conns).kept == 0 && claims_get_counters(claims).bytes == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (store == NULL)
		open_all();
	run_input(data, size, URL_PLAIN);
	run_input(data, size, URL_PARALLEL);
	return 0;
}

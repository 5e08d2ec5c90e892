/* sink.c - see sink.h. */
#include "node/sinks/sink.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/feed/sink_table.h"
#include "common/feed/snapshot.h"
#include "common/query/extensions.h"
#include "common/store/store.h"

#define BATCH_BYTES_MAX  ((size_t)1 << 20)
#define BATCH_TIMEOUT_MS 30000u
#define URL_GRACE_MS     1000u /* grizzly-sink times out by itself, and its error says more than ours */
#define COLLECT_MS       5u    /* a sink that has caught up waits this long, to batch several commits */
#define RECHECK_MS       100u  /* the delay for a sink that is waiting or gone, or whose master has no lease */
#define NO_LSN           UINT64_MAX
#define SNAPSHOT_TIMEOUT "the snapshot took longer than query.timeout_max_ms"

struct sink {
	char *config_text;
	struct json *config;
	const char **tables; /* the names point into config */
	struct sink_status status;
	bool has_state; /* this master has set the status */

	bool is_loaded, has_row; /* _grizzly_sinks has been read; it has a row for this sink */
	uint64_t start_lsn;      /* where "from": "now" starts */
	bool has_stored_id;      /* the row has a position */
	char id[FEED_ID_MAX];    /* the confirmed position; "": there is none yet */
	struct feed_lines feed;  /* at that position, once it is resolved; position.seq is 0 before */
	uint64_t idle_lsn;       /* there is nothing to do while this is the visible LSN */
	uint64_t read_ms;        /* the feed is not read before this time */

	sqlite3 *snapshot_db;
	struct feed_snapshot *snapshot;
	struct feed_lines after_snapshot;
	uint64_t snapshot_deadline_ms;

	struct buf batch;
	struct feed_lines after_batch; /* position.seq is 0 in the middle of a snapshot */
	uint64_t deadline_ms;          /* 0: no batch is in flight */
	struct sink_process process;
};

const char *sink_name(const struct sink *s)
{
	return json_get_string(s->config, "name");
}

static bool starts_from(const struct sink *s, const char *word)
{
	const char *from = json_get_string(s->config, "from");

	return from != NULL && strcmp(from, word) == 0;
}

/* ---- states */

static void set_state(struct sink *s, enum sink_state state, const char *error)
{
	s->has_state = true;
	if (!sink_status_set(&s->status, state, error, clock_mono_ms()))
		return;
	if (error[0] != '\0')
		log_warn("sink %s is %s: %s", sink_name(s), sink_state_name(state), s->status.error);
	else
		log_info("sink %s is %s", sink_name(s), sink_state_name(state));
}

static void end_snapshot(struct sink *s)
{
	feed_snapshot_free(s->snapshot);
	sqlite3_close(s->snapshot_db);
	s->snapshot = NULL;
	s->snapshot_db = NULL;
}

static void end_batch(struct sink *s)
{
	if (s->batch.cap > 2 * BATCH_BYTES_MAX)
		buf_fini(&s->batch);
	buf_clear(&s->batch);
	s->deadline_ms = 0;
}

static void abandon_batch(struct sink *s)
{
	end_snapshot(s);
	end_batch(s);
	s->idle_lsn = NO_LSN;
}

static void fail_batch(struct sink *s, const char *error)
{
	abandon_batch(s);
	set_state(s, SINK_RETRYING, error);
}

static void confirm_batch(struct sink *s)
{
	end_batch(s);
	if (s->after_batch.position.seq == 0)
		return;
	s->feed = s->after_batch;
	feed_id_format(&s->feed.position, s->id);
	set_state(s, SINK_OK, "");
}

/* ---- the program */

static void serve_program(struct sink *s, const struct pollfd fds[SINK_FD_COUNT])
{
	char error[SINK_LINE_MAX];
	enum sink_reply reply = sink_process_serve(&s->process, fds, error);

	if (reply == SINK_REPLY_OK) {
		confirm_batch(s);
	} else if (reply != SINK_REPLY_INCOMPLETE) {
		fail_batch(s, error);
	} else if (s->deadline_ms != 0 && clock_mono_ms() >= s->deadline_ms) {
		sink_process_kill(&s->process, NULL);
		fail_batch(s, s->deadline_ms == s->snapshot_deadline_ms ? SNAPSHOT_TIMEOUT
									: "the program did not reply within 30 s");
	}
}

static void send_batch(struct sink *s)
{
	struct errmsg em = {DB_NOMEM, "out of memory"};

	buf_put_u8(&s->batch, '\n');
	if (s->batch.failed || sink_process_send(&s->process, &s->batch, &em) != DB_OK) {
		fail_batch(s, em.text);
		return;
	}
	s->deadline_ms = clock_mono_ms() + BATCH_TIMEOUT_MS + (json_get(s->config, "url") != NULL ? URL_GRACE_MS : 0);
	if (s->snapshot != NULL && s->snapshot_deadline_ms < s->deadline_ms)
		s->deadline_ms = s->snapshot_deadline_ms;
}

/* ---- the feed */

/* A new master must not resolve `now` again, so nothing is sent before that position is stored. */
static bool awaits_store(const struct sink *s)
{
	return s->id[0] != '\0' && !s->has_stored_id && starts_from(s, "now");
}

/* Finds the confirmed position. Without one, the sink begins as "from" says. */
static enum query_code find_position(struct sink *s, struct feed_reader *reader, struct query_error *error)
{
	struct feed_after after = {starts_from(s, "now") ? FEED_AFTER_LSN : FEED_AFTER_OLDEST, s->start_lsn, 0};
	struct feed_position position;
	enum query_code code;
	bool is_ahead;

	if (s->id[0] != '\0' && !feed_after_parse(&after, s->id))
		return query_error_set(error, QUERY_GONE, "the stored position is invalid");
	code = feed_reader_find(reader, &after, &position, &is_ahead, error);
	if (code == QUERY_GONE && s->id[0] == '\0') /* the feed was started after the sink */
		code = feed_reader_find(reader, &(struct feed_after){.kind = FEED_AFTER_OLDEST}, &position, &is_ahead,
					error);
	if (code == QUERY_OK) {
		feed_lines_start(&s->feed, &position);
		feed_id_format(&position, s->id);
	}
	return code;
}

static enum query_code read_events(struct sink *s, struct feed_reader *reader, struct query_error *error)
{
	if (s->feed.position.seq == 0 && find_position(s, reader, error) != QUERY_OK)
		return error->code;
	s->after_batch = s->feed;
	return awaits_store(s) ? QUERY_OK : feed_lines_read(&s->after_batch, reader, &s->batch, BATCH_BYTES_MAX, error);
}

/* The snapshot has its own connection, whose read transaction lasts over several batches. */
static enum query_code begin_snapshot(struct sink *s, struct sink_node *node, struct query_error *error)
{
	struct errmsg em = {0};
	uint64_t first;

	if (feed_reader_first(&node->reader, &first, error) != QUERY_OK)
		return error->code;
	if (store_open_reader(node->store, &s->snapshot_db, &em) != DB_OK ||
	    extensions_load(node->extensions, s->snapshot_db, &em) != DB_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	if (sqlite3_exec(s->snapshot_db, "BEGIN; PRAGMA schema_version", NULL, NULL, NULL) != SQLITE_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", sqlite3_errmsg(s->snapshot_db));
	s->snapshot_deadline_ms = clock_mono_ms() + node->snapshot_limit_ms;
	s->after_snapshot = s->feed;
	return feed_snapshot_create(&s->snapshot, s->snapshot_db, store_snapshot_lsn(s->snapshot_db),
				    &s->after_snapshot, error);
}

static enum query_code read_snapshot(struct sink *s, struct sink_node *node, struct query_error *error)
{
	bool is_done = false;

	if (s->snapshot == NULL && begin_snapshot(s, node, error) != QUERY_OK)
		return error->code;
	if (clock_mono_ms() >= s->snapshot_deadline_ms)
		return query_error_set(error, QUERY_TIMEOUT, SNAPSHOT_TIMEOUT);
	if (feed_snapshot_read(s->snapshot, &s->batch, BATCH_BYTES_MAX, &is_done, error) != QUERY_OK)
		return error->code;
	s->after_batch = is_done ? s->after_snapshot : (struct feed_lines){0};
	if (is_done)
		end_snapshot(s);
	return QUERY_OK;
}

static enum query_code read_batch(struct sink *s, struct sink_node *node, struct query_error *error)
{
	sqlite3 *db = node->reader.db;
	enum query_code code;

	if (sqlite3_exec(db, "BEGIN", NULL, NULL, NULL) != SQLITE_OK)
		code = query_error_set(error, QUERY_INTERNAL, "%s", sqlite3_errmsg(db));
	else if (s->id[0] == '\0' && starts_from(s, "snapshot"))
		code = read_snapshot(s, node, error);
	else
		code = read_events(s, &node->reader, error);
	feed_reader_release(&node->reader);
	if (!sqlite3_get_autocommit(db) && sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL) != SQLITE_OK)
		code = query_error_set(error, QUERY_INTERNAL, "%s", sqlite3_errmsg(db));
	return code;
}

static void forget_position(struct sink *s)
{
	abandon_batch(s);
	s->id[0] = '\0';
	s->feed.position.seq = 0;
}

static void next_batch(struct sink *s, struct sink_node *node)
{
	uint64_t lsn = store_visible_lsn(node->store);
	struct query_error error = {.statement = -1};
	enum query_code code = read_batch(s, node, &error);

	if (code == QUERY_GONE && starts_from(s, "snapshot")) {
		log_warn("sink %s begins a new snapshot, because the feed no longer has its position", sink_name(s));
		forget_position(s);
	} else if (code == QUERY_GONE || code == QUERY_CONFLICT) {
		sink_process_kill(&s->process, NULL);
		abandon_batch(s);
		set_state(s, code == QUERY_GONE ? SINK_GONE : SINK_WAITING,
			  code == QUERY_GONE ? "the feed no longer has this position (GONE); REMOVE SINK resets it"
					     : "");
		s->idle_lsn = lsn;
		s->read_ms = clock_mono_ms() + RECHECK_MS;
	} else if (code != QUERY_OK) {
		fail_batch(s, error.message);
	} else {
		s->idle_lsn = s->after_batch.is_at_end ? lsn : NO_LSN;
		s->read_ms = s->after_batch.is_at_end ? clock_mono_ms() + COLLECT_MS : 0;
		if (s->status.state != SINK_RETRYING)
			set_state(s, SINK_OK, "");
		if (s->batch.len > 0)
			send_batch(s);
		else
			confirm_batch(s); /* the position also moves past the events of other tables */
	}
}

/* ---- called by sinks.c */

static uint64_t due_ms(const struct sink *s, uint64_t visible_lsn)
{
	if (s->deadline_ms != 0)
		return s->deadline_ms;
	if (!s->is_loaded || awaits_store(s) || s->idle_lsn == visible_lsn)
		return SINK_NEVER;
	return s->read_ms > s->status.retry_ms ? s->read_ms : s->status.retry_ms;
}

uint64_t sink_prepare_poll(const struct sink *s, struct pollfd fds[SINK_FD_COUNT], uint64_t visible_lsn)
{
	sink_process_prepare_poll(&s->process, fds);
	return due_ms(s, visible_lsn);
}

void sink_run(struct sink *s, struct sink_node *node, const struct pollfd fds[SINK_FD_COUNT])
{
	serve_program(s, fds);
	if (s->deadline_ms != 0 || due_ms(s, store_visible_lsn(node->store)) > clock_mono_ms())
		return;
	/* Without the lease there may be a new master, and an old batch must not follow its batches. */
	if (node->is_cut_off(node->roles))
		s->read_ms = clock_mono_ms() + RECHECK_MS;
	else
		next_batch(s, node);
}

void sink_on_row(struct sink *s, const struct json *row, uint64_t visible_lsn)
{
	const char *id = json_get_string(row, "position"), *state = json_get_string(row, "state");
	const char *error = json_get_string(row, "error");

	if (!s->is_loaded && state != NULL) {
		snprintf(s->id, sizeof(s->id), "%s", id != NULL ? id : "");
		if (strcmp(state, sink_state_name(SINK_RETRYING)) == 0) /* the next read recomputes other states */
			sink_status_set(&s->status, SINK_RETRYING, error != NULL ? error : "", 0);
	} else if (s->has_row && row == NULL) {
		log_info("sink %s begins anew, because its position was removed", sink_name(s));
		sink_process_kill(&s->process, NULL);
		forget_position(s);
		s->status = (struct sink_status){0};
		s->has_state = false;
		s->start_lsn = visible_lsn;
	}
	s->is_loaded = true;
	s->has_row = row != NULL;
	s->has_stored_id = id != NULL;
}

void sink_put_row(const struct sink *s, struct buf *sql, const struct json *row)
{
	/* No table is created before START FEED, and no state is stored before the feed has been read. */
	if (s->has_state && (row != NULL || s->status.state != SINK_WAITING))
		sink_table_put_row(sql, row, sink_name(s), sink_state_name(s->status.state), s->id, s->status.error);
}

static void drop_config(struct sink *s)
{
	sink_process_kill(&s->process, NULL);
	abandon_batch(s);
	free(s->tables);
	json_free(s->config);
	free(s->config_text);
}

bool sink_configure(struct sink *s, const struct json *config)
{
	char *text = json_to_text(json_copy(config));

	if (text != NULL && s->config_text != NULL && strcmp(text, s->config_text) == 0) {
		free(text);
		return true;
	}
	drop_config(s);
	s->config_text = text;
	s->config = text != NULL ? json_parse(text, strlen(text), NULL) : NULL;
	s->process.config = s->config;
	s->tables = calloc(json_count(json_get(config, "tables")) + 1, sizeof(*s->tables));
	if (s->config == NULL || s->tables == NULL)
		return false;
	s->feed = (struct feed_lines){.tables = s->tables};
	for (const struct json *t = json_first(json_get(s->config, "tables")); t != NULL; t = json_next(t))
		s->tables[s->feed.table_count++] = json_as_string(t);
	s->status.backoff_ms = s->status.retry_ms = 0;
	return true;
}

struct sink *sink_create(uint64_t visible_lsn)
{
	struct sink *s = calloc(1, sizeof(*s));

	if (s != NULL)
		s->start_lsn = visible_lsn;
	return s;
}

void sink_free(struct sink *s)
{
	if (s == NULL)
		return;
	drop_config(s);
	buf_fini(&s->batch);
	free(s);
}

/* sink.c - see sink.h. */
#include "node/sinks/sink.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/config/config_show.h"
#include "common/feed/sink_table.h"
#include "common/file/copy_mark.h"
#include "common/sql/cursor.h"
#include "common/store/store.h"
#include "engine/query/schema_conn.h"

#define BATCH_TIMEOUT_MS 30000u
#define URL_GRACE_MS     1000u /* grizzly-sink times out by itself, and its error says more than ours */
#define COLLECT_MS       5u    /* a sink that has caught up waits this long, to batch several commits */
#define RECHECK_MS       100u  /* the delay for a sink that is waiting or gone, or whose master has no lease */
#define NO_LSN           UINT64_MAX
#define SNAPSHOT_TIMEOUT "the snapshot took longer than query.timeout_max_ms"
#define OTHER_HISTORY                                                                                                  \
	"the group or the archive has another history, as after a disk is rolled back or copied" SINK_STOPPED_ADVICE

/* A snapshot keeps the unconfirmed lines, so that they can be sent again in any size. Its read transaction lasts over
 * many batches, and holds back checkpoints. So it has a deadline, which a confirmed batch extends only while the log has
 * room. All zero while there is no snapshot. */
struct sink_snapshot {
	struct feed_lines after; /* the feed continues here */
	uint64_t deadline_ms;    /* the snapshot ends then */
	bool has_progress;       /* a batch has been confirmed */
	const struct sink_node *node;
	sqlite3 *db;
	struct feed_snapshot *source;
	struct feed_group_rows *group;
	bool is_read; /* text has the last line */
	struct buf text;
	size_t confirmed_len; /* of text */
	uint64_t start_log_bytes;
};

struct sink {
	char *config_text;
	struct json *config;
	const char **tables;     /* the names point into config */
	char *sent_tables;       /* "tables" as of the position, in JSON; NULL: all, or unknown */
	int64_t checked_version; /* of the schema in which each name of "tables" can give rows; -1: none */
	struct errmsg refusal;   /* of an entry that an earlier release has accepted */
	struct sink_status status;
	struct sink_sizing sizing;
	bool has_state; /* this master has set the status */

	bool is_loaded, has_row; /* _grizzly_sinks has been read; it has a row for this sink */
	bool is_stopped;         /* nothing is sent until that row is removed */
	bool has_new_config;     /* sent_tables may be outdated */
	uint64_t start_lsn;      /* where "from": "now" starts */
	bool has_stored_id;      /* the row has a position */
	char id[FEED_ID_MAX];    /* the confirmed position; "": there is none yet */
	struct feed_lines feed;  /* at that position, once it is resolved; position.seq is 0 before */
	uint64_t idle_lsn;       /* there is nothing to do while this is the visible LSN */
	uint64_t read_ms;        /* the feed is not read before this time */

	uint64_t lease_asked_us; /* the next batch waits for a lease beyond this time; 0: it is not due yet */
	uint64_t lease_pause_ms; /* until the next look at the lease */

	struct sink_snapshot snapshot;
	struct sink_snapshot_failures failures;
	bool has_lost_snapshot; /* the sink is not `ok` until it has completed one */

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
	return json_string_is(s->config, "from", word);
}

static bool has_scheme(const struct sink *s, const char *scheme)
{
	return strncmp(json_get_string_or(s->config, "url", ""), scheme, strlen(scheme)) == 0;
}

/* An NNG receiver acknowledges only a snapshot's last batch, so any failure may have lost the earlier ones. */
static bool confirms_late(const struct sink *s)
{
	return json_get(s->config, "ack_url") != NULL;
}

/* ---- snapshots */

/* Topics outlive a snapshot, and also their tables. */
static int put_truncates(struct sink_snapshot *s)
{
	struct sql_cursor names = sink_table_select_topics(s->db);
	struct query_value name;

	while (sql_next(&names)) {
		if (!query_value_from_sqlite(&name, sqlite3_column_value(names.stmt, 0)))
			sql_check(&names, SQLITE_NOMEM);
		else if (name.type == QUERY_TEXT && feed_lines_selects(&s->after, &name))
			feed_lines_put_truncate(&s->after, &s->text, &name, store_snapshot_lsn(s->db));
	}
	return sql_close(&names) == SQLITE_OK && s->text.failed ? SQLITE_NOMEM : names.rc;
}

/* Copies the filter and the format from options. Call end_snapshot() after any error. */
static enum query_code begin_snapshot(struct sink_snapshot *s, const struct sink_node *node,
				      const struct feed_lines *options, struct query_error *error)
{
	struct errmsg em = {0};
	int rc;

	*s = (struct sink_snapshot){.after = *options,
				    .deadline_ms = clock_mono_ms() + node->snapshot_limit_ms,
				    .node = node,
				    .start_log_bytes = store_visible_log_bytes(node->store)};
	if (schema_conn_open(&s->db, store_open_reader, node->store, node->extensions, &em) != DB_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	if (node->reader.is_group && node->pin_group(node->arg, s->db, &s->group, error) != QUERY_OK)
		return error->code;
	rc = sqlite3_exec(s->db, "BEGIN; PRAGMA schema_version", NULL, NULL, NULL);
	if (rc == SQLITE_OK &&
	    feed_snapshot_create(&s->source, s->db, store_snapshot_lsn(s->db), &s->after, s->group, error) != QUERY_OK)
		return error->code;
	if (rc == SQLITE_OK && options->has_topics)
		rc = put_truncates(s);
	if (rc != SQLITE_OK)
		return query_error_set(error, QUERY_INTERNAL, "cannot begin a snapshot: %s", sqlite3_errstr(rc));
	return QUERY_OK;
}

/* Puts the first unconfirmed lines into the batch: as many as fit, or one larger line. */
static enum query_code read_snapshot(struct sink *sink, struct sink_node *node, struct query_error *error)
{
	struct sink_snapshot *s = &sink->snapshot;
	size_t len, len_max = sink_sizing_bytes(&sink->sizing);
	const uint8_t *start, *last;

	if (feed_reader_first(&node->reader, &(uint64_t){0}, error) != QUERY_OK ||
	    (s->deadline_ms == 0 && begin_snapshot(s, node, &sink->feed, error) != QUERY_OK))
		return error->code;
	if (confirms_late(sink) && s->after.attempt == 0) /* An earlier attempt may be acknowledged during this one. */
		s->after.attempt = 1 + arc4random_uniform(UINT32_MAX);
	if (s->confirmed_len == s->text.len) {
		s->confirmed_len = s->text.len = 0;
		if (feed_snapshot_read(s->source, &s->text, SINK_BATCH_BYTES_MAX, &s->is_read, error) != QUERY_OK)
			return error->code;
	}
	start = s->text.data + s->confirmed_len;
	len = s->text.len - s->confirmed_len;
	if ((last = memrchr(start, '\n', len < len_max ? len : len_max)) == NULL)
		last = memchr(start, '\n', len);
	assert(last != NULL);
	buf_put(&sink->batch, start, (size_t)(last + 1 - start));
	sink->after_batch = s->is_read && last + 1 == start + len ? s->after : (struct feed_lines){0};
	return QUERY_OK;
}

static void confirm_lines(struct sink_snapshot *s, size_t len)
{
	s->confirmed_len += len;
	assert(s->confirmed_len <= s->text.len);
	s->has_progress = true;
	if (store_visible_log_bytes(s->node->store) - s->start_log_bytes < s->node->snapshot_log_bytes)
		s->deadline_ms = clock_mono_ms() + s->node->snapshot_limit_ms;
}

static void end_snapshot(struct sink_snapshot *s)
{
	feed_snapshot_free(s->source);
	if (s->group != NULL)
		s->group->free(s->group);
	sqlite3_close(s->db);
	buf_fini(&s->text);
	*s = (struct sink_snapshot){0};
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

static void end_batch(struct sink *s)
{
	if (s->batch.cap > 2 * SINK_BATCH_BYTES_MAX)
		buf_fini(&s->batch);
	buf_clear(&s->batch);
	s->deadline_ms = 0;
}

static void abandon_batch(struct sink *s)
{
	end_snapshot(&s->snapshot);
	end_batch(s);
	s->idle_lsn = NO_LSN;
	s->lease_asked_us = 0;
}

/* The sink starts again at its confirmed position, or at the start of a snapshot. */
static void fail(struct sink *s, const char *error)
{
	s->has_lost_snapshot |= s->snapshot.has_progress;
	abandon_batch(s);
	set_state(s, SINK_RETRYING, error);
}

static void fail_batch(struct sink *s, enum sink_failure failure, const char *error)
{
	const bool is_one_line = memchr(s->batch.data, '\n', s->batch.len - 2) == NULL;
	char id[FEED_ID_MAX], text[2 * SINK_LINE_MAX];

	s->batch.data[s->batch.len - 1] = '\0';
	if (is_one_line && failure != SINK_BUSY &&
	    sscanf((char *)s->batch.data, "{\"op\":\"%*[a-z]\",\"seq\":%*[0-9],\"id\":\"%31[^\"]", id) == 1) {
		snprintf(text, sizeof(text), "%.450s (at event %s)", error, id);
		error = text;
	}
	sink_sizing_on_failure(&s->sizing, failure, s->status.backoff_ms != 0, s->batch.len);
	end_batch(s);
	s->idle_lsn = NO_LSN;
	if (failure == SINK_TOO_LARGE && !is_one_line)
		log_debug("sink %s halves its batch: %s", sink_name(s), error);
	else if (!s->snapshot.has_progress || confirms_late(s) || sink_snapshot_starts_over(&s->failures, failure))
		fail(s, error);
	else
		set_state(s, SINK_RETRYING, error);
}

static void confirm_batch(struct sink *s)
{
	if (s->after_batch.position.seq != 0) {
		end_snapshot(&s->snapshot);
		s->feed = s->after_batch;
		s->feed.attempt = 0;
		feed_id_format(&s->feed.position, s->id);
		s->failures.in_doubt = 0;
		s->has_lost_snapshot = false;
	} else {
		confirm_lines(&s->snapshot, s->batch.len - 1);
	}
	end_batch(s);
	if (!s->after_batch.is_at_end)
		sink_sizing_on_full_batch(&s->sizing);
	s->status.backoff_ms = s->failures.in_a_row = 0;
	if (!s->has_lost_snapshot)
		set_state(s, SINK_OK, "");
}

/* ---- the program */

static void serve_program(struct sink *s, const struct pollfd fds[SINK_FD_COUNT])
{
	char error[SINK_LINE_MAX];
	enum sink_reply reply = sink_process_serve(&s->process, fds, error);

	if (reply == SINK_REPLY_OK) {
		confirm_batch(s);
	} else if (reply == SINK_REPLY_ERROR) {
		const struct receiver_response response = message_read_sink_error(error);

		fail_batch(s, has_scheme(s, "nng") ? SINK_IN_DOUBT : sink_classify(response, has_scheme(s, "http")),
			   error);
		if (response.has_retry_after && response.status != 413) /* A smaller batch may follow at once. */
			sink_status_delay(&s->status, response.retry_after_s, clock_mono_ms());
	} else if (reply == SINK_REPLY_BROKEN) {
		fail_batch(s, SINK_IN_DOUBT, error);
	} else if (s->snapshot.deadline_ms != 0 && clock_mono_ms() >= s->snapshot.deadline_ms) {
		uint64_t retry_ms = s->status.retry_ms;

		sink_process_kill(&s->process, NULL);
		fail(s, SNAPSHOT_TIMEOUT);
		s->read_ms = retry_ms; /* a Retry-After still holds */
	} else if (s->deadline_ms != 0 && clock_mono_ms() >= s->deadline_ms) {
		sink_process_kill(&s->process, NULL);
		fail_batch(s, SINK_IN_DOUBT, "the program did not reply within 30 s");
	}
	/* A new program would not know whether the old one's connection has lost batches. */
	if (s->process.pid == 0 && s->snapshot.has_progress && confirms_late(s))
		fail(s, "the program has ended during a snapshot");
}

static void send_batch(struct sink *s)
{
	struct errmsg em = {DB_NOMEM, "out of memory"};

	buf_put_u8(&s->batch, '\n');
	if (s->batch.failed || sink_process_send(&s->process, &s->batch, &em) != DB_OK) {
		fail(s, em.text);
		return;
	}
	s->deadline_ms = clock_mono_ms() + BATCH_TIMEOUT_MS + (json_get(s->config, "url") != NULL ? URL_GRACE_MS : 0);
}

/* ---- the feed */

/* A new master must not resolve `now` again, or continue at a position whose copy a snapshot has discarded. So nothing
 * is sent before such a change is stored. */
static bool awaits_store(const struct sink *s)
{
	return s->id[0] == '\0' ? s->has_stored_id : !s->has_stored_id && starts_from(s, "now");
}

/* Finds the confirmed position. Without one, the sink begins as "from" says. */
static enum query_code find_position(struct sink *s, struct feed_reader *reader, struct query_error *error)
{
	struct feed_after after = {starts_from(s, "now") ? FEED_AFTER_LSN : FEED_AFTER_OLDEST, s->start_lsn, 0};
	const char *from = json_get_string(s->config, "from");
	const char *id = s->id[0] == '\0' && from != NULL && isdigit((unsigned char)from[0]) ? from : s->id;
	struct feed_position position;
	enum query_code code;

	if (id[0] != '\0' && !feed_after_parse(&after, id))
		return query_error_set(error, QUERY_GONE, "the stored position is invalid");
	code = feed_reader_find(reader, &after, &position, error);
	if (code == QUERY_GONE && strstr(s->id, SINK_RECOVERED_TAG) != NULL)
		return query_error_set(error, QUERY_GONE, SINK_RECOVERED_ERROR);
	if (code == QUERY_GONE && id[0] == '\0') /* the feed was started after the sink */
		code = feed_reader_find(reader, &(struct feed_after){.kind = FEED_AFTER_OLDEST}, &position, error);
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
	if (awaits_store(s))
		return QUERY_OK;
	return feed_lines_read(&s->after_batch, reader, &s->batch, sink_sizing_bytes(&s->sizing), error);
}

static enum query_code check_tables(struct sink *s, sqlite3 *db, struct query_error *error)
{
	int rc = SQLITE_OK;
	int64_t version;

	if (s->feed.table_count == 0)
		return QUERY_OK;
	version = sql_query_int(db, &rc, "SELECT * FROM pragma_schema_version");
	if (rc != SQLITE_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", sqlite3_errmsg(db));
	if (version != s->checked_version && feed_lines_check_tables(&s->feed, db, error) != QUERY_OK)
		return error->code;
	s->checked_version = version;
	return QUERY_OK;
}

static enum query_code read_batch(struct sink *s, struct sink_node *node, struct query_error *error)
{
	sqlite3 *db = node->reader.db;
	enum query_code code;

	if (sqlite3_exec(db, "BEGIN", NULL, NULL, NULL) != SQLITE_OK)
		code = query_error_set(error, QUERY_INTERNAL, "%s", sqlite3_errmsg(db));
	else if (check_tables(s, db, error) != QUERY_OK)
		code = error->code;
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

/* Whether "tables" selects a table that `sent`, a list of names, lacks. */
static bool adds_table(const struct sink *s, const struct json *sent)
{
	for (size_t i = 0; i < s->feed.table_count; i++) {
		const struct json *name = json_first(sent);

		while (name != NULL && sqlite3_stricmp(json_as_string(name), s->tables[i]) != 0)
			name = json_next(name);
		if (name == NULL)
			return true;
	}
	return s->feed.table_count == 0;
}

/* Returns GONE if the sink needs a new snapshot. */
static enum query_code apply_tables(struct sink *s, struct query_error *error)
{
	struct json *sent = s->sent_tables != NULL ? json_parse(s->sent_tables, strlen(s->sent_tables), NULL) : NULL;
	bool lacks_rows = s->id[0] != '\0' && s->sent_tables != NULL && adds_table(s, sent);
	char *text = NULL;

	json_free(sent);
	if (s->feed.table_count > 0 && (text = json_to_text(json_copy(json_get(s->config, "tables")))) == NULL)
		return query_error_set_memory(error);
	free(s->sent_tables);
	s->sent_tables = text;
	s->has_new_config = false;
	if (lacks_rows && starts_from(s, "snapshot"))
		return query_error_set(error, QUERY_GONE, "a table was added to \"tables\"");
	if (lacks_rows)
		log_warn("sink %s gets only the later events of the tables that were added to it", sink_name(s));
	return QUERY_OK;
}

/* The sink looks again when lsn is no longer the visible LSN. */
static void suspend(struct sink *s, enum sink_state state, const char *error, uint64_t lsn)
{
	sink_process_kill(&s->process, NULL);
	abandon_batch(s);
	set_state(s, state, error);
	s->idle_lsn = lsn;
	s->read_ms = clock_mono_ms() + RECHECK_MS;
}

static void next_batch(struct sink *s, struct sink_node *node)
{
	uint64_t lsn = store_visible_lsn(node->store);
	struct query_error error = {.statement = -1};
	enum query_code code = s->has_new_config ? apply_tables(s, &error) : QUERY_OK;

	if (code == QUERY_OK)
		code = read_batch(s, node, &error);
	if (code == QUERY_GONE && starts_from(s, "snapshot")) {
		log_warn("sink %s begins a new snapshot: %.*s", sink_name(s), (int)strcspn(error.message, ";"),
			 error.message);
		forget_position(s);
		s->has_state = true;
	} else if (code == QUERY_GONE) {
		char text[SINK_LINE_MAX];

		snprintf(text, sizeof(text),
			 "%.*s, so events are lost (GONE); \"from\": \"snapshot\" sends a new copy, and REMOVE SINK "
			 "starts at \"from\" without them",
			 (int)strcspn(error.message, ";"), error.message);
		suspend(s, SINK_GONE, text, lsn);
	} else if (code == QUERY_CONFLICT && s->snapshot.deadline_ms == 0) {
		suspend(s, SINK_WAITING, error.message, lsn);
	} else if (code != QUERY_OK) {
		fail(s, error.message);
	} else if (s->refusal.err != DB_OK) {
		fail(s, s->refusal.text);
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
	if (!s->is_loaded || s->is_stopped || awaits_store(s) || s->idle_lsn == visible_lsn)
		return SINK_NEVER;
	return s->read_ms > s->status.retry_ms ? s->read_ms : s->status.retry_ms;
}

uint64_t sink_prepare_poll(const struct sink *s, struct pollfd fds[SINK_FD_COUNT], uint64_t visible_lsn)
{
	sink_process_prepare_poll(&s->process, fds);
	return due_ms(s, visible_lsn);
}

/* There may be a new master, and an old batch must not follow its batches. So each batch waits as a read does. */
static bool awaits_lease(struct sink *s, const struct sink_node *node)
{
	if (s->lease_asked_us == 0)
		s->lease_asked_us = clock_boot_us();
	if (node->confirm_lease(node->roles, s->lease_asked_us)) {
		s->lease_asked_us = s->lease_pause_ms = 0;
		return false;
	}
	s->lease_pause_ms = MIN(2 * s->lease_pause_ms + 1, RECHECK_MS);
	s->read_ms = clock_mono_ms() + s->lease_pause_ms;
	return true;
}

void sink_run(struct sink *s, struct sink_node *node, const struct pollfd fds[SINK_FD_COUNT])
{
	serve_program(s, fds);
	/* The receiver has seen the other history's seq numbers, so this lasts even when the archive is settled. */
	if (node->history == DB_CORRUPT && s->is_loaded && !s->is_stopped) {
		snprintf(s->id, sizeof(s->id), "%llu" SINK_STOPPED_TAG, strtoull(s->id, NULL, 10));
		s->is_stopped = true;
		suspend(s, SINK_GONE, OTHER_HISTORY, NO_LSN);
	}
	if (s->deadline_ms != 0 || due_ms(s, store_visible_lsn(node->store)) > clock_mono_ms() || awaits_lease(s, node))
		return;
	if (node->history == DB_BUSY)
		s->read_ms = clock_mono_ms() + RECHECK_MS;
	else if (node->history == DB_DIVERGED)
		suspend(s, SINK_WAITING, COPY_MARK_TEXT, NO_LSN);
	else
		next_batch(s, node);
}

void sink_on_row(struct sink *s, const struct json *row, uint64_t visible_lsn)
{
	const char *id = json_get_string(row, "position"), *state = json_get_string(row, "state");
	const char *error = json_get_string(row, "error"), *tables = json_get_string(row, "tables");

	if (!s->is_loaded && state != NULL) {
		if (tables != NULL && (s->sent_tables = strdup(tables)) == NULL)
			return; /* the next call tries again */
		snprintf(s->id, sizeof(s->id), "%s", id != NULL ? id : "");
		s->is_stopped = strstr(s->id, SINK_STOPPED_TAG) != NULL;
		if (s->is_stopped)
			set_state(s, SINK_GONE, error != NULL ? error : SINK_RESTORED_ERROR);
		else if (strcmp(state, sink_state_name(SINK_RETRYING)) == 0) /* a read recomputes other states */
			sink_status_set(&s->status, SINK_RETRYING, error != NULL ? error : "", 0);
	} else if (s->has_row && row == NULL) {
		log_info("sink %s begins anew, because its position was removed", sink_name(s));
		sink_process_kill(&s->process, NULL);
		forget_position(s);
		s->status = (struct sink_status){0};
		s->sizing = (struct sink_sizing){0};
		s->has_state = s->is_stopped = false;
		s->read_ms = 0;
		s->start_lsn = visible_lsn;
	}
	s->is_loaded = true;
	s->has_row = row != NULL;
	s->has_stored_id = id != NULL;
}

void sink_put_row(const struct sink *s, struct buf *sql, const struct json *row)
{
	const size_t len = sql->len;

	/* No table is created before START FEED, and no state is stored before the feed has been read. */
	if (!s->has_state || (row == NULL && s->status.state == SINK_WAITING))
		return;
	sink_table_put_row(sql, row, sink_name(s), sink_state_name(s->status.state), s->id, s->status.error);
	sink_table_put_filter(sql, row, sink_name(s), s->sent_tables != NULL ? s->sent_tables : "");
	if (s->feed.has_topics && sql->len > len)
		sink_table_put_topics(sql);
}

static void drop_config(struct sink *s)
{
	sink_process_kill(&s->process, NULL);
	abandon_batch(s);
	free(s->tables);
	json_free(s->config);
	free(s->config_text);
}

bool sink_configure(struct sink *s, const struct json *list, const struct json *config)
{
	char *text = json_to_text(json_copy(config));

	s->refusal.err = config_check_sink(list, config, &s->refusal);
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
	s->feed = (struct feed_lines){.tables = s->tables, .has_topics = has_scheme(s, "kafka")};
	for (const struct json *t = json_first(json_get(s->config, "tables")); t != NULL; t = json_next(t))
		s->tables[s->feed.table_count++] = json_as_string(t);
	s->status.backoff_ms = s->status.retry_ms = s->read_ms = 0;
	s->has_new_config = true;
	s->checked_version = -1;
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
	free(s->sent_tables);
	free(s);
}

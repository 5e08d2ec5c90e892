/* sink.c - see sink.h. */
#include "node/sinks/sink.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/feed/sink_table.h"
#include "common/feed/snapshot.h"
#include "common/query/extensions.h"
#include "common/store/store.h"
#include "node/sinks/sink_rules.h"

#define BATCH_BYTES_MAX  ((size_t)1 << 20)
#define BATCH_TIMEOUT_MS 30000u
#define URL_GRACE_MS     1000u /* grizzly-sink times out by itself, and its error says more than ours */
#define COLLECT_MS       5u    /* a sink that has caught up lets commits collect, so it does not run for each one */
#define RECHECK_MS       100u  /* the same for a sink that is waiting or gone */
#define NO_LSN           UINT64_MAX
#define SNAPSHOT_TIMEOUT "the snapshot took longer than query.timeout_max_ms"

struct sink {
	char *config_text;
	struct json *config;
	const char **tables; /* the names point into config */
	struct sink_status status;

	bool is_loaded, has_row;
	bool has_stored_id;     /* the row has a position */
	char id[FEED_ID_MAX];   /* the confirmed position; "": there is none yet */
	struct feed_lines feed; /* at that position, once it is resolved; position.seq is 0 before */
	uint64_t idle_lsn;      /* there is nothing to do while this is the visible LSN */
	uint64_t read_ms;       /* the feed is not read before this time */

	sqlite3 *snapshot_db;
	struct feed_snapshot *snapshot;
	struct feed_lines after_snapshot;
	uint64_t snapshot_deadline_ms;

	struct buf batch;
	struct feed_lines after_batch; /* position.seq is 0 in the middle of a snapshot */
	size_t sent;
	uint64_t deadline_ms; /* 0: no batch is in flight */

	struct sink_process process;
	char reply[SINK_LINE_MAX], log_line[SINK_LINE_MAX];
	size_t reply_len, log_len;
	struct sink_log_limit log_limit;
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
	s->deadline_ms = s->sent = s->reply_len = 0;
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

static void flush_log_line(struct sink *s)
{
	uint64_t number = s->log_len > 0 ? sink_count_log_line(&s->log_limit, clock_mono_ms()) : 0;
	char text[SINK_LINE_MAX];

	if (number > 0 && number <= SINK_LOG_LINES) {
		sink_copy_text(text, s->log_line, s->log_len);
		log_warn("sink %s prints: %s", sink_name(s), text);
	} else if (number == SINK_LOG_LINES + 1) {
		log_warn("sink %s prints too much; further lines are dropped for up to a minute", sink_name(s));
	}
	s->log_len = 0;
}

/* Returns the number of bytes, and closes the pipe at its end. */
static size_t read_pipe(struct sink *s, enum sink_fd which, char *out, size_t size)
{
	ssize_t n = s->process.fds[which] >= 0 ? read(s->process.fds[which], out, size) : 0;

	if (n == 0 || (n < 0 && errno != EAGAIN))
		sink_process_close(&s->process, which);
	return n > 0 ? (size_t)n : 0;
}

static void read_log(struct sink *s)
{
	char bytes[65536];
	size_t len = read_pipe(s, SINK_STDERR, bytes, sizeof(bytes));

	for (size_t i = 0; i < len; i++) {
		if (bytes[i] == '\n')
			flush_log_line(s);
		else if (s->log_len < sizeof(s->log_line))
			s->log_line[s->log_len++] = bytes[i];
	}
}

static void kill_program(struct sink *s, struct errmsg *em)
{
	if (s->process.pid != 0)
		read_log(s);
	flush_log_line(s);
	sink_process_kill(&s->process, em);
	s->reply_len = 0;
}

static void write_batch(struct sink *s)
{
	int fd = s->process.fds[SINK_STDIN];
	ssize_t n = fd >= 0 && s->sent < s->batch.len ? write(fd, s->batch.data + s->sent, s->batch.len - s->sent) : 0;

	if (n >= 0)
		s->sent += (size_t)n;
	else if (errno != EAGAIN)
		sink_process_close(&s->process, SINK_STDIN); /* the program's exit or the deadline fails the batch */
}

static void read_reply(struct sink *s)
{
	char error[SINK_LINE_MAX];
	enum sink_reply reply;
	int unread = 1;

	s->reply_len += read_pipe(s, SINK_STDOUT, s->reply + s->reply_len, sizeof(s->reply) - s->reply_len);
	if (s->reply_len == 0)
		return;
	if (s->deadline_ms == 0) {
		log_debug("sink %s has printed output without a batch, and is restarted", sink_name(s));
		kill_program(s, NULL);
		return;
	}
	reply = sink_parse_reply(
	    s->reply, s->reply_len,
	    s->sent == s->batch.len && ioctl(s->process.fds[SINK_STDIN], FIONREAD, &unread) == 0 && unread == 0, error);
	if (reply == SINK_REPLY_BROKEN)
		kill_program(s, NULL);
	if (reply == SINK_REPLY_OK)
		confirm_batch(s);
	else if (reply != SINK_REPLY_INCOMPLETE)
		fail_batch(s, error);
}

static void serve_program(struct sink *s, const struct pollfd fds[SINK_FD_COUNT])
{
	bool has_ended = fds[SINK_EXIT].revents != 0;
	struct errmsg em = {0};

	if (fds[SINK_STDERR].revents != 0)
		read_log(s);
	if (fds[SINK_STDIN].revents != 0)
		write_batch(s);
	if (fds[SINK_STDOUT].revents != 0 || has_ended)
		read_reply(s);
	if (has_ended) {
		kill_program(s, &em);
	} else if (s->deadline_ms != 0 && clock_mono_ms() >= s->deadline_ms) {
		kill_program(s, NULL);
		errmsg_set(&em, DB_TIMEOUT, "%s",
			   s->deadline_ms == s->snapshot_deadline_ms ? SNAPSHOT_TIMEOUT
								     : "the program did not reply within 30 s");
	}
	if (em.err != DB_OK && s->deadline_ms != 0)
		fail_batch(s, em.text);
}

static void send_batch(struct sink *s)
{
	struct errmsg em = {DB_NOMEM, "out of memory"};

	buf_put_u8(&s->batch, '\n');
	if (s->batch.failed || (s->process.pid == 0 && sink_process_start(&s->process, s->config, &em) != DB_OK)) {
		fail_batch(s, em.text);
		return;
	}
	s->deadline_ms = clock_mono_ms() + BATCH_TIMEOUT_MS + (json_get(s->config, "url") != NULL ? URL_GRACE_MS : 0);
	if (s->snapshot != NULL && s->snapshot_deadline_ms < s->deadline_ms)
		s->deadline_ms = s->snapshot_deadline_ms;
	write_batch(s);
}

/* ---- the feed */

/* A new master must not resolve `now` again, so nothing is sent before that position is stored. */
static bool awaits_store(const struct sink *s)
{
	return s->id[0] != '\0' && !s->has_stored_id && starts_from(s, "now");
}

static enum query_code read_events(struct sink *s, struct feed_reader *reader, struct query_error *error)
{
	/* For a sink that has waited for START FEED, `now` is that moment. */
	const char *start = starts_from(s, "now") && s->status.state != SINK_WAITING ? "now" : "oldest";
	struct feed_position position;
	struct feed_after after;
	bool is_ahead;

	if (s->feed.position.seq == 0) {
		if (!feed_after_parse(&after, s->id[0] != '\0' ? s->id : start))
			return query_error_set(error, QUERY_GONE, "the stored position is invalid");
		if (feed_reader_find(reader, &after, &position, &is_ahead, error) != QUERY_OK)
			return error->code;
		feed_lines_start(&s->feed, &position);
		feed_id_format(&position, s->id);
	}
	s->after_batch = s->feed;
	return awaits_store(s) ? QUERY_OK : feed_lines_read(&s->after_batch, reader, &s->batch, BATCH_BYTES_MAX, error);
}

/* The snapshot has its own connection, whose read transaction lasts over several batches. */
static enum query_code begin_snapshot(struct sink *s, struct sink_source *source, struct query_error *error)
{
	struct errmsg em = {0};
	uint64_t first;

	if (feed_reader_first(&source->reader, &first, error) != QUERY_OK)
		return error->code;
	if (store_open_reader(source->store, &s->snapshot_db, &em) != DB_OK ||
	    extensions_load(source->extensions, s->snapshot_db, &em) != DB_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	if (sqlite3_exec(s->snapshot_db, "BEGIN; PRAGMA schema_version", NULL, NULL, NULL) != SQLITE_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", sqlite3_errmsg(s->snapshot_db));
	s->snapshot_deadline_ms = clock_mono_ms() + source->snapshot_limit_ms;
	s->after_snapshot = s->feed;
	return feed_snapshot_create(&s->snapshot, s->snapshot_db, store_snapshot_lsn(s->snapshot_db),
				    &s->after_snapshot, error);
}

static enum query_code read_snapshot(struct sink *s, struct sink_source *source, struct query_error *error)
{
	bool is_done = false;

	if (s->snapshot == NULL && begin_snapshot(s, source, error) != QUERY_OK)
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

static enum query_code read_batch(struct sink *s, struct sink_source *source, struct query_error *error)
{
	sqlite3 *db = source->reader.db;
	enum query_code code;

	if (sqlite3_exec(db, "BEGIN", NULL, NULL, NULL) != SQLITE_OK)
		code = query_error_set(error, QUERY_INTERNAL, "%s", sqlite3_errmsg(db));
	else if (s->id[0] == '\0' && starts_from(s, "snapshot"))
		code = read_snapshot(s, source, error);
	else
		code = read_events(s, &source->reader, error);
	feed_reader_release(&source->reader);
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

static void next_batch(struct sink *s, struct sink_source *source)
{
	uint64_t lsn = store_visible_lsn(source->store);
	struct query_error error = {.statement = -1};
	enum query_code code = read_batch(s, source, &error);

	if (code == QUERY_GONE && starts_from(s, "snapshot")) {
		log_warn("sink %s begins a new snapshot, because the feed no longer has its position", sink_name(s));
		forget_position(s);
	} else if (code == QUERY_GONE || code == QUERY_CONFLICT) {
		kill_program(s, NULL);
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

/* ---- the owner's calls */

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
	for (int i = 0; i < SINK_FD_COUNT; i++) {
		bool is_wanted = s->process.pid != 0 && (i != SINK_STDIN || s->sent < s->batch.len);

		fds[i] = (struct pollfd){is_wanted ? s->process.fds[i] : -1, i == SINK_STDIN ? POLLOUT : POLLIN, 0};
	}
	return due_ms(s, visible_lsn);
}

void sink_run(struct sink *s, struct sink_source *source, const struct pollfd fds[SINK_FD_COUNT])
{
	if (s->process.pid != 0)
		serve_program(s, fds);
	if (s->deadline_ms == 0 && due_ms(s, store_visible_lsn(source->store)) <= clock_mono_ms())
		next_batch(s, source);
}

void sink_on_row(struct sink *s, const struct json *row)
{
	const char *id = json_get_string(row, "position"), *state = json_get_string(row, "state");
	const char *error = json_get_string(row, "error");

	if (!s->is_loaded && state != NULL) {
		snprintf(s->id, sizeof(s->id), "%s", id != NULL ? id : "");
		for (enum sink_state i = SINK_RETRYING; i <= SINK_WAITING; i++)
			if (strcmp(state, sink_state_name(i)) == 0)
				sink_status_set(&s->status, i, error != NULL ? error : "", 0);
	} else if (s->has_row && row == NULL) {
		log_info("sink %s begins anew, because its position was removed", sink_name(s));
		kill_program(s, NULL);
		forget_position(s);
		s->status = (struct sink_status){0};
	}
	s->is_loaded = true;
	s->has_row = row != NULL;
	s->has_stored_id = id != NULL;
}

void sink_put_row(const struct sink *s, struct buf *sql, const struct json *row)
{
	sink_table_put_row(sql, row, sink_name(s), sink_state_name(s->status.state), s->id, s->status.error);
}

static void drop_config(struct sink *s)
{
	kill_program(s, NULL);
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
	s->tables = calloc(json_count(json_get(config, "tables")) + 1, sizeof(*s->tables));
	if (s->config == NULL || s->tables == NULL)
		return false;
	s->feed = (struct feed_lines){.tables = s->tables};
	for (const struct json *t = json_first(json_get(s->config, "tables")); t != NULL; t = json_next(t))
		s->tables[s->feed.table_count++] = json_as_string(t);
	s->status.backoff_ms = s->status.retry_ms = 0;
	return true;
}

struct sink *sink_create(void)
{
	return calloc(1, sizeof(struct sink));
}

void sink_free(struct sink *s)
{
	if (s == NULL)
		return;
	drop_config(s);
	buf_fini(&s->batch);
	free(s);
}

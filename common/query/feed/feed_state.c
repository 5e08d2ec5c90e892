/* feed_state.c - see feed_state.h. */
#include "common/query/feed/feed_state.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/feed/event.h"
#include "common/query/conn.h"

#define NEWEST "FROM _grizzly_changes ORDER BY seq DESC LIMIT 1"

enum query_code feed_state_read(struct query_conn *c, struct feed_state *state, struct query_error *error)
{
	struct feed_reader reader = {.db = c->db, .accepts_private = true};
	int rc = conn_control(c, CONN_BEGIN);
	enum query_code code;

	*state = (struct feed_state){0};
	if (rc != SQLITE_OK)
		return conn_error(c, rc, error);
	code = feed_reader_bounds(&reader, &state->oldest, &state->newest, error);
	state->has_tables = reader.state != NULL;
	feed_reader_fini(&reader);
	conn_rollback(c);
	state->is_on = code == QUERY_OK;
	state->is_private = reader.is_private;
	state->bytes = state->newest.total - state->oldest.total;
	if (code == QUERY_CONFLICT)
		code = error->code = QUERY_OK;
	return code;
}

enum query_code feed_state_reset(struct query_conn *c, bool is_on, struct query_error *error)
{
	char hex[64], sql[1024];
	struct buf data = {0};
	int rc;

	buf_put_u8(&data, FEED_VERSION);
	feed_put_commit(&data, NULL);
	if (data.failed) {
		buf_fini(&data);
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	}
	hex_format(hex, data.data, data.len);
	snprintf(sql, sizeof(sql),
		 "CREATE TABLE IF NOT EXISTS _grizzly_feed(state, term, floor, cluster, lsn);"
		 "CREATE TABLE IF NOT EXISTS _grizzly_changes("
		 "  seq INTEGER PRIMARY KEY, count, lsn, time_us, tag, total, data);"
		 "INSERT OR IGNORE INTO _grizzly_feed(rowid) VALUES (1);"
		 "UPDATE _grizzly_feed SET state = iif(%d, iif(state = 'private', state, 'on'), 'off'),"
		 "  floor = ifnull((SELECT seq + count " NEWEST "), 1);"
		 "INSERT INTO _grizzly_changes SELECT floor, 1, %" PRIu64 ", %" PRIu64 ", random() & 0xffffffff,"
		 "  ifnull((SELECT total " NEWEST "), 0) + %zu, x'%s' FROM _grizzly_feed",
		 is_on, c->options.next_lsn(c->options.next_lsn_arg), clock_wall_us(), data.len, hex);
	buf_fini(&data);
	rc = conn_run(c, sql);
	return rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
}

static bool take_row(struct feed_pruning *pass, sqlite3_stmt *rows)
{
	const struct feed_row row = {.seq = (uint64_t)sqlite3_column_int64(rows, 0),
				     .time_us = (uint64_t)sqlite3_column_int64(rows, 1),
				     .total = (uint64_t)sqlite3_column_int64(rows, 2),
				     .len = (size_t)sqlite3_column_int64(rows, 3)};

	pass->floor = (uint64_t)sqlite3_column_int64(rows, 4);
	pass->total = (uint64_t)sqlite3_column_int64(rows, 5);
	return feed_pruning_take(pass, &row);
}

int feed_state_prune(struct query_conn *c, struct feed_pruning *pass)
{
	static const char list[] = "SELECT seq, time_us, total, length(data), (SELECT floor FROM _grizzly_feed), "
				   "(SELECT total " NEWEST ") FROM _grizzly_changes ORDER BY seq";
	const enum authorizer_phase phase = c->authorizer.phase; /* the INSERTs of the batch may follow */
	struct sql_cursor q = conn_open_cursor(c, "%s", list);

	pass->now_us = clock_wall_us();
	while (sql_next(&q) && take_row(pass, q.stmt))
		continue;
	if (sql_close(&q) == SQLITE_OK && pass->freed_bytes > 0)
		q.rc = sql_exec(c->db, "DELETE FROM _grizzly_changes WHERE seq < %lld", (long long)pass->keep_seq);
	c->authorizer.phase = phase;
	return q.rc;
}

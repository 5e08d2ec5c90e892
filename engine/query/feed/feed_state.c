/* feed_state.c - see feed_state.h. */
#include "engine/query/feed/feed_state.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/feed/event.h"
#include "common/partition/merge.h"
#include "common/sql/table.h"
#include "engine/query/conn.h"

#define NEWEST "FROM _grizzly_changes ORDER BY seq DESC LIMIT 1"

static enum query_code read_state(struct query_conn *c, bool is_local, struct feed_state *state,
				  struct query_error *error)
{
	struct feed_reader reader = {.db = c->db, .accepts_private = is_local};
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
	state->is_group = reader.is_group;
	state->bytes = state->newest.total - state->oldest.total;
	if (code == QUERY_CONFLICT)
		code = error->code = QUERY_OK;
	return code;
}

enum query_code feed_state_read(struct query_conn *c, struct feed_state *state, struct query_error *error)
{
	return read_state(c, true, state, error);
}

enum query_code feed_state_read_public(struct query_conn *c, struct feed_state *state, struct query_error *error)
{
	return read_state(c, false, state, error);
}

static bool has_merged(struct query_conn *c)
{
	return sql_table_exists(c->db, "main", "_grizzly_merged");
}

enum query_code feed_state_reset(struct query_conn *c, bool is_on, struct query_error *error)
{
	static const char stop_merge[] =
	    "UPDATE _grizzly_feed SET floor = max(floor, ifnull((SELECT max(seq) + count FROM _grizzly_merged), 0));"
	    "UPDATE _grizzly_merge SET state = NULL, floor = (SELECT floor FROM _grizzly_feed);";
	static const uint8_t commit[] = {FEED_VERSION, FEED_COMMIT, 1, 0, 0, 0, TYPED_NULL};
	char hex[64], sql[1280];
	int rc;

	hex_format(hex, commit, sizeof(commit));
	snprintf(sql, sizeof(sql),
		 "CREATE TABLE IF NOT EXISTS _grizzly_feed(state, term, floor, cluster, lsn);"
		 "CREATE TABLE IF NOT EXISTS _grizzly_changes("
		 "  seq INTEGER PRIMARY KEY, count, lsn, time_us, tag, total, data);"
		 "INSERT OR IGNORE INTO _grizzly_feed(rowid) VALUES (1);"
		 "UPDATE _grizzly_feed SET state = iif(%d, iif(state IN ('private', 'group'), state, 'on'), 'off'),"
		 "  floor = ifnull((SELECT seq + count " NEWEST "), 1);%s"
		 "INSERT INTO _grizzly_changes SELECT floor, 1, %" PRIu64 ", %" PRIu64 ", random() & 0xffffffff,"
		 "  ifnull((SELECT total " NEWEST "), 0) + %zu, x'%s' FROM _grizzly_feed",
		 is_on, !is_on && has_merged(c) ? stop_merge : "", c->options.next_lsn(c->options.next_lsn_arg),
		 clock_wall_us(), sizeof(commit), hex);
	rc = conn_run(c, sql);
	return rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
}

static bool take_row(struct feed_pruning *pass, sqlite3_stmt *rows)
{
	const struct feed_row row = {.seq = (uint64_t)sqlite3_column_int64(rows, 0),
				     .count = (uint64_t)sqlite3_column_int64(rows, 6),
				     .time_us = (uint64_t)sqlite3_column_int64(rows, 1),
				     .total = (uint64_t)sqlite3_column_int64(rows, 2),
				     .len = (size_t)sqlite3_column_int64(rows, 3)};

	pass->floor = (uint64_t)sqlite3_column_int64(rows, 4);
	pass->total = (uint64_t)sqlite3_column_int64(rows, 5);
	return feed_pruning_take(pass, &row);
}

static int prune(struct query_conn *c, struct feed_pruning *pass, const char *state, const char *rows)
{
	static const char list[] = "SELECT seq, time_us, total, length(data), (SELECT floor FROM %s), "
				   "(SELECT total FROM %s ORDER BY seq DESC LIMIT 1), count FROM %s ORDER BY seq";
	const enum authorizer_phase phase = c->authorizer.phase; /* the INSERTs of the batch may follow */
	struct sql_cursor q = conn_open_cursor(c, list, state, rows, rows);

	pass->now_us = clock_wall_us();
	while (sql_next(&q) && take_row(pass, q.stmt))
		continue;
	if (sql_close(&q) == SQLITE_OK && pass->freed_bytes > 0)
		q.rc = sql_exec(c->db, "DELETE FROM %s WHERE seq < %lld", rows, (long long)pass->keep_seq);
	c->authorizer.phase = phase;
	return q.rc;
}

int feed_state_prune(struct query_conn *c, struct feed_pruning *pass)
{
	struct feed_pruning merged = {.retention = pass->retention, .budget_bytes = pass->budget_bytes};
	int rc = prune(c, pass, "_grizzly_feed", "_grizzly_changes");

	if (rc == SQLITE_OK && has_merged(c))
		rc = prune(c, &merged, "_grizzly_merge", "_grizzly_merged");
	pass->freed_bytes += merged.freed_bytes;
	pass->has_backlog |= merged.has_backlog;
	return rc;
}

/* ---- the group's feed */

enum query_code feed_state_join_group(struct query_conn *c, const struct feed_row *continues, struct query_error *error)
{
	int rc = conn_run(c, "CREATE TABLE IF NOT EXISTS _grizzly_merge(state, floor, lsn, error, sinks);"
			     "CREATE TABLE IF NOT EXISTS _grizzly_merged(seq INTEGER PRIMARY KEY, count, lsn, time_us,"
			     "  tag, total, partition, origin_lsn, continues, data);"
			     "DELETE FROM _grizzly_merged; REPLACE INTO _grizzly_merge(rowid, floor) VALUES (1, 0);"
			     "UPDATE _grizzly_feed SET state = 'group'");

	if (rc == SQLITE_OK && continues != NULL) {
		const struct merge merge = {.sources[1] = {feed_row_end(continues), .total = continues->total}};
		struct sql_cursor q = conn_open_cursor(c, "UPDATE _grizzly_merge SET state = ?, lsn = ?");
		const int limit = sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, INT_MAX);
		struct buf state = {0};

		merge_save(&merge, &state);
		sql_check(&q, state.failed ? SQLITE_NOMEM : SQLITE_OK);
		sql_bind_blob(&q, state.data, state.len);
		sql_bind_int(&q, (int64_t)c->options.next_lsn(c->options.next_lsn_arg));
		if ((rc = sql_run(&q)) == SQLITE_OK)
			rc = conn_run(c, "INSERT INTO _grizzly_merged "
					 "SELECT seq, count, lsn, time_us, tag, total, 0, 0, 0, data " NEWEST);
		sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, limit);
		buf_fini(&state);
	}
	return rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
}

enum query_code feed_state_read_merge(struct query_conn *c, struct buf *state, struct errmsg *delay,
				      struct query_error *error)
{
	struct sql_cursor q = conn_open_cursor(c, "SELECT state, length(state), error FROM _grizzly_merge");
	const bool has_row = sql_next(&q);

	buf_clear(state);
	if (has_row)
		buf_put(state, sqlite3_column_blob(q.stmt, 0), (size_t)sql_int(&q, 1));
	errmsg_set(delay, DB_OK, "%s", has_row ? sql_text(&q, 2) : "");
	sql_check(&q, state->failed ? SQLITE_NOMEM : SQLITE_OK);
	return sql_close(&q) == SQLITE_OK ? QUERY_OK : conn_error(c, q.rc, error);
}

/* Stores a row with the numbers of `next`, and advances these. */
static int insert_merged(sqlite3 *db, sqlite3_stmt **stmt, struct feed_row *next, const struct feed_row *row)
{
	struct sql_cursor q = sql_open_cached(db, stmt, "INSERT INTO _grizzly_merged VALUES (?,?,?,?,?,?,?,?,?,?)");
	const uint64_t time_us = MAX(next->time_us, row->time_us), total = next->total + row->total;
	const uint64_t numbers[] = {next->seq, row->count,     next->lsn, time_us,       next->tag,
				    total,     row->partition, row->lsn,  row->continues};

	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		sql_bind_int(&q, (int64_t)numbers[i]);
	sql_bind_blob(&q, row->data, row->len);
	next->seq += row->count;
	next->time_us = time_us;
	next->total = total;
	return sql_run(&q);
}

static int append_rows(struct query_conn *c, const struct feed_append *a)
{
	struct sql_cursor q = sql_open(c->db, "SELECT max(seq) + count, time_us, total FROM _grizzly_merged");
	struct feed_row row, next = {.lsn = c->options.next_lsn(c->options.next_lsn_arg)};
	struct rd in = {.p = a->rows.data, .left = a->rows.len};
	const int limit = sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, INT_MAX);
	sqlite3_stmt *insert = NULL;

	sqlite3_randomness(sizeof(next.tag), &next.tag);
	if (sql_next(&q)) {
		next.seq = MAX((uint64_t)sql_int(&q, 0), a->floor);
		next.time_us = (uint64_t)sql_int(&q, 1);
		next.total = (uint64_t)sql_int(&q, 2);
	}
	if (sql_close(&q) == SQLITE_OK && a->floor != 0 &&
	    sql_check(&q, sql_exec(c->db, "UPDATE _grizzly_merge SET floor = %lld, lsn = 0", (long long)next.seq)))
		q.rc = insert_merged(c->db, &insert, &next, &(struct feed_row){.count = 1, .time_us = clock_wall_us()});
	while (q.rc == SQLITE_OK && merge_read_row(&in, &row))
		q.rc = insert_merged(c->db, &insert, &next, &row);
	sqlite3_finalize(insert);
	sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, limit);
	return q.rc;
}

enum query_code feed_state_append(struct query_conn *c, const struct feed_append *a, struct query_error *error)
{
	struct sql_cursor q = conn_open_cursor(c, "UPDATE _grizzly_merge SET state = ?, error = ? WHERE state IS ? AND "
						  "(SELECT state FROM _grizzly_feed) = 'group'");

	sql_check(&q, a->state.failed ? SQLITE_NOMEM : SQLITE_OK);
	sql_bind_blob(&q, a->state.data, a->state.len);
	sql_bind_text(&q, a->error);
	sql_bind_blob(&q, a->old_state->len > 0 ? a->old_state->data : NULL, a->old_state->len);
	if (sql_run(&q) == SQLITE_OK && sqlite3_changes(c->db) == 0)
		return query_error_set(error, QUERY_CONFLICT, "the feed was stopped or has advanced meanwhile");
	return q.rc == SQLITE_OK && sql_check(&q, append_rows(c, a)) ? QUERY_OK : conn_error(c, q.rc, error);
}

/*
 * follow.c - see follow.h.
 *
 * Each poll sends one piece (pieces.h). The worker formats it, unless another follower at the same position has done so
 * already. Large rows and the pieces of a snapshot are formatted by a slow-query thread, which never waits for the
 * client.
 *
 * A group's feed is stored in partition 1, and only its master takes snapshots. Other nodes relay the request.
 */
#include "gateway/live/follow.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/feed/snapshot.h"
#include "engine/query/conn.h"
#include "engine/query/feed/feed_state.h"
#include "engine/rights/check.h"
#include "gateway/destinations.h"
#include "gateway/forward/front_fetch.h"
#include "gateway/live/follow_options.h"
#include "gateway/live/live.h"
#include "gateway/live/pieces.h"
#include "gateway/live/relay.h"
#include "gateway/rights.h"

#define RETRY_MS_MAX   250
#define OFF_GRACE_MS   200  /* A replica may be about to learn of a START FEED that has been acknowledged. */
#define AHEAD_GRACE_MS 2000 /* A replica may lag, and a master may be about to learn that it has a successor. */
#define ASK_TIMEOUT_MS 5000

struct follower {
	struct live live;
	struct follow_options options;
	struct piece_cache *cache;
	struct feed_lines lines;
	struct table_roles *roles; /* has the role of those lines */
	struct feed_reader reader; /* on the worker's connection */
	enum { FINDING, COPYING, STREAMING, RELAYING } phase;
	struct relay relay;
	uint64_t lease_asked_us; /* as in struct front_request */
	enum piece_permit permit;
	uint64_t waiting_ms; /* the time of the first retry(); 0: the follower is not waiting */
	struct query_error overdue;
	bool is_forwarded;         /* the client is a replica's ask_master(), which has waited already */
	struct front_fetch *fetch; /* of ask_master(); NULL: none is running */
	int master_status;         /* the HTTP status of the master's last response; 0: none */

	/* A slow-query thread uses these, and `lines`. */
	struct query_conn *snapshot_conn;
	struct feed_snapshot *snapshot;
	struct feed_group_rows *group_rows;
	bool has_caught_up; /* the group's feed has the writes from before the request */
	struct buf snapshot_text;
	bool is_snapshot_done;
	struct piece *large_piece;
	struct query_error error;
};

static struct follower *follower_of(struct live *l)
{
	return CONTAINER_OF(l, struct follower, live);
}

static const struct frontend_options *node_of(const struct follower *f)
{
	return frontend_get_options(f->live.worker->frontend);
}

/* ---- waiting */

static void set_deadline(struct follower *f, uint64_t deadline_ms, enum query_code code, const char *message)
{
	query_error_set(&f->overdue, code, "%s", message);
	f->live.overdue = &f->overdue;
	f->live.deadline_ms = deadline_ms;
}

/* Polls again at growing intervals, and fails with the given error after the client's timeout. */
static void retry(struct follower *f, enum query_code code, const char *message)
{
	uint64_t now_ms = clock_mono_ms();

	if (f->waiting_ms == 0)
		f->waiting_ms = now_ms;
	set_deadline(f, f->live.has_begun ? f->waiting_ms + f->live.timeout_ms : f->live.deadline_ms, code, message);
	f->live.not_before_ms = now_ms + MIN(1 + (now_ms - f->waiting_ms) / 4, RETRY_MS_MAX);
	live_again(&f->live);
}

static void stop_waiting(struct follower *f)
{
	f->waiting_ms = f->live.not_before_ms = f->live.deadline_ms = 0;
}

static bool take_permit(struct follower *f, enum piece_permit permit, const char *refusal)
{
	if (!piece_permit_take(f->cache, permit)) {
		retry(f, QUERY_OVERLOADED, refusal);
		return false;
	}
	f->permit = permit;
	stop_waiting(f);
	live_run_slowly(&f->live);
	return true;
}

static void return_permit(struct follower *f)
{
	piece_permit_return(f->cache, f->permit);
	f->permit = PERMIT_NONE;
}

/* ---- the stream */

static enum query_code begin_reading(struct query_conn *c, struct query_error *error)
{
	int rc = conn_control(c, CONN_BEGIN);

	if (rc != SQLITE_OK)
		return conn_error(c, rc, error);
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	return QUERY_OK;
}

static void end_reading(struct query_conn *c, struct feed_reader *reader)
{
	feed_reader_release(reader);
	conn_rollback(c);
}

/* Returns NULL after an error, or if the next row is larger than row_len_max. */
static struct piece *write_piece(struct follower *f, struct query_conn *c, struct feed_reader *reader,
				 size_t row_len_max)
{
	struct piece content = {.from = f->lines, .to = f->lines}, *piece;
	enum query_code code = begin_reading(c, &f->error);

	content.to.row_len_max = row_len_max;
	if (code == QUERY_OK)
		code = feed_lines_read(&content.to, reader, &content.text, PIECE_BYTES, &f->error);
	end_reading(c, reader);
	if (code != QUERY_OK || (content.to.stopped_at_len > 0 && content.to.position.seq == f->lines.position.seq)) {
		buf_fini(&content.text);
		return NULL;
	}
	piece = piece_add(f->cache, &content, f->options.filter);
	if (piece == NULL)
		query_error_set(&f->error, QUERY_INTERNAL, "out of memory");
	return piece;
}

static void send_position(struct live *l)
{
	struct follower *f = follower_of(l);
	struct buf line = {0};

	relay_check_silence(&f->relay);
	if (f->phase != STREAMING)
		return; /* A client that resumed at this id would miss the rest of its snapshot. */
	feed_lines_put_position(&f->lines, &line);
	live_send(l, &line);
}

static void send_piece(struct follower *f, struct piece *piece)
{
	bool is_at_end = piece->to.is_at_end;

	stop_waiting(f);
	f->lines.position = piece->to.position;
	f->lines.owes_commit = piece->to.owes_commit;
	f->lines.is_new = piece->to.is_new;
	if (piece->text.len > 0)
		live_send_shared(&f->live, piece->text.data, piece->text.len, piece_release, piece);
	else
		piece_release(NULL, 0, piece);
	if (!is_at_end) {
		live_again(&f->live);
	} else if (!f->options.follows) {
		send_position(&f->live);
		live_end(&f->live, NULL);
	} else if (f->lines.last_lsn >= front_visible_lsn(f->live.worker)) {
		/* A removed partition's own feed stays readable, but its consumer must learn that nothing follows. */
		live_check_member(&f->live, &f->error);
	}
}

/* Starts the lines at the option `after`, and ends them at the newest event. */
static enum query_code find_position(struct follower *f)
{
	struct query_conn *c = f->live.worker->conn;
	struct feed_position position;
	struct feed_row newest;

	f->reader.db = c->db;
	f->reader.is_ahead = false;
	if (begin_reading(c, &f->error) == QUERY_OK &&
	    feed_reader_find(&f->reader, &f->options.after, &position, &f->error) == QUERY_OK &&
	    feed_reader_row(&f->reader, UINT64_MAX, 0, &newest, &f->error) == QUERY_OK) {
		feed_lines_start(&f->lines, &position);
		f->lines.last_lsn = newest.lsn;
		if (f->phase == FINDING)
			feed_lines_check_tables(&f->lines, c->db, &f->error);
	}
	end_reading(c, &f->reader);
	return f->error.code;
}

static void stream(struct follower *f)
{
	struct piece *piece = f->large_piece;

	f->large_piece = NULL;
	/* Commits from before the given time may still arrive, if this node lags or the time is in the future. */
	if (piece == NULL && f->options.follows && f->options.after.kind == FEED_AFTER_TIME && f->lines.is_new &&
	    find_position(f) != QUERY_OK)
		return;
	if (f->options.follows) /* All followers of a round stop at the same event, and so share the next piece. */
		f->lines.last_lsn = f->live.seen_lsn;
	if (piece == NULL)
		piece = piece_find(f->cache, &f->lines, f->options.filter);
	if (piece == NULL)
		piece = write_piece(f, f->live.worker->conn, &f->reader, PIECE_BYTES);
	if (piece != NULL)
		send_piece(f, piece);
	else if (f->error.code == QUERY_OK)
		take_permit(f, PERMIT_LARGE_ROW, "other followers have not read their large events; try again later");
}

static void write_large_piece(struct follower *f, struct query_conn *c)
{
	struct feed_reader reader = {.db = c->db};

	f->large_piece = piece_find(f->cache, &f->lines, f->options.filter);
	if (f->large_piece == NULL)
		f->large_piece = write_piece(f, c, &reader, 0);
	feed_reader_fini(&reader);
	return_permit(f);
}

/* ---- the snapshot. It has a connection of its own, whose read transaction lasts from one piece to the next. */

static enum query_code open_snapshot(struct follower *f)
{
	const struct frontend_options *node = node_of(f);
	const struct query_conn_options options = {.node_id = node->node_id, .extensions = node->extensions};
	struct errmsg em = {0};
	sqlite3 *db = NULL;
	int rc;

	if (store_open_reader(node->store, &db, &em) != DB_OK ||
	    query_conn_create(&f->snapshot_conn, db, &options, &em) != DB_OK)
		return query_error_set(&f->error, QUERY_INTERNAL, "%s", em.text);
	if (f->reader.is_group &&
	    group_feed_snapshot(f->live.worker->frontend, db, &f->group_rows, &f->error) != QUERY_OK)
		return f->error.code;
	rc = conn_run(f->snapshot_conn, "BEGIN; SELECT 1 FROM sqlite_schema LIMIT 1");
	if (rc != SQLITE_OK)
		return conn_error(f->snapshot_conn, rc, &f->error);
	authorizer_enter(&f->snapshot_conn->authorizer, AUTHORIZER_TRUSTED);
	return feed_snapshot_create(&f->snapshot, db, store_snapshot_lsn(db), &f->lines, f->group_rows, &f->error);
}

static void close_snapshot(struct follower *f)
{
	feed_snapshot_free(f->snapshot);
	if (f->group_rows != NULL)
		f->group_rows->free(f->group_rows);
	f->group_rows = NULL;
	query_conn_free(f->snapshot_conn);
	f->snapshot = NULL;
	f->snapshot_conn = NULL;
	return_permit(f);
}

static void send_snapshot_text(struct follower *f)
{
	uint64_t deadline_ms = f->live.deadline_ms;

	live_send(&f->live, &f->snapshot_text);
	f->live.deadline_ms = f->is_snapshot_done ? 0 : deadline_ms;
	if (!f->is_snapshot_done) {
		live_run_slowly(&f->live);
		return;
	}
	close_snapshot(f);
	f->phase = STREAMING;
	if (f->options.follows)
		live_again(&f->live);
	else
		live_end(&f->live, NULL);
}

static bool run_slowly(struct live *l, struct query_conn *c)
{
	struct follower *f = follower_of(l);

	if (f->phase == STREAMING)
		write_large_piece(f, c);
	else if (f->phase == FINDING)
		f->has_caught_up = group_feed_catch_up(l->worker->frontend, c, l->deadline_ms, &f->error) == QUERY_OK;
	else if (f->snapshot != NULL || open_snapshot(f) == QUERY_OK)
		feed_snapshot_read(f->snapshot, &f->snapshot_text, PIECE_BYTES, &f->is_snapshot_done, &f->error);
	return true;
}

/* ---- the start */

static void on_master_head(void *arg, int status, const char *)
{
	struct follower *f = arg;

	f->master_status = status;
	front_fetch_cancel(f->fetch);
}

static void on_master_end(void *arg, enum db_err err, const struct errmsg *)
{
	(void)err; /* The next poll asks again. */
	((struct follower *)arg)->fetch = NULL;
}

/* Only the master can tell whether an id beyond this replica's newest event exists, or was lost in a restore. */
static void ask_master(struct follower *f, const char *address)
{
	const struct http_call_handler handler = {.on_head = on_master_head, .on_end = on_master_end, .arg = f};
	char id[FEED_ID_MAX], path[FEED_ID_MAX + 64];
	const struct remote_request request = {.address = address,
					       .path = path,
					       .token = f->live.token,
					       .is_forwarded = true,
					       .deadline_ms = clock_mono_ms() + ASK_TIMEOUT_MS,
					       .member = true,
					       .is_read = true};
	struct errmsg em = {0};

	if (f->fetch != NULL || f->master_status == 200 || address[0] == '\0')
		return;
	feed_id_format(&(struct feed_position){.seq = f->options.after.number, .tag = f->options.after.tag}, id);
	snprintf(path, sizeof(path), "/changes?follow=0&timeout_ms=2000&after=%s", id);
	if (front_fetch_start(&f->fetch, f->live.worker, &request, &handler, &em) != DB_OK)
		log_debug("cannot ask the master about a follower's position: %s", em.text);
}

/* Whether a later commit may still give this node the position that it has failed to find. */
static bool may_be_behind(struct follower *f)
{
	uint64_t waited_ms = f->waiting_ms != 0 ? clock_mono_ms() - f->waiting_ms : 0;
	const struct roles_view view = role_view(&node_of(f)->role);

	if (!f->reader.is_ahead)
		return view.role != WIRE_ROLE_MASTER && f->error.code == QUERY_CONFLICT && waited_ms < OFF_GRACE_MS;
	if (waited_ms < AHEAD_GRACE_MS && !f->is_forwarded)
		return true;
	if (view.role == WIRE_ROLE_MASTER) {
		if (f->lease_asked_us == 0)
			f->lease_asked_us = clock_boot_us();
		return !view.ready || f->lease_asked_us >= view.lease_until_us;
	}
	if (f->master_status == query_code_http_status(QUERY_GONE))
		return false;
	if (!f->is_forwarded)
		ask_master(f, view.master_http);
	return true;
}

/* The group's feed outlives a removed partition, so the consumer gets an error on which it reconnects. */
static void relay(struct follower *f)
{
	if (live_check_member(&f->live, &f->error) != QUERY_OK)
		f->error.code = QUERY_REMOTE_ERROR;
	else
		relay_poll(&f->relay, &f->error);
}

/* Returns whether this node can serve the group's feed now. */
static bool prepare_group(struct follower *f)
{
	const struct catalog *catalog = frontend_get_catalog(f->live.http);
	const struct roles_view view = role_view(&node_of(f)->role);

	if (catalog == NULL || catalog_check_member(catalog, &f->error) != QUERY_OK)
		return catalog == NULL;
	set_deadline(f, f->live.deadline_ms, QUERY_TIMEOUT, GROUP_FEED_IS_LATE);
	if (catalog->self != 1 || (f->options.wants_snapshot && view.role != WIRE_ROLE_MASTER)) {
		f->error.code = QUERY_OK;
		if (f->is_forwarded)
			query_error_set(&f->error, QUERY_NO_MASTER, "this node is not the master");
		f->relay = (struct relay){.live = &f->live, .catalog = catalog_ref(catalog)};
		f->phase = RELAYING;
		live_again(&f->live);
	} else if (!f->has_caught_up) {
		f->error.code = QUERY_OK;
		live_run_slowly(&f->live);
	} else if (f->options.after.kind == FEED_AFTER_LSN && f->options.after.number > f->reader.growth_lsn) {
		query_error_set(&f->error, QUERY_BAD_REQUEST, "an LSN belongs to one partition; give an id or a time");
	} else {
		return true;
	}
	return false;
}

static void find_start(struct follower *f)
{
	if (f->options.wants_snapshot && live_check_member(&f->live, &f->error) != QUERY_OK)
		return;
	f->lines.is_event_stream = f->live.is_sse;
	find_position(f);
	if (f->reader.is_group && !prepare_group(f))
		return;
	if (!f->reader.is_group && f->error.code == QUERY_OK &&
	    http_request_header(f->live.http, PARTITION_HEADER) != NULL)
		query_error_set(&f->error, QUERY_CONFLICT, "the group's change feed was stopped");
	if (f->error.code != QUERY_OK) {
		if (!may_be_behind(f))
			return;
		retry(f, f->reader.is_ahead ? QUERY_TIMEOUT : f->error.code,
		      f->reader.is_ahead ? "this node did not reach the position in time" : f->error.message);
		f->error.code = QUERY_OK;
	} else if (!f->options.wants_snapshot) {
		stop_waiting(f);
		f->phase = STREAMING;
		send_position(&f->live);
		live_again(&f->live);
	} else if (take_permit(f, PERMIT_SNAPSHOT, "this node is sending too many snapshots; try again later")) {
		f->phase = COPYING;
		set_deadline(f, clock_mono_ms() + node_of(f)->config->query.timeout_max_ms, QUERY_TIMEOUT,
			     "the snapshot took longer than query.timeout_max_ms; copy the tables by ranges of keys");
	}
}

static void poll_follower(struct live *l)
{
	static void (*const phases[])(struct follower * f) = {
	    [FINDING] = find_start, [COPYING] = send_snapshot_text, [STREAMING] = stream, [RELAYING] = relay};
	struct follower *f = follower_of(l);

	if (f->error.code == QUERY_OK)
		phases[f->phase](f);
	if (f->error.code != QUERY_OK)
		live_end(l, &f->error);
}

static enum query_code check_tables(const struct follower *f, const struct table_role *role, struct query_error *error)
{
	for (size_t i = 0; i < f->options.table_count; i++) {
		const char *name = f->options.tables[i];

		if (table_role_match(role, RIGHT_SELECT, name, strlen(name)) == TABLE_UNLISTED)
			return rights_refuse_table(error, role, RIGHT_SELECT, name);
	}
	if (table_role_hash(role, RIGHT_SELECT) == 0)
		return rights_refuse_table(error, role, RIGHT_SELECT, "*");
	return QUERY_OK;
}

/* A snapshot must be whole, so it cannot go on with other tables. */
static enum query_code check_rights(struct live *l, struct query_error *error)
{
	struct follower *f = follower_of(l);
	const uint64_t former_hash = f->lines.role_hash;

	table_roles_release(f->roles);
	if (rights_find_role(l->http, &f->roles, &f->lines.role, error) != QUERY_OK)
		return error->code;
	if (f->lines.role == NULL)
		return QUERY_OK;
	if (check_tables(f, f->lines.role, error) != QUERY_OK)
		return error->code;
	f->lines.role_hash = table_role_hash(f->lines.role, RIGHT_SELECT);
	if (f->lines.role_hash == former_hash)
		return QUERY_OK;
	piece_release(NULL, 0, f->large_piece);
	f->large_piece = NULL;
	if (f->phase == COPYING && f->options.table_count == 0)
		return query_error_set(error, QUERY_NO_MASTER,
				       "the role's tables have changed during the snapshot; try again");
	return QUERY_OK;
}

static void follower_free(struct live *l)
{
	struct follower *f = follower_of(l);

	if (f->fetch != NULL)
		front_fetch_cancel(f->fetch);
	relay_fini(&f->relay);
	close_snapshot(f);
	buf_fini(&f->snapshot_text);
	piece_release(NULL, 0, f->large_piece);
	feed_reader_fini(&f->reader);
	follow_options_fini(&f->options);
	table_roles_release(f->roles);
	free(f);
}

void follow_start(struct piece_cache *cache, struct http_request *http)
{
	static const struct live_kind kind = {FRONT_FOLLOWERS, poll_follower, send_position,
					      run_slowly,      check_rights,  follower_free};
	const struct front_worker *w = http_worker_data(http_request_worker(http));
	struct follower *f = calloc(1, sizeof(*f));
	struct feed_state feed;

	if (f == NULL) {
		http_reply_errorf(http, QUERY_INTERNAL, "out of memory");
		return;
	}
	f->cache = cache;
	f->live.checks_member = true;
	f->is_forwarded = http_request_header(http, FORWARDED_HEADER) != NULL;
	if (follow_options_parse(&f->options, http_request_options(http), http_request_header(http, "Last-Event-ID"),
				 &f->error) != QUERY_OK) {
		http_reply_error(http, &f->error);
		follower_free(&f->live);
		return;
	}
	f->lines = (struct feed_lines){.tables = f->options.tables,
				       .table_count = f->options.table_count,
				       .integer_texts = f->options.live.integer_texts};
	if (f->options.live.min_lsn != 0 && feed_state_read(w->conn, &feed, &f->error) == QUERY_OK && feed.is_group)
		f->options.live.min_lsn = 0; /* It may be of any partition, and catching up includes it. */
	live_start(&f->live, &kind, http, &f->options.live);
}

/* capture.c - see capture.h and capture_priv.h: follows the transaction and its savepoints, and stores its events. */
#include "engine/query/feed/capture_priv.h"

#include <assert.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/clock.h"
#include "common/sql/vtab.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/step.h"

#define MODULE RECEIPTS_PREFIX "capture" /* the prefix keeps clients from writing to it */

struct capture_saved capture_enter(struct capture *cp)
{
	const struct capture_saved saved = {cp->c->authorizer.phase,
					    sqlite3_limit(cp->c->db, SQLITE_LIMIT_LENGTH, INT_MAX)};

	cp->c->authorizer.phase = AUTHORIZER_TRUSTED;
	return saved;
}

void capture_leave(struct capture *cp, struct capture_saved saved)
{
	cp->c->authorizer.phase = saved.phase;
	sqlite3_limit(cp->c->db, SQLITE_LIMIT_LENGTH, saved.length_limit);
}

bool capture_check(struct capture *cp, int rc)
{
	uint64_t max = cp->c->options.event_bytes_max;

	if (cp->error.code != QUERY_OK)
		return false;
	if (rc != SQLITE_OK || cp->buffer.tail.failed)
		conn_error(cp->c, rc != SQLITE_OK ? rc : SQLITE_NOMEM, &cp->error);
	else if (max != 0 && capture_buffer_end(&cp->buffer).bytes - cp->committed_bytes > max)
		query_error_set(&cp->error, QUERY_TOO_LARGE,
				"the transaction adds more than %" PRIu64 " bytes to the change feed, which is the "
				"limit: split it, or raise store.transaction_bytes_max in cluster.json",
				max);
	return cp->error.code == QUERY_OK;
}

enum query_code capture_result(struct capture *cp, struct query_error *error)
{
	return capture_check(cp, SQLITE_OK) ? QUERY_OK
					    : query_error_set(error, cp->error.code, "%s", cp->error.message);
}

bool capture_begin_event(struct capture *cp, const struct buf *description)
{
	assert(cp->pending == NULL);
	if (!cp->has_joined && cp->error.code == QUERY_OK)
		query_error_set(&cp->error, QUERY_INTERNAL, "the change feed cannot capture a write outside a batch");
	return cp->error.code == QUERY_OK && capture_check(cp, capture_buffer_begin_event(&cp->buffer, description));
}

/* ---- the virtual table
 *
 * It has no rows. A batch writes to it once, and SQLite then reports every savepoint and rollback to it, even those of
 * single statements. */

static struct capture *capture_of(sqlite3_vtab *table)
{
	const struct query_conn *c = ((struct vtab_dummy *)table)->aux;

	return c->capture;
}

/* Refuses reads with the error that every other connection gives. */
static int on_best_index(sqlite3_vtab *table, sqlite3_index_info *)
{
	table->zErrMsg = sqlite3_mprintf("no such table: " MODULE);
	return SQLITE_ERROR;
}

static int on_update(sqlite3_vtab *, int, sqlite3_value **, sqlite3_int64 *rowid)
{
	*rowid = 0;
	return SQLITE_OK;
}

/* SQLite calls the functions below only if the module has this function. */
static int on_begin(sqlite3_vtab *)
{
	return SQLITE_OK;
}

/* Prevents a COMMIT without its events. */
static int on_sync(sqlite3_vtab *table)
{
	const struct capture *cp = capture_of(table);

	return cp->buffer.events == 0 && cp->error.code == QUERY_OK ? SQLITE_OK : SQLITE_ERROR;
}

static int on_savepoint(sqlite3_vtab *table, int level)
{
	struct capture *cp = capture_of(table);

	capture_finish_pending(cp);
	if (!ARRAY_RESERVE(cp->marks, cp->mark_capacity, (size_t)level + 1))
		return SQLITE_NOMEM;
	cp->marks[level] = (struct capture_mark){capture_buffer_end(&cp->buffer), cp->committed_bytes,
						 cp->repeated_bytes, cp->error.code != QUERY_OK, cp->has_barrier};
	return SQLITE_OK;
}

/* A negative level means the start of the transaction. */
static int on_rollback_to(sqlite3_vtab *table, int level)
{
	struct capture *cp = capture_of(table);
	struct capture_mark mark = {0};

	if (level >= (int)cp->mark_capacity) /* that savepoint has failed for lack of memory */
		return SQLITE_OK;
	if (level >= 0)
		mark = cp->marks[level];
	capture_buffer_truncate(&cp->buffer, mark.end);
	cp->committed_bytes = mark.committed_bytes;
	cp->repeated_bytes = mark.repeated_bytes;
	cp->has_barrier = mark.has_barrier;
	cp->pending = NULL;
	cp->tables_are_stale |= cp->has_ddl;
	if (!mark.has_failed)
		cp->error.code = QUERY_OK;
	return SQLITE_OK;
}

static int on_end(sqlite3_vtab *table)
{
	struct capture *cp = capture_of(table);

	on_rollback_to(table, -1);
	cp->has_joined = cp->has_ddl = cp->has_dumped_tables = false;
	return SQLITE_OK;
}

static const sqlite3_module module = {
    .iVersion = 2,
    .xConnect = vtab_connect_dummy,
    .xBestIndex = on_best_index,
    .xDisconnect = vtab_disconnect,
    .xUpdate = on_update,
    .xBegin = on_begin,
    .xSync = on_sync,
    .xCommit = on_end,
    .xRollback = on_end,
    .xSavepoint = on_savepoint,
    .xRollbackTo = on_rollback_to,
};

/* ---- starting and stopping */

int capture_begin_batch(struct query_conn *c)
{
	struct capture *cp = c->capture;
	const struct capture_saved saved = capture_enter(cp);
	struct sql_cursor q = sql_open_cached(c->db, &cp->join, "INSERT INTO main." MODULE " VALUES (0)");
	int rc = sql_run(&q);

	capture_leave(cp, saved);
	cp->error.code = QUERY_OK;
	cp->has_joined = rc == SQLITE_OK;
	return rc;
}

static void set_capture(struct query_conn *c, struct capture *cp)
{
	assert(!conn_in_transaction(c));
	c->capture = cp;
	capture_install_hook(c);
	if (c->options.extensions != NULL)
		step_watch_extensions(c);
}

enum query_code capture_start(struct query_conn *c, capture_prune_fn *prune, void *arg, struct query_error *error)
{
	struct capture *cp;
	int rc = SQLITE_OK;

	if (c->capture != NULL)
		return QUERY_OK;
	if (!c->has_capture_table && (rc = sqlite3_create_module(c->db, MODULE, &module, c)) != SQLITE_OK)
		return conn_error(c, rc, error);
	c->has_capture_table = true;
	if ((cp = malloc(sizeof(*cp))) == NULL)
		return conn_error(c, SQLITE_NOMEM, error);
	*cp = (struct capture){.c = c, .prune = prune, .prune_arg = arg, .buffer.db = c->db};
	cp->transaction_bytes_max = c->options.event_bytes_max;
	set_capture(c, cp);
	return QUERY_OK;
}

void capture_stop(struct query_conn *c)
{
	struct capture *cp = c->capture;

	if (cp == NULL)
		return;
	set_capture(c, NULL);
	capture_forget_tables(cp);
	capture_buffer_fini(&cp->buffer);
	sqlite3_finalize(cp->join);
	sqlite3_finalize(cp->newest);
	sqlite3_finalize(cp->insert);
	free(cp->marks);
	free(cp);
}

void capture_use_settings(struct query_conn *c, const struct feed_settings *settings, bool is_group)
{
	c->capture->is_group = is_group;
	c->capture->settings = settings;
}

/* ---- commits */

enum query_code capture_end_transaction(struct query_conn *c, const char *request_id, struct query_error *error)
{
	struct capture *cp = c->capture;

	cp->has_barrier = false;
	if (capture_buffer_end(&cp->buffer).bytes > cp->committed_bytes && capture_begin_event(cp, NULL)) {
		feed_put_commit(&cp->buffer.tail, request_id);
		cp->committed_bytes = capture_buffer_end(&cp->buffer).bytes;
	}
	return capture_result(cp, error);
}

/* A barrier names the partitions that have or get buckets, and those of them that have none yet. */
void capture_begin_part(struct query_conn *c, const struct step *step)
{
	struct buf *out = &c->capture->buffer.tail;
	const struct catalog *catalog = group_last_catalog(c);
	struct partition_set owners, empty;
	size_t offset;

	if (!c->capture->is_group || !(step->flags & STEP_FLAG_BARRIER) || catalog == NULL)
		return;
	owners = catalog_owners(catalog);
	if (!partition_set_has(owners, catalog->self) || !capture_begin_event(c->capture, NULL))
		return;
	empty = owners;
	for (unsigned bucket = 0; bucket < PARTITION_BUCKETS; bucket++)
		partition_set_remove(&empty, catalog->owners[bucket]);
	offset = feed_entry_begin(out, FEED_BARRIER);
	buf_put_u64le(out, owners.bits[0]);
	buf_put_u64le(out, owners.bits[1]);
	buf_put_u64le(out, empty.bits[0]);
	buf_put_u64le(out, empty.bits[1]);
	buf_put_u64le(out, step->id.time_us);
	buf_put_u64le(out, step->id.random);
	feed_entry_end(out, offset);
	c->capture->has_barrier = true;
}

void capture_begin_statement(struct query_conn *c, const struct step_statement *s)
{
	c->capture->statement = s->index + 1;
}

/* A part without events has a commit too, so that a consumer can count the parts. */
enum query_code capture_end_part(struct query_conn *c, const struct step *step, struct query_error *error)
{
	const unsigned parts = partition_set_count(step->participants);
	struct capture *cp = c->capture;

	if (!cp->is_group || parts < 2 || (step->flags & STEP_FLAG_BARRIER))
		return capture_end_transaction(c, step->request_id, error);
	if (capture_begin_event(cp, NULL)) {
		const size_t offset = cp->buffer.tail.len;
		char id[2 * sizeof(step->id) + 1];

		snprintf(id, sizeof(id), "%" PRIx64 "%016" PRIx64, step->id.time_us, step->id.random);
		feed_put_commit(&cp->buffer.tail, step->kind == STEP_KIND_DECIDE ? step->request_id : NULL);
		feed_put_text(&cp->buffer.tail, id);
		feed_put_integer(&cp->buffer.tail, parts);
		feed_entry_end(&cp->buffer.tail, offset);
		cp->committed_bytes = capture_buffer_end(&cp->buffer).bytes;
	}
	return capture_result(cp, error);
}

void capture_set_moving(struct query_conn *c, bool is_moving)
{
	if (c->capture != NULL)
		c->capture->is_moving = is_moving;
}

/* The values for the next row of _grizzly_changes. */
struct inserter {
	struct capture *cp;
	int64_t seq, lsn, time_us, total;
	uint32_t tag;
};

static int insert_row(void *arg, const void *data, size_t len, uint64_t events)
{
	struct inserter *in = arg;
	struct sql_cursor q = sql_open_cached(in->cp->c->db, &in->cp->insert,
					      "INSERT INTO main._grizzly_changes VALUES (?, ?, ?, ?, ?, ?, ?)");

	sql_bind_int(&q, in->seq);
	sql_bind_int(&q, (int64_t)events);
	sql_bind_int(&q, in->lsn);
	sql_bind_int(&q, in->time_us);
	sql_bind_int(&q, in->tag);
	sql_bind_int(&q, in->total);
	sql_bind_blob(&q, data, len);
	in->seq += (int64_t)events;
	return sql_run(&q);
}

/* Continues the numbers of the newest stored row. */
static int insert_rows(struct capture *cp)
{
	const struct query_conn_options *options = &cp->c->options;
	const uint64_t bytes = capture_buffer_end(&cp->buffer).bytes;
	struct inserter in = {.cp = cp, .seq = 1, .time_us = (int64_t)clock_wall_us()};
	struct sql_cursor q = sql_open_cached(
	    cp->c->db, &cp->newest, "SELECT seq + count, total, time_us FROM main._grizzly_changes ORDER BY seq DESC");

	if (sql_next(&q)) {
		in.seq = sql_int(&q, 0);
		in.total = sql_int(&q, 1);
		if (in.time_us < sql_int(&q, 2)) /* readers search the times by bisection */
			in.time_us = sql_int(&q, 2);
	}
	if (sql_close(&q) != SQLITE_OK || (cp->prune != NULL && !sql_check(&q, cp->prune(cp->prune_arg, bytes))))
		return q.rc;
	sqlite3_randomness(sizeof(in.tag), &in.tag);
	in.lsn = options->next_lsn != NULL ? (int64_t)options->next_lsn(options->next_lsn_arg) : 0;
	in.total += (int64_t)bytes - (int64_t)capture_uncounted_bytes(cp);
	return capture_buffer_drain(&cp->buffer, insert_row, &in);
}

/* An error stays in cp->error. */
static void complete_events(struct capture *cp)
{
	struct query_error error;

	if (capture_end_transaction(cp->c, NULL, &error) == QUERY_OK && cp->has_dumped_tables)
		capture_remove_shadow_events(cp);
}

enum db_err capture_store(struct query_conn *c, struct errmsg *em)
{
	struct capture *cp = c->capture;
	const struct capture_saved saved = capture_enter(cp);
	int rc = SQLITE_OK;

	complete_events(cp);
	if (cp->error.code == QUERY_OK && cp->buffer.events > 0)
		rc = insert_rows(cp);
	cp->committed_bytes = 0;
	capture_leave(cp, saved);
	if (capture_check(cp, rc))
		return DB_OK;
	return errmsg_set(em, cp->error.code == QUERY_TOO_LARGE ? DB_TOO_LARGE : DB_IO,
			  "cannot store the events of the change feed: %s", cp->error.message);
}

/* ---- adoptions */

struct captured_events {
	struct capture_buffer buffer;
	uint64_t repeated_bytes;
};

static void move_buffer(struct capture_buffer *to, struct capture_buffer *from)
{
	sqlite3 *db = to->db;

	capture_buffer_fini(to);
	*to = *from;
	to->db = db;
	to->description = NULL;
	*from = (struct capture_buffer){.db = from->db};
}

enum db_err capture_take(struct query_conn *c, struct captured_events **out, struct errmsg *em)
{
	struct capture *cp = c->capture;
	const struct capture_saved saved = capture_enter(cp);

	complete_events(cp);
	capture_leave(cp, saved);
	if (!capture_check(cp, SQLITE_OK))
		return errmsg_set(em, DB_IO, "cannot capture the events of the change feed: %s", cp->error.message);
	if ((*out = calloc(1, sizeof(**out))) == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	move_buffer(&(*out)->buffer, &cp->buffer);
	(*out)->repeated_bytes = cp->repeated_bytes;
	cp->committed_bytes = cp->repeated_bytes = 0;
	return DB_OK;
}

/* The pages may have another schema, and a rollback would bring back the old one. */
void capture_adopt(struct query_conn *c, struct captured_events *events)
{
	struct capture *cp = c->capture;

	assert(cp->has_joined && cp->buffer.events == 0);
	move_buffer(&cp->buffer, &events->buffer);
	cp->committed_bytes = capture_buffer_end(&cp->buffer).bytes;
	cp->repeated_bytes = events->repeated_bytes;
	cp->has_ddl = cp->tables_are_stale = true;
}

void captured_events_free(struct captured_events *events)
{
	if (events != NULL)
		capture_buffer_fini(&events->buffer);
	free(events);
}

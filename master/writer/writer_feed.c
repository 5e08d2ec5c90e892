/*
 * writer_feed.c - starts, stops and prunes the change feed (engine/query/feed/feed_state.h, writer_priv.h).
 *
 * The feed's tables decide whether the writer captures. It reads them before its first write, and again after each job
 * that had to stop capturing.
 *
 * A master of an older version captures nothing. So each master signs the feed: it stores its term, its cluster and the
 * LSN in _grizzly_feed. If the next master cannot trace the last write to a master that captured, it raises the floor.
 */
#include "master/writer/writer_priv.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/feed/sink_table.h"
#include "engine/query/conn.h"
#include "engine/query/dump/load.h"
#include "engine/query/feed/capture.h"
#include "engine/query/feed/feed_state.h"

#define STEP_BYTES (1 << 20) /* the pruning budget of a batch without jobs */
#define POLL_US    1000000   /* between two checks for reloaded settings, and between two attempts after a failure */
#define TERMS_MAX  64

/* ---- transactions without jobs */

static enum query_code run_transaction(struct writer *w, work_fn *work, struct query_error *error)
{
	struct errmsg em = {0};

	w->open_lsn = store_tip_lsn(w->options.store) + 1;
	if (query_batch_begin(w->conn, &em) == DB_OK) {
		if (work(w, error) != QUERY_OK) {
			query_batch_rollback(w->conn);
			return error->code;
		}
		if (query_batch_commit(w->conn, &em) == DB_OK)
			return QUERY_OK;
	}
	return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
}

enum query_code writer_run_batch(struct writer *w, work_fn *work, struct query_error *error)
{
	struct batch *batch = calloc(1, sizeof(*batch));
	enum query_code code =
	    batch != NULL ? run_transaction(w, work, error) : query_error_set(error, QUERY_INTERNAL, "out of memory");

	if (code == QUERY_OK && store_tip_lsn(w->options.store) == w->open_lsn)
		writer_enqueue_batch(w, batch);
	else
		free(batch);
	return code;
}

/* Calls work. If it fails, schedules the next attempt, and logs the first failure of a series. */
static bool attempt(struct writer *w, work_fn *work, const char *verb)
{
	struct query_error error;
	bool ok = work(w, &error) == QUERY_OK;

	if (!ok && w->feed.retry_us == 0) {
		writer_use_stores_reason(w, &error);
		log_warn("writer: cannot %s the change feed, and will try again: %s", verb, error.message);
	}
	w->feed.retry_us = ok ? 0 : clock_mono_us() + POLL_US;
	return ok;
}

/* ---- the signature */

/* As conn_ask(), with this cluster's id in ?1. */
static enum query_code ask_with_cluster(struct writer *w, const char *sql, int64_t *answer, struct query_error *error)
{
	return conn_ask(w->conn, sql, hex_id(store_get_status(w->options.store).cluster_id).text, answer, error);
}

static enum query_code sign(struct writer *w, struct query_error *error)
{
	char sql[128];

	snprintf(sql, sizeof(sql), "UPDATE _grizzly_feed SET cluster = ?1, term = %" PRIu64 ", lsn = %" PRIu64,
		 wal_last(store_wal(w->options.store)).term, w->open_lsn);
	return ask_with_cluster(w, sql, &(int64_t){0}, error);
}

enum query_code writer_sign_feed(struct writer *w, struct query_error *error)
{
	return w->conn->capture != NULL ? sign(w, error) : QUERY_OK;
}

struct wal_pos writer_last_write(struct wal *wal)
{
	struct wal_pos terms[TERMS_MAX], last = wal_last(wal);

	for (size_t count = wal_terms(wal, terms, TERMS_MAX); count > 1 && terms[count - 1].lsn == last.lsn; count--)
		last = (struct wal_pos){.term = terms[count - 2].term, .lsn = last.lsn - 1};
	return last;
}

/* No event is missing if the last write is of the signed term. A restored cluster does not know that write's term, so
 * it is also enough that the write was signed or has events. */
static enum query_code check_for_gap(struct writer *w, struct query_error *error)
{
	const struct wal_pos last = writer_last_write(store_wal(w->options.store));
	int64_t is_complete;
	char sql[256];

	snprintf(sql, sizeof(sql),
		 "SELECT (cluster, term) = (?1, %" PRIu64 ") OR %" PRIu64
		 " IN (lsn, (SELECT lsn FROM _grizzly_changes ORDER BY seq DESC LIMIT 1)) FROM _grizzly_feed",
		 last.term, last.lsn);
	if (ask_with_cluster(w, sql, &is_complete, error) != QUERY_OK)
		return error->code;
	if (is_complete)
		return QUERY_OK;
	log_warn("the change feed begins anew, and its earlier positions are GONE: the write at lsn=%" PRIu64
		 " may come from a master of an older version, or from a restore",
		 last.lsn);
	w->feed.ready_lsn = w->open_lsn;
	return feed_state_reset(w->conn, true, error);
}

/* ---- the sinks of a restored or recovered cluster */

static bool lists_sinks(const struct writer *w)
{
	return w->options.sinks != NULL && w->options.sinks[0] != '\0';
}

/* Gives the tag to the position of each sink that is stored or listed. A stopped sink stays as it is. */
#define RETAG_SINKS(state, tag, error)                                                                                 \
	"REPLACE INTO _grizzly_sinks SELECT name, '" state "', ifnull(max(CAST(position AS INTEGER)), 0) || '" tag     \
	"', '" error "' FROM (SELECT name, position FROM _grizzly_sinks UNION "                                        \
	"SELECT value->>'name', NULL FROM json_each(?1)) GROUP BY name "                                               \
	"HAVING NOT total(position GLOB '*" SINK_STOPPED_TAG "')"

static enum query_code retag_sinks(struct writer *w, const char *sql, struct query_error *error)
{
	int64_t has_rows;
	int rc;

	if (conn_ask(w->conn, "SELECT 1 FROM sqlite_schema WHERE name = ?1", "_grizzly_sinks", &has_rows, error) !=
	    QUERY_OK)
		return error->code;
	if (!has_rows && !lists_sinks(w))
		return QUERY_OK;
	w->feed.ready_lsn = w->open_lsn;
	if ((rc = conn_run(w->conn, SINK_TABLE_CREATE)) != SQLITE_OK)
		return conn_error(w->conn, rc, error);
	return conn_ask(w->conn, sql, lists_sinks(w) ? w->options.sinks : "[]", &(int64_t){0}, error);
}

/* The cluster may be a copy that runs beside the original, and it reuses seq numbers that the receivers have seen. */
static enum query_code stop_sinks(struct writer *w, struct query_error *error)
{
	return retag_sinks(w, RETAG_SINKS("gone", SINK_STOPPED_TAG, SINK_RESTORED_ERROR), error);
}

/* The positions have gone back with the data, but the receivers have not. Even a sink without a position may have begun
 * in the lost records. */
static enum query_code outdate_sinks(struct writer *w, struct query_error *error)
{
	return retag_sinks(w, RETAG_SINKS("waiting", SINK_RECOVERED_TAG, SINK_RECOVERED_ERROR), error);
}

/* Does nothing unless the signature is from before a restore or a recovery. */
static enum query_code check_sinks(struct writer *w, struct query_error *error)
{
	const uint64_t lost_term = feed_lost_term(w->options.feed, wal_last(store_wal(w->options.store)).term);
	int64_t is_restored, term;

	if (ask_with_cluster(w, "SELECT cluster <> ?1 FROM _grizzly_feed", &is_restored, error) != QUERY_OK ||
	    conn_ask(w->conn, "SELECT term FROM _grizzly_feed", NULL, &term, error) != QUERY_OK)
		return error->code;
	if (!is_restored && (lost_term == 0 || (uint64_t)term > lost_term))
		return QUERY_OK;
	return (is_restored ? stop_sinks : outdate_sinks)(w, error) == QUERY_OK ? sign(w, error) : error->code;
}

/* A backup from before START FEED has no signature. But a restore starts the log's chain of checksums with the new
 * cluster's id. A file without a .json, idempotency records or a feed gets LSN 1. */
static bool is_unwritten_restore(struct writer *w)
{
	struct wal *wal = store_wal(w->options.store);
	const uint64_t lsn = writer_last_write(wal).lsn;
	struct wal_record next;

	return lsn > 1 && wal_read(wal, lsn + 1, &next, NULL) == DB_OK &&
	       next.prev_checksum == load_u64le(store_get_status(w->options.store).cluster_id);
}

/* As check_sinks(), for a database that has never had a feed. The lost records may have started one. */
static enum query_code check_unsigned_sinks(struct writer *w, struct query_error *error)
{
	const uint64_t lost_term = feed_lost_term(w->options.feed, wal_last(store_wal(w->options.store)).term);

	if (!lists_sinks(w))
		return QUERY_OK;
	if (is_unwritten_restore(w))
		return writer_run_batch(w, stop_sinks, error);
	if (lost_term != 0 && writer_last_write(store_wal(w->options.store)).term <= lost_term)
		return writer_run_batch(w, outdate_sinks, error);
	return QUERY_OK;
}

/* ---- pruning */

static struct feed_retention retention_of(const struct writer *w)
{
	return (struct feed_retention){atomic_load(&w->options.feed->keep_bytes),
				       atomic_load(&w->options.feed->keep_s)};
}

static uint64_t unmerged_seq(const struct writer *w)
{
	return w->feed.is_group ? atomic_load(&w->options.feed->merged_seq) + 1 : 0;
}

static int prune_for_batch(void *arg, uint64_t bytes)
{
	struct writer *w = arg;
	struct feed_pruning pass = {.retention = retention_of(w),
				    .unmerged_seq = unmerged_seq(w),
				    .budget_bytes = feed_pruning_budget(&w->feed.added_bytes, bytes)};
	int rc = pass.budget_bytes > 0 ? feed_state_prune(w->conn, &pass) : SQLITE_OK;

	w->feed.has_backlog |= pass.has_backlog;
	return rc;
}

static enum query_code prune_step(struct writer *w, struct query_error *error)
{
	struct feed_pruning pass = {w->feed.retention, .unmerged_seq = unmerged_seq(w), .budget_bytes = STEP_BYTES};
	int rc = feed_state_prune(w->conn, &pass);

	w->feed.has_backlog = pass.has_backlog;
	if (rc != SQLITE_OK)
		return conn_error(w->conn, rc, error);
	return pass.freed_bytes > 0 ? writer_sign_feed(w, error) : QUERY_OK;
}

static enum query_code prune(struct writer *w, struct query_error *error)
{
	enum query_code code;

	w->feed.retention = retention_of(w);
	code = writer_run_batch(w, prune_step, error);
	w->feed.has_backlog |= code != QUERY_OK;
	w->feed.pruned_us = clock_mono_us();
	return code;
}

uint64_t writer_feed_due_us(const struct writer *w, uint64_t now_us)
{
	const struct writer_feed *f = &w->feed;
	struct feed_retention retention;

	if (!f->is_current || f->retry_us != 0)
		return f->retry_us;
	if (w->conn->capture == NULL && !f->has_backlog)
		return UINT64_MAX;
	retention = retention_of(w);
	if (retention.keep_bytes != f->retention.keep_bytes || retention.keep_s != f->retention.keep_s)
		return 0;
	return MIN(f->pruned_us + feed_pruning_interval_us(&retention, f->has_backlog), now_us + POLL_US);
}

void writer_maintain_feed(struct writer *w)
{
	if (w->feed.is_current)
		attempt(w, prune, "prune");
	else
		writer_resume_feed(w);
}

/* ---- resuming */

static enum query_code start_feed(struct writer *w, struct query_error *error)
{
	return feed_state_reset(w->conn, true, error) == QUERY_OK ? sign(w, error) : error->code;
}

static enum query_code start_private_feed(struct writer *w, struct query_error *error)
{
	if (start_feed(w, error) != QUERY_OK)
		return error->code;
	return conn_ask(w->conn, "UPDATE _grizzly_feed SET state = 'private'", NULL, &(int64_t){0}, error);
}

static enum query_code publish_feed(struct writer *w, struct query_error *error)
{
	if (sign(w, error) != QUERY_OK)
		return error->code;
	return conn_ask(w->conn, "UPDATE _grizzly_feed SET state = 'on'", NULL, &(int64_t){0}, error);
}

/* Positions stay valid only if the feed has covered the whole database so far. */
static enum query_code join_group(struct writer *w, struct query_error *error)
{
	struct feed_reader reader = {.db = w->conn->db};
	struct feed_row oldest, newest;
	enum query_code code = feed_reader_bounds(&reader, &oldest, &newest, error);

	feed_reader_fini(&reader);
	if (code == QUERY_INTERNAL || (code == QUERY_OK || reader.is_private ? sign : start_feed)(w, error) != QUERY_OK)
		return error->code;
	return feed_state_join_group(w->conn, code == QUERY_OK && reader.partition == 0 ? &newest : NULL, error);
}

static enum query_code stop_feed(struct writer *w, struct query_error *error)
{
	return feed_state_reset(w->conn, false, error);
}

static enum query_code take_over(struct writer *w, struct query_error *error)
{
	if (check_for_gap(w, error) != QUERY_OK || check_sinks(w, error) != QUERY_OK)
		return error->code;
	return sign(w, error);
}

static enum query_code resume(struct writer *w, struct query_error *error)
{
	struct feed_state state;

	if (feed_state_read(w->conn, &state, error) != QUERY_OK)
		return error->code;
	w->feed.has_backlog = state.has_tables;
	w->feed.is_group = state.is_group;
	if (!state.has_tables)
		return check_unsigned_sinks(w, error);
	if (!state.is_on)
		return writer_run_batch(w, check_sinks, error);
	if (!w->feed.is_signed && writer_run_batch(w, take_over, error) != QUERY_OK)
		return error->code;
	w->feed.is_signed = true;
	if (capture_start(w->conn, prune_for_batch, w, error) != QUERY_OK)
		return error->code;
	capture_use_settings(w->conn, w->options.feed, state.is_group);
	return QUERY_OK;
}

bool writer_resume_feed(struct writer *w)
{
	if (!w->feed.is_current)
		w->feed.is_current = attempt(w, resume, "resume");
	return w->feed.is_current;
}

/* ---- jobs */

static void suspend(struct writer *w)
{
	capture_stop(w->conn);
	w->feed.is_current = false;
}

enum query_code writer_switch_feed(struct writer *w, struct write_job *job)
{
	bool is_private = job->feed >= FEED_SWITCH_PRIVATE_ON;
	bool is_group = job->feed == FEED_SWITCH_GROUP_ON || job->feed == FEED_SWITCH_GROUP_OFF;
	bool is_on =
	    job->feed == FEED_SWITCH_ON || job->feed == FEED_SWITCH_PRIVATE_ON || job->feed == FEED_SWITCH_GROUP_ON;
	work_fn *start = is_group ? join_group : is_private ? start_private_feed : start_feed;
	struct feed_state state;
	enum query_code code;

	buf_printf(&job->answer, "{\"status\":\"ok\",%s\"rows_affected\":0,\"last_insert_id\":0%s",
		   job->request->from_statements ? "\"results\":[{" : "", job->request->from_statements ? "}]" : "");
	if (feed_state_read(w->conn, &state, &job->error) != QUERY_OK)
		return job->error.code;
	if (job->feed == FEED_SWITCH_ON && state.is_private)
		return run_transaction(w, publish_feed, &job->error);
	if (job->feed == FEED_SWITCH_GROUP_CHECK || is_on == (is_group ? state.is_group : state.is_on) ||
	    (!is_on && is_private != state.is_private))
		return QUERY_OK;
	suspend(w);
	code = run_transaction(w, is_on ? start : stop_feed, &job->error);
	w->feed.is_signed |= is_on && code == QUERY_OK;
	return code;
}

enum query_code writer_append_feed(struct writer *w, struct write_job *job, bool *batch_lost)
{
	const int rc = prune_for_batch(w, job->append->rows.len);
	const enum query_code code = rc == SQLITE_OK ? feed_state_append(w->conn, job->append, &job->error)
						     : conn_error(w->conn, rc, &job->error);

	*batch_lost = code != QUERY_OK && code != QUERY_CONFLICT;
	return code;
}

void writer_prepare_load(struct writer *w, struct query_load *load)
{
	load->resets_feed = w->conn->capture != NULL && query_load_is_file(load);
	if (load->resets_feed)
		suspend(w);
}

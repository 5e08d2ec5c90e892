/*
 * writer_feed.c - the writer's part in the change feed (common/query/feed_state.h, writer_priv.h).
 *
 * The tables decide whether the writer captures. It reads them before its first write, and again after each job that
 * had to stop capturing. A master of an older version captures nothing, so each master stores its term. If another term
 * has written since, events may be missing, and the floor is raised.
 */
#include "master/writer/writer_priv.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/query/capture.h"
#include "common/query/conn.h"
#include "common/query/dump/load.h"
#include "common/query/feed_state.h"

#define STEP_BYTES (1 << 20) /* are pruned in one batch without jobs */
#define POLL_US    1000000   /* for reloaded settings, and after a failure */
#define TERMS_MAX  64

/* ---- transactions without jobs */

static enum query_code begin(struct writer *w, struct query_error *error)
{
	struct errmsg em = {0};

	w->open_lsn = store_tip_lsn(w->options.store) + 1;
	if (query_batch_begin(w->conn, &em) != DB_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	return QUERY_OK;
}

/* Commits if code is QUERY_OK. */
static enum query_code end(struct writer *w, enum query_code code, struct query_error *error)
{
	struct errmsg em = {0};

	if (code != QUERY_OK)
		query_batch_rollback(w->conn);
	else if (query_batch_commit(w->conn, &em) != DB_OK)
		code = query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	return code;
}

/* Runs work in a transaction, and has its record synced and sent. */
static enum query_code run_batch(struct writer *w, enum query_code (*work)(struct writer *, struct query_error *),
				 struct query_error *error)
{
	struct batch *batch = calloc(1, sizeof(*batch));
	enum query_code code =
	    batch != NULL ? begin(w, error) : query_error_set(error, QUERY_INTERNAL, "out of memory");

	if (code == QUERY_OK)
		code = end(w, work(w, error), error);
	if (code == QUERY_OK && store_tip_lsn(w->options.store) == w->open_lsn)
		writer_enqueue_batch(w, batch);
	else
		free(batch);
	return code;
}

/* ---- pruning */

static struct feed_retention retention_of(const struct writer *w)
{
	return (struct feed_retention){atomic_load(&w->options.feed->keep_bytes),
				       atomic_load(&w->options.feed->keep_s)};
}

static int prune_for_batch(void *arg, uint64_t bytes)
{
	struct writer *w = arg;
	struct feed_pruning pass = {.retention = retention_of(w),
				    .budget_bytes = feed_pruning_budget(&w->feed.added_bytes, bytes)};

	return pass.budget_bytes > 0 ? feed_state_prune(w->conn, &pass) : SQLITE_OK;
}

static enum query_code prune_step(struct writer *w, struct query_error *error)
{
	struct feed_pruning pass = {.retention = w->feed.retention, .budget_bytes = STEP_BYTES};
	int rc = feed_state_prune(w->conn, &pass);

	w->feed.has_backlog = pass.has_backlog;
	return rc == SQLITE_OK ? QUERY_OK : conn_error(w->conn, rc, error);
}

uint64_t writer_feed_due_us(const struct writer *w, uint64_t now_us)
{
	const struct writer_feed *f = &w->feed;
	struct feed_retention retention;
	uint64_t due_us;

	if (!f->is_current)
		return f->retry_us;
	if (!capture_is_on(w->conn) && !f->has_backlog)
		return UINT64_MAX;
	retention = retention_of(w);
	if (retention.keep_bytes != f->retention.keep_bytes || retention.keep_s != f->retention.keep_s)
		return 0;
	due_us = f->pruned_us + feed_pruning_interval_us(&retention, f->has_backlog);
	return due_us < now_us + POLL_US ? due_us : now_us + POLL_US;
}

void writer_maintain_feed(struct writer *w)
{
	struct query_error error;

	if (!w->feed.is_current) {
		writer_resume_feed(w);
		return;
	}
	w->feed.retention = retention_of(w);
	if (run_batch(w, prune_step, &error) != QUERY_OK) {
		log_warn("writer: the change feed cannot be pruned: %s", error.message);
		w->feed.has_backlog = false;
	}
	w->feed.pruned_us = clock_mono_us();
}

/* ---- the term */

/* The last record that may have pages. The first record of a term has none. */
static struct wal_pos last_write(struct wal *wal)
{
	struct wal_pos terms[TERMS_MAX], last = wal_last(wal);

	for (size_t count = wal_terms(wal, terms, TERMS_MAX); count > 1 && terms[count - 1].lsn == last.lsn; count--)
		last = (struct wal_pos){.term = terms[count - 2].term, .lsn = last.lsn - 1};
	return last;
}

/* Completes an assignment or a condition with the term and this cluster's id. */
static void put_term_sql(char *sql, size_t size, struct writer *w, const char *before, uint64_t term)
{
	struct store_status status;
	char cluster[2 * sizeof(status.cluster_id) + 1];

	store_get_status(w->options.store, &status);
	hex_format(cluster, status.cluster_id, sizeof(status.cluster_id));
	snprintf(sql, size, "%s (term, cluster) = (%" PRIu64 ", '%s')", before, term, cluster);
}

static enum query_code store_term(struct writer *w, struct query_error *error)
{
	char sql[160];

	put_term_sql(sql, sizeof(sql), w, "UPDATE _grizzly_feed SET", wal_last(store_wal(w->options.store)).term);
	return conn_ask(w->conn, sql, NULL, &(int64_t){0}, error);
}

/* The feed is complete if the last write was in the stored term. It also is if that write has events, which is all
 * that a restored cluster can tell. */
static enum query_code take_over(struct writer *w, struct query_error *error)
{
	const struct wal_pos last = last_write(store_wal(w->options.store));
	int64_t is_complete = last.lsn == w->feed.newest_lsn;
	char sql[160];

	if (!capture_is_possible()) {
		log_error("the change feed is stopped, because SQLite on this node lacks the preupdate hook");
		return feed_state_reset(w->conn, false, error);
	}
	put_term_sql(sql, sizeof(sql), w, "SELECT 1 FROM _grizzly_feed WHERE", last.term);
	if (!is_complete && conn_ask(w->conn, sql, NULL, &is_complete, error) != QUERY_OK)
		return error->code;
	if (!is_complete) {
		log_warn("the change feed begins anew, and its earlier positions are GONE: the write at lsn=%" PRIu64
			 " may come from a master of an older version, or from a restore",
			 last.lsn);
		w->feed.floor_lsn = w->open_lsn;
		if (feed_state_reset(w->conn, true, error) != QUERY_OK)
			return error->code;
	}
	return store_term(w, error);
}

static enum query_code resume(struct writer *w, struct query_error *error)
{
	struct feed_state state;

	if (feed_state_read(w->conn, &state, error) != QUERY_OK)
		return error->code;
	w->feed.newest_lsn = state.newest.lsn;
	w->feed.has_backlog = state.has_tables;
	if (!state.is_on)
		return QUERY_OK;
	if (run_batch(w, take_over, error) != QUERY_OK)
		return error->code;
	return capture_is_possible() ? capture_start(w->conn, prune_for_batch, w, error) : QUERY_OK;
}

bool writer_resume_feed(struct writer *w)
{
	struct query_error error;

	if (w->feed.is_current)
		return true;
	w->feed.is_current = resume(w, &error) == QUERY_OK;
	if (!w->feed.is_current) {
		log_warn("writer: cannot resume the change feed: %s", error.message);
		w->feed.retry_us = clock_mono_us() + POLL_US;
	}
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
	bool is_on = job->feed == FEED_SWITCH_ON;
	struct query_error *error = &job->error;
	enum query_code code;

	buf_printf(&job->answer, "{\"status\":\"ok\",%s\"rows_affected\":0,\"last_insert_id\":0%s",
		   job->request->from_statements ? "\"results\":[{" : "", job->request->from_statements ? "}]" : "");
	if (is_on == capture_is_on(w->conn))
		return QUERY_OK;
	if (!capture_is_possible() || w->options.feed == NULL)
		return query_error_set(error, QUERY_CONFLICT,
				       "the change feed needs a SQLite with SQLITE_ENABLE_PREUPDATE_HOOK");
	suspend(w);
	code = begin(w, error);
	if (code == QUERY_OK)
		code = feed_state_reset(w->conn, is_on, error);
	return end(w, code == QUERY_OK ? store_term(w, error) : code, error);
}

void writer_prepare_load(struct writer *w, struct query_load *load)
{
	load->resets_feed = capture_is_on(w->conn) && query_load_is_file(load);
	if (load->resets_feed)
		suspend(w);
}

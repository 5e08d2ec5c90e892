/*
 * writer_reindex.c - rebuilds the indexes that are wrong, or that other libraries have computed
 * (engine/query/stale_indexes/index_libraries.h).
 *
 * This precedes all jobs. Each index has its own transaction, so the next master can continue the work.
 */
#include "master/writer/writer_priv.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/log.h"

#define RETRY_US 5000000

static void name_master(char name[INDEX_MASTER_MAX], const struct store_status *status, uint64_t term)
{
	snprintf(name, INDEX_MASTER_MAX, "%s/%" PRIu64, hex_id(status->cluster_id).text, term);
}

void writer_take_over(struct writer *w)
{
	char former[INDEX_MASTER_MAX], master[INDEX_MASTER_MAX];
	const struct store_status status = store_get_status(w->options.store);

	name_master(former, &status, writer_last_write(store_wal(w->options.store)).term);
	name_master(master, &status, status.tip.term);
	index_libraries_take_over(w->conn, former, master);
	w->reindex.due_us = w->conn->libraries.has_stale ? 0 : UINT64_MAX;
	if (!writer_resume_feed(w))
		w->feed.ready_lsn = 0;
	if (w->conn->libraries.is_invalid) {
		writer_reindex(w);
		w->feed.ready_lsn = store_tip_lsn(w->options.store); /* readers must not see the invalid rows */
	}
}

/* The mark has a transaction of its own, so that all nodes avoid the index while it is rebuilt. */
enum query_code writer_mark_index(struct writer *w, struct write_job *job, bool *batch_lost)
{
	*batch_lost =
	    index_libraries_mark_wrong(w->conn, job->wrong_index, job->index_failure, &job->error) != QUERY_OK;
	w->reindex.due_us = 0;
	return job->error.code;
}

/* While the table is invalid, the commit alone does the work. */
static enum query_code rebuild(struct writer *w, struct query_error *error)
{
	w->reindex.is_done = false;
	if (!w->conn->libraries.is_invalid &&
	    index_libraries_rebuild(w->conn, w->reindex.failure.code != QUERY_OK ? w->reindex.failure.message : NULL,
				    &w->reindex.is_done, error) != QUERY_OK)
		return error->code;
	return w->reindex.is_done ? QUERY_OK : writer_sign_feed(w, error);
}

void writer_reindex(struct writer *w)
{
	struct writer_reindex *r = &w->reindex;
	const bool may_verify = r->failure.code == QUERY_OK && !w->conn->libraries.is_invalid;
	struct query_error error;
	enum query_code code;

	writer_seal(w);
	if (!writer_resume_feed(w)) {
		r->due_us = w->feed.retry_us;
		return;
	}
	code = writer_run_batch(w, rebuild, &error);
	r->failure.code = QUERY_OK;
	if (code == QUERY_OK) {
		r->due_us = r->is_done ? UINT64_MAX : 0;
		return;
	}
	writer_use_stores_reason(w, &error);
	if (may_verify) {
		r->failure = error;
	} else {
		log_warn("writer: cannot rebuild the stale indexes, and will try again: %s", error.message);
		r->due_us = clock_mono_us() + RETRY_US;
	}
}

/*
 * read_here.c - reads that are answered at once, on the HTTP worker's own connection: the way of most requests.
 *
 * Others wait for the worker, so a read has a budget of operations and bytes. One that exceeds it has answered nothing
 * yet, and begins anew on a slow-query thread.
 */
#include "common/api/only_reads.h"
#include "common/base/clock.h"
#include "engine/query/conn.h"
#include "gateway/destinations.h"
#include "gateway/read_kept.h"

#define ANSWER_BYTES_MAX ((size_t)256 << 10)

static enum query_outcome run_read(const struct front_request *req, const struct query_read_limits *limits,
				   struct query_error *error)
{
	struct front_worker *w = req->worker;
	enum query_outcome outcome;

	if (req->snapshot == NULL)
		return query_read(w->conn, req->query, limits, NULL, req->started_us, &w->answer, error);
	store_read_at(w->conn->db, &req->snapshot->hold);
	outcome = query_read(w->conn, req->query, limits, NULL, req->started_us, &w->answer, error);
	store_read_at(w->conn->db, NULL);
	if (outcome == QUERY_FAILED)
		read_kept_explain(error);
	return outcome;
}

/* A function that has written under this request_id may find nothing left to write, and return something else. */
static bool has_written_before(const struct front_request *req)
{
	struct query_conn *c = req->worker->conn;
	struct query_error ignored; /* A read may have any request_id. */
	struct buf stored = {0};
	enum query_code code;
	uint64_t lsn;
	bool found;

	if (req->query->request_id == NULL || c->options.extensions == NULL || req->query->role < AUTH_WRITE)
		return false;
	code = receipts_find(c, req->query, LOOKUP_ONLY, &stored, &found, &lsn, &ignored);
	buf_fini(&stored);
	return (code == QUERY_OK || code == QUERY_GONE) && found;
}

void read_here(struct front_request *req)
{
	struct front_worker *w = req->worker;
	const struct cluster_config *config = frontend_get_options(w->frontend)->config;
	const struct query_read_limits limits = {.ops_max = config->query.inline_ops,
						 .bytes_max = ANSWER_BYTES_MAX,
						 .deadline_ms = req->deadline_ms,
						 .result_rows_max = config->query.result_rows_max,
						 .result_bytes_max = config->query.result_bytes_max};
	struct query_error error = {.statement = -1};
	uint64_t began_us = clock_mono_us();
	const uint32_t tag = req->snapshot != NULL ? req->snapshot->tag : 0;
	char type[SNAPSHOT_TYPE_SIZE];
	enum query_outcome outcome;

	buf_clear(&w->answer);
	outcome = run_read(req, &limits, &error);
	switch (has_written_before(req) ? QUERY_WRITES : outcome) {
	case QUERY_ANSWERED:
		front_count(&w->counts.reads_here);
		req->query->activity->ended_us = clock_mono_us();
		timings_add(&w->timings, TIMING_READ_EXECUTE, req->query->activity->ended_us - began_us);
		http_reply(req->http, 200, snapshot_tag_format(type, front_content_type(req->query), tag), &w->answer);
		timings_add(&w->timings, TIMING_READ_PARSE, req->parsed_us - req->started_us);
		front_request_note(req, TIMING_READ_WHOLE);
		front_request_free(req);
		break;
	case QUERY_OVER_BUDGET:
		if (req->snapshot != NULL)
			read_kept_slowly(req);
		else
			read_slowly(req);
		break;
	case QUERY_WRITES:
		kept_snapshot_return(req->snapshot);
		req->snapshot = NULL;
		req->select_writes = true;
		if (front_request_must_only_read(req))
			front_request_fail(req, QUERY_CONFLICT, ONLY_READS_REFUSAL);
		else
			front_request_dispatch_write(req);
		break;
	default:
		front_request_retry_or_fail(req, &error);
	}
}

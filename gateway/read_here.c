/*
 * read_here.c - reads that are answered at once, on the HTTP worker's own connection: the way of most requests.
 *
 * Others wait for the worker, so a read has a budget of operations and bytes. One that exceeds it has answered nothing
 * yet, and begins anew on a slow-query thread.
 */
#include "common/base/clock.h"
#include "gateway/destinations.h"

#define ANSWER_BYTES_MAX ((size_t)256 << 10)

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

	buf_clear(&w->answer);
	switch (query_read(w->conn, req->query, &limits, NULL, req->started_us, &w->answer, &error)) {
	case QUERY_ANSWERED:
		front_count(&w->counts.reads_here);
		req->query->activity->ended_us = clock_mono_us();
		timings_add(&w->timings, TIMING_READ_EXECUTE, req->query->activity->ended_us - began_us);
		http_reply(req->http, 200, front_content_type(req->query), &w->answer);
		timings_add(&w->timings, TIMING_READ_PARSE, req->parsed_us - req->started_us);
		front_request_note(req, TIMING_READ_WHOLE);
		front_request_free(req);
		break;
	case QUERY_OVER_BUDGET:
		read_slowly(req);
		break;
	case QUERY_WRITES:
		front_request_dispatch_write(req);
		break;
	default:
		front_request_retry_or_fail(req, &error);
	}
}

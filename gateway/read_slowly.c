/*
 * read_slowly.c - reads that would hold up an HTTP worker: long ones, and those that ask other clusters. A slow-query
 * thread takes over request and client (slow_pool.h), and the request is no longer the gateway's.
 */
#include "federation/remote/snapshot_header.h"
#include "gateway/destinations.h"

/* The pool has freed the request, so it is parsed again. Its deadline still counts from its arrival. */
static bool plan_again(struct http_request *http, const struct query_error *error)
{
	if (error->reason != QUERY_REASON_STALE_CATALOG && error->reason != QUERY_REASON_STALE_INDEX)
		return false;
	frontend_get_catalog(http); /* brings the worker's copy up to date */
	frontend_on_query(http);
	return true;
}

void read_slowly_with(struct front_request *req, struct slow_reader *reader)
{
	struct front_worker *w = req->worker;
	bool asks_others = req->federated != NULL || (reader != NULL && reader->asks_others);
	struct slow_pool *pool = asks_others ? w->frontend->federated_pool : w->frontend->slow_pool;
	struct query_error error = {.statement = -1};
	struct http_stream *stream;
	char tagged[SNAPSHOT_TYPE_SIZE];
	const char *type =
	    snapshot_tag_format(tagged, front_content_type(req->query), reader != NULL ? reader->snapshot_tag : 0);

	if (http_stream_create(&stream, req->http, 200, type) != DB_OK) {
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		goto free_reader;
	}
	if (reader == NULL && req->kind == REQUEST_SQL)
		http_stream_set_retry(stream, plan_again);
	front_count(&w->counts.reads_slow);
	if (slow_pool_submit(pool, req->query, req->federated, reader, stream, req->started_us, req->deadline_ms) !=
	    DB_OK) {
		query_error_set(&error, QUERY_OVERLOADED, SLOW_POOL_FULL);
		http_stream_error(stream, &error);
	} else {
		req->query = NULL; /* the pool's now */
		req->federated = NULL;
		reader = NULL;
		front_worker_arm_tick(w);
	}
	front_request_free(req);
free_reader:
	if (reader != NULL)
		reader->free(reader);
}

void read_slowly(struct front_request *req)
{
	if (!wait_for_indexes(req))
		read_slowly_with(req, NULL);
}

/* group_write.c - a request to /query that writes in several partitions, or must be rewritten: it gets a group_txn. */
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "engine/query/result_list.h"
#include "engine/transaction/as_query.h"
#include "gateway/destinations.h"
#include "partition/transaction/transaction.h"

#define INDEX_PAUSE_US_MAX 900000 /* a build is faster while nothing else comes to the writer */

struct group_write {
	struct group_call call;
	struct front_request *req;
	struct group_txn *txn;
	struct buf response;
	struct partition_search search;
};

static bool has_one_statement(const struct query_request *request)
{
	return request->statement_count == 1 && (request->from_statements || is_one_statement(request->statements));
}

static void write_free(struct group_write *w)
{
	group_txn_free(w->txn);
	buf_fini(&w->call.results);
	buf_fini(&w->response);
	free(w);
}

static void respond(struct group_write *w)
{
	struct front_request *req = w->req;

	if (result_list_is_wanted(req->query)) {
		http_reply(req->http, 200, RESULT_LIST_TYPE, &w->call.results);
	} else {
		partition_by_put_warning(req, &w->response);
		answer_put_trailer_fields(&w->response, w->call.lsn,
					  frontend_get_options(req->worker->frontend)->node_id,
					  clock_mono_us() - req->started_us);
		group_txn_put_remote(w->txn, &w->response);
		buf_puts(&w->response, "}\n");
		http_reply(req->http, 200, "application/json", &w->response);
	}
	front_request_note(req, TIMING_WRITE_WHOLE);
	front_request_free(req);
	write_free(w);
}

/* ---- CREATE INDEX returns when no partition has the note any more (noted_index.c) */

static void search_notes(evutil_socket_t, short, void *arg)
{
	struct group_write *w = arg;

	partition_search(&w->search, w->req, group_txn_catalog(w->txn), "SELECT 1 FROM _grizzly_indexes", "");
}

static void on_searched(struct partition_search *search)
{
	struct group_write *w = CONTAINER_OF(search, struct group_write, search);
	struct front_request *req = w->req;
	uint64_t pause_us = MIN((clock_mono_us() - req->started_us) / 4, INDEX_PAUSE_US_MAX);
	struct query_error error;

	if (search->found == 0 && search->error.code == QUERY_OK) {
		respond(w);
		return;
	}
	if (search->error.code == QUERY_OK && clock_mono_ms() + pause_us / 1000 < req->deadline_ms &&
	    !atomic_load(&req->worker->frontend->stopping) &&
	    event_base_once(http_worker_base(req->worker->worker), -1, EV_TIMEOUT, search_notes, w,
			    &(struct timeval){0, (suseconds_t)pause_us}) == 0)
		return;
	query_error_set(&error, search->error.code != QUERY_OK ? search->error.code : QUERY_TIMEOUT,
			"the index is not complete yet, and the partitions go on building it%s%s",
			search->error.code != QUERY_OK ? ": " : "", search->error.message);
	front_request_fail_unknown(req, error.code, error.message);
	write_free(w);
}

/* ---- the transaction */

static void on_done(struct group_call *call)
{
	struct group_write *w = CONTAINER_OF(call, struct group_write, call);
	struct front_request *req = w->req;

	front_request_speaks(req);
	if (call->end == GROUP_DONE && call->notes_index) {
		activity_enter(call->activity, ACTIVITY_COMMITTING);
		search_notes(-1, 0, w);
	} else if (call->end == GROUP_DONE) {
		respond(w);
	} else if (call->end == GROUP_NOT_MASTER && (!call->error.outcome_unknown || req->query->request_id != NULL)) {
		req->in_doubt |= call->error.outcome_unknown;
		write_free(w);
		park_request(req);
	} else {
		if (has_one_statement(req->query))
			call->error.statement = -1;
		front_request_fail_with(req, &call->error);
		write_free(w);
	}
}

void group_write(struct front_request *req)
{
	struct group_write *w = malloc(sizeof(*w));
	struct group_txn *txn = w != NULL ? group_txn_create(req->worker->frontend, req->query->role, NULL) : NULL;

	if (txn == NULL) {
		free(w);
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		return;
	}
	*w = (struct group_write){.req = req, .txn = txn, .search.done = on_searched};
	w->call.worker = req->worker;
	w->call.deadline_ms = req->deadline_ms;
	w->call.cancelled = req->query->cancelled;
	w->call.activity = req->query->activity;
	w->call.done = on_done;
	*group_txn_counters(txn) = req->query->counters;
	group_txn_write(txn, &w->call, req->query, &w->response);
}

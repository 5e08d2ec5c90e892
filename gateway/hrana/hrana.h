/*
 * hrana.h - a request in Hrana, the protocol of libSQL's clients: a pipeline, a cursor, or a request to /v1.
 *
 * Private to gateway/. It is dispatched like any request, and runs on the master: hrana.c receives and answers it,
 * hrana_places.c takes its run (common/transaction/stream.h) from place to place, hrana_query.c to /query. Between two
 * places it is on its worker's thread.
 */
#ifndef GRIZZLY_GATEWAY_HRANA_HRANA_H
#define GRIZZLY_GATEWAY_HRANA_HRANA_H

#include "common/transaction/effects.h"
#include "gateway/destinations.h"
#include "gateway/hrana/streams.h"

#define HRANA_SAMPLES_MAX    8
#define HRANA_MASTER_CHANGED "the master has changed; the open transaction was undone"

struct hrana {
	struct front_request *req;
	struct pipeline pipeline;
	bool all_concurrent;
	struct baton baton;
	struct query_error loss; /* for run_options.loss */
	struct query_statement
	    samples[HRANA_SAMPLES_MAX]; /* req->query's: for the slow log and the writer's time slices */

	bool has_started;             /* hrana_start() was called */
	bool is_in_gate;              /* it is counted in txn_gate.open */
	struct client_stream *stream; /* NULL: the run has not begun */
	struct stream_run run;
	enum timing timing;        /* what kind of request it counts as */
	bool has_written;          /* something of it may be committed */
	struct http_stream *reply; /* has req's HTTP request; NULL: the answer goes in one piece */
	bool has_sent;
	struct http_request *subrequest; /* hrana_query.c */
};

/* ---- hrana.c */

void hrana_free(struct hrana *h); /* for front_request_free(); NULL is fine */

/* Drivers give up their connection at an HTTP error. So if the error comes from a lost stream or master, this takes the
 * request and responds with status 200, a baton, and the error for each statement. On any node; h may be NULL. */
bool hrana_report_loss(struct hrana *h, const struct query_error *error);

/* Makes h->reply, unless it is there. False: out of memory. */
bool hrana_open_reply(struct hrana *h);

/* Before each piece of the answer that is sent ahead of its end; on the thread that has the run. False: the stream
 * would need a baton, and gets none. */
bool hrana_prepare_piece(struct hrana *h);

/* Each of these takes the request. The run is at PLACE_DONE; it fails, and its transaction is lost. */
void hrana_finish(struct hrana *h);
void hrana_fail(struct hrana *h, enum query_code code, const char *message);
void hrana_fail_with(struct hrana *h, const struct query_error *cause);

/* ---- hrana_places.c and hrana_query.c; they take the request */

void hrana_go_on(struct hrana *h); /* the last segment stands */
void hrana_ask_query(struct hrana *h);

#endif

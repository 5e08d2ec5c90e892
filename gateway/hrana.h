/*
 * hrana.h - a request in Hrana, the protocol of libSQL's clients: a pipeline, a cursor, or a request to /v1.
 *
 * Private to gateway/. It is dispatched like any request, and runs on the master: hrana.c receives and answers it,
 * hrana_places.c takes its run (common/transaction/stream.h) from place to place, hrana_query.c to /query. Between two
 * places it is on its worker's thread.
 */
#ifndef GRIZZLY_GATEWAY_HRANA_H
#define GRIZZLY_GATEWAY_HRANA_H

#include "gateway/destinations.h"
#include "gateway/streams.h"

#define HRANA_SAMPLES_MAX 8

struct hrana {
	struct front_request *req;
	struct pipeline pipeline;
	bool keeps_empty_stream; /* /v2, whose clients take a missing baton for a broken connection */
	bool all_concurrent;
	struct stream_state initial; /* of a new stream: what a counter baton has brought */
	struct query_statement
	    samples[HRANA_SAMPLES_MAX]; /* req->query's: for the slow log and the writer's time slices */

	bool has_started;             /* hrana_start() was called */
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

/* Whether it may be sent to a master again though it may have been executed. */
bool hrana_is_repeatable(const struct hrana *h);

/* Makes h->reply, unless it is there. False: out of memory. */
bool hrana_open_reply(struct hrana *h);

/* Before each piece of the answer that is sent ahead of its end; on the thread that has the run. False: the stream
 * would need a baton, and gets none. */
bool hrana_prepare_piece(struct hrana *h);

/* Each of these takes the request. The run is at PLACE_DONE; it fails, and its stream is closed; this node is no longer
 * the master, and has not executed the segment. */
void hrana_finish(struct hrana *h);
void hrana_fail(struct hrana *h, enum query_code code, const char *message);
void hrana_fail_with(struct hrana *h, const struct query_error *cause);
void hrana_lose_master(struct hrana *h);

/* ---- hrana_places.c and hrana_query.c; they take the request */

void hrana_go_on(struct hrana *h); /* the last segment stands */
void hrana_ask_query(struct hrana *h);

/* partition/stream.c: runs one statement in PLACE_GROUP. Returns false if it has taken the request. */
bool hrana_run_in_group(struct hrana *h);

#endif

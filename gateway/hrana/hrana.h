/*
 * hrana.h - a request in Hrana, the protocol of libSQL's clients: a pipeline, a cursor, or a request to /v1.
 *
 * Private to gateway/. It is dispatched like any request, and runs on the master: hrana.c receives and answers it,
 * hrana_places.c takes its run (engine/transaction/stream.h) from place to place, hrana_query.c to /query. Between two
 * places it is on its worker's thread.
 */
#ifndef GRIZZLY_GATEWAY_HRANA_HRANA_H
#define GRIZZLY_GATEWAY_HRANA_HRANA_H

#include "engine/transaction/effects.h"
#include "gateway/destinations.h"
#include "gateway/hrana/cancel_keys.h"
#include "gateway/hrana/streams.h"

#define HRANA_SAMPLES_MAX    8
#define HRANA_MASTER_CHANGED "the master has changed; the open transaction was undone"
#define HRANA_IN_DOUBT                                                                                                 \
	"the stream has expired, and this request was not executed; if its baton was sent before, its transaction "    \
	"may have been committed"

/* A forwarding node sends this header if hrana.tracks_autocommit is true. */
#define HRANA_TRACKS_AUTOCOMMIT_HEADER "Grizzly-Drops-Baton"

struct hrana {
	struct front_request *req;
	struct pipeline pipeline;
	enum url_path url;
	bool tracks_autocommit; /* see pipeline_tracks_autocommit() */
	struct baton baton;
	bool has_key;       /* the request has the header IDEMPOTENCY_KEY_HEADER */
	struct run_key key; /* its id is "" unless the request may also commit */
	struct cancellable cancellable;
	struct replay_signer signer;
	uint64_t abandoned_key;  /* of a transaction that is reported as lost, but that the master may still have */
	struct stream_loss loss; /* for run_options.loss */
	struct query_statement
	    samples[HRANA_SAMPLES_MAX]; /* req->query's: for the slow log and the writer's time slices */

	bool has_started;             /* hrana_start() was called */
	bool has_taken_stream;        /* the baton was current, so no copy of the request has run */
	bool may_repeat_lost_commit;  /* hrana_may_repeat_commit(), from before baton.id was cleared */
	bool is_refused;              /* the run only reports h->loss */
	bool is_in_gate;              /* it is counted in txn_gate.open */
	struct client_stream *stream; /* NULL: the run has not begun */
	struct stream_run run;
	enum timing timing;        /* what kind of request it counts as */
	bool has_written;          /* something of it may be committed */
	struct http_stream *reply; /* has req's HTTP request; NULL: the answer goes in one piece */
	bool has_sent;
	struct http_request *subrequest; /* hrana_query.c */
	uint64_t read_ops;               /* partition/transaction/stream_read.c: spent without leaving the worker */
};

/* ---- hrana.c */

void hrana_free(struct hrana *h); /* for front_request_free(); NULL is fine */

static inline bool hrana_is_keyed(const struct hrana *h)
{
	return h->key.id[0] != '\0';
}

/* Closes the stream, which rolls back its transaction. */
void hrana_end_run(struct hrana *h);

/* Makes h->reply, unless it is there. False: out of memory. */
bool hrana_open_reply(struct hrana *h);

/* Before each piece of the answer that is sent ahead of its end; on the thread that has the run. False: the stream
 * would need a baton, and gets none. */
bool hrana_prepare_piece(struct hrana *h);

size_t hrana_piece_bytes(const struct hrana *h, size_t usual); /* how much of the answer is collected for a piece */
bool hrana_send_last(struct hrana *h, struct buf *piece);      /* to h->reply; false: that has failed */

/* Each of these takes the request. */
void hrana_finish(struct hrana *h);            /* the run is at PLACE_DONE */
void hrana_park(struct hrana *h);              /* it starts again later */
void hrana_refuse_statements(struct hrana *h); /* with h->loss, on any node */

/* ---- hrana_arrival.c */

/* Renews the leases that the request names. False: it must be parked, because replays go first (head_start.h). */
bool hrana_admit(struct hrana *h, uint64_t term);
/* head_start_admit() for this master, on any thread. A partition also calls it for the steps of routers. */
bool hrana_note_arrival(struct frontend *f, uint64_t term, enum arrival arrival);

/* ---- hrana_hidden_writes.c */

/* Whether it may commit what an extension's function writes, although its text only reads. */
bool hrana_may_hide_commit(const struct hrana *h);
/* Lets a pipeline of one SELECT, which may write after all, use its idempotency key. False: it is no such pipeline. */
bool hrana_key_select(struct hrana *h);

/* ---- hrana_failure.c */

/* Whether an earlier copy of the request may have committed, as far as the request itself shows. */
bool hrana_may_repeat_commit(const struct hrana *h);

/* Whether the client loses nothing but this request if it is refused now. */
bool hrana_may_be_shed(const struct hrana *h);

/* At an HTTP error, drivers give up their connection or their baton. So if the error comes from a lost stream or master,
 * or the client has a stream or begins a transaction, these take the request and respond with status 200, a baton, and
 * the error for each statement. On any node; h may be NULL. The second is for an error that the master has sent. */
bool hrana_report_loss(struct hrana *h, const struct query_error *error);
bool hrana_report_relayed(struct hrana *h, const struct query_error *error);

/* These take the request, whose transaction is lost. */
void hrana_fail(struct hrana *h, enum query_code code, const char *message);
void hrana_fail_with(struct hrana *h, const struct query_error *cause);

/* ---- hrana_places.c and hrana_query.c; they take the request */

void hrana_go_on(struct hrana *h); /* the last segment stands */
void hrana_ask_query(struct hrana *h);

const struct hrana *hrana_of_subrequest(const struct http_request *sub); /* that hrana_ask_query() has made */

/* For run_options.admits_names and create_reads. */
bool hrana_admits_names(struct stream_run *run, const struct query_statement *statement);
struct remote_reads *hrana_create_reads(struct stream_run *run, const struct query_statement *statement,
					struct query_conn *c, struct remote_reads_options options);

#endif

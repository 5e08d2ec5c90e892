/*
 * live.h - a response that stays open and grows as the database changes: the part that /changes and /watch share.
 *
 * A live response has no thread and holds no snapshot. Its owner embeds struct live, and the HTTP worker polls it.
 * This module rechecks the token, waits for readiness and min_lsn, applies back-pressure, limits the
 * number of responses, and ends them when the client leaves or the node stops.
 */
#ifndef GRIZZLY_GATEWAY_LIVE_LIVE_H
#define GRIZZLY_GATEWAY_LIVE_LIVE_H

#include <event2/event_struct.h>

#include "gateway/front_request.h"
#include "gateway/live/live_options.h"
#include "gateway/slow_pool.h"

struct live;

struct live_kind {
	enum front_live counted_as;
	/* Sends whatever is new. First called when the node is ready and has min_lsn. Called again after each commit
	 * (under load, each group of commits), live_again() and live_run_slowly(), once the client has read the earlier
	 * output. It blocks the worker, so it must be quick. */
	void (*poll)(struct live *l);
	/* Called after 2 s without output, once the response has begun. Never while run_slowly() is pending. If it is
	 * NULL, an empty line is sent, also during run_slowly(). */
	void (*keep_alive)(struct live *l);
	/* Called on a slow-query thread after live_run_slowly(), and must not call the functions below. It returns
	 * false if it gave way to other reads (QUERY_OVER_BUDGET), and is then called again. */
	bool (*run_slowly)(struct live *l, struct query_conn *c);
	/* Called before the first poll, and before the next one after the setting `roles` has changed. An error ends the
	 * response. */
	enum query_code (*check_rights)(struct live *l, struct query_error *error);
	void (*free)(struct live *l); /* never from inside one of the functions below, except live_start() */
};

struct live {
	/* The owner reads these. */
	struct front_worker *worker;
	struct http_request *http;
	char *token;
	enum auth_role role;
	bool is_sse;          /* the client accepts text/event-stream */
	bool has_begun;       /* something was sent */
	uint64_t seen_lsn;    /* The poll must cover the commits up to this LSN. */
	uint64_t timeout_ms;  /* the client's, or the default; at most query.timeout_max_ms */
	atomic_bool is_ended; /* for query_read_limits.cancelled */
	/* The owner may set these. */
	const struct query_request *query; /* for the audit log; borrowed; NULL: it has no SQL */
	uint64_t not_before_ms;            /* no poll happens before this clock_mono_ms() */
	uint64_t again_ms;                 /* each tick from this time on causes a poll; 0: never */
	uint64_t deadline_ms; /* the response then fails with `overdue`; the first output resets it to 0, for none */
	const struct query_error *overdue; /* borrowed; NULL: TIMEOUT, because the node is not ready or is behind */
	struct slow_pool *pool;            /* for live_run_slowly(); at first the pool of all long reads */
	bool checks_member;                /* the owner calls live_check_member(), and decides when the response ends */

	/* Private. */
	const struct live_kind *kind;
	struct live_group *group;
	struct http_stream *stream; /* NULL once the response has ended */
	TAILQ_ENTRY(live) listed, queued;
	struct event timer;
	struct slow_fill fill;
	uint64_t min_lsn, sent_ms;
	uint64_t roles_hash; /* at the last check of its rights */
	bool has_url_token;
	bool is_event_source; /* is_sse with a token in the URL, as a browser's EventSource sends it */
	bool is_admitted;     /* the node has been ready, and has reached min_lsn */
	bool is_blocked;      /* some output still waits for the socket */
	bool has_sent;        /* since the previous round */
	bool has_run;         /* run_slowly() has finished its work */
	bool is_queued, wants_poll, wants_thread, is_on_thread;
};

/* Takes the zeroed l and the request, whose route is HTTP_TOKEN_OR_BODY. It checks the token and the limit on live
 * responses, and calls kind->free() if it refuses the request. */
void live_start(struct live *l, const struct live_kind *kind, struct http_request *http,
		const struct live_options *options);

/* Returns FORBIDDEN if this cluster was removed from its group or is joining one, so that its rows are not current. The
 * catalog is read at each start and each tick. While the check fails, each tick causes a poll. */
enum query_code live_check_member(const struct live *l, struct query_error *error);

static inline bool live_is_time_again(const struct live *l, uint64_t now_ms)
{
	return l->again_ms != 0 && now_ms >= l->again_ms;
}

/* The following functions are for poll() and keep_alive(). They do nothing once the response has ended. */

/* Sends the content of b, which is left empty. The caller has framed it as lines or as server-sent events. */
void live_send(struct live *l, struct buf *b);
/* Sends bytes without copying them. release(arg) follows exactly once on the worker's thread, perhaps after the
 * front_worker has been freed. */
void live_send_shared(struct live *l, const void *bytes, size_t len, http_release release, void *arg);
/* Requests another poll without a commit, after the other responses have been polled. Also outside poll(). */
void live_again(struct live *l);
/* Schedules kind->run_slowly(). The response is polled again when that has returned. */
void live_run_slowly(struct live *l);
/* Ends the response. error, unless NULL, is its last line, or an ordinary error response if nothing was sent. */
void live_end(struct live *l, const struct query_error *error);

#endif

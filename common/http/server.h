/*
 * server.h - the HTTP front: worker threads with an event loop each, sharing the listening sockets.
 *
 * Built on libevent's evhttp. Every worker owns an event_base (epoll changelist), an evhttp and an inbox that other
 * threads post to. It knows routes, limits, tokens and how to reply; it knows no SQL and no role.
 * A handler runs on its worker's thread and either replies at once or keeps the request and replies later, on the same
 * worker (other threads get there with http_worker_post()). A request stays valid until it is replied to, even when
 * its client has gone: a reply to nobody is dropped.
 */
#ifndef GRIZZLY_COMMON_HTTP_SERVER_H
#define GRIZZLY_COMMON_HTTP_SERVER_H

#include <event2/event.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/auth/auth.h"
#include "common/auth/tls.h"
#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/http/frame.h"
#include "common/api/activity.h"
#include "common/api/answer.h"

struct http_server;
struct http_worker;
struct http_request;

enum http_access {
	HTTP_OPEN,          /* no token asked */
	HTTP_TOKEN,         /* Authorization must have a valid token, checked before the handler runs */
	HTTP_TOKEN_ALONE,   /* likewise, but ROLE_MAX_HEADER is ignored: a forwarded step has its client's role there */
	HTTP_TOKEN_OR_BODY, /* the header is checked when present; when absent the handler checks the body's token
			       itself */
};

struct http_route {
	const char *path; /* exact, or what begins so when it ends with '*' */
	unsigned methods; /* enum http_method values or-ed; others get METHOD_NOT_ALLOWED */
	enum http_access access;
	enum auth_role role;                                 /* with HTTP_TOKEN: the least that the token must allow */
	void (*handle)(void *arg, struct http_request *req); /* arg: http_options.arg */
	/* With HTTP_TOKEN: the values of enum role_kind that may use it whatever their rank. A restricted role has only
	 * the routes that list it. */
	unsigned kinds;
};

/* Replaces the refusal of a body that is too large, finds no memory or arrives too slowly. The request has only its
 * path and headers, and its token was not checked. */
struct http_refusal_hook {
	bool (*applies)(const struct http_request *req); /* NULL: never */
	size_t prefix_bytes;                             /* of the body, which put() needs */
	/* Appends a body for status 200, and returns its content type. NULL: the usual refusal is sent. */
	const char *(*put)(const struct http_request *req, const void *prefix, size_t len,
			   const struct query_error *error, struct buf *out);
};

#define LIBSQL_NO_WEBSOCKET "Grizzly has no WebSocket: use a URL that begins with http:// or https://"

struct http_options {
	unsigned worker_count;            /* 0: 2 */
	size_t body_bytes_max;            /* 0: 16 MiB; more: TOO_LARGE 413 */
	size_t header_bytes_max;          /* 0: 16 KiB */
	const char *long_paths; /* a request line whose path begins so may have 1 MiB more; borrowed; NULL: none */
	/* A WebSocket that asks for a subprotocol is closed with this reason, any other is refused with it; at most 123
	 * bytes, borrowed. NULL: the header Upgrade is ignored. */
	const char *websocket_refusal;
	unsigned connections_max;         /* all workers together; 0: 4096; beyond it see accept.c */
	unsigned address_connections_max; /* of one client address; 0: no limit but the one above */
	const char *const *spare_paths;   /* prefixes that are served beyond that limit; borrowed, ends with NULL */
	size_t requests_bytes_max;   /* of bodies larger than 64 KiB that are here; 0: 256 MiB; more: OVERLOADED 429 */
	uint64_t request_timeout_ms; /* from the first byte of a request to its last; 0: 10 s */
	uint64_t idle_timeout_ms;    /* kept-alive connection without a request; 0: 60 s */
	struct http_uploads uploads;
	struct http_refusal_hook refusal;
	const struct config_cors *cors; /* whose web pages may read the answers; copied; NULL: nobody's */
	struct tls_server *tls;         /* borrowed, outlives the server; every listener speaks TLS. NULL: none does */
	const atomic_bool *closes; /* while it is true, each response closes its connection; borrowed; may be NULL */
	const char *name;  /* begins the ids of requests that have none, 20 bytes of it; borrowed; NULL: "http" */
	const uint8_t
	    *cluster_id;   /* a request with another one in CLUSTER_HEADER is refused; borrowed; NULL: none is */
	char restored_from[2 * 16 + 1]; /* in hex, for FOLLOW_HEADER; may be empty */
	struct auth *auth; /* borrowed, outlives the server; NULL: no token is valid */
	struct statement_audit *audit;   /* likewise; NULL: no request is audited */
	const struct http_route *routes; /* borrowed; ends with path NULL */
	const char *home_path;           /* where a browser that asks for "/" is sent; borrowed; NULL: nowhere */
	void *arg;                       /* handed to handlers and hooks */
	/* Called on the worker's thread when it starts and ends; *data is then http_worker_data(). NULL: none. */
	enum db_err (*worker_start)(void *arg, struct http_worker *worker, void **data, struct errmsg *em);
	void (*worker_stop)(void *arg, struct http_worker *worker, void *data);
};

/* Beyond so many connections, a response with status 429 closes its own, to keep room for new ones. */
static inline unsigned http_crowded_count(unsigned connections_max)
{
	return connections_max - connections_max / 16;
}

/* Starts the workers; nothing is accepted until http_server_listen(). On error *out is NULL. */
enum db_err http_server_create(struct http_server **out, const struct http_options *options, struct errmsg *em);
/* Adds a bound, listening, non-blocking socket, at most 4; it stays the caller's to close, after http_server_free().
 * *listener names it for http_server_set_accepting(). */
enum db_err http_server_listen(struct http_server *s, int fd, bool accepting, int *listener, struct errmsg *em);
/* Starts or stops accepting on one listener; connections made before live on. Any thread; done when it returns. */
void http_server_set_accepting(struct http_server *s, int listener, bool accepting);
/* Stops accepting, answers what is being answered (for at most grace_ms), closes idle connections. Then free. */
void http_server_stop(struct http_server *s, uint64_t grace_ms);
/* NULL is fine; stops first when that was not done. Waits until every stream was ended by its producer; other requests
 * must have been replied to before, or are lost. */
void http_server_free(struct http_server *s);

/* Other origins than http_options.cors, from now on. Owner's thread. DB_NOMEM: they stay what they were. */
enum db_err http_server_set_cors(struct http_server *s, const struct config_cors *cors);

struct http_counters {
	_Atomic uint64_t connections_open, connections_total, requests_total, requests_in_flight;
	_Atomic uint64_t replies_by_class[6];       /* index 2: 2xx … 5: 5xx */
	_Atomic uint64_t connections_evicted_total; /* idle or slow ones, closed to make room for others */
	_Atomic uint64_t connections_refused_total; /* with 429, for their address had too many */
	_Atomic uint64_t auth_failures_total;       /* requests without a valid token */
	_Atomic uint64_t auth_delayed_total;        /* of these: answered late, for there were many from that address */
	_Atomic uint64_t auth_refused_total;        /* of these: answered with 429, for too many were waiting */
	_Atomic uint64_t failures_by_code[QUERY_CODE_COUNT];
};
struct http_counters http_server_get_counters(struct http_server *s);
/* The CPU time of all workers together. One that has ended no longer counts. Any thread. */
uint64_t http_server_cpu_us(const struct http_server *s);

/* Workers. */
void *http_worker_data(const struct http_worker *w);
struct event_base *http_worker_base(const struct http_worker *w);
/* One posted call. Embed it in what you post: no allocation, it must live until run() is called. */
struct http_task {
	struct http_task *next; /* private */
	void (*run)(struct http_task *task);
};
/* Runs task on w's thread soon; any thread. Tasks posted together cause one wake-up. */
void http_worker_post(struct http_worker *w, struct http_task *task);

/* Requests; on the worker's thread. */
struct http_worker *http_request_worker(const struct http_request *req);
const void *http_request_body(struct http_request *req, size_t *len); /* contiguous, borrowed until the reply */
/* Borrowed until the reply. NULL: it is absent; always for Connection and Content-Length. */
const char *http_request_header(const struct http_request *req, const char *name);
/* The same headers in their order. Counting from 0, the first index without one returns NULL. */
const char *http_request_header_at(const struct http_request *req, size_t index, const char **name);
const char *http_request_path(const struct http_request *req);
const char *http_request_options(const struct http_request *req); /* behind the path's "?", encoded; NULL: none */
const char *http_request_method_name(const struct http_request *req);
bool http_request_authorized(const struct http_request *req);     /* its token is valid: the header's, or see below */
enum auth_role http_request_role(const struct http_request *req); /* what it allows; AUTH_NONE: not authorized */
enum role_kind http_request_token_kind(const struct http_request *req);
const char *http_request_bearer(const struct http_request *req);  /* the header's token, also of Basic; NULL: none */
/*
 * The most that a request may do, for a node that sends it on: "read", "write", "admin". It is obeyed from anybody,
 * for it only ever takes from what the token allows. A request is forwarded within the cluster with the client's own
 * token, so that the master checks it as the first node did; to a node named in SQL it goes with a token of this
 * node's, and this header is what keeps the client's role.
 */
#define ROLE_MAX_HEADER "Grizzly-Role-Max"
struct auth_grant http_request_grant(const struct http_request *req);     /* the token's, limited by that header */
enum auth_role http_request_limited_role(const struct http_request *req); /* its rank */
/* Whether that grant may use a route with this `role` and these `kinds`. */
bool http_request_may(const struct http_request *req, enum auth_role needed, unsigned kinds);
/* Responds with FORBIDDEN if the token is valid but may not, and otherwise with UNAUTHORIZED. */
void http_refuse_token(struct http_request *req, enum auth_role needed, unsigned kinds);
/* The name of the token's role, as `token add` took it; "(undefined)" if the setting `roles` lacks it. */
void http_request_put_role(const struct http_request *req, char out[CONFIG_ROLE_NAME_MAX]);
/* A replica forwards a request with the client's token, so the master needs this header to tell it from a client. */
#define NODE_PROOF_HEADER "Grizzly-Node-Proof"
uint64_t http_request_node_proof(const struct http_request *req); /* its value */
bool http_request_has_first_token(const struct http_request *req); /* or a partition token */
/* Checks a token that came in the body instead; false: it is not valid, and the request is not authorized. */
bool http_request_authenticate(struct http_request *req, const char *token);
uint64_t http_request_started_us(const struct http_request *req); /* clock_mono_us() when it was complete */
#define HTTP_REQUEST_ID_HEADER "X-Request-Id"
/* The request's name in logs, here and on every node that takes part, and in the answer: 1 to QUERY_REQUEST_ID_MAX
 * bytes as query_request_id_ok() has them. Its own until the reply. */
const char *http_request_id(const struct http_request *req);
/* The name that its body gives it; one that is not as above is ignored. */
void http_request_set_id(struct http_request *req, const char *id);
uint16_t http_request_local_port(const struct http_request *req); /* at which it came; 0: the client has gone */
/* For the audit log: 'token "shop" from 127.0.0.1', 'the first token from ::1'. Cut at size. A node that passes a
 * request on sends that text in this header, which counts only from a node of the cluster or of its group. */
#define CLIENT_HEADER "Grizzly-Client"
void http_request_put_client(const struct http_request *req, char *out, size_t size);
/* As audit_write(), for this server and the request's client. */
void http_request_audit_action(const struct http_request *req, const char *action, const char *object,
			       const char *outcome);
/* Applies logging.audit to a request that has no activity. query NULL: it has no SQL. error NULL: it has succeeded. */
void http_request_audit(const struct http_request *req, const struct query_request *query,
			const struct query_error *error);
/* False: it comes from a web page whose origin is not in http_options.cors. */
bool http_request_origin_allowed(const struct http_request *req);
/* True if the worker is so far behind that it should refuse this read instead of running it, because clients like this
 * one have been leaving. Call it after http_request_begin_activity(). */
bool http_request_is_late(const struct http_request *req);
/* Requests that have waited, and now run one after the other, count for that only if they form a turn of their own. */
void http_worker_begin_turn(struct http_worker *w);
void http_request_join_turn(const struct http_request *req, uint64_t now_us);
/* Whether its connection is beyond the limit of its address. The handler then refuses it, unless it is urgent. */
bool http_request_is_spare(const struct http_request *req);
bool http_spares_are_scarce(const struct http_worker *w); /* over half of such connections wait for a response */
void http_spare_refusal(struct http_worker *w, struct query_error *error); /* counts that refusal, and sets its error */
struct activity *http_request_activity(struct http_request *req);
/* Sets the activity's leaves_ms if that has become known since the request arrived, and returns whether it has. */
bool http_request_learn_patience(struct http_request *req);
/* From a node that passes a request on: for how many more milliseconds the client will probably wait. */
#define PATIENCE_HEADER "Grizzly-Patience-Ms"
/* Begins the request's activity, which its response ends. A subrequest continues that of its parent. */
struct activity *http_request_begin_activity(struct http_request *req, struct activity_shard *shard, const char *header);
/* Becomes true when the client has gone, or the request is cancelled; may be read by any thread while the request lives. */
const atomic_bool *http_request_gone(const struct http_request *req);
/* Counts the request with so many bytes until it ends, instead of its body. False: together with others, it would take
 * more than `percent` of requests_bytes_max. */
bool http_request_reserve(struct http_request *req, size_t bytes, unsigned percent);

void http_reply_add_header(struct http_request *req, const char *name, const char *value); /* before the reply */
/* For an error that the handler puts into the response itself, whatever its status. A request is counted as failed once,
 * when it ends. QUERY_OK changes nothing. */
void http_request_note_failure(struct http_request *req, enum query_code code);
/* Each of these ends the request: req must not be used afterwards. body's content is taken (left cleared). */
void http_reply(struct http_request *req, int status, const char *content_type, struct buf *body);
void http_reply_text(struct http_request *req, const char *content_type, const char *text); /* with status 200 */
void http_reply_error(struct http_request *req, const struct query_error *error);
void http_reply_errorf(struct http_request *req, enum query_code code, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* 401, counted as an authentication failure: for a handler that found a wrong token in the body. */
void http_reply_unauthorized(struct http_request *req);

/* A long answer written with back-pressure, by another thread or from the worker's own loop. */
struct http_stream;
/* On the worker's thread: turns the request into a stream; req must not be used afterwards except through it. Nothing
 * is sent until the first write. A Content-Length added before with http_reply_add_header() is kept to by the producer,
 * and replaces the chunks: so many bytes come, or the stream is broken. */
enum db_err http_stream_create(struct http_stream **out, struct http_request *req, int status,
			       const char *content_type);
/* On the worker's thread: a hash of the client's token and address, or 0 if it has gone. */
uint64_t http_stream_client(const struct http_stream *st);
/* On the worker's thread, before the first write: replaces the status. */
void http_stream_set_status(struct http_stream *st, int status);
/* Producer's thread: hands over a piece (b is left cleared), blocks while more than 256 KiB wait to be sent.
 * DB_CLOSED: the client has gone. DB_TIMEOUT: the client has taken nothing for stall_ms. */
enum db_err http_stream_write(struct http_stream *st, struct buf *b, uint64_t stall_ms);
/* The same in two steps. If the first returns DB_BUSY, it has taken the piece, and the second must follow. */
enum db_err http_stream_offer(struct http_stream *st, struct buf *b);
enum db_err http_stream_await_room(struct http_stream *st, uint64_t stall_ms);
/* Any thread, while the producer has not ended the stream: the client is not served on. The connection is closed, a
 * write under way returns with DB_TIMEOUT, and so does every later one. */
void http_stream_give_up(struct http_stream *st);
/* For a producer on the stream's own worker, which must never wait: takes a copy of bytes. DB_BUSY: more than 256 KiB
 * wait, nothing was taken. DB_CLOSED: the client has gone. DB_NOMEM. */
enum db_err http_stream_try_write(struct http_stream *st, const void *bytes, size_t len);
/* The same, but b is always taken (left cleared). DB_BUSY: more than 256 KiB wait now. */
enum db_err http_stream_put(struct http_stream *st, struct buf *b);
/* For a producer on the worker's loop that sends in no other way: sends len > 0 bytes at once, without copying them.
 * release is called on the worker's thread when they are no longer needed, also after an error. DB_BUSY: some bytes
 * still wait for the socket; the wake-up follows when they are sent. */
typedef void (*http_release)(const void *bytes, size_t len, void *arg);
enum db_err http_stream_send(struct http_stream *st, const void *bytes, size_t len, http_release release, void *arg);
void http_free_reference(const void *bytes, size_t len, void *arg); /* an http_release that calls free(bytes) */
void http_free_response(const void *bytes, size_t len, void *arg);  /* the same after memory_hold_response(len) */
/* Such a producer is called, on the worker's thread and from its loop: after a DB_BUSY when there is room again, and
 * once when the client has gone. Not after it has ended the stream. */
void http_stream_set_wakeup(struct http_stream *st, void (*wakeup)(void *arg), void *arg);
/* For how long the client has taken nothing of what waits for it; 0: nothing waits. */
uint64_t http_stream_stalled_ms(struct http_stream *st);
/* Producer's thread: ends it and frees st. whole: false closes the connection without the final chunk, so that no
 * client takes it for complete. */
void http_stream_end(struct http_stream *st, bool whole);
/* As http_request_note_failure(), for the producer. */
void http_stream_note_failure(struct http_stream *st, enum query_code code);
/* Producer's thread: instead of any write, answers with an error in the usual shape, and frees st. */
void http_stream_error(struct http_stream *st, const struct query_error *error);
/* On the worker's thread, before the first write. retry() is offered the request after such an error, and returns true
 * if it has taken it. */
void http_stream_set_retry(struct http_stream *st,
			   bool (*retry)(struct http_request *req, const struct query_error *error));
const atomic_bool *http_stream_gone(const struct http_stream *st);

struct query_request;
struct query_request_limits;

/* Subrequests: a handler lets another handler work for its client, and gets the answer. On the worker's thread. */
struct http_subrequest_handler {
	void (*on_body)(void *arg, const void *bytes, size_t len); /* a piece of the answer, also of an error */
	void (*on_end)(void *arg, bool whole);                     /* once; the subrequest has been freed */
	void *arg;
	/* For /query, in place of a body: makes a request that the caller frees. It may be called again until the
	 * response begins. May be NULL. */
	enum query_code (*make_query)(void *arg, struct query_request **out, const struct query_request_limits *limits,
				      struct query_error *error);
};
/* A request with parent's client, name, starting time and headers (without Content-Type and Accept), and a role of at
 * most role_max. Pass it to a route's handler, which may answer before it returns. Until on_end, body is borrowed, and
 * parent must neither be ended nor get another subrequest. NULL: out of memory. */
struct http_request *http_subrequest_create(struct http_request *parent, const void *body, size_t len,
					    enum auth_role role_max, const struct http_subrequest_handler *handler);
/* Makes the producer of a streamed answer wait, as a slow client would. Pieces that are on their way still come. */
void http_subrequest_pause(struct http_request *sub, bool paused);
/* As if its client had gone: no more on_body; on_end follows, but not within this call. */
void http_subrequest_cancel(struct http_request *sub);
bool http_is_subrequest(const struct http_request *req);
/* NULL unless req is a subrequest. */
const struct http_subrequest_handler *http_subrequest_handler(const struct http_request *req);
/* During on_body(): whether the response has this Content-Type. */
bool http_subrequest_has_type(const struct http_request *sub, const char *content_type);

#endif

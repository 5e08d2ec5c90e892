/*
 * internal.h - what the files of the HTTP server share: server, worker, connection, request, stream.
 *
 * A worker and all below it belong to the worker's thread; what other threads touch is atomic, or named here with its
 * lock. For no other room.
 */
#ifndef GRIZZLY_COMMON_HTTP_INTERNAL_H
#define GRIZZLY_COMMON_HTTP_INTERNAL_H

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event_struct.h>
#include <event2/http.h>
#include <event2/listener.h>
#include <netinet/in.h>
#include <pthread.h>
#include <event2/keyvalq_struct.h>
#include <stdatomic.h>
#include <sys/queue.h>

#include "common/auth/throttle.h"
#include "common/base/thread.h"
#include "common/http/inbox.h"
#include "common/http/patience.h"
#include "common/http/server.h"
#include "common/json/number.h"
#include "common/api/request.h"

#define HTTP_LISTENERS_MAX      4
#define HTTP_ADDRESS_CHAINS     4096u
#define HTTP_HOLD               SIZE_MAX /* read watermark that keeps evhttp from its input */
#define HTTP_STREAM_PENDING_MAX (256u * 1024u)
#define HTTP_COPY_MAX           2048u       /* replies up to this are copied, longer ones referenced */
#define HTTP_LINGER_MS          2000u       /* a refused client's time for each HTTP_TAKE_MIN that it still sends */
#define HTTP_LINGER_BYTES_MAX   (64u << 20) /* the most that is discarded, beyond body_bytes_max */
#define HTTP_SMALL_BODY_MAX     65536u      /* smaller bodies are not counted: connections_max bounds them */
#define HTTP_EVICT_MS           1000u       /* who has been idle or sending for less is not closed to make room */
#define HTTP_NEW_MS             1000u       /* see http_server_has_new_connections() */
#define HTTP_SPARE_MS           1000u       /* a spare connection's time to send its request */
#define HTTP_COSTLY_US          150u        /* see http_turn_is_costly() */
#define HTTP_TAKE_MIN           65536u      /* what a client must take of its answer in idle_timeout_ms */
#define HTTP_STREAM_TAKE_MIN    4096u       /* less is no progress of a stream, unless it is all that waits */
#define HTTP_LOGGED_PATH_MAX    256
#define HTTP_RETRY_AFTER_S      "1"         /* with each 429 */

enum http_conn_state {
	CONN_READING, /* waiting for a request, or in the middle of one; the frame says which */
	CONN_READY,   /* a whole request lies in the input, evhttp is to parse it in this turn of the loop */
	CONN_PENDING, /* a handler has the request */
	CONN_WRITING, /* the reply was handed to evhttp, not all of it is sent */
	CONN_REFUSED, /* taken away from evhttp: our own last words are being sent */
	CONN_LINGER,  /* they are sent, we wait for the client to close */
};

struct http_header {
	const char *name, *value; /* name NULL: the end of the list */
};

/* One connection; freed from evhttp's close callback and nowhere else. */
union http_peer {
	struct sockaddr any; /* AF_UNSPEC: it is not known */
	struct sockaddr_in four;
	struct sockaddr_in6 six;
};

struct http_conn {
	struct http_worker *worker;
	struct bufferevent *bev;         /* evhttp's; ours is a reference while fresh */
	SSL *ssl;                        /* the bufferevent's; NULL: without TLS */
	struct evhttp_connection *evcon; /* NULL while fresh */
	struct event *readable;          /* socket_io.c; NULL before the first response */
	struct evbuffer_cb_entry *input_cb;
	struct evbuffer_cb_entry *output_cb; /* while a stream is being written */
	TAILQ_ENTRY(http_conn) entry;        /* of the worker's conns */
	struct http_address *address;        /* NULL: not known */
	union http_peer peer;
	char peer_text[INET6_ADDRSTRLEN]; /* "": no request has needed it yet */
	SLIST_ENTRY(http_conn) in_fresh;
	TAILQ_ENTRY(http_conn) in_held, in_ready, in_flush, in_spare;
	bool is_held, is_ready, is_flush; /* whether it is on that list of the worker's */
	bool is_spare;                    /* likewise */
	struct http_request *req;         /* CONN_PENDING: the handler's; else NULL */
	struct evhttp_request *answered;  /* CONN_WRITING: whose response is being sent */
	uint16_t local_port;              /* 0: not looked up yet */
	struct http_header *headers;      /* owned until the request has arrived */
	struct http_upload *upload;       /* likewise; NULL: the request is none */
	struct http_frame frame;
	struct auth_memo memo; /* of the token it sent last */
	struct evbuffer *held; /* bytes of the next request, put back when evhttp is ready for it */
	enum http_conn_state state;
	bool wrote_bad;       /* our last words break off: close with a reset */
	bool is_new;          /* it is counted in new_connections */
	bool is_reused;       /* it has had a response */
	bool has_unread_body; /* see early_refusal.c */
	size_t body_bytes;    /* of the request that is arriving, as counted in the server's body_bytes */
	size_t lingered;      /* bytes thrown away since it was refused */
	bool saw_eof;         /* the client has shut down its sending side, but may still be reading our last answer */
	bool half_closed;     /* the same while a request is being answered: departure.c */
	unsigned asked;       /* bytes of the answer that were sent ahead to see whether the client is there */
	uint64_t silent_ms;   /* since when it is half closed */
	uint64_t ask_ms;      /* when the next byte is due */
	uint64_t since_ms;    /* of state, or of the request's first byte */
	size_t output_seen;   /* bytes of output that waited at progress_ms */
	uint64_t taken_seen;  /* what the client had taken by then */
	uint64_t progress_ms; /* when HTTP_TAKE_MIN had been taken for the last time */
};

struct http_listener {
	int fd;
	bool accepting; /* wanted; under server->accept_lock */
};

struct http_addresses {
	pthread_mutex_t lock; /* guards the chains */
	uint64_t seed;
	LIST_HEAD(, http_address) chains[HTTP_ADDRESS_CHAINS];
};

struct http_client_waits {
	pthread_mutex_t lock; /* guards patience */
	struct patience patience;
	_Atomic uint64_t until_ms; /* by then patience has forgotten all departures */
};

/* The requests that a worker has run in one turn of its loop. */
struct http_turn {
	uint64_t first_us, last_us; /* when the first and the last one began */
	uint64_t started_us;        /* of the last one; earlier than last_us if it has waited since its arrival */
	unsigned requests;
};

struct http_worker {
	struct http_server *server;
	unsigned index;
	struct thread thread;
	pthread_t self; /* the thread sets it before `started` */
	clockid_t cpu_clock; /* likewise */
	bool started;     /* under server->accept_lock */
	struct event_base *base;
	struct evhttp *http;
	struct http_inbox inbox;
	struct event inbox_event;
	struct http_task *local_first, **local_last; /* posted by this thread itself */
	struct event local_event;                    /* timer of 0 */
	struct event sweep_event;
	struct event fresh_event;
	struct event ready_event; /* made active by hand, as the next: they run after the events of this turn */
	struct event flush_event;
	struct event delayed_event;   /* timer: the first of delayed is due */
	struct http_request *delayed; /* auth.c; by due_ms */
	struct event resume_event;    /* accept again after a pause */
	struct http_task accept_task, drain_task, close_task, quit_task;
	struct evconnlistener *listeners[HTTP_LISTENERS_MAX];
	bool listening[HTTP_LISTENERS_MAX]; /* wanted, as applied last */
	bool accepted;                      /* in this turn; http_accept_after() is due */
	unsigned accepting_turns;           /* accept.c, as is the next */
	bool skips_first_listener;
	bool paused;                        /* not accepting for now, whatever is wanted */
	atomic_bool full;                   /* paused because of connections_max; any thread */
	struct http_task resume_task;
	bool accept_posted;                      /* accept_task is on its way; under server->accept_lock */
	uint64_t applied_generation;             /* under server->accept_lock */
	bool drained;                            /* under server->accept_lock: no connection is left after a stop */
	TAILQ_HEAD(http_conns, http_conn) conns; /* all but fresh ones, idle for the longest last */
	SLIST_HEAD(, http_conn) fresh;
	TAILQ_HEAD(, http_conn) held;     /* whose next request waits */
	TAILQ_HEAD(, http_conn) ready;    /* whose requests run after the events of this turn */
	TAILQ_HEAD(, http_conn) flush;    /* replies written at the end of this turn */
	TAILQ_HEAD(, http_conn) spare;    /* spare.c; the oldest first */
	unsigned spare_count;
	struct http_conn *parsing; /* whose request evhttp is parsing right now */
	struct http_turn turn, last_turn;
	unsigned extra_accepts;           /* accept.c */
	struct http_conn *flushing;       /* whose response evhttp is ending right now */
	bool draining;
	void *data;
	uint64_t now_ms;  /* of the last sweep */
	bool is_idle;     /* it has no connections, and sweeps rarely */
	uint64_t date_ms; /* of date; a Date header is made once a second */
	char date[40];
	uint64_t trace_count; /* requests that were named here */
	enum db_err start_err;
	struct errmsg start_em;
	struct http_counters counts;
};

/* How many lines of a kind were written lately. */
struct http_failures {
	uint64_t second; /* this one */
	unsigned lines;
	uint64_t left_out; /* since the last line that was not */
};

struct http_server {
	struct http_options options; /* with defaults filled in */
	unsigned worker_count;
	struct http_worker *workers;
	atomic_uint connections, new_connections;
	atomic_size_t body_bytes; /* of large bodies, arriving or being worked on */
	struct http_addresses addresses;
	struct http_client_waits waits;
	pthread_mutex_t accept_lock;
	pthread_cond_t accept_cond; /* a worker applied a generation, drained, or started */
	struct http_listener listeners[HTTP_LISTENERS_MAX];
	unsigned listener_count;
	uint64_t generation;    /* of `listeners`; under accept_lock */
	enum db_err listen_err; /* a worker could not listen; under accept_lock */
	bool stopped;
	_Atomic(struct http_cors *) cors; /* cors.c; NULL: no origin was ever allowed */
	struct throttle throttle;
	pthread_mutex_t throttle_lock;
	unsigned streams; /* that a producer may still use; under accept_lock */
	char trace_prefix[40];
	size_t trace_prefix_len;
	pthread_mutex_t failures_lock;
	struct http_failures failures[QUERY_CANCELLED + 1]; /* by code; under failures_lock */
};

struct http_request {
	struct http_worker *worker;
	struct http_conn *conn; /* NULL when the client has gone */
	struct evhttp_request *ereq;
	struct http_header *headers;      /* owned, unless this is a subrequest */
	struct http_upload *upload;       /* likewise; NULL: it is none */
	const char *path;                 /* borrowed from ereq, without the query part */
	const char *bearer;               /* borrowed from headers, or from password */
	char password[TOKEN_LEN_MAX + 1]; /* of Basic authentication */
	bool has_authorization;
	bool has_well_known_token; /* and it was refused */
	struct auth_grant grant;             /* AUTH_NONE: no valid token so far */
	union http_peer peer;                /* the connection's, which may end first */
	enum auth_verdict verdict;           /* on the token that was looked at last */
	char token_name[TOKEN_NAME_MAX + 1]; /* also of one that has expired; "": it has none */
	struct http_request *next_delayed;   /* worker's list of those whose 401 waits */
	uint64_t due_ms;
	struct throttle_address delayed_address;
	size_t body_bytes; /* as counted in the server's */
	enum http_method method;
	char method_name[FRAME_METHOD_MAX + 1];
	char id[QUERY_REQUEST_ID_MAX + 1]; /* trace.c */
	uint64_t started_us;
	struct http_stream *stream;
	bool has_begun, is_chunked; /* the stream's head was sent; its end shows by a last chunk */
	bool runs_sql;              /* client_waits.c, as are the next two */
	bool is_awaited;            /* it runs SQL for a client that still waits */
	uint32_t unread_ms;         /* for how long it lay in the socket, if that may have been long */
	struct http_request *child; /* its subrequest; NULL: none */
	bool has_had_child;
	enum query_code failure; /* see http_request_note_failure() */
	/* Of a subrequest. */
	struct http_request *parent; /* NULL: this is a client's own request */
	const void *body;
	size_t body_len;
	struct http_subrequest_handler handler;
	const char *response_type; /* during handler.on_body() */
	/* Other threads write these, so a subrequest does not copy them. */
	atomic_bool gone;
	struct activity activity;
};

/* Headers that are in every reply, put among evhttp's own for as long as it writes them: evhttp would copy each. */
struct http_lent {
	struct evkeyval headers[3];
	char lines[QUERY_REQUEST_ID_MAX + 192];
	char length[NUMBER_TEXT_MAX];
	unsigned count;
};

static inline void http_count(_Atomic uint64_t *counter)
{
	/* Only the worker's thread writes: a plain add with an atomic store, no locked instruction. */
	atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + 1, memory_order_relaxed);
}

static inline void http_uncount(_Atomic uint64_t *counter)
{
	atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) - 1, memory_order_relaxed);
}

static inline uint64_t http_turn_ms(const struct http_turn *t)
{
	return (t->last_us - t->first_us) / 1000;
}

/* Whether its requests took much longer than it takes to refuse one, or to accept a connection. */
static inline bool http_turn_is_costly(const struct http_turn *t)
{
	return t->last_us - t->first_us > (uint64_t)t->requests * HTTP_COSTLY_US;
}

/* worker.c */
enum db_err http_worker_start(struct http_worker *w, struct http_server *s, unsigned index, struct errmsg *em);
void http_worker_join(struct http_worker *w); /* after quit_task was posted */
bool http_worker_is_self(const struct http_worker *w);
void http_worker_set_idle(struct http_worker *w, bool is_idle);
void http_worker_conn_closed(struct http_worker *w);

/* accept.c */
void http_accept_init(struct http_worker *w);
void http_accept_show(struct http_worker *w); /* turns the listeners on or off, as wanted and possible */
void http_accept_took_one(struct http_worker *w);  /* pauses, unless it may take more in this turn */
void http_accept_after(struct http_worker *w);     /* decides whether to go on after a connection came */
void http_accept_make_room(struct http_worker *w); /* now and then, while connections_max is reached */
void http_accept_slot_freed(struct http_server *s);
void http_accept_sync(struct http_server *s); /* accept_lock held: returns when every worker does what is wanted */

/* conn.c */
struct bufferevent *http_conn_create(struct event_base *base, void *worker); /* evhttp_set_bevcb() */
void http_conn_settle_fresh(struct http_worker *w);
void http_conn_run_held(struct http_worker *w);
void http_conn_set_reset(struct http_conn *c, bool on); /* whether any close, even by a crash, sends a reset */
void http_conn_close(struct http_conn *c);
void http_conn_set_state(struct http_conn *c, enum http_conn_state state);
void http_conn_end_new(struct http_conn *c);
void http_conn_hold(struct http_conn *c, bool on); /* keeps evhttp from its input */
void http_conn_enable(struct http_conn *c, short what);
void http_conn_run_ready(evutil_socket_t fd, short what, void *worker);
void http_conn_flush_soon(struct http_conn *c); /* at the end of this turn of the loop */
void http_conn_flush_all(evutil_socket_t fd, short what, void *worker);
void http_conn_flush(struct http_conn *c); /* writes at once what the socket takes; may free c */
void http_conn_set_pending(struct http_conn *c, struct http_request *req);
void http_conn_set_writing(struct http_conn *c);

/* sweep.c */
void http_conn_sweep(struct http_worker *w);
/* These two look only at the connections of address, unless that is NULL. */
struct http_conn *http_conn_find_useless(struct http_worker *w, const struct http_address *address);
bool http_conn_evict(struct http_worker *w, const struct http_address *address); /* false: there was none to close */
bool http_conn_is_idle(const struct http_conn *c);

/* addresses.c */
struct http_address *http_addresses_enter(struct http_addresses *t, const struct sockaddr *address);
void http_addresses_leave(struct http_addresses *t, struct http_address *a);
unsigned http_address_connections(const struct http_address *a);
uint64_t http_address_hash(const struct http_address *a);

/* spare.c */
void http_spare_add(struct http_conn *c); /* may free c */
void http_spare_remove(struct http_conn *c);
bool http_spare_recheck(struct http_conn *c); /* makes it an ordinary one if there is room now; true: it is spare */
bool http_spare_allows(const struct http_request *req);

/* client_waits.c */
uint64_t http_client_of(const struct http_conn *c); /* the key for patience.h */

uint64_t http_client_wait_begins(struct http_request *req, bool is_from_node); /* returns activity.leaves_ms */
void http_client_wait_ends(struct http_request *req, bool has_left);           /* req still has its connection */

/* unpack.c. Fills out, which is empty. BAD_REQUEST: the bytes are not in that coding; TOO_LARGE; INTERNAL. */
enum query_code http_unpack(struct buf *out, const void *bytes, size_t len, enum http_frame_coding coding,
			    size_t bytes_max, struct query_error *error);

/* headers.c */
bool http_header_is_for_evhttp(const void *name, size_t len);
bool http_headers_take(struct http_conn *c, struct evbuffer *input); /* of the head in input; false: out of memory */

/* rewrite.c */
bool http_rewrite(struct http_conn *c); /* false: frame.error says why it is refused */

/* upload.c */
/* Takes what the input has of an upload whose head is complete. The frame's state says how it went. */
void http_upload_take(struct http_conn *c, struct evbuffer *input);
void http_upload_free(struct http_upload *u); /* NULL is fine */

/* departure.c */
/* Replaces evhttp's callbacks until the answer is written. Call it after each function of evhttp's that sets them. */
void http_conn_watch(struct http_conn *c);
void http_conn_look_after(struct http_conn *c);   /* now and then: closes c if the client has gone */
void http_conn_head_written(struct http_conn *c); /* removes from the output what was sent ahead of it */

/* refusal_hook.c */
bool http_refusal_awaits_body(struct http_conn *c, struct evbuffer *input); /* the hook needs more of it */
/* Returns as the hook's put() does. */
const char *http_refusal_rewrite(struct http_conn *c, struct evbuffer *input, const struct query_error *error,
				 struct buf *out);

/* last_words.c */
void http_conn_refuse(struct http_conn *c, const struct query_error *error);
void http_conn_refuse_websocket(struct http_conn *c); /* after http_headers_take() */
void http_conn_end_output(struct http_conn *c, bool reset); /* sends what waits, then closes */

/* tls.c */
struct bufferevent *http_tls_bufferevent(struct http_conn *c, struct event_base *base, struct tls_server *tls);
void http_tls_forget_socket(struct http_conn *c); /* it is evhttp's to close after all */
bool http_tls_is_open(const struct http_conn *c); /* hands were shaken */
void http_tls_read_on(struct http_conn *c);       /* after input, and after reading was turned on */
void http_tls_rest(struct http_conn *c);          /* gives back what an idle connection needs not */
void http_tls_flush(struct http_conn *c);         /* writes within this turn what the socket takes; may free c */
uint64_t http_tls_written(const struct http_conn *c);
void http_tls_shut_down(struct http_conn *c); /* TLS's own last words, as far as they go */

/* request.c */
const struct http_route *http_find_route(const struct http_server *s, const char *path);
bool http_request_is_allowed(const struct http_request *req, const struct http_route *route); /* by its token */
const char *http_worker_date(struct http_worker *w);                  /* now, as the header Date has it */
void http_request_arrived(struct evhttp_request *ereq, void *worker); /* evhttp_set_gencb() */
void http_request_client_gone(struct http_request *req);
void http_request_drop(struct http_request *req); /* frees it and evhttp's; the client has gone */
/* req and content_type must last until the headers are taken back, right after evhttp was told to send. */
void http_request_put_headers(struct http_request *req, int status, const char *content_type, struct http_lent *lent);
void http_request_take_headers_back(struct evhttp_request *ereq, struct http_lent *lent);
void http_request_forget(struct http_request *req); /* frees it, evhttp's stays the connection's */

/* cors.c */
const struct config_cors *http_cors_of(const struct http_server *s); /* NULL: no origin is allowed */
void http_cors_free(struct http_server *s);
void http_cors_answer(struct http_request *req, const struct config_cors *cors); /* adds its headers */
void http_cors_preflight(struct http_request *req, const char *methods); /* replies */

/* early_refusal.c. The input has the head of a request, whose body is still to come. */
void http_refuse_early(struct http_conn *c, struct evbuffer *input);
/* Fills *probe with the path and headers of the valid head that input begins with. Returns the text that has the path,
 * which the caller frees. NULL: out of memory. */
char *http_peek_request(struct http_conn *c, struct evbuffer *input, struct http_request *probe);

/* client_audit.c */
void http_request_find_client_addr(struct http_request *req, bool is_passed_on); /* for its activity */
void http_request_audit_activity(struct http_request *req); /* which has just begun */

/* auth.c */
union http_peer http_peer_of(int fd);
void http_peer_text(char out[INET6_ADDRSTRLEN], const union http_peer *p);
void http_request_read_header(struct http_request *req); /* sets bearer, role, has_authorization */
void http_delayed_answer_until(struct http_worker *w, uint64_t until_ms);
void http_delayed_due(evutil_socket_t fd, short what, void *worker);

/* trace.c */
void http_trace_init(struct http_server *s);
void http_trace_begin(struct http_request *req); /* names it */
/* Makes a name for one that is refused before it could say its own. */
void http_trace_refused(struct http_worker *w, const struct query_error *error, char id[QUERY_REQUEST_ID_MAX + 1]);
const char *http_path_for_log(const struct http_request *req, char out[HTTP_LOGGED_PATH_MAX]); /* returns out */
void http_trace_failed(struct http_request *req, const struct query_error *error);
void http_trace_answered(struct http_request *req, int status); /* when LOG_LEVEL_DEBUG is wanted */

/* subrequest.c */
void http_subrequest_deliver(struct http_request *sub, const char *content_type, const void *bytes, size_t len);
void http_subrequest_end(struct http_request *sub, bool whole); /* frees it */

/* stream.c */
void http_stream_pause(struct http_stream *st, bool paused); /* of a subrequest */
void http_stream_client_gone(struct http_stream *st);
void http_stream_note_progress(struct http_stream *st); /* the client took something that does not show in the output */

#endif

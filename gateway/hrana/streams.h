/*
 * streams.h - the streams that wait on this master for their clients' next requests, by the id in their baton.
 *
 * An id (baton.h) is good once, with the token and in the term that it was given for. A stream belongs
 * to a request from streams_open() or streams_take() until streams_keep() or streams_close(), and to the table in
 * between. Any thread.
 *
 * A stream that is closed against its client's will leaves a remnant, which has only its temporary objects. The stream
 * that continues with the same baton inherits them. A remnant expires like any idle stream.
 */
#ifndef GRIZZLY_GATEWAY_HRANA_STREAMS_H
#define GRIZZLY_GATEWAY_HRANA_STREAMS_H

#include "engine/transaction/baton.h"
#include "gateway/frontend.h"
#include "gateway/hrana/outcomes.h"

struct stream_txn;
struct streams;

struct client_stream {
	struct stream stream;
	struct stream_txn *in_group; /* its open transaction in a group of partitions; else NULL */
	char id[STREAM_ID_LEN + 1];  /* "": it has none */
	bool may_have_committed;     /* under its key; if so, streams_close() records no rollback */
	uint64_t cancel_key;         /* of its last request; 0: none */
	struct {
		uint64_t id, attempt, began_us;
		char client_addr[INET6_ADDRSTRLEN];   /* of its last request */
		bool is_in_doubt;                     /* its COMMIT has failed with an unknown outcome */
		char token[TOKEN_NAME_MAX + 1], *sql; /* its name, and the last statement; NULL: unknown */
	} listing;                                    /* of its open transaction, for SHOW QUERIES */

	/* Private. */
	LIST_ENTRY(client_stream) chained; /* while it has a key */
	TAILQ_ENTRY(client_stream) idle;   /* while is_idle */
	bool is_idle, is_remnant;
	bool is_complete;     /* of a remnant: no stored SQL, commit or earlier loss remains to be reported */
	uint64_t remnant_key; /* in the client's baton; 0: it has none */
	uint64_t key;         /* of its last id, also while a request has the stream; 0: none */
	uint64_t term, idle_since_ms;
	uint64_t lease_ms, renewed_ms; /* lease_ms 0: it has no lease */
	char token[];
};

/* Borrows all three. NULL: out of memory. */
struct streams *streams_create(const struct frontend_options *options, struct conn_pool *conns, struct claims *claims);
void streams_free(struct streams *t); /* no request has a stream; NULL is fine */

/* With a term other than 0, it inherits the temporary objects that state lacks. NULL: out of memory. */
struct client_stream *streams_open(struct streams *t, const char *token, uint64_t term,
				   const struct stream_state *state);

enum baton_status {
	BATON_CURRENT,
	BATON_IN_USE,   /* another request of the same transaction is running */
	BATON_OUTDATED, /* the transaction has not committed, but it has a newer baton or is of an earlier term */
	BATON_UNKNOWN,  /* see streams_find_outcome() */
};

/* Sets *out to the stream of a current baton. */
enum baton_status streams_take(struct streams *t, const struct baton *b, const char *token, uint64_t term,
			       struct client_stream **out);

/* Gives s its next id. False: there are too many streams, or they have too much memory. */
bool streams_give_id(struct streams *t, struct client_stream *s, bool keeps_key);

/* Renews the stream's lease, if it has one. False: the token has no stream with this key in this term. */
bool streams_renew(struct streams *t, uint64_t key, const char *token, uint64_t term);
void streams_list_group_locks(struct streams *t, uint64_t key, struct buf *holders); /* see stream_txn_list_locks() */

/* s has an id. Only an open transaction gets the lease. */
void streams_keep(struct streams *t, struct client_stream *s, uint64_t lease_ms);
void streams_close(struct streams *t, struct client_stream *s); /* undoes its transaction; NULL is fine */

/* Closes the idle stream that has this key and this id. A caller that has checked the token may pass NULL for any id.
 * False: there is no such stream. */
bool streams_roll_back(struct streams *t, uint64_t key, const char *id);

/* As the functions of outcomes.h. */
void streams_add_response(struct streams *t, uint64_t key, uint64_t request_hash, const struct buf *response);
enum outcome streams_find_outcome(struct streams *t, uint64_t key, uint64_t request_hash, struct buf *response);

/* Closes the streams that were idle for too long, are of an earlier term, have a lock by a token that was
 * revoked, or hold a snapshot before keep_lsn. */
void streams_sweep(struct streams *t, uint64_t keep_lsn);

/* Updates s->listing from a request that ends in a transaction, which it may have begun. */
void streams_describe(struct client_stream *s, const struct activity *a, bool has_begun);
/* As activities_put_queries(), for the idle transactions. */
void streams_put_queries(struct streams *t, struct node_place place, struct buf *out);
/* Returns the listed id of an idle transaction with this cancel key, or 0. */
uint64_t streams_find_by_cancel_key(struct streams *t, uint64_t cancel_key);
/* Undoes the idle transaction that is listed with this id, on w's thread. */
enum cancel_result streams_cancel(struct streams *t, uint64_t query_id, struct front_worker *w);

size_t streams_count(struct streams *t); /* that have an id */

#endif

/*
 * streams.h - the streams that wait on this master for their clients' next requests, by the id in their baton.
 *
 * An id is 128 random bits. It is good once, with the token and in the term that it was given for. A stream belongs
 * to a request from streams_open() or streams_take() until streams_keep() or streams_close(), and to the table in
 * between. Any thread.
 */
#ifndef GRIZZLY_GATEWAY_HRANA_STREAMS_H
#define GRIZZLY_GATEWAY_HRANA_STREAMS_H

#include "common/transaction/baton.h"
#include "gateway/frontend.h"

struct front_worker;
struct stream_txn;
struct streams;

struct client_stream {
	struct stream stream;
	struct stream_txn *in_group; /* its open transaction in a group of partitions; else NULL */
	char id[STREAM_ID_LEN + 1];  /* "": it has none */
	struct {
		uint64_t id, attempt, began_us;
		bool is_in_doubt;                     /* its COMMIT has failed with an unknown outcome */
		char token[TOKEN_NAME_MAX + 1], *sql; /* its name, and the last statement; NULL: unknown */
	} listing;                                    /* of its open transaction, for SHOW QUERIES */

	/* Private. */
	LIST_ENTRY(client_stream) chained; /* while it has an id */
	TAILQ_ENTRY(client_stream) idle;   /* while is_idle */
	bool is_idle;
	uint64_t term, idle_since_ms;
	char token[];
};

/* Borrows both. NULL: out of memory. */
struct streams *streams_create(const struct frontend_options *options, struct conn_pool *conns);
void streams_free(struct streams *t); /* no request has a stream; NULL is fine */

/* NULL: out of memory. */
struct client_stream *streams_open(struct streams *t, const char *token, uint64_t term,
				   const struct stream_state *state);

/* DB_NOTFOUND: the id is not good. DB_BUSY: the cursor that gave it out has not ended yet. DB_CLOSED: its
 * transaction was cancelled. */
enum db_err streams_take(struct streams *t, const char *id, const char *token, uint64_t term,
			 struct client_stream **out);

/* Gives s its next id. False: there are too many streams, or they have too much memory. */
bool streams_give_id(struct streams *t, struct client_stream *s);

void streams_keep(struct streams *t, struct client_stream *s);  /* it has an id */
void streams_close(struct streams *t, struct client_stream *s); /* undoes its transaction; NULL is fine */
void streams_close_id(struct streams *t, const char *id);       /* if the table has its stream */

/* Closes the streams that were idle for too long, are of an earlier term, have the write lock by a token that was
 * revoked, or hold a snapshot before keep_lsn. */
void streams_sweep(struct streams *t, uint64_t keep_lsn);

/* Updates s->listing from a request that ends in a transaction, which it may have begun. */
void streams_describe(struct client_stream *s, const struct activity *a, bool has_begun);
/* As activities_put_queries(), for the idle transactions. */
void streams_put_queries(struct streams *t, const char *place, struct buf *out);
/* Undoes the idle transaction that is listed with this id, on w's thread. */
enum cancel_result streams_cancel(struct streams *t, uint64_t query_id, struct front_worker *w);

size_t streams_count(struct streams *t); /* that have an id */

#endif

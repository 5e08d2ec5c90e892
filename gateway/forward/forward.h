/* forward.h - the relay of forward.c, for partition/router/ship.c, which sends a request to another partition with it.
 */
#ifndef GRIZZLY_GATEWAY_FORWARD_FORWARD_H
#define GRIZZLY_GATEWAY_FORWARD_FORWARD_H

#include "gateway/front_request.h"

#define FORWARD_TAIL_BYTES 48 /* the last bytes of a long response are held back, to add "remote" */

struct forward {
	LIST_ENTRY(forward) listed; /* worker's list */
	struct front_request *req;
	struct partition_tries to; /* for the master only the address is set */
	struct front_fetch *fetch;
	int status;
	char content_type[64];
	struct buf body;            /* what was not sent yet; with a stream only the tail */
	struct http_stream *stream; /* has req's HTTP request */
	/* The rest is for a partition. */
	uint64_t bytes, rows; /* of the response; rows counts those that were sent on */
	/* Is called when the fetch has ended, and takes the request. */
	void (*on_end)(struct forward *f, enum db_err err, const struct errmsg *em);
};

/* Takes f, which is from calloc(), on DB_OK. DB_BUSY: the request would wait too long for a connection. */
enum db_err forward_send(struct forward *f, const char *token, struct errmsg *em);

/* Passes on f->body as the end of the response, and takes the request. */
void forward_relay(struct forward *f, enum db_err err, const struct errmsg *em);
/* Adds up the "row_count" members that begin in the first len bytes of f->body. */
void forward_count_rows(struct forward *f, size_t len);

/* True: the error says that the request waits for locked keys or is no read, and it has been dispatched again. */
bool forward_resends_refused(struct forward *f, const struct query_error *error);

#endif

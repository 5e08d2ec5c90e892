/*
 * response.h - receives the response to one request to S3 or to a credentials service, and explains a failure.
 *
 * The server's text appears in a message only if it contains no part of a secret.
 */
#ifndef GRIZZLY_COMMON_BUCKET_RESPONSE_H
#define GRIZZLY_COMMON_BUCKET_RESPONSE_H

#include "common/bucket/bucket.h"
#include "common/client/http_blocking.h"

struct response {
	const struct bucket_options *options; /* for cancelled() */
	const char *secrets[3];               /* up to the first NULL */
	struct buf *body;                     /* its content is replaced */
	size_t body_max;

	/* Results. */
	char code[64];   /* S3's error code, or "" */
	char region[64]; /* the bucket's region if the store names it, or "" */
	bool denied;     /* other credentials may succeed */
};

/* Sends t once. It sets the callbacks and the scheme of t. The results are those of bucket.h, but any request can
 * get DB_NOTFOUND. */
enum db_err response_receive(struct response *r, struct http_blocking *client, struct http_transfer *t,
			     struct errmsg *em) MUST_CHECK;
/* The pure part of response_receive(), for a status other than 2xx. */
enum db_err response_explain(struct response *r, long status, struct errmsg *em);

#endif

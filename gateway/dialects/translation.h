/*
 * translation.h - one request in the protocol of another system, as a series of requests to POST /query.
 *
 * A dialect (rqlite.h, libsql_batch.h, mcp.h) embeds a translation as the first member of its own struct. It says what
 * to ask, and writes its client's answer from the rows that come. Dialects are pure; exchange.h does the I/O. So roles,
 * limits, forwarding, tables of other clusters, metrics and logs are those of /query.
 */
#ifndef GRIZZLY_GATEWAY_DIALECTS_TRANSLATION_H
#define GRIZZLY_GATEWAY_DIALECTS_TRANSLATION_H

#include "common/auth/role.h"
#include "common/json/indenter.h"
#include "engine/rows/answer_reader.h"

/* Each function gets the translation as arg. */
struct dialect {
	/* Appends the body of the next request to /query. */
	void (*put_query)(void *arg, struct buf *body);
	struct answer_handler answer;
	/* Its answer has ended, with code QUERY_OK or an error. */
	void (*on_end)(void *arg, const struct query_error *error, uint64_t lsn);
	void (*destroy)(void *arg);
};

struct translation {
	const struct dialect *dialect;
	/* Set by the dialect. */
	enum auth_role role_max;
	struct indenter indenter; /* width 0: the answer is not indented */

	struct buf out;      /* the part of the client's answer that has not been sent */
	int status;          /* of that answer; ignored once has_sent is true */
	bool only_reads;     /* no statement of the request can write */
	bool is_tentative;   /* of the last put_query(), as in struct activity */
	bool wants_redirect; /* a replica is to send the client to the master instead */
	bool has_enough;     /* the rest of the present answer of /query is not needed */
	bool is_done;        /* `out` is complete: nothing more is to be asked */
	/* Set by the exchange. */
	bool has_sent;       /* the beginning of the answer has left `out` */
	uint64_t elapsed_us; /* since the client's request came */
};

/* Makes an error the whole answer, of which nothing has been sent. It has the keys of our own errors, and "error". */
void translation_refuse(struct translation *t, const struct query_error *error);
/* The error for a successful response of /query that has too few results. */
extern const struct query_error translation_lacks_result;

#endif

/*
 * reply.h - sends a request once and turns the reply, typed rows or JSON, into calls of a sink or into an error.
 */
#ifndef GRIZZLY_SHELL_CLIENT_REPLY_H
#define GRIZZLY_SHELL_CLIENT_REPLY_H

#include <stdio.h>

#include "engine/rows/rows_reader.h"
#include "shell/client/exchange.h"
#include "shell/client/json_answer.h"

enum reply_end {
	REPLY_OK,
	REPLY_REFUSED,  /* the server answered with an error */
	REPLY_NOT_SENT, /* there was no connection */
	REPLY_LOST,     /* the request may have been executed */
	REPLY_FOREIGN,  /* the reply is not Grizzly's, or the sink returned false */
	REPLY_INTERRUPTED,
};

/* Zero-initialise it and set sink; nothing to free. */
struct reply {
	struct result_sink sink; /* with all three functions */
	FILE *file;              /* not NULL: a body with status 200 is written here as it is */
	uint64_t lsn;            /* that was read or written; 0: not known */
	bool may_be_from_proxy;  /* with REPLY_REFUSED: the request may have been executed nevertheless */
	struct json_answer json;
	/* The rest is private. */
	struct query_error *error;
	struct rows_reader *typed;
	enum rows_event last_event;
	bool in_result;
};

/* Sets x->on_body and runs x. Fills *error unless the end is REPLY_OK. */
enum reply_end reply_fetch(struct reply *r, struct connection *c, struct exchange *x, struct query_error *error);
/* Whether the same request may succeed a little later. */
bool reply_error_is_temporary(const struct query_error *error);

#endif

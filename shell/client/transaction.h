/*
 * transaction.h - a transaction that spans requests, on a Hrana stream.
 *
 * The server rolls a stream back at a failover, or when it keeps other writers waiting. So the statements are kept in a
 * journal, each with a checksum of its result. A lost stream is replaced by running them again; the transaction goes on
 * only if every result is the same. A COMMIT whose answer was lost is never repeated.
 */
#ifndef GRIZZLY_SHELL_CLIENT_TRANSACTION_H
#define GRIZZLY_SHELL_CLIENT_TRANSACTION_H

#include "shell/client/client.h"
#include "shell/client/json_answer.h"

enum step_kind {
	STEP_STATEMENT,
	STEP_SCRIPT, /* several statements; their rows are dropped */
	STEP_COMMIT, /* a statement that may commit */
};

/* Zero-initialise it and set client. */
struct transaction {
	struct client *client;
	FILE *journal;                     /* NULL: no transaction is open */
	char baton[JSON_ANSWER_BATON_MAX]; /* "": the stream is lost */
};

static inline bool transaction_is_open(const struct transaction *t)
{
	return t->journal != NULL;
}

/* Runs a step; the first must begin the transaction. Returns as client_sql() does. After an error the transaction may be open or not. */
enum shell_status transaction_run(struct transaction *t, enum step_kind kind, const char *sql, size_t len,
				  const struct result_sink *sink, struct query_error *error);
/* Rolls back, if it is open. */
void transaction_close(struct transaction *t);

#endif

/*
 * stream.h - the shell's connection: one Hrana stream, with its counters, PRAGMAs, temporary tables and transaction.
 *
 * The stream's requests go through own_proxy.h, which makes a write take effect once and replays a lost transaction.
 * A statement that needs no more than the counters goes to /query instead, where it can read a replica or the past.
 */
#ifndef GRIZZLY_SHELL_CLIENT_STREAM_H
#define GRIZZLY_SHELL_CLIENT_STREAM_H

#include "shell/client/client.h"
#include "shell/client/json_answer.h"
#include "shell/client/own_proxy.h"

/* Zero-initialise it and set client. */
struct shell_stream {
	struct client *client;
	struct own_proxy proxy;                 /* It starts with the first request that needs it. */
	char baton[JSON_ANSWER_BATON_MAX];      /* "": the stream is new */
	char idle_baton[JSON_ANSWER_BATON_MAX]; /* the last one without a transaction */
	bool outlasts_reader;      /* The session goes on if the next result's reader leaves, as a pager may. */
	bool has_lost_temporaries; /* The last statement has failed for that reason, and the stream goes on without. */
};

bool shell_stream_has_transaction(const struct shell_stream *s);

/* Runs the statements up to the first that fails, and returns as client_sql() does. After an error, the transaction is
 * either usable or rolled back. may_commit: after Ctrl-C it waits briefly for the outcome. */
enum shell_status shell_stream_run(struct shell_stream *s, const char *sql, size_t len, bool may_commit,
				   const struct result_sink *sink, struct query_error *error);
void shell_stream_roll_back(struct shell_stream *s); /* if a transaction is open */
void shell_stream_fini(struct shell_stream *s);

#endif

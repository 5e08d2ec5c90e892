/*
 * client.h - requests to a cluster that survive its failovers.
 *
 * A request whose answer is lost, or that finds no master, is sent again, to the next address if there are several. Its
 * request_id makes a write take effect once; a read goes on behind the last row delivered (resume.h).
 *
 * The functions block, print nothing, and fill *error unless they return SHELL_OK:
 *   SHELL_FAILED       the server's error; or error->code is QUERY_OK, and the sink returned false
 *   SHELL_UNREACHABLE  no address answered at the first request, or none worked within retry_ms
 *   SHELL_INTERRUPTED  Ctrl-C
 */
#ifndef GRIZZLY_SHELL_CLIENT_CLIENT_H
#define GRIZZLY_SHELL_CLIENT_CLIENT_H

#include <stdio.h>

#include "common/json/json.h"
#include "shell/base/result_sink.h"
#include "shell/client/exchange.h"

#define CLIENT_NEEDS_TOKEN "a token is needed: give --token-file FILE or set GRIZZLY_TOKEN"

extern const char *const client_consistency_names[];

struct client {
	struct target target;
	struct connection connection;
	size_t url_index;         /* of the address that is asked next */
	bool reached;             /* some server has taken a request */
	unsigned long timeout_ms; /* of a statement; the server lowers it to its own maximum */
	unsigned long retry_ms;
	uint64_t deadline_ms; /* not 0: requests end by this clock_mono_ms(), whatever the server does */
	enum query_consistency consistency;
	const char *as_of;                         /* every query reads this state; NULL: the present */
	uint64_t lsn;                              /* the highest one seen, for QUERY_SESSION */
	bool lsn_outdated;                         /* a transaction was committed at an LSN that is not known */
	struct counter_values counters;            /* of the session's stream, with which a query begins */
	char request_id[QUERY_REQUEST_ID_MAX + 1]; /* of the last query; "": it had none */
	bool outcome_unknown;                      /* the last request failed, but may have been executed */
	bool may_lack_record;                      /* then no lookup of its request_id can tell its outcome */
	bool foreign_keys_off;                     /* by the session's PRAGMA, for an import to follow */
	char notice[2 * ERRMSG_TEXT_MAX];          /* the "message" or "warning" of the last response */
};

/* Opens no connection yet. Reports its errors. Call client_fini() in any case. */
enum shell_status client_init(struct client *c, const struct target_options *options);
void client_fini(struct client *c);
/* False: there is no consistency of that name. */
bool client_set_consistency(struct client *c, const char *name);

enum repeat {
	REPEAT_BY_ID,
	REPEAT_READ, /* It gets a request_id too, in case it calls a function that writes. */
	REPEAT_FREELY,
	REPEAT_NEVER,
};

/* POST /query. members are those of its JSON object, without braces: `"sql":…,"params":…` or `"statements":[…]`.
 * A write that was undone because its results are too large to be recorded is sent again without an id. */
enum shell_status client_query_large(struct client *c, const struct buf *members, enum repeat repeat,
				     const struct result_sink *sink, struct query_error *error);
/* The same for SQL text without parameters. It chooses how to repeat the statement. */
enum shell_status client_sql(struct client *c, const char *sql, size_t len, const struct result_sink *sink,
			     struct query_error *error);

/* GET path into file, which is empty. After a failover it is written anew, if it can seek. */
enum shell_status client_download(struct client *c, const char *path, FILE *file, struct query_error *error);
/* GET path; *document is the caller's, for json_free(). */
enum shell_status client_get_json(struct client *c, const char *path, struct json **document,
				  struct query_error *error);

/* The failed attempts of one request; zero-initialise it. */
struct retries {
	size_t failures; /* since the last progress */
	uint64_t give_up_ms;
};

/* Turns to the next address, and pauses when all have failed. False: it is time to give up. */
bool client_prepare_retry(struct client *c, struct retries *retries);

#endif

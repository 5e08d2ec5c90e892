/*
 * request.h - the body of POST /query, parsed and checked.
 *
 * Takes the contract's JSON and refuses everything else with BAD_REQUEST: unknown keys, wrong types, both `sql` and
 * `statements`, invalid UTF-8, integers beyond 64 bits, bad base64. Integers stay exact. Pure; may fail on memory.
 *
 * Keys: sql, token, params, statements (each with sql and params), and the options of request_options.h. `params`
 * beside `sql`: an array is dealt out in order, each statement of the text taking the next as many values as it has
 * parameters; an object serves all of its statements by name. Either way every parameter must get a value and every
 * value must be used; that is checked at execution (bind.h). `min_lsn` contradicts "stale", `max_lag_ms` "session".
 */
#ifndef GRIZZLY_COMMON_API_REQUEST_H
#define GRIZZLY_COMMON_API_REQUEST_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/api/counter_values.h"
#include "common/auth/role.h"
#include "common/api/answer.h"

enum query_consistency { QUERY_LINEARIZABLE, QUERY_SESSION, QUERY_STALE };
enum query_format { QUERY_ROWS, QUERY_OBJECTS, QUERY_NDJSON };

#define QUERY_NAMED_PARAMS_MAX 1000 /* names in one `params` object */
#define QUERY_REQUEST_ID_MAX   64   /* bytes of a request_id */
#define QUERY_AS_OF_MAX        47   /* bytes of an "as_of" */
#define QUERY_FINGERPRINT_SIZE 16

enum query_value_type { QUERY_NULL, QUERY_INTEGER, QUERY_REAL, QUERY_TEXT, QUERY_BLOB };

struct query_value {
	enum query_value_type type;
	union {
		int64_t integer; /* booleans too: 0, 1 */
		double real;
		struct {
			const char *bytes; /* text is UTF-8 and may hold NULs */
			size_t len;
		} data;
	};
};

static inline bool query_value_has_bytes(const struct query_value *v)
{
	return v->type == QUERY_TEXT || v->type == QUERY_BLOB;
}

struct query_param {
	const char *name; /* as in the request, with or without its : @ or $; NULL: positional */
	struct query_value value;
};

struct query_statement {
	const char *sql; /* NUL-terminated; may hold several statements when it came as `sql` */
	size_t sql_len;
	const struct query_param *params;
	size_t param_count;
};

/* Immutable once parsed and given a role and a trace_id; everything it points to is its own. */
struct query_request {
	enum auth_role role; /* what the client may do; AUTH_NONE, which allows nothing, until it is set */
	const char *token;   /* NULL: not in the body */
	struct query_statement *statements;
	size_t statement_count;
	bool from_statements; /* it came as `statements`: the answer has `results` even for one */
	enum query_consistency consistency;
	bool names_consistency; /* else it is the default */
	uint64_t min_lsn;       /* 0: not given */
	uint64_t max_lag_ms;    /* UINT64_MAX: not given */
	uint64_t timeout_ms;    /* 0: not given */
	uint64_t interval_ms;   /* of a live query; UINT64_MAX: not given */
	enum query_format format;
	bool integer_texts;     /* in the answer, integers beyond +-2^53 are {"$int":"…"} */
	bool qualifies_columns; /* a read names a column of a table "table.name" */
	bool typed; /* a read is answered as typed rows: the frontend sets it, for QUERY_ROWS only; the body does not */
	bool is_of_stream;      /* a stream of this process has made it, so it has no body */
	bool reports_counters;  /* its results have all that a stream needs: see result_put_counters() */
	bool leaves_key_gap;    /* it is a stream's parallel write: see rowid_counters.h */
	bool reports_positions; /* its SQL is not rewritten, so an error's position is one in the client's text */
	const char *request_id; /* NUL-terminated, as query_request_id_ok() has it; NULL: not given */
	/* The values with which it begins. Only a stream's request with remote tables has others than 0. */
	struct counter_values counters;
	/* Its name in logs: its request_id, or the name that the frontend found or made; "": none. */
	char trace_id[QUERY_REQUEST_ID_MAX + 1];
	char as_of[QUERY_AS_OF_MAX + 1]; /* an LSN in digits, an event's id or a time; "": the present */
	const struct query_request
	    *asked;                 /* the client's, for which this one stands in: its fingerprint counts; NULL: none */
	const uint8_t *fingerprint; /* that of the client's request, if only this is known of it; else NULL */
	struct remote_reads *remote;         /* the remote tables that this write reads; NULL: none */
	const struct partition_claim *claim; /* what it was planned to touch in a group of partitions; NULL: no plan */
	unsigned id_partition;               /* the partition that should generate its keys; 0: this one */
	const atomic_bool *cancelled;        /* stops and undoes a write that is executing; NULL: nothing does */
	struct activity *activity;           /* valid until the response; NULL: it is neither listed nor counted */
	struct activity *stream_activity;    /* of the stream that has made this request, and counts it itself */
	char **replaced_sql;                 /* by statement, the texts that have got barriers, or NULL; owned */
	void *document; /* the parser's memory, which query_request_free() frees too; may be NULL */
};

/* The fields that are not zero in a client's request without options. */
#define QUERY_REQUEST_DEFAULTS .max_lag_ms = UINT64_MAX, .interval_ms = UINT64_MAX, .reports_positions = true

struct query_request_limits {
	size_t sql_length_max; /* bytes of one SQL text; longer: TOO_LARGE; 0: no limit */
	size_t statements_max; /* entries of `statements`; more: TOO_LARGE; 0: no limit */
};

/* QUERY_OK: *out is the caller's, for query_request_free(). Otherwise *out is NULL and *error says why. */
enum query_code query_request_parse(struct query_request **out, const void *body, size_t len,
				    const struct query_request_limits *limits, struct query_error *error);

/* Checks the statements of a request that was not parsed, as the parser does. */
enum query_code query_request_check(struct query_request *r, const struct query_request_limits *limits,
				    struct query_error *error);

struct query_option {
	const char *name, *value;
};
/* Applies the options of the address (request_options.h), which end with a NULL name, unless the body has their keys.
 * After an error the caller must free r. */
enum query_code query_request_take_options(struct query_request *r, const struct query_option *options,
					   struct query_error *error);
/* Parses a script that comes as it is (Content-Type: application/sql), with such options. */
enum query_code query_request_parse_script(struct query_request **out, const void *script, size_t len,
					   const struct query_option *options,
					   const struct query_request_limits *limits, struct query_error *error);
/* Gives a parsed script its parameters, once: json is the value of the key "params". After an error the caller must
 * still free r. */
enum query_code query_request_parse_params(struct query_request *r, const char *json, size_t len,
					   struct query_error *error);
void query_request_free(struct query_request *r); /* NULL is fine */

/* 1 to QUERY_REQUEST_ID_MAX bytes of UTF-8 without control characters (U+0000 to U+001F, U+007F to U+009F). */
bool query_request_id_ok(const char *id, size_t len);

/* What the request asks, in a few bytes: equal for equal statements, parameters and form of the answer (format,
 * integers, column_names), whatever the order of named parameters; anything else does not count. Stored with receipts
 * (receipts.h): never change what it yields without changing QUERY_FINGERPRINT_VERSION, which is part of it. */
#define QUERY_FINGERPRINT_VERSION 1
void query_request_fingerprint(const struct query_request *r, uint8_t out[QUERY_FINGERPRINT_SIZE]);
/* Equal for equal parameters; 0: there are none. Not stored. Async-signal-safe. */
uint64_t query_values_hash(const struct query_statement *s);

#endif

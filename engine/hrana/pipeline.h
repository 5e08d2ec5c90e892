/*
 * pipeline.h - the body of a request in Hrana, libSQL's protocol, as one flat list of steps.
 *
 * Each request of a pipeline is a step. A batch is a STEP_BATCH, a STEP_OF_BATCH for each of its statements, and a
 * STEP_BATCH_END; a cursor is one batch, and a request to /v1 is one statement or batch and a STEP_CLOSE. Any field may
 * be null or missing, and unknown ones are passed over. Texts and blobs stay in the pipeline's copy of the body. Pure;
 * the bytes are hostile, and memory may fail.
 */
#ifndef GRIZZLY_ENGINE_HRANA_PIPELINE_H
#define GRIZZLY_ENGINE_HRANA_PIPELINE_H

#include "common/api/request.h"
#include "common/sql/statement_kind.h"

#define PIPELINE_CONDITION_DEPTH_MAX 64

#define CANCEL_KEY_HEADER "Grizzly-Cancel-Key"

/* With this header, a response in a transaction that has written may have the member, a bucket for the key
 * of its COMMIT. */
#define SUGGEST_DECIDER_HEADER "Grizzly-Suggest-Decider"
#define DECIDER_BUCKET_MEMBER  "decider_bucket"

/* The form of a body and of its answer, which the path decides. */
enum pipeline_form { FORM_V2_PIPELINE, FORM_V3_PIPELINE, FORM_CURSOR, FORM_V1_EXECUTE, FORM_V1_BATCH };

enum pipeline_step_kind {
	STEP_EXECUTE,
	STEP_BATCH,
	STEP_SEQUENCE,
	STEP_DESCRIBE,
	STEP_STORE_SQL,
	STEP_CLOSE_SQL,
	STEP_GET_AUTOCOMMIT,
	STEP_CLOSE,
	STEP_OF_BATCH, /* these two are no requests */
	STEP_BATCH_END,
};

enum step_outcome { STEP_SKIPPED, STEP_OK, STEP_FAILED };

/* Where a JSON value stands in the body. It is empty if the value is missing. */
struct body_range {
	uint32_t from, to;
};

struct pipeline_step {
	enum pipeline_step_kind kind;
	struct query_statement statement; /* sql NULL: it has none, or sql_id is not looked up yet */
	struct statement_text text;       /* of statement.sql */
	bool has_sql_id;
	int32_t sql_id;
	bool omits_rows;
	bool wants_advisory_lock;
	bool has_replay_member;   /* with any value */
	bool wants_replay_value;  /* see engine/transaction/replay_value.h */
	const char *replay_value; /* from an earlier run of the statement; NULL: none */
	size_t batch;             /* STEP_OF_BATCH, STEP_BATCH_END: the index of the STEP_BATCH */
	size_t condition;         /* its index plus 1; 0: it has none */
	const char *refusal;      /* why it cannot be executed; static, or `denial`; NULL: it can */
	char *denial;             /* owned; see pipeline_step_deny() */
	char *replaced_sql;       /* owned; statement.sql, if that has got barriers */
	size_t denied_offset;     /* of the statement at fault */
	struct body_range stmt;

	/* Set anew each time that the step runs. */
	enum step_outcome outcome;
	const char *error_code;   /* static */
	char *error_message;      /* owned */
	unsigned error_position;  /* as in struct query_error */
	enum query_reason reason; /* likewise */
	bool outcome_unknown;     /* likewise */
	uint8_t constraint;       /* likewise */
	bool needs_no_replay;     /* of an error; see struct step_answer */
};

struct pipeline {
	enum pipeline_form form;
	const char *baton; /* NULL: it opens a stream */
	struct pipeline_step *steps;
	size_t step_count;
	bool wants_replay_values; /* one of its steps does */
	bool is_replay;           /* it repeats a request of a transaction that its client has lost */
	bool wants_plain_rows;    /* a cursor's line for a row is just an array of untagged values */
	uint32_t lease_ms;        /* the open transaction ends after so long without a request or heartbeat; 0: none */
	const char *const *heartbeats; /* the batons of other streams, whose leases it renews */
	size_t heartbeat_count;
	struct body_range work; /* "requests", or the "batch" of a cursor */

	/* Private. */
	char *body;
	struct buf step_array, params, conditions, heartbeat_array;
};

/* *p needs pipeline_fini() in any case. BAD_REQUEST, TOO_LARGE, INTERNAL. */
enum query_code pipeline_parse(struct pipeline *p, const void *body, size_t len, enum pipeline_form form,
			       const struct query_request_limits *limits, struct query_error *error);
void pipeline_fini(struct pipeline *p);

/* A hash of the steps, without the baton and replay values. Call it before stored SQL is filled in. */
void pipeline_fingerprint(const struct pipeline *p, uint8_t out[QUERY_FINGERPRINT_SIZE]);

/* Refuses the step because the client's role does not allow its statement at this offset. False: out of memory. */
bool pipeline_step_deny(struct pipeline_step *step, const char *message, size_t offset);

/* The code of /query that stands for the error of a step that has failed. */
enum query_code pipeline_step_failure(const struct pipeline_step *step);
/* The code of /query that stands for the errors of the steps; QUERY_OK: none has failed. */
enum query_code pipeline_failure(const struct pipeline *p);

const char *step_kind_name(enum pipeline_step_kind kind); /* the "type" of a request */

static inline const char *content_type_of_form(enum pipeline_form form)
{
	return form == FORM_CURSOR ? "application/x-ndjson" : "application/json";
}

static inline bool pipeline_is_cursor(const struct pipeline *p)
{
	return p->form == FORM_CURSOR;
}

static inline bool pipeline_is_heartbeat(const struct pipeline *p)
{
	return p->heartbeat_count > 0 && p->step_count == 0;
}

static inline bool pipeline_is_v1(const struct pipeline *p)
{
	return p->form >= FORM_V1_EXECUTE;
}

/* A batch of one statement, get_autocommit, close: libSQL's Rust driver sends this if it expects no transaction next. */
static inline bool pipeline_is_closing_statement(const struct pipeline *p)
{
	return p->form == FORM_V3_PIPELINE && p->step_count == 5 && p->steps[1].kind == STEP_OF_BATCH &&
	       p->steps[3].kind == STEP_GET_AUTOCOMMIT && p->steps[4].kind == STEP_CLOSE;
}

/* Whether the step executes SQL. */
static inline bool step_executes(const struct pipeline_step *step)
{
	return step->kind == STEP_EXECUTE || step->kind == STEP_OF_BATCH || step->kind == STEP_SEQUENCE;
}

/* Whether the step's condition holds, by the outcomes of the steps before it. */
bool pipeline_step_is_due(const struct pipeline *p, size_t index, bool is_autocommit);

/* Whether the step is get_autocommit, or has is_autocommit in its condition. */
bool pipeline_step_asks_autocommit(const struct pipeline *p, size_t index);

/* Whether the step's condition is false in autocommit mode, whatever the outcomes of other steps are. */
bool pipeline_step_needs_transaction(const struct pipeline *p, size_t index);

/* Whether the step's condition is that the step before it has not succeeded, as for a driver's ROLLBACK. */
bool pipeline_step_is_fallback(const struct pipeline *p, size_t index);

/* Whether it is a request to /v3 that ends by asking for autocommit mode, as those of Turso's serverless drivers do.
 * If they see that mode, they run the program's next statement outside its transaction. */
bool pipeline_tracks_autocommit(const struct pipeline *p);

#endif

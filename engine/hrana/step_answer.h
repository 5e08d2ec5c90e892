/*
 * step_answer.h - the answer to a pipeline or to /v1 (one JSON object) or to a cursor (JSON lines), written step by step.
 *
 * Unsent output can be taken back to a mark, for steps may run more than once. Memory: out.failed.
 */
#ifndef GRIZZLY_ENGINE_HRANA_STEP_ANSWER_H
#define GRIZZLY_ENGINE_HRANA_STEP_ANSWER_H

#include "engine/hrana/pipeline.h"
#include "engine/query/result_shape.h"

struct step_answer {
	const struct pipeline *pipeline;
	struct buf out;          /* not sent yet */
	uint64_t sent_bytes;     /* before out */
	uint64_t rows;           /* of all steps */
	uint64_t rows_before;    /* the open result */
	uint64_t last_rows;      /* that the last result has changed, or else returned */
	uint64_t started_us;     /* of the running statement; the run sets it */
	struct buf replay_value; /* for the end of the open result, which clears it; may be empty */
	bool needs_no_replay;    /* likewise, or for the error that takes its place */
	struct buf warning;      /* likewise */
};

struct answer_mark {
	uint64_t bytes, rows;
};

void step_answer_init(struct step_answer *a, const struct pipeline *pipeline);
void step_answer_fini(struct step_answer *a);
struct answer_mark step_answer_mark(const struct step_answer *a);
bool step_answer_take_back(struct step_answer *a, struct answer_mark mark); /* false: more than that was sent */

/* The result of a statement: its columns, each row, and its end. step: an index of the pipeline. */
void step_answer_begin_result(struct step_answer *a, size_t step, const struct result_columns *columns);
void step_answer_put_row(struct step_answer *a, const struct query_value *values, size_t count);
/* Around a row whose values the caller appends itself. */
void step_answer_begin_row(struct step_answer *a);
void step_answer_end_row(struct step_answer *a);
/* last_rowid NULL: it is not told. */
void step_answer_end_result(struct step_answer *a, size_t step, int64_t changes, const int64_t *last_rowid);

struct description {
	struct result_columns columns;
	struct result_columns params; /* names only; NULL for a parameter without one */
	bool is_explain, is_readonly;
};

void step_answer_put_description(struct step_answer *a, size_t step, const struct description *d);

/* A step that has no result: it was skipped, has failed, or is of a kind that returns no rows. */
void step_answer_put_outcome(struct step_answer *a, size_t step, bool is_autocommit);

/* Puts the baton (NULL: the stream is closed) where it belongs: behind the last step of a pipeline, or before the first
 * line of a cursor, of which nothing must have been sent. An answer of /v1 has none. A bucket other than 0 follows it. */
void step_answer_put_baton(struct step_answer *a, const char *baton, unsigned bucket);

/* The last line of a cursor that has run all its steps. */
void step_answer_end_cursor(struct step_answer *a);

/* The last line of a cursor that fails after its beginning was sent. */
void step_answer_put_cursor_error(struct buf *out, const struct query_error *error);

/* The protocol lets a client repeat its transaction after STREAM_EXPIRED, so an unknown outcome has another code. */
const char *step_answer_code_of(const struct query_error *error);

#endif

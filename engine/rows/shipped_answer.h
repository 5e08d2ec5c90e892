/*
 * shipped_answer.h - another node's answer to a request that was sent there whole, as the answer of our client.
 *
 * Takes the bytes as they come and writes the JSON that the client asked for, as if the statements had run here
 * (docs/develop/protocol.md, "Response"): from typed rows for a read, from the other node's JSON for a write. What is
 * written ends at whole rows, so that an answer that breaks off can be closed with an error. Memory is that of a piece
 * of the answer and a row, of a write all of its answer, which is bounded (rows_json.c).
 *
 * Used by gateway/forward/federate.c. Pure; the bytes are hostile.
 */
#ifndef GRIZZLY_ENGINE_ROWS_SHIPPED_ANSWER_H
#define GRIZZLY_ENGINE_ROWS_SHIPPED_ANSWER_H

#include "engine/query/result_shape.h"
#include "engine/rows/rows_reader.h"

struct shipped_answer {
	struct buf out;             /* to be sent; begins with the status "ok" */
	enum rows_event end;        /* ROWS_MORE: the answer goes on */
	struct query_error error;   /* of an end that is not ROWS_DONE */
	struct rows_reader *reader; /* NULL: the answer has not begun */
	/* The rest is private. */
	enum query_format format;
	bool integer_texts; /* as in struct query_request */
	bool writes;
	bool has_results;  /* the client's answer has `results`, one for each statement */
	size_t statements; /* of the request: each has a result */
	size_t whole;      /* of out: up to the end of a row */
	bool in_result;
	uint64_t rows; /* of this result */
	struct result_shape shape;
};

/* For an answer to query, which has so many statements. writes: it changes something. */
void shipped_answer_init(struct shipped_answer *a, const struct query_request *query, size_t statements, bool writes);
void shipped_answer_fini(struct shipped_answer *a);

/* The answer's head has come. Sets the end when it is no node's. */
void shipped_answer_begin(struct shipped_answer *a, int http_status, const char *content_type);
/* Takes a piece of the body. */
void shipped_answer_feed(struct shipped_answer *a, const void *bytes, size_t len);
/* Reads what was fed, until out has more than enough bytes. False: there was nothing to read. */
bool shipped_answer_read(struct shipped_answer *a, size_t enough);

/* The answer becomes a stream: out begins without the status, which comes last. Before anything was sent. */
void shipped_answer_put_status_last(struct shipped_answer *a);
/* All of out was sent. */
void shipped_answer_sent(struct shipped_answer *a);
/* Ends a stream with an error, in place of what is missing. */
void shipped_answer_break_off(struct shipped_answer *a, const struct query_error *error);

#endif

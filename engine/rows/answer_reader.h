/*
 * answer_reader.h - reads the JSON answer of POST /query piece by piece, and reports its rows and results.
 *
 * Values are not decoded: they are reported as their JSON text, for a dialect copies most of them unchanged. The text
 * comes from a node and is not validated, but no text makes the reader leave its buffer. Memory is that of the longest
 * row. Pure.
 */
#ifndef GRIZZLY_ENGINE_ROWS_ANSWER_READER_H
#define GRIZZLY_ENGINE_ROWS_ANSWER_READER_H

#include "common/api/answer.h"
#include "common/json/framer.h"

/* For the framer: whether rows or errors may be in this container of a response of /query or Hrana. */
json_enters_fn answer_enters;
/* Whether a value of a row is a blob; then *base64 is its text, without quotes. */
bool span_is_blob(struct span value, struct span *base64);
/* Appends any other value as plain JSON, which has 1e999 for infinity. */
void span_put_plain(struct buf *out, struct span value);

/* The result of one statement. */
struct answer_result {
	size_t index;              /* of the statement */
	struct buf columns, types; /* JSON arrays; empty: the statement returns no rows */
	uint64_t row_count;        /* rows reported before */
	int64_t rows_affected, last_insert_id;
	int64_t total_changes; /* rows_affected, unless the node reports it: see result_put_counters() */
	bool inserts_zero;
};

/* Either function may be NULL. */
struct answer_handler {
	void (*on_row)(void *arg, const struct answer_result *result, struct span row);
	void (*on_result)(void *arg, const struct answer_result *result); /* behind its rows; not if it broke off */
};

struct answer_reader {
	struct query_error error; /* after answer_reader_finish(); code QUERY_OK: the answer was whole and ok */
	uint64_t lsn;
	bool only_reads; /* may be set: the request writes nothing, so an incomplete answer leaves no outcome unknown */
	/* The rest is private. */
	const struct answer_handler *handler;
	void *arg;
	struct json_framer framer;
	struct answer_result result;
	bool result_is_whole, is_ok;
};

void answer_reader_init(struct answer_reader *r, const struct answer_handler *handler, void *arg);
void answer_reader_fini(struct answer_reader *r);
void answer_reader_feed(struct answer_reader *r, const void *bytes, size_t len);
/* No more bytes come. whole: by HTTP's rules. */
void answer_reader_finish(struct answer_reader *r, bool whole);

#endif

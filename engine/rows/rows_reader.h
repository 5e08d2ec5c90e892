/*
 * rows_reader.h - reads what another node answers to POST /query, row by row, as the bytes come.
 *
 * Reads are answered with typed rows (docs/internals/typed-rows.md; see typed_rows.h), errors and writes with
 * JSON; the Content-Type tells. Whoever asks for rows sends ROWS_ACCEPT_HEADER with the request. Values are exact:
 * integers over all 64 bits, reals to the last bit, texts with NULs inside, blobs.
 *
 *	rows_reader_create(&r, status, content_type, NULL, &em)
 *	loop: switch (rows_reader_next(r, &error))
 *		ROWS_RESULT: rows_reader_column_count(r), rows_reader_column_name(r, i), …
 *		ROWS_ROW: rows_reader_values(r)[i]
 *		ROWS_MORE: rows_reader_feed(r, bytes, len), or rows_reader_finish(r) when the body has come whole
 *		ROWS_DONE, ROWS_REFUSED, ROWS_BROKEN: the end
 *
 * Rows come as soon as their bytes are there, long before it is known whether the answer ends well: only ROWS_DONE says
 * that they were all. Memory is that of what was fed and not yet read, one row and the columns.
 *
 * Pure; one per answer, one thread at a time. The bytes are hostile: anything that is no such answer is ROWS_BROKEN.
 */
#ifndef GRIZZLY_ENGINE_ROWS_ROWS_READER_H
#define GRIZZLY_ENGINE_ROWS_ROWS_READER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/api/request.h"
#include "engine/query/typed_rows.h"

/* A header of requests that read, whose answer a rows_reader takes. */
#define ROWS_ACCEPT        TYPED_ROWS_TYPE ", application/json;q=0.5"
#define ROWS_ACCEPT_HEADER "Accept: " ROWS_ACCEPT

struct result_columns;
struct result_shape;
struct rows_reader;

struct rows_reader_options {
	size_t columns_max;   /* of one result; 0: 32767 */
	size_t row_bytes_max; /* of one row, or of all columns' names and types, as they come; 0: 256 MiB */
	bool writes;          /* the request does: see rows_reader_written() */
};

enum rows_event {
	ROWS_MORE,    /* all that was fed is read: feed more, or finish */
	ROWS_RESULT,  /* the next statement's result begins: its columns are known. No columns: no rows either */
	ROWS_ROW,     /* a row of that result */
	ROWS_DONE,    /* the answer came whole and says ok; after rows_reader_finish() only. The LSN is known */
	ROWS_REFUSED, /* the other node answered with an error, or broke its answer off with one: *error is that error,
		       * its code, message and statement (INTERNAL when the code is none that we know) */
	ROWS_BROKEN,  /* what came is no whole answer, or too large, or memory is short: *error is REMOTE_ERROR,
		       * TOO_LARGE or INTERNAL, and its message says what is wrong, to follow "host:port@table: " */
};

/* http_status and content_type are those of the answer's head; options NULL: the defaults. An answer whose status is
 * not 200 is never ROWS_DONE. DB_INVALID: the type is neither form, so the server there is not a Grizzly node;
 * DB_NOMEM. */
enum db_err rows_reader_create(struct rows_reader **out, int http_status, const char *content_type,
			       const struct rows_reader_options *options, struct errmsg *em);
/* A reader of typed rows that has been fed these bytes. NULL: memory is short. */
struct rows_reader *rows_reader_open(const void *bytes, size_t len);
void rows_reader_free(struct rows_reader *r); /* NULL is fine */

/* Copies len bytes of the body, cut anywhere. Invalidates rows_reader_values(). DB_NOMEM, which rows_reader_next() then
 * says as well. Cheapest in pieces of some 16 to 256 KiB, each read to ROWS_MORE before the next. */
enum db_err rows_reader_feed(struct rows_reader *r, const void *bytes, size_t len);
/* The body has come whole by HTTP's rules; from here on rows_reader_next() is never ROWS_MORE. Do not call it for a
 * connection that broke: there the error of the connection is what to tell, unless rows_reader_next() has ended
 * already. */
void rows_reader_finish(struct rows_reader *r);

/* The next thing in the answer. Once it is ROWS_DONE, ROWS_REFUSED or ROWS_BROKEN it stays so. *error is set by the
 * last two alone. */
enum rows_event rows_reader_next(struct rows_reader *r, struct query_error *error);

/* Of the result that the last ROWS_RESULT began; names and types live until the next one. Texts as JSON has them. */
size_t rows_reader_column_count(const struct rows_reader *r);
const char *rows_reader_column_name(const struct rows_reader *r, size_t i); /* as the statement has it, may repeat */
const char *rows_reader_column_type(const struct rows_reader *r, size_t i); /* declared, in lower case; "": none */
struct result_columns rows_reader_columns(const struct rows_reader *r);
bool rows_reader_make_shape(const struct rows_reader *r, enum query_format format, struct result_shape *shape);

/* The current row, a value for each column, after ROWS_ROW. Texts and blobs are borrowed until the next call of
 * rows_reader_next() or rows_reader_feed(); texts are not NUL-terminated, and may not be valid UTF-8. */
const struct query_value *rows_reader_values(const struct rows_reader *r);
const void *rows_reader_encoded_row(const struct rows_reader *r, size_t *len); /* the same row, as it has come */

size_t rows_reader_result_count(const struct rows_reader *r); /* results begun so far: the current one's index plus 1 */
uint64_t rows_reader_rows(const struct rows_reader *r);       /* rows of all results so far */
uint64_t rows_reader_lsn(const struct rows_reader *r);        /* that was read; after ROWS_DONE */

/* Of an answer to a write, after ROWS_DONE, which is the only event then: its results as JSON, which are the members of
 * the answer's object but for status, lsn, node and time_ms. rows_reader_rows() counts what they return. */
const char *rows_reader_written(const struct rows_reader *r, size_t *len);

#endif

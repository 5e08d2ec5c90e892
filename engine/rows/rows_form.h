/*
 * rows_form.h - the inside of a rows_reader, for the files that read one form each (rows_json.c, rows_typed.c).
 *
 * `in` holds what was fed and is still needed: from `keep` on, where the row or token under way begins. `pos` is the
 * next byte to look at. Everything that is remembered of `in` is an offset, for feeding moves the bytes; a row's values
 * become pointers when it is complete.
 */
#ifndef GRIZZLY_ENGINE_ROWS_ROWS_FORM_H
#define GRIZZLY_ENGINE_ROWS_ROWS_FORM_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "engine/rows/rows_reader.h"

#define ROWS_MESSAGE_MAX ((size_t)16 << 10) /* bytes of an error's message as it comes */

struct rows_reader {
	bool is_typed;
	int http_status;
	struct rows_reader_options options;
	struct buf in;
	size_t pos, keep;
	enum { ROWS_AT_MAGIC, ROWS_AT_RESULT, ROWS_AT_NAME, ROWS_AT_ROW, ROWS_AT_VALUE, ROWS_AT_END } state; /* typed */
	bool finished;
	enum rows_event end; /* ROWS_MORE: not yet */
	struct query_error error;

	size_t column_count;
	size_t name_count; /* names and types so far */
	struct buf names;  /* names, then types, each NUL-terminated */
	size_t *name_at;   /* where in names; names first, types behind them */
	size_t name_room;
	struct query_value *values; /* of the row under way */
	size_t *value_at;           /* offsets in `in` of its texts and blobs */
	size_t value_room, value_at_room;
	size_t value_count;

	size_t result_count;
	uint64_t rows, result_rows;
	uint64_t lsn;
	size_t written_from, written_to; /* JSON: the results of a write, in `in` */
};

/* One step of a form: ROWS_MORE when something is cut, else what was found; the end is set with the functions below. */
enum rows_event rows_json_next(struct rows_reader *r);
enum rows_event rows_typed_next(struct rows_reader *r);

/* The answer is no good, or too large. */
enum rows_event rows_broken(struct rows_reader *r, const char *why);
enum rows_event rows_too_large(struct rows_reader *r, const char *what);
enum rows_event rows_no_memory(struct rows_reader *r);
/* It ended as it should: r->error has the other node's error, or there is none. */
enum rows_event rows_ended(struct rows_reader *r, bool is_error);

#endif

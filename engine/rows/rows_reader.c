/* rows_reader.c - see rows_reader.h and rows_form.h: what both forms have in common. */
#include "engine/rows/rows_reader.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "engine/query/result_shape.h"
#include "engine/rows/rows_form.h"

#define COLUMNS_MAX   32767u
#define ROW_BYTES_MAX ((size_t)256 << 20)

/* "application/json; charset=utf-8" is application/json. */
static bool is_type(const char *content_type, const char *type)
{
	size_t len = strlen(type);

	return strncasecmp(content_type, type, len) == 0 &&
	       (content_type[len] == '\0' || content_type[len] == ';' || content_type[len] == ' ');
}

enum db_err rows_reader_create(struct rows_reader **out, int http_status, const char *content_type,
			       const struct rows_reader_options *options, struct errmsg *em)
{
	bool is_typed = content_type != NULL && is_type(content_type, TYPED_ROWS_TYPE);
	struct rows_reader *r;

	*out = NULL;
	if (!is_typed && (content_type == NULL || !is_type(content_type, "application/json")))
		return errmsg_set(em, DB_INVALID, "the server there (HTTP %d) is not a Grizzly node", http_status);
	r = calloc(1, sizeof(*r));
	if (r == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	r->is_typed = is_typed;
	r->http_status = http_status;
	if (options != NULL)
		r->options = *options;
	if (r->options.columns_max == 0 || r->options.columns_max > COLUMNS_MAX)
		r->options.columns_max = COLUMNS_MAX;
	if (r->options.row_bytes_max == 0)
		r->options.row_bytes_max = ROW_BYTES_MAX;
	r->end = ROWS_MORE;
	r->error.statement = -1;
	*out = r;
	return DB_OK;
}

struct rows_reader *rows_reader_open(const void *bytes, size_t len)
{
	struct rows_reader *r;

	if (rows_reader_create(&r, 200, TYPED_ROWS_TYPE, NULL, NULL) == DB_OK &&
	    rows_reader_feed(r, bytes, len) == DB_OK)
		return r;
	rows_reader_free(r);
	return NULL;
}

void rows_reader_free(struct rows_reader *r)
{
	if (r == NULL)
		return;
	buf_fini(&r->in);
	buf_fini(&r->names);
	free(r->name_at);
	free(r->values);
	free(r->value_at);
	free(r);
}

/* ---- ends */

static enum rows_event end_with(struct rows_reader *r, enum rows_event end)
{
	r->end = end;
	if (end != ROWS_DONE) /* rows_reader_written() */
		buf_fini(&r->in);
	r->pos = r->keep = 0;
	return end;
}

enum rows_event rows_broken(struct rows_reader *r, const char *why)
{
	query_error_set(&r->error, QUERY_REMOTE_ERROR, "its answer is damaged: %s", why);
	return end_with(r, ROWS_BROKEN);
}

enum rows_event rows_too_large(struct rows_reader *r, const char *what)
{
	query_error_set(&r->error, QUERY_TOO_LARGE, "%s of its answer is larger than %zu bytes", what,
			r->options.row_bytes_max);
	return end_with(r, ROWS_BROKEN);
}

enum rows_event rows_no_memory(struct rows_reader *r)
{
	query_error_set(&r->error, QUERY_INTERNAL, "out of memory for its answer");
	return end_with(r, ROWS_BROKEN);
}

enum rows_event rows_ended(struct rows_reader *r, bool is_error)
{
	if (is_error)
		return end_with(r, ROWS_REFUSED);
	if (r->http_status != 200) {
		query_error_set(&r->error, QUERY_REMOTE_ERROR, "its answer is damaged: HTTP %d that says ok",
				r->http_status);
		return end_with(r, ROWS_BROKEN);
	}
	return end_with(r, ROWS_DONE);
}

/* ---- what others call */

enum db_err rows_reader_feed(struct rows_reader *r, const void *bytes, size_t len)
{
	if (r->end != ROWS_MORE)
		return DB_OK; /* it does not matter any more */
	assert(!r->finished);
	if (r->state != ROWS_AT_VALUE)
		r->keep = r->pos;
	if (r->keep > r->in.len / 2) { /* seldom worth it before */
		memmove(r->in.data, r->in.data + r->keep, r->in.len - r->keep);
		r->in.len -= r->keep;
		r->pos -= r->keep;
		for (size_t i = 0; r->state == ROWS_AT_VALUE && i < r->value_count; i++)
			r->value_at[i] -= r->keep;
		r->keep = 0;
	}
	buf_put(&r->in, bytes, len);
	if (!r->in.failed)
		return DB_OK;
	rows_no_memory(r);
	return DB_NOMEM;
}

void rows_reader_finish(struct rows_reader *r)
{
	r->finished = true;
}

enum rows_event rows_reader_next(struct rows_reader *r, struct query_error *error)
{
	enum rows_event event = r->end;

	if (event == ROWS_MORE) {
		event = r->is_typed ? rows_typed_next(r) : rows_json_next(r);
		if (event == ROWS_MORE && r->finished)
			event = rows_broken(r, "it is cut short");
		else if (event == ROWS_MORE &&
			 r->in.len - (r->state == ROWS_AT_VALUE ? r->keep : r->pos) > r->options.row_bytes_max)
			event = rows_too_large(r, "a row");
	}
	if (event == ROWS_REFUSED || event == ROWS_BROKEN)
		*error = r->error;
	return event;
}

const void *rows_reader_encoded_row(const struct rows_reader *r, size_t *len)
{
	assert(r->is_typed && r->state == ROWS_AT_ROW);
	*len = r->pos - r->keep;
	return r->in.data + r->keep;
}

size_t rows_reader_column_count(const struct rows_reader *r)
{
	return r->column_count;
}

const char *rows_reader_column_name(const struct rows_reader *r, size_t i)
{
	assert(i < r->column_count);
	return (const char *)r->names.data + r->name_at[i];
}

const char *rows_reader_column_type(const struct rows_reader *r, size_t i)
{
	assert(i < r->column_count);
	return (const char *)r->names.data + r->name_at[r->column_count + i];
}

static const char *column_name(const void *reader, size_t i)
{
	return rows_reader_column_name(reader, i);
}

static const char *column_type(const void *reader, size_t i)
{
	return rows_reader_column_type(reader, i);
}

struct result_columns rows_reader_columns(const struct rows_reader *r)
{
	return (struct result_columns){r->column_count, column_name, column_type, r};
}

bool rows_reader_make_shape(const struct rows_reader *r, enum query_format format, struct result_shape *shape)
{
	const struct result_columns columns = rows_reader_columns(r);

	return result_shape_make(shape, format, &columns);
}

const struct query_value *rows_reader_values(const struct rows_reader *r)
{
	return r->values;
}

size_t rows_reader_result_count(const struct rows_reader *r)
{
	return r->result_count;
}

uint64_t rows_reader_rows(const struct rows_reader *r)
{
	return r->rows;
}

uint64_t rows_reader_lsn(const struct rows_reader *r)
{
	return r->lsn;
}

const char *rows_reader_written(const struct rows_reader *r, size_t *len)
{
	assert(r->end == ROWS_DONE && !r->is_typed);
	*len = r->written_to - r->written_from;
	return (const char *)r->in.data + r->written_from;
}

/*
 * rows_typed.c - see rows_form.h: answers in the typed form of typed_rows.h.
 *
 * Takes mark by mark, and in a row value by value; one that is cut stays until the rest of it comes. What is not
 * written as typed_rows.c would write it is refused. A function returns false if its part is cut, or if it has ended the
 * answer; r->end says which.
 */
#include <math.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/array.h"
#include "engine/rows/rows_form.h"

#define CODE_MAX 64u /* bytes of an error's code */

/* A place in what was fed, that is taken over when all of something was there. */
struct cursor {
	const uint8_t *p, *end;
};

static bool bad(struct rows_reader *r, const char *why)
{
	rows_broken(r, why);
	return false;
}

static bool take_number(struct rows_reader *r, struct cursor *c, uint64_t *out)
{
	uint64_t v = 0;
	unsigned shift;

	for (shift = 0; c->p < c->end; shift += 7) {
		uint8_t byte = *c->p++;

		if (shift == 63 && byte > 1)
			return bad(r, "a number is too large");
		v |= (uint64_t)(byte & 0x7F) << shift;
		if (byte < 0x80) {
			*out = v;
			return byte == 0 && shift > 0 ? bad(r, "a number is longer than it need be") : true;
		}
	}
	return false;
}

/* A length, which is at most max, and so many bytes. */
static bool take_bytes(struct rows_reader *r, struct cursor *c, size_t max, const char **bytes, size_t *len)
{
	uint64_t n;

	if (!take_number(r, c, &n))
		return false;
	if (n > max) {
		rows_too_large(r, "a part");
		return false;
	}
	if ((size_t)(c->end - c->p) < n)
		return false;
	*bytes = (const char *)c->p;
	*len = (size_t)n;
	c->p += n;
	return true;
}

/* ---- marks */

static bool take_magic(struct rows_reader *r, struct cursor *c)
{
	size_t have = MIN((size_t)(c->end - c->p), TYPED_ROWS_MAGIC_LEN);

	if (memcmp(c->p, TYPED_ROWS_MAGIC, have) != 0)
		return bad(r, "it does not begin like typed rows of version 1");
	if (have < TYPED_ROWS_MAGIC_LEN)
		return false;
	c->p += have;
	r->state = ROWS_AT_RESULT;
	return true;
}

static bool take_columns(struct rows_reader *r, struct cursor *c)
{
	uint64_t count;

	if (!take_number(r, c, &count))
		return false;
	if (count > r->options.columns_max)
		return bad(r, "it has too many columns");
	buf_clear(&r->names);
	r->column_count = count;
	r->name_count = 0;
	r->state = ROWS_AT_NAME;
	if (!ARRAY_RESERVE(r->name_at, r->name_room, 2 * count) || !ARRAY_RESERVE(r->values, r->value_room, count) ||
	    !ARRAY_RESERVE(r->value_at, r->value_at_room, count))
		rows_no_memory(r);
	return r->end == ROWS_MORE;
}

static bool take_result_end(struct rows_reader *r, struct cursor *c)
{
	uint64_t rows;

	if (!take_number(r, c, &rows))
		return false;
	r->state = ROWS_AT_RESULT;
	return rows == r->result_rows || bad(r, "it does not have as many rows as it says");
}

static bool take_end(struct rows_reader *r, struct cursor *c)
{
	uint64_t results;

	if (!take_number(r, c, &results) || !take_number(r, c, &r->lsn))
		return false;
	r->state = ROWS_AT_END;
	return results == r->result_count || bad(r, "it does not have as many results as it says");
}

static bool take_error(struct rows_reader *r, struct cursor *c)
{
	const char *code, *message;
	size_t code_len, message_len;
	uint64_t statement;

	if (!take_bytes(r, c, CODE_MAX, &code, &code_len) ||
	    !take_bytes(r, c, ROWS_MESSAGE_MAX, &message, &message_len) || !take_number(r, c, &statement))
		return false;
	if (statement > INT32_MAX)
		return bad(r, "an error names no statement");
	query_error_read_member(&r->error, "code", code, code_len);
	query_error_read_member(&r->error, "message", message, message_len);
	r->error.statement = (int)statement - 1;
	rows_ended(r, true);
	return false;
}

/* What may come between rows and results. */
static bool take_mark(struct rows_reader *r, struct cursor *c)
{
	uint8_t mark = *c->p++;

	if (r->state == ROWS_AT_ROW && mark == TYPED_ROWS_ROW) {
		r->keep = r->pos;
		r->value_count = 0;
		r->state = ROWS_AT_VALUE;
		return true;
	}
	if (r->state == ROWS_AT_ROW && mark == TYPED_ROWS_RESULT_END)
		return take_result_end(r, c);
	if (r->state == ROWS_AT_RESULT && mark == TYPED_ROWS_COLUMNS)
		return take_columns(r, c);
	if (r->state == ROWS_AT_RESULT && mark == TYPED_ROWS_END)
		return take_end(r, c);
	return mark == TYPED_ROWS_ERROR ? take_error(r, c) : bad(r, "a mark is in the wrong place");
}

static enum rows_event take_names(struct rows_reader *r, struct cursor *c)
{
	const char *name;
	size_t len;

	while (r->name_count < 2 * r->column_count) {
		if (!take_bytes(r, c, r->options.row_bytes_max, &name, &len))
			return r->end;
		if (memchr(name, '\0', len) != NULL)
			return rows_broken(r, "a column's name is not a string");
		if (r->names.len + len > r->options.row_bytes_max)
			return rows_too_large(r, "the head");
		r->name_at[r->name_count++] = r->names.len;
		buf_put(&r->names, name, len);
		buf_put_u8(&r->names, '\0');
		r->pos = (size_t)(c->p - r->in.data);
	}
	r->result_count++;
	r->result_rows = 0;
	r->state = ROWS_AT_ROW;
	return r->names.failed ? rows_no_memory(r) : ROWS_RESULT;
}

/* ---- rows */

static bool take_integer(struct rows_reader *r, struct cursor *c, struct query_value *v)
{
	uint64_t zigzag;

	if (!take_number(r, c, &zigzag))
		return false;
	v->type = QUERY_INTEGER;
	v->integer = (int64_t)(zigzag >> 1 ^ (0 - (zigzag & 1)));
	if (v->integer >= 0 && v->integer <= TYPED_SHORT_INTEGER_MAX)
		return bad(r, "a small integer is written as a large one");
	return true;
}

static bool take_real(struct rows_reader *r, struct cursor *c, struct query_value *v)
{
	uint64_t bits;

	if (c->end - c->p < 8)
		return false;
	bits = load_u64le(c->p);
	c->p += 8;
	v->type = QUERY_REAL;
	memcpy(&v->real, &bits, sizeof(bits));
	return isnan(v->real) ? bad(r, "a real is not a number") : true;
}

static bool take_data(struct rows_reader *r, struct cursor *c, struct query_value *v, size_t *v_at, bool is_text)
{
	const char *bytes;

	if (!take_bytes(r, c, r->options.row_bytes_max, &bytes, &v->data.len))
		return false;
	if (is_text && v->data.len <= TYPED_SHORT_TEXT_MAX)
		return bad(r, "a short text is written as a long one");
	v->type = is_text ? QUERY_TEXT : QUERY_BLOB;
	*v_at = (size_t)((const uint8_t *)bytes - r->in.data);
	return true;
}

/* The value at the cursor, which is not at its end. */
static bool take_item(struct rows_reader *r, struct cursor *c, struct query_value *v, size_t *v_at)
{
	uint8_t tag = *c->p++;

	*v_at = 0;
	if (tag >= TYPED_SHORT_INTEGER) {
		v->type = QUERY_INTEGER;
		v->integer = tag - TYPED_SHORT_INTEGER;
		return true;
	}
	if (tag >= TYPED_SHORT_TEXT) {
		v->type = QUERY_TEXT;
		v->data.len = tag - TYPED_SHORT_TEXT;
		*v_at = (size_t)(c->p - r->in.data);
		if ((size_t)(c->end - c->p) < v->data.len)
			return false;
		c->p += v->data.len;
		return true;
	}
	switch (tag) {
	case TYPED_NULL:
		v->type = QUERY_NULL;
		return true;
	case TYPED_REAL:
		return take_real(r, c, v);
	case TYPED_INTEGER:
		return take_integer(r, c, v);
	case TYPED_TEXT:
	case TYPED_BLOB:
		return take_data(r, c, v, v_at, tag == TYPED_TEXT);
	default:
		return bad(r, "a value has an unknown kind");
	}
}

static enum rows_event take_row(struct rows_reader *r, struct cursor *c)
{
	for (; r->value_count < r->column_count; r->value_count++) {
		if (c->p == c->end || !take_item(r, c, &r->values[r->value_count], &r->value_at[r->value_count]))
			return r->end;
		r->pos = (size_t)(c->p - r->in.data);
	}
	if (r->pos - r->keep > r->options.row_bytes_max)
		return rows_too_large(r, "a row");
	for (size_t i = 0; i < r->column_count; i++)
		if (r->values[i].type == QUERY_TEXT || r->values[i].type == QUERY_BLOB)
			r->values[i].data.bytes = (const char *)r->in.data + r->value_at[i];
	r->rows++;
	r->result_rows++;
	r->state = ROWS_AT_ROW;
	return ROWS_ROW;
}

enum rows_event rows_typed_next(struct rows_reader *r)
{
	struct cursor c;

	if (r->in.data == NULL)
		return ROWS_MORE;
	c = (struct cursor){r->in.data + r->pos, r->in.data + r->in.len};
	while (r->state != ROWS_AT_END) {
		if (r->state == ROWS_AT_VALUE)
			return take_row(r, &c);
		if (r->state == ROWS_AT_NAME)
			return take_names(r, &c);
		if (c.p == c.end || !(r->state == ROWS_AT_MAGIC ? take_magic(r, &c) : take_mark(r, &c)))
			return r->end;
		r->pos = (size_t)(c.p - r->in.data);
	}
	if (c.p < c.end)
		return rows_broken(r, "there is data after its end");
	return r->finished ? rows_ended(r, false) : ROWS_MORE;
}

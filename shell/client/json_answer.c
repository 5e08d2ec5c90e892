/* json_answer.c - see json_answer.h. */
#include "shell/client/json_answer.h"

#include <limits.h>
#include <math.h>
#include <stdio.h>

#include "common/json/json_reader.h"
#include "common/json/base64.h"
#include "engine/rows/answer_reader.h"

#define VALUE_BYTES_MAX ((size_t)512 << 20) /* the largest row, with every byte escaped */

static bool same(const char *a, const char *b)
{
	return strcmp(a, b) == 0;
}

/* ---- values */

static bool plain_value(const struct json_value *from, struct query_value *v)
{
	if (from->type == JSON_INTEGER)
		*v = (struct query_value){.type = QUERY_INTEGER, .integer = from->integer};
	else if (from->type == JSON_REAL)
		*v = (struct query_value){.type = QUERY_REAL, .real = from->real};
	else if (from->type == JSON_STRING)
		*v = (struct query_value){.type = QUERY_TEXT, .data = {from->text, from->len}};
	else
		*v = (struct query_value){.type = QUERY_NULL};
	return from->type != JSON_ARRAY && from->type != JSON_OBJECT;
}

/* {"$blob":…} and {"$real":…} of /query, {"type":…,"value":…} of Hrana. */
static bool tagged_value(struct json_reader *r, struct query_value *v)
{
	const char *tag = "";

	v->type = QUERY_NULL;
	while (json_reader_next(r)) {
		if (r->key[0] == '$')
			tag = r->key + 1;
		if (same(r->key, "type") && r->value.type == JSON_STRING)
			tag = r->value.text;
		else if (!plain_value(&r->value, v))
			return false;
	}
	if (v->type != QUERY_TEXT || same(tag, "text"))
		return true;
	if (same(tag, "blob")) { /* decoded where it stands in the reader's copy of the row */
		v->type = QUERY_BLOB;
		return base64_decode_any_padding((uint8_t *)v->data.bytes, &v->data.len, v->data.bytes, v->data.len);
	}
	if (same(tag, "integer")) {
		v->type = QUERY_INTEGER;
		return json_parse_int(v->data.bytes, v->data.len, &v->integer);
	}
	*v = (struct query_value){.type = QUERY_REAL, .real = v->data.bytes[0] == '-' ? -INFINITY : INFINITY};
	return same(tag, "real") || same(tag, "float");
}

/* ---- rows and members */

static bool take_row(struct json_answer *a, struct json_reader *r)
{
	size_t count = 0;

	if (r->value.type != JSON_ARRAY)
		return false;
	for (; count <= a->column_count && json_reader_next(r); count++) {
		struct query_value v = {0};

		if (!(r->value.type == JSON_OBJECT ? tagged_value(r, &v) : plain_value(&r->value, &v)))
			return false;
		buf_put(&a->items, &v, sizeof(v));
	}
	return r->error.err == DB_OK && !a->items.failed && count > 0 && count == a->column_count &&
	       a->sink->row(a->sink->arg, (const struct query_value *)a->items.data, count);
}

/* A string, or Hrana's {"name":…}. NULL: neither. */
static const char *column_name(struct json_reader *r)
{
	const char *name = NULL;

	if (r->value.type != JSON_OBJECT)
		return r->value.type == JSON_STRING ? r->value.text : NULL;
	while (json_reader_next(r)) {
		if (same(r->key, "name") && r->value.type == JSON_STRING)
			name = r->value.text;
		json_reader_skip(r);
	}
	return name;
}

static bool take_columns(struct json_answer *a, struct json_reader *r)
{
	if (a->column_count > 0)
		return false;
	a->in_result = !a->has_lines; /* A cursor's result ends on a later line. */
	for (; json_reader_next(r); a->column_count++) {
		const char *name = column_name(r);

		if (name == NULL)
			return false;
		buf_put(&a->items, &name, sizeof(name));
	}
	return r->error.err == DB_OK && !a->items.failed &&
	       (a->column_count == 0 ||
		a->sink->columns(a->sink->arg, (const char *const *)a->items.data, a->column_count));
}

static void take_text(struct json_answer *a, const char *text)
{
	if (same(a->framer.key, "message") || same(a->framer.key, "warning"))
		snprintf(a->notice, sizeof(a->notice), "%s", text);
	if (same(a->framer.key, "code") && a->error.code == QUERY_OK) {
		a->error.code = QUERY_SQL_ERROR; /* unless the code is one of ours: Hrana has SQLite's */
		a->error.statement = a->step - 1;
		query_error_read_member(&a->error, a->framer.key, text, strlen(text));
	} else if ((same(a->framer.key, "message") && a->error.message[0] == '\0') || same(a->framer.key, "outcome") ||
		   same(a->framer.key, "reason")) {
		query_error_read_member(&a->error, a->framer.key, text, strlen(text));
	} else if (same(a->framer.key, "status")) {
		a->has_error_status = same(text, "error");
	} else if (same(a->framer.key, "baton")) {
		snprintf(a->baton, sizeof(a->baton), "%s", text);
	}
}

static void take_number(struct json_answer *a, int64_t number)
{
	if (same(a->framer.key, "rows_affected") || same(a->framer.key, "affected_row_count")) {
		a->in_result = true;
		a->rows_affected = number;
	} else if (same(a->framer.key, "step") && number >= 0 && number < INT_MAX) {
		a->step = (int)number + 1;
	} else if (same(a->framer.key, "lsn")) {
		a->lsn = (uint64_t)number;
	} else if (same(a->framer.key, "statement")) {
		a->error.statement = (int)number;
	} else if (same(a->framer.key, "offset")) {
		a->error.position = (unsigned)number + 1;
	}
}

static bool take_member(struct json_answer *a, struct json_reader *r)
{
	a->recognized |= same(a->framer.key, "status") || same(a->framer.key, "baton");
	if (r->value.type == JSON_STRING)
		take_text(a, r->value.text);
	else if (r->value.type == JSON_INTEGER)
		take_number(a, r->value.integer);
	else if (same(a->framer.key, "columns") || same(a->framer.key, "cols"))
		return take_columns(a, r);
	else if (same(a->framer.key, "row"))
		return take_row(a, r);
	return true;
}

static bool take_value(struct json_answer *a, struct span value, bool is_member)
{
	struct json_reader r;
	bool ok;

	buf_clear(&a->items);
	json_reader_init(&r, value.p, span_len(value));
	r.takes_any_number = true; /* Hrana writes infinity as 1e999 */
	ok = json_reader_next(&r) && (is_member ? take_member(a, &r) : same(a->framer.key, "rows") && take_row(a, &r));
	json_reader_fini(&r);
	return ok;
}

static bool end_object(struct json_answer *a)
{
	int64_t rows_affected = a->rows_affected;

	if (!a->in_result || a->error.code != QUERY_OK)
		return true;
	a->in_result = false;
	a->column_count = 0;
	a->rows_affected = 0;
	return a->sink->end(a->sink->arg, rows_affected);
}

static bool take_piece(struct json_answer *a, struct span piece)
{
	struct span value;
	enum json_frame frame;

	while ((frame = json_framer_next(&a->framer, answer_enters, &piece, &value)) > JSON_FRAME_INVALID)
		if (!(frame == JSON_FRAME_OBJECT_END ? end_object(a)
						     : take_value(a, value, frame == JSON_FRAME_MEMBER)))
			return false;
	return frame == JSON_FRAME_MORE && a->framer.partial.len <= VALUE_BYTES_MAX;
}

bool json_answer_feed(struct json_answer *a, const char *bytes, size_t len)
{
	for (const char *end = bytes + len, *behind; bytes < end; bytes = behind) {
		const char *line_feed = a->has_lines ? memchr(bytes, '\n', (size_t)(end - bytes)) : NULL;

		behind = line_feed != NULL ? line_feed + 1 : end;
		if (a->has_lines && a->framer.is_complete && *bytes == '{') {
			json_framer_fini(&a->framer);
			a->framer = (struct json_framer){0};
			a->step = 0;
		}
		if (!take_piece(a, (struct span){bytes, behind}))
			return false;
	}
	return true;
}

void json_answer_fini(struct json_answer *a)
{
	json_framer_fini(&a->framer);
	buf_fini(&a->items);
}

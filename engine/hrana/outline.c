/* outline.c - see outline.h. */
#include "engine/hrana/outline.h"

#include <string.h>

#include "common/base/hex.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"

enum { DEPTH_BODY = 1, DEPTH_LIST, DEPTH_REQUEST };

struct string {
	const char *text;
	size_t len;
};

static bool equals(struct string s, const char *word)
{
	return s.len == strlen(word) && memcmp(s.text, word, s.len) == 0;
}

static enum pipeline_step_kind kind_of(struct string type)
{
	for (enum pipeline_step_kind kind = STEP_EXECUTE; kind <= STEP_CLOSE; kind++)
		if (equals(type, step_kind_name(kind)))
			return kind;
	return STEP_EXECUTE;
}

/* Returns the index of the quote that closes the one at start, or len. */
static size_t string_end(const char *body, size_t len, size_t start)
{
	for (size_t i = start + 1; i < len; i += body[i] == '\\' ? 2 : 1)
		if (body[i] == '"')
			return i;
	return len;
}

static void note_string(struct outline *o, size_t depth, bool is_in_requests, struct string key, struct string value)
{
	if (depth == DEPTH_BODY && equals(key, "baton")) {
		o->baton = value.text;
		o->baton_len = value.len;
	} else if (depth == DEPTH_REQUEST && is_in_requests && equals(key, "type") && o->kinds.len > 0) {
		o->kinds.data[o->kinds.len - 1] = (uint8_t)kind_of(value);
	}
}

/* Decodes enough of a JSON string to split it into statements. Control characters other than \n become spaces. */
static void put_unescaped(struct buf *out, struct string s)
{
	for (size_t i = 0; i < s.len; i++) {
		int c = (uint8_t)s.text[i];

		if (s.len - i >= 6 && memcmp(s.text + i, "\\u00", 4) == 0) {
			c = hex_byte(s.text + i + 4);
			i += 5;
		} else if (c == '\\' && i + 1 < s.len) {
			c = (uint8_t)s.text[++i];
			if (strchr("bfnrt", c) != NULL)
				c = c == 'n' ? '\n' : ' ';
		}
		buf_put_u8(out, (uint8_t)(c < ' ' && c != '\n' ? ' ' : c));
	}
}

static void note_statements(struct outline *o, const char *at, const char *end)
{
	const uint8_t request = o->kinds.len > 0 ? o->kinds.data[o->kinds.len - 1] : STEP_BATCH;

	if (request == STEP_DESCRIBE)
		return;
	for (; (at = sql_skip_blank(at, end)) < end; at = sql_statement_end(at, end)) {
		const enum sql_kind kind = sql_kind_of(at, end);

		if (kind == SQL_BEGIN || kind == SQL_SAVEPOINT)
			o->may_begin = true;
		else if ((kind == SQL_COMMIT || kind == SQL_ROLLBACK) && request != STEP_STORE_SQL)
			o->may_begin = false;
	}
}

static void note_sql(struct outline *o, struct string escaped)
{
	struct buf sql = {0};

	put_unescaped(&sql, escaped);
	if (buf_text(&sql) == NULL)
		o->may_begin = true;
	else
		note_statements(o, (const char *)sql.data, (const char *)sql.data + sql.len);
	buf_fini(&sql);
}

struct outline outline_read(const char *body, size_t len)
{
	struct outline o = {0};
	struct string last = {0}, key = {0};
	bool is_in_requests = false;
	size_t depth = 0;

	for (size_t i = 0; i < len; i++) {
		if (body[i] == '"') {
			const size_t end = string_end(body, len, i);

			last = (struct string){body + i + 1, end - i - 1};
			if (end < len)
				note_string(&o, depth, is_in_requests, key, last);
			if (equals(key, "sql"))
				note_sql(&o, last);
			i = end;
		} else if (body[i] == ':') {
			key = last;
		} else if (body[i] == ',') {
			key = (struct string){0};
		} else if (body[i] == '{' || body[i] == '[') {
			depth++;
			if (depth == DEPTH_LIST)
				is_in_requests = equals(key, "requests");
			else if (depth == DEPTH_REQUEST && is_in_requests)
				buf_put_u8(&o.kinds, STEP_EXECUTE);
		} else if ((body[i] == '}' || body[i] == ']') && depth > 0) {
			depth--;
		}
	}
	o.is_cut = depth > 0;
	return o;
}

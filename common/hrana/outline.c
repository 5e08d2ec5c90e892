/* outline.c - see outline.h. */
#include "common/hrana/outline.h"

#include <string.h>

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

/* json_frames.c - see json_frames.h. Once em has an error, peek() sees the end of the file and every loop ends. */
#include "shell/import/read/json_frames.h"

static const char *string_end(const char *p, const char *end)
{
	for (p++; p < end; p++) {
		if (*p == '"' || *p == '\n') /* no string has a line break: the parser will name the open quote */
			return p + 1;
		p += *p == '\\' && p + 1 < end;
	}
	return NULL;
}

const char *json_value_end(const char *p, const char *end)
{
	size_t depth = 0;

	if (*p != '"' && *p != '{' && *p != '[') {
		for (p++; p < end; p++)
			if (*p == ',' || *p == '}' || *p == ']' || json_is_space(*p))
				return p;
		return NULL;
	}
	do {
		depth += *p == '{' || *p == '[';
		depth -= *p == '}' || *p == ']';
		p = *p == '"' ? string_end(p, end) : p + 1;
	} while (p != NULL && p < end && depth > 0);
	return depth == 0 ? p : NULL;
}

/* Moves over white space and returns the next byte, or EOF. */
static int peek(struct text_stream *s, struct errmsg *em)
{
	while (em->err == DB_OK) {
		const char *p = s->p;

		while (p < s->end && json_is_space(*p))
			p++;
		if (p < s->end || s->is_last) {
			text_stream_advance(s, p);
			return p < s->end ? (uint8_t)*p : EOF;
		}
		text_stream_advance(s, p - (p > s->p && p[-1] == '\r'));
		text_stream_more(s, em);
	}
	return EOF;
}

/* Always false. began: the line of the array or object that is open. */
static bool fail_expected(struct text_stream *s, const char *expected, uint64_t began, struct errmsg *em)
{
	char example[EXAMPLE_SIZE];
	int next = peek(s, em);

	if (em->err != DB_OK)
		return false;
	if (next == EOF)
		stop_at_line(em, began, "the JSON that begins here is never closed; is the file cut off?");
	else if (next == '/' || next == '#')
		stop_at_line(em, s->line, "JSON has no comments; remove this one");
	else
		stop_at_line(em, s->line, "expected %s, found: %s", expected,
			     notes_example(example, s->p, s->end - s->p));
	return false;
}

/* Gets the whole value at the stream's place into the window, and returns its end. */
static const char *frame_value(struct text_stream *s, struct errmsg *em)
{
	const char *end = NULL;

	while (em->err == DB_OK && (s->p == s->end || (end = json_value_end(s->p, s->end)) == NULL)) {
		if (s->is_last)
			stop_at_line(
			    em, s->line,
			    "the value that begins here is never closed; is the file cut off, or a quote open?");
		else
			text_stream_more(s, em);
	}
	return end;
}

static void skip_value(struct text_stream *s, struct errmsg *em)
{
	const char *end = frame_value(s, em);

	if (end != NULL)
		text_stream_advance(s, end);
}

/* Moves to the next item of an array or object; false behind its closing bracket. */
static bool next_item(struct text_stream *s, char closing, bool is_first, uint64_t began, struct errmsg *em)
{
	int next = peek(s, em);
	uint64_t line = s->line;

	if (next == closing) {
		s->p++;
		return false;
	}
	if (!is_first) {
		if (next != ',')
			return fail_expected(s, "a comma", began, em);
		s->p++;
		if (peek(s, em) == closing)
			stop_at_line(em, line, "JSON allows no trailing comma; remove it");
	}
	return peek(s, em) != EOF || fail_expected(s, "a value", began, em);
}

/* Moves to the value of an object's next member. */
static bool next_member(struct text_stream *s, bool is_first, uint64_t began, char key[EXAMPLE_SIZE], struct errmsg *em)
{
	const char *end;

	if (!next_item(s, '}', is_first, began, em))
		return false;
	if (*s->p != '"' || (end = frame_value(s, em)) == NULL)
		return fail_expected(s, "a key in double quotes", began, em);
	notes_example(key, s->p + 1, end - s->p - 2);
	text_stream_advance(s, end);
	if (peek(s, em) != ':')
		return fail_expected(s, "a colon", began, em);
	s->p++;
	return peek(s, em) != EOF || fail_expected(s, "a value", began, em);
}

/* Moves over a value, over an array element by element. Returns the first byte inside an array, else 0. */
static int skip_member(struct text_stream *s, struct errmsg *em)
{
	uint64_t began = s->line;
	int first;

	if (*s->p != '[') {
		skip_value(s, em);
		return 0;
	}
	s->p++;
	first = peek(s, em);
	for (bool is_first = true; next_item(s, ']', is_first, began, em); is_first = false)
		skip_value(s, em);
	return first;
}

/* The file begins with an object: the first of many rows, the only row, or a wrapper around the rows. */
static enum db_err examine_object(struct json_frames *f, struct notes *notes, struct errmsg *em)
{
	struct text_stream *s = f->stream;
	struct tally arrays = {0}, others = {0};
	uint64_t began = s->line;
	char key[EXAMPLE_SIZE];
	bool has_empty = false;

	s->p++;
	for (size_t i = 0; next_member(s, i == 0, began, key, em); i++) {
		uint64_t line = s->line;
		int first = skip_member(s, em);

		tally_add(first == '{' ? &arrays : &others, line, key, strlen(key));
		has_empty = has_empty || first == ']';
		if (first == '{')
			f->member = i;
	}
	if (peek(s, em) != EOF || em->err != DB_OK || (arrays.count == 0 && !has_empty))
		return em->err;
	if (arrays.count != 1)
		return stop_at_line(em, began, "the object has %s; --format jsonl takes the object itself as a row",
				    arrays.count == 0 ? "an empty array, so no rows"
						      : "several arrays of rows: import them one by one");
	f->layout = LAYOUT_WRAPPED;
	notes_add(notes, NULL, &others,
		  "a key beside the rows in \"%s\" is left out; --format jsonl takes the object itself as a row",
		  arrays.example);
	return DB_OK;
}

enum db_err json_frames_open(struct json_frames *f, struct text_stream *s, bool is_lines, struct notes *notes,
			     struct errmsg *em)
{
	int first = peek(s, em);

	*f = (struct json_frames){.stream = s, .layout = first == '[' ? LAYOUT_ARRAY : LAYOUT_LINES};
	return first == '{' && !is_lines ? examine_object(f, notes, em) : em->err;
}

enum db_err json_frames_rewind(struct json_frames *f, struct errmsg *em)
{
	struct text_stream *s = f->stream;

	if (text_stream_rewind(s, em) != DB_OK)
		return em->err;
	if (f->layout == LAYOUT_WRAPPED && peek(s, em) == '{') {
		char key[EXAMPLE_SIZE];

		s->p++;
		for (size_t i = 0; next_member(s, i == 0, 1, key, em) && i < f->member; i++)
			skip_member(s, em);
	}
	if (f->layout != LAYOUT_LINES && peek(s, em) == '[')
		s->p++;
	f->array_line = s->line;
	f->is_first = true;
	return em->err;
}

const char *json_frames_next(struct json_frames *f, struct errmsg *em)
{
	struct text_stream *s = f->stream;

	if (f->layout == LAYOUT_LINES ? peek(s, em) == EOF : !next_item(s, ']', f->is_first, f->array_line, em)) {
		if (f->layout == LAYOUT_ARRAY && peek(s, em) != EOF)
			fail_expected(s, "the end of the file behind the array", s->line, em);
		return NULL;
	}
	f->is_first = false;
	if (*s->p == ',')
		stop_at_line(em, s->line, "a comma too many; remove it");
	else if (*s->p != '{')
		fail_expected(s, "a row as an object, {\"name\": value}", s->line, em);
	return frame_value(s, em);
}

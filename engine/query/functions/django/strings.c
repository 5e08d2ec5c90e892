/*
 * strings.c - lpad(), rpad(), repeat() and reverse(): see django_functions.h.
 *
 * They count the characters of a text, and the bytes of a blob. The size of a result is known, and checked against the
 * limit, before any memory is taken for it.
 */
#include <string.h>
#include <sys/param.h>

#include "engine/query/functions/django/django_priv.h"

enum side { LEFT, RIGHT };

struct string {
	const char *bytes;
	size_t len;
	bool is_blob;
};

/* False: context has the error. */
static bool read_string(sqlite3_context *context, sqlite3_value *value, bool is_blob, struct string *s)
{
	s->is_blob = is_blob;
	s->bytes = is_blob ? sqlite3_value_blob(value) : (const void *)sqlite3_value_text(value);
	s->len = (size_t)sqlite3_value_bytes(value);
	if (s->len == 0)
		s->bytes = "";
	if (s->bytes == NULL)
		sqlite3_result_error_nomem(context);
	return s->bytes != NULL;
}

static bool read_subject(sqlite3_context *context, sqlite3_value *value, struct string *s)
{
	return read_string(context, value, sqlite3_value_type(value) == SQLITE_BLOB, s);
}

/* Where the character that begins at `at` ends. */
static size_t end_of_character(const struct string *s, size_t at)
{
	do
		at++;
	while (!s->is_blob && at < s->len && (s->bytes[at] & 0xC0) == 0x80);
	return at;
}

static int64_t count_characters(const struct string *s)
{
	int64_t count = 0;

	for (size_t at = 0; at < s->len; at = end_of_character(s, at))
		count++;
	return count;
}

/* The bytes of the first characters, or of all if there are fewer. */
static size_t prefix_len(const struct string *s, int64_t characters)
{
	size_t at = 0;

	for (; characters > 0 && at < s->len; characters--)
		at = end_of_character(s, at);
	return at;
}

/* The bytes of that many copies. It saturates far above any limit, and far below an overflow. */
static uint64_t repeated_len(const struct string *s, int64_t copies)
{
	return (uint64_t)MIN(MAX(copies, 0), (int64_t)UINT32_MAX) * s->len;
}

/* NULL: context has the error. */
static char *allocate(sqlite3_context *context, uint64_t len)
{
	char *result;

	if (len > (uint64_t)sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1)) {
		sqlite3_result_error_toobig(context);
		return NULL;
	}
	if (!function_work(context, len))
		return NULL;
	if ((result = sqlite3_malloc64(len + 1)) == NULL)
		sqlite3_result_error_nomem(context);
	return result;
}

/* Takes over bytes. */
static void set_result(sqlite3_context *context, char *bytes, uint64_t len, bool is_blob)
{
	if (is_blob)
		sqlite3_result_blob64(context, bytes, len, sqlite3_free);
	else
		sqlite3_result_text64(context, bytes, len, sqlite3_free, SQLITE_UTF8);
}

/* Fills out with copies of s, of which the last may be cut. Each step doubles what is there. */
static void fill(char *out, size_t len, const struct string *s)
{
	size_t done = MIN(len, s->len);

	memcpy(out, s->bytes, done);
	for (; done < len; done *= 2)
		memcpy(out + done, out, MIN(done, len - done));
}

/* The variant is the side. A longer text is cut. A negative length counts from its end, as a slice does in Python. */
static void pad(sqlite3_context *context, int, sqlite3_value **argv)
{
	const int64_t wanted = sqlite3_value_int64(argv[1]);
	const bool is_left = function_variant(context) == LEFT;
	struct string text, filler;
	uint64_t padding_len = 0;
	int64_t present, period;
	char *result;

	if (!read_subject(context, argv[0], &text) || !read_string(context, argv[2], text.is_blob, &filler))
		return;
	present = count_characters(&text);
	period = count_characters(&filler);
	if (wanted <= present)
		text.len = prefix_len(&text, wanted < 0 ? present + wanted : wanted);
	else if (period > 0)
		padding_len = repeated_len(&filler, (wanted - present) / period) +
			      prefix_len(&filler, (wanted - present) % period);
	if ((result = allocate(context, text.len + padding_len)) == NULL)
		return;
	memcpy(result + (is_left ? padding_len : 0), text.bytes, text.len);
	fill(result + (is_left ? 0 : text.len), padding_len, &filler);
	set_result(context, result, text.len + padding_len, text.is_blob);
}

static void repeat(sqlite3_context *context, int, sqlite3_value **argv)
{
	struct string text;
	uint64_t len;
	char *result;

	if (!read_subject(context, argv[0], &text))
		return;
	len = repeated_len(&text, sqlite3_value_int64(argv[1]));
	if ((result = allocate(context, len)) == NULL)
		return;
	fill(result, len, &text);
	set_result(context, result, len, text.is_blob);
}

static void reverse(sqlite3_context *context, int, sqlite3_value **argv)
{
	struct string text;
	char *result;

	if (!read_subject(context, argv[0], &text) || (result = allocate(context, text.len)) == NULL)
		return;
	for (size_t at = 0, end; at < text.len; at = end) {
		end = end_of_character(&text, at);
		memcpy(result + text.len - end, text.bytes + at, end - at);
	}
	set_result(context, result, text.len, text.is_blob);
}

const struct sql_function django_strings[] = {{"lpad", 3, pad, .variant = LEFT},
					      {"rpad", 3, pad, .variant = RIGHT},
					      {"repeat", 2, .call = repeat},
					      {"reverse", 1, .call = reverse},
					      {0}};

/*
 * functions_text.c - instr(), replace(), trim() and its halves, unhex(): see functions.h.
 *
 * SQLite's own compare the whole needle, or each character of a set, at every place of the text.
 */
#include "engine/query/functions/functions.h"

#include <string.h>

#include "common/base/hex.h"

/* Bytes searched before the guard is asked again: few at first, for the next place may be near, then ever more. */
#define SEARCH_BLOCK_MIN ((size_t)1 << 12)
#define SEARCH_BLOCK_MAX ((size_t)1 << 20)

uint32_t functions_next_char(const unsigned char **at)
{
	const unsigned char *p = *at;
	uint32_t c = *p++;

	if (c >= 0xC0) {
		/* How many bits the first byte gives; those that no character begins with give none. */
		c = c < 0xE0 ? c & 0x1F : c < 0xF0 ? c & 0x0F : c < 0xF8 ? c & 0x07 : c < 0xFC ? c & 0x03 : c == 0xFD;
		while ((*p & 0xC0) == 0x80)
			c = (c << 6) + (*p++ & 0x3F);
		if (c < 0x80 || (c & 0xFFFFF800) == 0xD800 || (c & 0xFFFFFFFE) == 0xFFFE)
			c = 0xFFFD;
	}
	*at = p;
	return c;
}

/* ---- searching */

struct bytes {
	const unsigned char *at;
	size_t len;
};

/* *found: the first place of needle in text at or after from; text.len: there is none. False: interrupted. Whatever the
 * needle, memmem() takes time that grows with the text alone. */
static bool find(struct guard *guard, struct bytes text, size_t from, struct bytes needle, size_t *found)
{
	size_t block = needle.len > SEARCH_BLOCK_MIN ? needle.len : SEARCH_BLOCK_MIN;
	const unsigned char *at;
	size_t len;

	*found = text.len;
	for (; text.len - from >= needle.len; block = block < SEARCH_BLOCK_MAX ? 2 * block : block) {
		len = text.len - from < block + needle.len ? text.len - from : block + needle.len;
		at = memmem(text.at + from, len, needle.at, needle.len);
		if (at != NULL)
			*found = (size_t)(at - text.at);
		if (!guard_work(guard, at != NULL ? *found - from + 1 : len))
			return false;
		if (at != NULL)
			return true;
		from += len - needle.len + 1;
	}
	return true;
}

static bool continues_char(unsigned char byte)
{
	return (byte & 0xC0) == 0x80;
}

/* The number, from 1, of the character at byte `at`. The first byte counts as the beginning of one, whatever it is. */
static int char_number(const unsigned char *text, size_t at)
{
	int number = 1;
	size_t i;

	for (i = 1; i <= at; i++)
		number += !continues_char(text[i]);
	return number;
}

static void put_instr(sqlite3_context *context, struct bytes text, struct bytes needle, bool is_text)
{
	size_t found = text.len;

	if (is_text && continues_char(needle.at[0])) /* only at the beginning can a character be like that */
		found = text.len >= needle.len && memcmp(text.at, needle.at, needle.len) == 0 ? 0 : text.len;
	else if (!find(function_state(context)->guard, text, 0, needle, &found)) {
		sqlite3_result_error_code(context, SQLITE_INTERRUPT);
		return;
	}
	if (found == text.len)
		sqlite3_result_int(context, 0);
	else
		sqlite3_result_int(context, is_text ? char_number(text.at, found) : (int)found + 1);
}

/* The result's `at` is NULL for NULL, and when memory is short. */
static struct bytes text_of(sqlite3_value *value)
{
	const unsigned char *at = sqlite3_value_text(value); /* before its length, which it may change */

	return (struct bytes){.at = at, .len = at != NULL ? (size_t)sqlite3_value_bytes(value) : 0};
}

static void instr(sqlite3_context *context, int, sqlite3_value **argv)
{
	int blobs = (sqlite3_value_type(argv[0]) == SQLITE_BLOB) + (sqlite3_value_type(argv[1]) == SQLITE_BLOB);
	sqlite3_value *copies[2] = {NULL, NULL};
	struct bytes text, needle;

	if (sqlite3_value_type(argv[0]) == SQLITE_NULL || sqlite3_value_type(argv[1]) == SQLITE_NULL)
		return;
	if (sqlite3_value_bytes(argv[1]) == 0) {
		sqlite3_result_int(context, 1);
		return;
	}
	if (blobs == 2) {
		text = (struct bytes){sqlite3_value_blob(argv[0]), (size_t)sqlite3_value_bytes(argv[0])};
		needle = (struct bytes){sqlite3_value_blob(argv[1]), (size_t)sqlite3_value_bytes(argv[1])};
	} else {
		for (int i = 0; blobs == 1 && i < 2; i++) /* a blob that was read as text would stay one */
			copies[i] = sqlite3_value_dup(argv[i]);
		text = text_of(blobs == 1 ? copies[0] : argv[0]);
		needle = text_of(blobs == 1 ? copies[1] : argv[1]);
	}
	if (needle.at == NULL || (text.at == NULL && blobs < 2))
		sqlite3_result_error_nomem(context);
	else if (text.len < needle.len)
		sqlite3_result_int(context, 0);
	else
		put_instr(context, text, needle, blobs < 2);
	sqlite3_value_free(copies[0]);
	sqlite3_value_free(copies[1]);
}

/* ---- replace() */

/* Writes text with each needle replaced, unless `to` is NULL, and sets *len to its length. False: interrupted. */
static bool put_replaced(struct guard *guard, struct bytes text, struct bytes needle, struct bytes by,
			 unsigned char *to, size_t *len)
{
	*len = 0;
	for (size_t found, from = 0; find(guard, text, from, needle, &found); from = found + needle.len) {
		const size_t added = found < text.len ? by.len : 0;

		if (to != NULL)
			memcpy(mempcpy(to + *len, text.at + from, found - from), by.at, added);
		*len += found - from + added;
		if (found == text.len)
			return true;
	}
	return false;
}

static void replace(sqlite3_context *context, int, sqlite3_value **argv)
{
	struct guard *guard = function_state(context)->guard;
	struct bytes text = text_of(argv[0]), needle = text_of(argv[1]), by;
	sqlite3_int64 max = sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1);
	unsigned char *out;
	size_t len;

	if (text.at == NULL || needle.at == NULL)
		return;
	if (needle.at[0] == '\0') {
		sqlite3_result_text64(context, (const char *)text.at, text.len, SQLITE_TRANSIENT, SQLITE_UTF8);
		return;
	}
	by = text_of(argv[2]);
	if (by.at == NULL)
		return;
	if (!put_replaced(guard, text, needle, by, NULL, &len)) {
		sqlite3_result_error_code(context, SQLITE_INTERRUPT);
	} else if (len > (size_t)max) {
		sqlite3_result_error_toobig(context);
	} else if ((out = sqlite3_malloc64(len + 1)) == NULL) {
		sqlite3_result_error_nomem(context);
	} else if (!put_replaced(guard, text, needle, by, out, &len)) {
		sqlite3_free(out);
		sqlite3_result_error_code(context, SQLITE_INTERRUPT);
	} else {
		out[len] = '\0';
		sqlite3_result_text64(context, (char *)out, len, sqlite3_free, SQLITE_UTF8);
	}
}

/* ---- sets of characters */

/* ASCII characters are looked up in a table; the others are compared one by one. */
struct char_set {
	bool ascii[0x80];
	struct bytes *others;
	size_t other_count;
};

/* chars: NUL-terminated. False: no memory. */
static bool char_set_init(struct char_set *set, const unsigned char *chars)
{
	const unsigned char *p, *next;
	size_t others = 0;

	memset(set, 0, sizeof(*set));
	for (p = chars; *p != '\0'; p++)
		others += *p >= 0x80;
	if (others > 0)
		set->others = sqlite3_malloc64(others * sizeof(*set->others));
	if (others > 0 && set->others == NULL)
		return false;
	for (p = chars; *p != '\0'; p = next) {
		next = p + 1;
		while (*p >= 0xC0 && continues_char(*next))
			next++;
		if (*p < 0x80)
			set->ascii[*p] = true;
		else
			set->others[set->other_count++] = (struct bytes){p, (size_t)(next - p)};
	}
	return true;
}

/* The length of the character at the end (or the beginning) of text if the set has it, else 0. */
static size_t char_set_match(const struct char_set *set, struct bytes text, bool at_end)
{
	unsigned char edge = text.at[at_end ? text.len - 1 : 0];
	const struct bytes *c;
	size_t i;

	if (edge < 0x80)
		return set->ascii[edge];
	for (i = 0; i < set->other_count; i++) {
		c = &set->others[i];
		if (c->len <= text.len && memcmp(text.at + (at_end ? text.len - c->len : 0), c->at, c->len) == 0)
			return c->len;
	}
	return 0;
}

enum trim_sides { TRIM_LEFT = 1, TRIM_RIGHT = 2 };

/* False: interrupted. */
static bool trim_side(struct guard *guard, struct bytes *text, const struct char_set *set, bool at_end)
{
	for (size_t len; text->len > 0 && (len = char_set_match(set, *text, at_end)) > 0; text->len -= len) {
		text->at += at_end ? 0 : len;
		if (!guard_work(guard, 1 + set->other_count))
			return false;
	}
	return true;
}

static void trim(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const enum trim_sides sides = function_variant(context);
	struct bytes text = text_of(argv[0]);
	const unsigned char *chars = argc == 2 ? sqlite3_value_text(argv[1]) : (const unsigned char *)" ";
	struct char_set set;

	if (text.at == NULL || chars == NULL)
		return;
	if (!char_set_init(&set, chars))
		sqlite3_result_error_nomem(context);
	else if (((sides & TRIM_LEFT) == 0 || trim_side(function_state(context)->guard, &text, &set, false)) &&
		 ((sides & TRIM_RIGHT) == 0 || trim_side(function_state(context)->guard, &text, &set, true)))
		sqlite3_result_text64(context, (const char *)text.at, text.len, SQLITE_TRANSIENT, SQLITE_UTF8);
	else
		sqlite3_result_error_code(context, SQLITE_INTERRUPT);
	sqlite3_free(set.others);
}

/* ---- unhex() */

static bool has_char(struct bytes chars, uint32_t c)
{
	const unsigned char *p = chars.at;

	while (p < chars.at + chars.len)
		if (functions_next_char(&p) == c)
			return true;
	return false;
}

/* Decodes hex, in which characters of `skipped` may stand between two bytes, not within one. Returns SQLITE_OK and *len
 * bytes in `to`, SQLITE_MISMATCH when the answer is NULL, or SQLITE_INTERRUPT. */
static int put_bytes(struct guard *guard, const unsigned char *hex, struct bytes skipped, unsigned char *to,
		     size_t *len)
{
	*len = 0;
	while (*hex != '\0') {
		if (hex_digit(hex[0]) >= 0) {
			if (hex_digit(hex[1]) < 0)
				return SQLITE_MISMATCH;
			to[(*len)++] = (unsigned char)hex_byte((const char *)hex);
			hex += 2;
		} else if (!has_char(skipped, functions_next_char(&hex))) {
			return SQLITE_MISMATCH;
		} else if (!guard_work(guard, skipped.len)) {
			return SQLITE_INTERRUPT;
		}
	}
	return SQLITE_OK;
}

static void unhex(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	struct bytes hex = text_of(argv[0]), skipped = argc > 1 ? text_of(argv[1]) : (struct bytes){hex.at, 0};
	unsigned char *out;
	size_t len;
	int rc;

	if (hex.at == NULL || skipped.at == NULL)
		return;
	out = sqlite3_malloc64(hex.len / 2 + 1);
	if (out == NULL) {
		sqlite3_result_error_nomem(context);
		return;
	}
	rc = put_bytes(function_state(context)->guard, hex.at, skipped, out, &len);
	if (rc == SQLITE_OK) {
		sqlite3_result_blob64(context, out, len, sqlite3_free);
		return;
	}
	sqlite3_free(out);
	if (rc == SQLITE_INTERRUPT)
		sqlite3_result_error_code(context, SQLITE_INTERRUPT);
}

const struct sql_function functions_text[] = {{"replace", 3, .call = replace},
					      {"instr", 2, .call = instr},
					      {"trim", 1, trim, .variant = TRIM_LEFT | TRIM_RIGHT},
					      {"trim", 2, trim, .variant = TRIM_LEFT | TRIM_RIGHT},
					      {"ltrim", 1, trim, .variant = TRIM_LEFT},
					      {"ltrim", 2, trim, .variant = TRIM_LEFT},
					      {"rtrim", 1, trim, .variant = TRIM_RIGHT},
					      {"rtrim", 2, trim, .variant = TRIM_RIGHT},
					      {"unhex", 1, .call = unhex},
					      {"unhex", 2, .call = unhex},
					      {0}};

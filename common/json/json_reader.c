/*
 * json_reader.c - see json_reader.h.
 *
 * (1) Behind the copy stands a NUL, which no token goes on with: a token's end needs no other check.
 * (2) Decoding never makes a string longer, and its NUL takes the place of its closing quote at the latest.
 * (3) A place in the copy is the same place in the text, which is where lines are counted.
 */
#include "common/json/json_reader.h"

#include <endian.h>
#include <locale.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/hex.h"
#include "common/base/text.h"

struct json_key {
	const char *text;
	size_t len;
};

#define KEYS_COMPARED_MAX 16 /* more are sorted */

const char *json_type_name(enum json_type type)
{
	static const char *const names[] = {"nothing",       "null",     "a boolean", "an integer",
					    "a real number", "a string", "an array",  "an object"};

	return names[type];
}

/* ---- errors */

static void count_place(struct json_error *e, const char *text, size_t at)
{
	size_t i;

	e->line = 1;
	e->column = 1;
	for (i = 0; i < at; i++) {
		if (text[i] == '\n') {
			e->line++;
			e->column = 1;
		} else if ((text[i] & 0xc0) != 0x80) {
			e->column++;
		}
	}
}

/* Returns false, as the functions below do. */
static bool PRINTF_LIKE(3, 4) fail(struct json_reader *r, const char *at, const char *fmt, ...)
{
	char text[sizeof(r->error.text)];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	text_show(r->error.text, sizeof(r->error.text), text);
	r->error.err = DB_INVALID;
	r->value.type = JSON_NONE;
	count_place(&r->error, r->text, (size_t)(at - r->copy));
	return false;
}

void json_reader_refuse(struct json_reader *r, const char *why)
{
	if (r->error.err == DB_OK)
		fail(r, r->copy + r->from, "%s", why);
}

static bool fail_nomem(struct json_reader *r)
{
	r->error = (struct json_error){.err = DB_NOMEM, .text = "out of memory"};
	r->value.type = JSON_NONE;
	return false;
}

static bool fail_unexpected(struct json_reader *r, const char *expected)
{
	size_t len = text_utf8_size(r->p, (size_t)(r->end - r->p));

	if (r->p == r->end)
		return fail(r, r->p, "expected %s, but the text ends", expected);
	if (len == 0)
		return fail(r, r->p, "expected %s, found the byte 0x%02X, which is not UTF-8", expected,
			    (uint8_t)*r->p);
	if (*r->p == '\0')
		return fail(r, r->p, "expected %s, found a NUL", expected);
	return fail(r, r->p, "expected %s, found '%.*s'", expected, (int)len, r->p);
}

/* ---- strings */

/* The first byte from p on that is a quote, a backslash, a control character or no ASCII; end when there is none
 * before it. */
static inline char *find_special(char *p, const char *end)
{
	const uint64_t ones = 0x0101010101010101u, highs = 0x8080808080808080u;
	uint64_t w, quote, backslash, hit;

	for (; (size_t)(end - p) >= sizeof(w); p += sizeof(w)) {
		memcpy(&w, p, sizeof(w));
		w = le64toh(w);
		quote = w ^ ones * '"';
		backslash = w ^ ones * '\\';
		/* A borrow may raise a false hit behind a true one, never before it. */
		hit = (w | ((quote - ones) & ~quote) | ((backslash - ones) & ~backslash) | ((w - ones * 0x20) & ~w)) &
		      highs;
		if (hit != 0)
			return p + __builtin_ctzll(hit) / 8;
	}
	while (p < end && *p != '"' && *p != '\\' && (uint8_t)*p >= 0x20 && (uint8_t)*p < 0x80)
		p++;
	return p;
}

/* The number of four hexadecimal digits; UINT32_MAX: they are none. */
static uint32_t hex4(const char *p)
{
	uint32_t v = 0;

	for (int i = 0; i < 4; i++) {
		if (hex_digit(p[i]) < 0)
			return UINT32_MAX; /* before a NUL's successor is looked at: (1) */
		v = v << 4 | (uint32_t)hex_digit(p[i]);
	}
	return v;
}

/* p is behind "\u". Moves r->p behind the digits, of a pair's second half too. */
static bool decode_unicode(struct json_reader *r, char **out)
{
	const char *escape = r->p - 2;
	uint32_t c = hex4(r->p), low;

	if (c == UINT32_MAX)
		return fail(r, escape, "\\u needs four hexadecimal digits");
	r->p += 4;
	if (c >= 0xd800 && c < 0xdc00 && r->p[0] == '\\' && r->p[1] == 'u') {
		low = hex4(r->p + 2);
		if (low >= 0xdc00 && low < 0xe000) {
			c = 0x10000 + ((c & 0x3ff) << 10) + (low & 0x3ff);
			r->p += 6;
		}
	}
	if (c >= 0xd800 && c < 0xe000) {
		if (!r->replaces_surrogates)
			return fail(r, escape, "\\u%04X is half of a surrogate pair", c);
		c = 0xfffd;
	}
	*out = text_put_utf8(*out, c);
	return true;
}

static bool decode_escape(struct json_reader *r, char **out)
{
	static const char escapes[] = "\"\\/bfnrt", values[] = "\"\\/\b\f\n\r\t";
	const char *found;
	char c = r->p[1];

	if (c == 'u') {
		r->p += 2;
		return decode_unicode(r, out);
	}
	found = c == '\0' ? NULL : strchr(escapes, c);
	if (found == NULL)
		return fail(r, r->p, "a backslash begins no escape that JSON has");
	*(*out)++ = values[found - escapes];
	r->p += 2;
	return true;
}

/* One character that find_special() found; it is no closing quote. */
static bool decode_special(struct json_reader *r, char **out)
{
	size_t len;

	if (r->p == r->end)
		return fail(r, r->p, "the text ends within a string");
	if (*r->p == '\\')
		return decode_escape(r, out);
	if ((uint8_t)*r->p < 0x20)
		return fail(r, r->p, "the control character U+%04X in a string must be written \\u%04X", (uint8_t)*r->p,
			    (uint8_t)*r->p);
	len = text_utf8_size(r->p, (size_t)(r->end - r->p));
	if (len == 0)
		return fail(r, r->p, "the byte 0x%02X is not UTF-8", (uint8_t)*r->p);
	memmove(*out, r->p, len);
	*out += len;
	r->p += len;
	return true;
}

/* r->p is at the opening quote. */
static bool read_string(struct json_reader *r, const char **text, size_t *len)
{
	char *from = r->p + 1, *out, *next;

	out = r->p = find_special(from, r->end);
	while (*r->p != '"') {
		if (!decode_special(r, &out))
			return false;
		next = find_special(r->p, r->end);
		if (out != r->p)
			memmove(out, r->p, (size_t)(next - r->p));
		out += next - r->p;
		r->p = next;
	}
	r->p++;
	*out = '\0'; /* (2) */
	*text = from;
	*len = (size_t)(out - from);
	return true;
}

/* ---- numbers */

static bool is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static char *skip_digits(char *p)
{
	while (is_digit(*p))
		p++;
	return p;
}

/* The real at p without an exponent, of so few digits that it is a quotient of two exact doubles: one rounding. */
static bool divide_digits(const char *p, double *v)
{
	bool negative = *p == '-';
	uint64_t digits = 0, scale = 0; /* 0: before the point */
	unsigned count = 0;

	for (p += negative; is_digit(*p) || *p == '.'; p++) {
		if (*p == '.') {
			scale = 1;
			continue;
		}
		digits = digits * 10 + (uint64_t)(*p - '0');
		scale *= 10;
		count++;
	}
	if (count > 15 || *p == 'e' || *p == 'E')
		return false;
	*v = (double)digits / (double)scale;
	*v = negative ? -*v : *v;
	return true;
}

static double parse_real(const char *p)
{
	locale_t plain;
	double v;

	if (divide_digits(p, &v))
		return v;
	plain = newlocale(LC_ALL_MASK, "C", (locale_t)0); /* a constant of the C library's: allocates nothing */
	v = strtod_l(p, NULL, plain);
	freelocale(plain);
	return v;
}

/* p is behind the digits before the point. */
static bool read_real(struct json_reader *r, char *p)
{
	char *from = p;

	if (*p == '.') {
		p = skip_digits(from + 1);
		if (p == from + 1)
			return fail(r, r->p, "a number has no digit behind its point");
	}
	if (*p == 'e' || *p == 'E') {
		from = p[1] == '+' || p[1] == '-' ? p + 2 : p + 1;
		p = skip_digits(from);
		if (p == from)
			return fail(r, r->p, "a number has no digit in its exponent");
	}
	r->value.type = JSON_REAL;
	r->value.real = parse_real(r->p);
	if (isinf(r->value.real) && !r->takes_any_number)
		return fail(r, r->p, "real number overflow");
	r->p = p;
	return true;
}

/* The end of the integer at p; p: it is none. *fits: into 64 bits; then *v is it. */
static char *parse_integer(const char *p, int64_t *v, bool *fits)
{
	bool negative = *p == '-';
	const char *first = p + negative, *end = first;
	uint64_t digits = 0;

	for (; is_digit(*end); end++)
		digits = digits * 10 + (uint64_t)(*end - '0'); /* 19 of them fit; with more it does not count */
	if (end == first || (*first == '0' && end > first + 1))
		return (char *)p;
	*fits = end - first <= 19 && digits <= (uint64_t)INT64_MAX + negative;
	*v = (int64_t)(negative ? -digits : digits);
	return (char *)end;
}

bool json_parse_int(const char *text, size_t len, int64_t *out)
{
	bool fits = false;

	return parse_integer(text, out, &fits) == text + len && fits;
}

static bool read_number(struct json_reader *r)
{
	bool fits;
	char *end = parse_integer(r->p, &r->value.integer, &fits);

	if (end == r->p)
		return fail(r, r->p, "a number has no digits, or a needless 0 before them");
	if (*end == '.' || *end == 'e' || *end == 'E' || (!fits && r->takes_any_number))
		return read_real(r, end);
	if (!fits)
		return fail(r, r->p, "too big integer: it does not fit into 64 bits");
	r->value.type = JSON_INTEGER;
	r->p = end;
	return true;
}

/* ---- keys */

static int compare_keys(const void *a, const void *b)
{
	const struct json_key *x = a, *y = b;

	if (x->len != y->len)
		return x->len < y->len ? -1 : 1;
	return memcmp(x->text, y->text, x->len);
}

static bool fail_repeated(struct json_reader *r, const struct json_key *a, const struct json_key *b)
{
	const struct json_key *second = a->text > b->text ? a : b;

	return fail(r, second->text - 1, "duplicate key \"%.60s\"", second->text);
}

static bool check_keys(struct json_reader *r, struct json_key *keys, size_t count)
{
	size_t i, k;

	if (count > KEYS_COMPARED_MAX)
		qsort(keys, count, sizeof(*keys), compare_keys);
	for (i = 1; i < count; i++)
		for (k = count > KEYS_COMPARED_MAX ? i - 1 : 0; k < i; k++)
			if (keys[i].len == keys[k].len && memcmp(keys[i].text, keys[k].text, keys[i].len) == 0)
				return fail_repeated(r, &keys[i], &keys[k]);
	return true;
}

static bool read_key(struct json_reader *r)
{
	if (*r->p != '"')
		return fail_unexpected(r, "a key in quotes");
	if (!ARRAY_RESERVE(r->keys, r->keys_max, r->key_count + 1))
		return fail_nomem(r);
	if (!read_string(r, &r->key, &r->key_len))
		return false;
	if (r->key + r->key_len + 1 != r->p && strlen(r->key) != r->key_len) /* only an escape can make a NUL */
		return fail(r, r->key - 1, "a key has a NUL");
	r->keys[r->key_count++] = (struct json_key){r->key, r->key_len};
	return true;
}

/* ---- structure */

static void skip_space(struct json_reader *r)
{
	while (*r->p == ' ' || *r->p == '\n' || *r->p == '\t' || *r->p == '\r')
		r->p++;
}

static bool open_container(struct json_reader *r, enum json_type type)
{
	if (r->depth == JSON_DEPTH_MAX)
		return fail(r, r->p, "more than %d arrays and objects in each other", JSON_DEPTH_MAX);
	r->levels[r->depth].first_key = (uint32_t)r->key_count;
	r->levels[r->depth].is_object = type == JSON_OBJECT;
	r->depth++;
	r->first = true;
	r->value.type = type;
	r->p++;
	return true;
}

/* Always false, as close_container() is: there is no next value. */
static bool check_end(struct json_reader *r)
{
	skip_space(r);
	return r->p != r->end && fail_unexpected(r, "the end of the text");
}

static bool close_container(struct json_reader *r)
{
	size_t first_key;

	r->depth--;
	first_key = r->levels[r->depth].first_key;
	if (r->key_count > first_key + 1 && !check_keys(r, r->keys + first_key, r->key_count - first_key))
		return false;
	r->key_count = first_key;
	r->first = false;
	r->p++;
	return r->depth == 0 && check_end(r);
}

static bool read_word(struct json_reader *r, const char *word, enum json_type type, bool v)
{
	if (strncmp(r->p, word, strlen(word)) != 0)
		return fail_unexpected(r, "a value");
	r->value.type = type;
	r->value.integer = v;
	r->p += strlen(word);
	return true;
}

static bool read_value(struct json_reader *r)
{
	switch (*r->p) {
	case '{':
		return open_container(r, JSON_OBJECT);
	case '[':
		return open_container(r, JSON_ARRAY);
	case '"':
		r->value.type = JSON_STRING;
		return read_string(r, &r->value.text, &r->value.len);
	case 'n':
		return read_word(r, "null", JSON_NULL, false);
	case 't':
		return read_word(r, "true", JSON_BOOLEAN, true);
	case 'f':
		return read_word(r, "false", JSON_BOOLEAN, false);
	default:
		return *r->p == '-' || is_digit(*r->p) ? read_number(r) : fail_unexpected(r, "a value");
	}
}

/* Up to the next value of the container; false: there is none. */
static bool go_to_value(struct json_reader *r, bool is_object)
{
	if (*r->p == (is_object ? '}' : ']'))
		return close_container(r);
	if (!r->first) {
		if (*r->p != ',')
			return fail_unexpected(r, is_object ? "',' or '}'" : "',' or ']'");
		r->p++;
		skip_space(r);
	}
	r->key = NULL;
	if (!is_object)
		return true;
	if (!read_key(r))
		return false;
	skip_space(r);
	if (*r->p != ':')
		return fail_unexpected(r, "':'");
	r->p++;
	skip_space(r);
	return true;
}

bool json_reader_next(struct json_reader *r)
{
	r->value.type = JSON_NONE;
	if (r->error.err != DB_OK)
		return false;
	skip_space(r);
	if (r->depth == 0 ? !r->first && !check_end(r) : !go_to_value(r, r->levels[r->depth - 1].is_object))
		return false;
	r->first = false;
	r->from = (size_t)(r->p - r->copy);
	if (!read_value(r))
		return false;
	r->to = (size_t)(r->p - r->copy);
	return true;
}

void json_reader_skip(struct json_reader *r)
{
	unsigned depth = r->depth;

	if (r->value.type != JSON_ARRAY && r->value.type != JSON_OBJECT)
		return;
	while (r->depth >= depth && r->error.err == DB_OK)
		json_reader_next(r);
}

size_t json_reader_offset(const struct json_reader *r)
{
	return (size_t)(r->p - r->copy);
}

void json_reader_init(struct json_reader *r, const void *text, size_t len)
{
	r->key = NULL;
	r->error = (struct json_error){0};
	r->takes_any_number = r->replaces_surrogates = false;
	r->text = text;
	r->keys = NULL;
	r->key_count = r->keys_max = 0;
	r->first = true;
	r->depth = 0;
	r->copy = len < UINT32_MAX ? malloc(len + 1) : NULL;
	if (r->copy == NULL) {
		fail_nomem(r);
		return;
	}
	if (len > 0)
		memcpy(r->copy, text, len);
	r->copy[len] = '\0'; /* (1) */
	r->p = r->copy;
	r->end = r->copy + len;
}

void json_reader_fini(struct json_reader *r)
{
	free(r->copy);
	free(r->keys);
}

void *json_reader_take(struct json_reader *r)
{
	void *copy = r->copy;

	r->copy = NULL;
	return copy;
}

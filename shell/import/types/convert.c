/* convert.c - see convert.h. */
#include "shell/import/types/convert.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>

#include "common/api/answer.h"
#include "common/base/hex.h"
#include "common/json/base64.h"
#include "common/sql/affinity.h"
#include "common/sql/lexer.h"
#include "engine/query/functions/vector.h"
#include "shell/import/read/numeral.h"

#define NOT_A_DATE  "is not a date of the column's form"
#define SHORT_YEARS " (a year needs four digits); mend it, or for two digits add the earliest year, as in dmy:1969"
#define OR_AS_IT_IS "; correct it, or store it as it is with --type COLUMN=ANY"
#define ALTERED     "would be altered by the column's type; use a TEXT column, or accept that with --type COLUMN=NUMERIC"

enum column_kind column_kind_of(const char *type)
{
	static const enum column_kind kinds[] = {
	    [SQL_AFFINITY_TEXT] = KIND_TEXT, [SQL_AFFINITY_BLOB] = KIND_ANY, [SQL_AFFINITY_REAL] = KIND_REAL};
	enum sql_affinity affinity = sql_column_affinity(type, true);

	if (affinity == SQL_AFFINITY_INTEGER)
		return strcasestr(type, "POINT") != NULL || strcasestr(type, "INTERVAL") != NULL ? KIND_MIXED
												 : KIND_INTEGER;
	if (affinity != SQL_AFFINITY_NUMERIC)
		return kinds[affinity];
	return strncasecmp(type, "NUM", 3) == 0 || strcasestr(type, "DEC") != NULL ||
		       strcasestr(type, "BOOL") != NULL || strcasestr(type, "MONEY") != NULL ||
		       strcasestr(type, "CURRENCY") != NULL
		   ? KIND_NUMERIC
		   : KIND_MIXED;
}

static const char *put_null(struct buf *out, const struct conversion *how)
{
	buf_puts(out, "null");
	return how->not_null ? "is NULL, which the column forbids (NOT NULL); fill it in" : NULL;
}

static const char *put_text(struct buf *out, const struct cell *cell)
{
	json_put_string(out, cell->text, cell->len);
	return NULL;
}

static const char *put_numeral(struct buf *out, const struct numeral *n)
{
	if (n->is_infinite) {
		json_put_real(out, n->json[0] == '-' ? -INFINITY : INFINITY);
		return NULL;
	}
	buf_put(out, n->json, n->len);
	if (n->is_huge && !n->is_real)
		buf_puts(out, ".0");
	return NULL;
}

static const char *put_word(struct buf *out, const struct cell *cell, const struct conversion *how)
{
	enum numeral_word word = numeral_word(cell->text, cell->len);
	const struct sql_token token = {SQL_TOKEN_WORD, cell->text, .end = cell->text + cell->len};

	if (how->is_boolean && sql_token_is_any(&token, "t y yes on f n no off"))
		word = sql_token_is_any(&token, "t y yes on") ? WORD_TRUE : WORD_FALSE;
	if (word == WORD_MISSING)
		return put_null(out, how);
	if (word == WORD_TRUE || word == WORD_FALSE)
		buf_put_u8(out, word == WORD_TRUE ? '1' : '0');
	else if (word != WORD_OTHER && how->kind != KIND_INTEGER)
		json_put_real(out, word == WORD_INFINITY ? INFINITY : -INFINITY);
	else
		return "is not a number; correct it, use --skip-row, or store it as it is with --type COLUMN=ANY";
	return NULL;
}

/* Whether a numeral with an exponent is an integer that a double holds exactly, as 1.2E+03 is. */
static bool is_exact_integer(const struct numeral *n)
{
	return strchr(n->json, 'e') != NULL && fabs(n->value) < 0x1p53 && n->value == (double)(int64_t)n->value;
}

static const char *put_number(struct buf *out, const struct cell *cell, const struct conversion *how)
{
	bool is_json = cell->kind == CELL_LITERAL;
	struct quantity q;
	struct numeral n;

	if (!numeral_parse(&n, cell->text, cell->len, is_json ? '.' : how->mark) &&
	    !(numeral_split_unit(&q, cell->text, cell->len) && (how->cuts_unit || q.unit[0] == '\0') &&
	      numeral_parse(&n, q.number, strlen(q.number), how->mark)))
		return put_word(out, cell, how);
	if (!how->is_forced && (numeral_is_code(&n, is_json || how->kind != KIND_INTEGER) ||
				(how->kind == KIND_REAL && n.is_rounded && !n.is_real)))
		return ALTERED;
	if (how->kind != KIND_REAL && how->kind != KIND_ANY && n.is_whole && !n.is_huge) {
		buf_put(out, n.json, n.integer_len);
		return NULL;
	}
	if (how->kind == KIND_INTEGER && !is_exact_integer(&n))
		return "is not an integer of 64 bits; mend it, or store it as it is with --type COLUMN=NUMERIC";
	return put_numeral(out, &n);
}

/* Whether the text is a prefix of two characters, pairs of hexadecimal digits, and the prefix's closing quote. */
static bool is_hex(const char *p, size_t len, const char *prefix)
{
	size_t at = 2;

	if (len < 2 || p[1] != prefix[1] || tolower((uint8_t)p[0]) != prefix[0])
		return false;
	while (at + 1 < len && hex_byte(p + at) >= 0)
		at += 2;
	return prefix[1] == '\'' ? at + 1 == len && p[at] == '\'' : at == len;
}

bool cell_is_blob(const struct cell *cell, bool all_quoted)
{
	return cell->kind == CELL_BLOB || ((cell->kind != CELL_QUOTED || all_quoted) &&
					   (is_hex(cell->text, cell->len, "\\x") ||
					    (cell->kind != CELL_STRING && is_hex(cell->text, cell->len, "x'"))));
}

/* Appends the bytes of a cell that is in base64, or for which cell_is_blob() holds. */
static void decode_blob(struct buf *bytes, const struct cell *cell)
{
	const size_t head = cell->kind == CELL_BLOB ? strlen("{\"$blob\":\"") : 0, tail = head > 0 ? strlen("\"}") : 0;
	const bool is_base64 = cell->kind == CELL_BLOB || !cell_is_blob(cell, true);

	if (is_base64 && buf_reserve(bytes, cell->len))
		base64_decode(bytes->data, &bytes->len, cell->text + head, cell->len - head - tail);
	for (size_t at = 2; !is_base64 && at + 1 < cell->len; at += 2)
		buf_put_u8(bytes, (uint8_t)hex_byte(cell->text + at));
}

/* Frees the bytes. */
static void put_bytes(struct buf *out, struct buf *bytes)
{
	json_put_blob(out, bytes->len > 0 ? bytes->data : (const void *)"", bytes->len);
	out->failed |= bytes->failed;
	buf_fini(bytes);
}

static const char *put_blob(struct buf *out, const struct cell *cell)
{
	struct buf bytes = {0};

	decode_blob(&bytes, cell);
	put_bytes(out, &bytes);
	return NULL;
}

/* Takes [1, 2.5], PostgreSQL's {1,2.5}, or a blob. */
static const char *put_vector(struct buf *out, const struct cell *cell, int shape)
{
	struct vector v = {.has_doubles = shape < 0};
	struct buf bytes = {0};
	bool is_valid;

	if (cell_is_blob(cell, true)) {
		decode_blob(&bytes, cell);
		is_valid = vector_read_blob(&v, bytes.data, bytes.len) == NULL && v.has_doubles == (shape < 0);
	} else {
		size_t braces = cell->len > 2 && cell->text[0] == '{' && cell->text[cell->len - 1] == '}';
		char *text =
		    sqlite3_mprintf(braces ? "[%.*s]" : "%.*s", (int)(cell->len - 2 * braces), cell->text + braces);

		is_valid = text != NULL && vector_read_text(&v, text, strlen(text)) == NULL;
		for (size_t i = 0; is_valid && i < v.length; i++)
			is_valid = isfinite(vector_element(&v, i));
		if (is_valid)
			buf_put(&bytes, v.elements, v.length * (v.has_doubles ? sizeof(double) : sizeof(float)));
		if (v.has_doubles)
			buf_put_u8(&bytes, VECTOR_DOUBLES);
		sqlite3_free(v.owned);
		sqlite3_free(text);
	}
	put_bytes(out, &bytes);
	if (!is_valid)
		return "is not a vector such as [1, 2.5] whose elements fit the column's type" OR_AS_IT_IS;
	if (v.length < (size_t)abs(shape))
		return "has fewer dimensions than the column" OR_AS_IT_IS;
	return v.length > (size_t)abs(shape) ? "has more dimensions than the column" OR_AS_IT_IS : NULL;
}

/* Whether SQLite's numeric affinity would take the text for a number. */
static bool has_affinity(const char *text, size_t len)
{
	struct numeral n;

	for (; len > 0 && isspace((uint8_t)*text); len--)
		text++;
	while (len > 0 && isspace((uint8_t)text[len - 1]))
		len--;
	return numeral_parse(&n, text, len, '.') && n.group == 0 && !n.odd_minus;
}

/* For columns that take every type: each value keeps its own. */
static const char *put_as_it_is(struct buf *out, const struct cell *cell, const struct conversion *how)
{
	bool is_text = cell->kind == CELL_STRING || (cell->kind == CELL_QUOTED && !how->all_quoted);
	bool is_json = cell->kind == CELL_LITERAL;
	struct numeral n;

	if (numeral_parse(&n, cell->text, cell->len, how->is_mark_named && !is_json ? how->mark : '.')) {
		if (n.group == 0 && !n.odd_minus && !n.has_plus && !numeral_is_code(&n, is_json) &&
		    (!is_text || how->kind == KIND_MIXED))
			return put_numeral(out, &n);
	} else if (is_json || (!is_text && numeral_is_inf(cell->text, cell->len))) {
		return put_word(out, cell, how);
	}
	if (how->kind == KIND_MIXED && !how->is_forced && has_affinity(cell->text, cell->len))
		return ALTERED;
	return !is_text && is_hex(cell->text, cell->len, "x'") ? put_blob(out, cell) : put_text(out, cell);
}

static const char *refuse_date(const struct cell *cell, enum date_form form)
{
	char iso[DATE_SIZE];

	if (date_convert(iso, cell->text, cell->len, (struct date_format){form, 1969}))
		return NOT_A_DATE SHORT_YEARS;
	if (date_convert(iso, cell->text, cell->len, (struct date_format){DATE_TIME, 0}))
		return NOT_A_DATE "; for times of day, use --date COLUMN=time";
	return form == DATE_TIME ? "is not a time such as 17:05:00 or 5:05 PM; mend it" : NOT_A_DATE "; mend it";
}

/* Also for 3:45, which may be minutes and seconds, so it gets no seconds appended. */
static const char *put_padded_time(struct buf *out, const struct cell *cell)
{
	char padded[DATE_SIZE];
	const int len = snprintf(padded, sizeof(padded), "0%.*s", (int)cell->len, cell->text);

	return put_text(out, len < DATE_SIZE ? &(struct cell){.text = padded, .len = len} : cell);
}

static bool is_null(const struct cell *cell, const struct conversion *how, bool is_number)
{
	if (cell->kind == CELL_NULL || (cell->kind == CELL_QUOTED && cell->len == 0 && (is_number || how->all_quoted)))
		return true;
	if (how->nulls_missing || how->date.form != DATE_NONE || how->vector_shape != 0)
		return numeral_word(cell->text, cell->len) == WORD_MISSING;
	return how->nulls_backslash && cell_is_backslash_null(cell);
}

const char *convert_cell(struct buf *out, const struct cell *cell, const struct conversion *how)
{
	bool is_number = column_kind_is_number(how->kind) || how->has_numbers;
	char iso[DATE_SIZE];

	if (is_null(cell, how, is_number))
		return put_null(out, how);
	if (how->vector_shape != 0)
		return put_vector(out, cell, how->vector_shape);
	if (cell->kind == CELL_BLOB) {
		buf_put(out, cell->text, cell->len);
		return NULL;
	}
	if (how->date.form != DATE_NONE && !date_convert(iso, cell->text, cell->len, how->date))
		return refuse_date(cell, how->date.form);
	if (how->date.form != DATE_NONE)
		return put_text(out, &(struct cell){.text = iso, .len = strlen(iso)});
	if (how->pads_hour && cell->len > 1 && cell->text[1] == ':')
		return put_padded_time(out, cell);
	if (how->is_base64 || (how->is_binary && cell_is_blob(cell, how->all_quoted)))
		return put_blob(out, cell);
	if (is_number)
		return put_number(out, cell, how);
	if (how->kind != KIND_TEXT)
		return put_as_it_is(out, cell, how);
	if (cell->kind == CELL_LITERAL && numeral_word(cell->text, cell->len) == WORD_MISSING)
		return put_null(out, how);
	return how->exact && cell->kind == CELL_BARE && is_hex(cell->text, cell->len, "x'") ? put_blob(out, cell)
											    : put_text(out, cell);
}

/* literal.c - see literal.h. */
#include "common/sql/literal.h"

#include <math.h>
#include <stdio.h>

#include "common/base/hex.h"
#include "common/base/text.h"
#include "common/json/number.h"
#include "common/sql/outline.h"
#include "common/sql/splitter.h"

#define SHIFT_MAX 62 /* the greatest power of two that is an integer to SQLite */

void sql_put_quoted(struct buf *out, const char *text, size_t len, char quote)
{
	buf_put_u8(out, (uint8_t)quote);
	for (const char *found; len > 0 && (found = memchr(text, quote, len)) != NULL; text = found + 1) {
		buf_put(out, text, (size_t)(found + 1 - text));
		buf_put_u8(out, (uint8_t)quote);
		len -= (size_t)(found + 1 - text);
	}
	buf_put(out, text, len);
	buf_put_u8(out, (uint8_t)quote);
}

void sql_put_identifier(struct buf *out, const char *name, size_t len)
{
	sql_put_quoted(out, name, len, '"');
}

void sql_put_name(struct buf *out, const char *before, const char *name)
{
	buf_puts(out, before);
	sql_put_identifier(out, name, strlen(name));
}

void sql_put_span(struct buf *out, const char *before, struct sql_lexer span)
{
	if (span.p != span.end)
		buf_printf(out, "%s %.*s ", before, (int)(span.end - span.p), span.p);
}

void sql_put_changed_rows(struct buf *out, const struct sql_outline *write, const char *schema)
{
	const bool nests = sql_joins_without_target(write->from);

	buf_printf(out, " FROM %s%s", schema != NULL ? schema : "", schema != NULL ? "." : "");
	sql_put_span(out, "", (struct sql_lexer){write->name.start, write->name.end});
	sql_put_span(out, "AS", (struct sql_lexer){write->alias.start, write->alias.end});
	sql_put_span(out, nests ? ", (" : ",", write->from);
	buf_puts(out, nests ? ")" : "");
	sql_put_span(out, "WHERE", write->where);
	sql_put_span(out, "", write->limit);
}

void sql_put_blob(struct buf *out, const void *bytes, size_t len, char prefix)
{
	buf_put(out, (char[]){prefix, '\''}, 2);
	hex_put(out, bytes, len);
	buf_put_u8(out, '\'');
}

/* A script is UTF-8 without NULs, and sqlite3 drops a CR at the end of a line. */
static bool fits_script(const char *text, size_t len)
{
	for (size_t i = 0, size; i < len; i += size) {
		size = (uint8_t)text[i] < 0x80 ? 1 : text_utf8_size(text + i, len - i);
		if (size == 0 || text[i] == '\0' || (text[i] == '\r' && i + 1 < len && text[i + 1] == '\n'))
			return false;
	}
	return true;
}

void sql_put_text(struct buf *out, const char *text, size_t len, char prefix)
{
	if (fits_script(text, len)) {
		sql_put_quoted(out, text, len, '\'');
		return;
	}
	buf_puts(out, "CAST(");
	sql_put_blob(out, text, len, prefix);
	buf_puts(out, " AS TEXT)");
}

static bool reads_back(sqlite3_stmt *read_real, const char *text, size_t len, double real)
{
	bool same = sqlite3_bind_text(read_real, 1, text, (int)len, SQLITE_STATIC) == SQLITE_OK &&
		    sqlite3_step(read_real) == SQLITE_ROW && sqlite3_column_double(read_real, 0) == real;

	sqlite3_reset(read_real);
	return same;
}

/* An integer times powers of two, which needs no rounding. */
static void put_product(struct buf *out, double real)
{
	int exponent, shift;

	buf_printf(out, "CAST(%lld AS REAL)", (long long)ldexp(frexp(real, &exponent), 53));
	for (exponent -= 53; exponent != 0; exponent += exponent < 0 ? shift : -shift) {
		shift = exponent < 0 ? -exponent : exponent;
		shift = shift < SHIFT_MAX ? shift : SHIFT_MAX;
		buf_printf(out, "%c%lld", exponent < 0 ? '/' : '*', 1LL << shift);
	}
}

void sql_put_real(struct buf *out, double real, sqlite3_stmt *read_real)
{
	char text[NUMBER_TEXT_MAX];
	size_t len = isfinite(real) ? number_put_real(text, real) : 0;

	if (len == 0)
		buf_puts(out, real < 0 ? "-9e999" : "9e999");
	else if (read_real == NULL || reads_back(read_real, text, len, real) ||
		 reads_back(read_real, text, len = (size_t)snprintf(text, sizeof(text), "%.17e", real), real))
		buf_put(out, text, len);
	else
		put_product(out, real);
}

void sql_put_exact_real(struct buf *out, double real)
{
	if (isfinite(real))
		put_product(out, real);
	else
		sql_put_real(out, real, NULL);
}

void sql_put_statement(struct buf *out, const char *sql)
{
	struct splitter splitter = {0};
	const char *p = sql, *end = sql + strlen(sql);

	for (size_t len; (len = splitter_scan(&splitter, p, (size_t)(end - p))) > 0;)
		p += len;
	buf_printf(out, "%s%s;\n", sql, splitter.closer != NULL ? splitter.closer : "");
}

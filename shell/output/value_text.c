/* value_text.c - see value_text.h. */
#include "shell/output/value_text.h"

#include <math.h>

#include "common/json/number.h"

void value_put_plain(struct buf *out, const struct query_value *v, const char *null_text)
{
	char number[NUMBER_TEXT_MAX];

	switch (v->type) {
	case QUERY_NULL:
		buf_puts(out, null_text);
		break;
	case QUERY_INTEGER:
		buf_put(out, number, number_put_int(number, v->integer));
		break;
	case QUERY_REAL:
		if (isfinite(v->real))
			buf_put(out, number, number_put_real(number, v->real));
		else
			buf_puts(out, v->real < 0 ? "-Inf" : "Inf");
		break;
	case QUERY_TEXT:
		buf_put(out, v->data.bytes, v->data.len);
		break;
	case QUERY_BLOB:
		sql_put_blob(out, v->data.bytes, v->data.len, 'x');
		break;
	}
}

static bool needs_quotes(const char *text, size_t len, char separator, const char *null_text)
{
	if (len == 0 || text[0] == ' ' || text[len - 1] == ' ')
		return true;
	for (size_t i = 0; i < len; i++)
		if (text[i] == separator || text[i] == '"' || (uint8_t)text[i] < ' ')
			return true;
	return len == strlen(null_text) && memcmp(text, null_text, len) == 0;
}

void value_put_field(struct buf *out, const struct query_value *v, char separator, const char *null_text)
{
	if (v->type == QUERY_TEXT && needs_quotes(v->data.bytes, v->data.len, separator, null_text))
		sql_put_quoted(out, v->data.bytes, v->data.len, '"');
	else
		value_put_plain(out, v, null_text);
}

struct query_value value_of_string(const char *text)
{
	if (text == NULL)
		return (struct query_value){.type = QUERY_NULL};
	return (struct query_value){.type = QUERY_TEXT, .data = {text, strlen(text)}};
}

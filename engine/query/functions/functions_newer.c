/* functions_newer.c - small functions of newer SQLites, for one that lacks them: see functions.h. */
#include <string.h>

#include "common/base/buf.h"
#include "common/base/hex.h"
#include "common/base/text.h"
#include "engine/query/functions/functions.h"

void functions_result_str(sqlite3_context *context, sqlite3_str *text)
{
	int rc = sqlite3_str_errcode(text), len = sqlite3_str_length(text);
	char *bytes = sqlite3_str_finish(text);

	if (rc == SQLITE_TOOBIG)
		sqlite3_result_error_toobig(context);
	else if (rc != SQLITE_OK)
		sqlite3_result_error_nomem(context);
	else
		sqlite3_result_text(context, len > 0 ? bytes : "", len, SQLITE_TRANSIENT);
	sqlite3_free(bytes);
}

static void append(sqlite3_str *out, sqlite3_value *value)
{
	const char *text = (const char *)sqlite3_value_text(value);

	if (text != NULL)
		sqlite3_str_append(out, text, sqlite3_value_bytes(value));
}

/* separator NULL: none. */
static void join(sqlite3_context *context, sqlite3_value *separator, int count, sqlite3_value **values)
{
	sqlite3_str *out = sqlite3_str_new(sqlite3_context_db_handle(context));
	bool is_first = true;

	for (int i = 0; i < count; i++) {
		if (sqlite3_value_type(values[i]) == SQLITE_NULL)
			continue;
		if (!is_first && separator != NULL)
			append(out, separator);
		append(out, values[i]);
		is_first = false;
	}
	functions_result_str(context, out);
}

static void concat(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	if (argc < 1)
		sqlite3_result_error(context, "wrong number of arguments to function concat()", -1);
	else
		join(context, NULL, argc, argv);
}

static void concat_ws(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	if (argc < 2)
		sqlite3_result_error(context, "wrong number of arguments to function concat_ws()", -1);
	else if (sqlite3_value_type(argv[0]) != SQLITE_NULL)
		join(context, argv[0], argc - 1, argv + 1);
}

static void octet_length(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc;
	if (sqlite3_value_type(argv[0]) != SQLITE_NULL)
		sqlite3_result_int(context, sqlite3_value_bytes(argv[0]));
}

/* if(condition, value, …[, else]). Unlike SQLite's own it evaluates all its arguments. */
static void choose(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	int i = 0;

	while (i + 1 < argc && sqlite3_value_double(argv[i]) == 0)
		i += 2;
	if (argc < 2)
		sqlite3_result_error(context, "wrong number of arguments to function if()", -1);
	else if (i < argc)
		sqlite3_result_value(context, argv[i + 1 < argc ? i + 1 : i]);
}

/* Moves over an escape after its backslash, and returns its character. -1: it is malformed. */
static int64_t take_escape(const char **p)
{
	int digits = **p == 'U' ? 8 : **p == '+' ? 6 : 4;
	int64_t c = 0;

	if (**p == '\\')
		return *(*p)++;
	*p += **p == 'U' || **p == '+' || **p == 'u';
	for (; digits > 0 && hex_digit(**p) >= 0; digits--)
		c = c * 16 + hex_digit(*(*p)++);
	return digits == 0 ? c : -1;
}

/* Dumps of sqlite3 have control characters as unistr('a\u000ab'). \XXXX, \uXXXX, \+XXXXXX and \UXXXXXXXX are the
 * character of that hexadecimal number, and \\ is a backslash. The result is never longer than the argument. */
static void unistr(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const char *in = (const char *)sqlite3_value_text(argv[0]);
	char *result = in != NULL ? sqlite3_malloc64(strlen(in) + 1) : NULL, *out = result;
	int64_t c = 0;

	(void)argc;
	while (result != NULL && *in != '\0' && c >= 0)
		if (*in++ != '\\')
			*out++ = in[-1];
		else if ((c = take_escape(&in)) >= 0)
			out = text_put_utf8(out, (uint32_t)c);
	if (c < 0) {
		sqlite3_free(result);
		sqlite3_result_error(context, "invalid Unicode escape", -1);
	} else if (result != NULL) {
		sqlite3_result_text64(context, result, (sqlite3_uint64)(out - result), sqlite3_free, SQLITE_UTF8);
	} else if (in != NULL) {
		sqlite3_result_error_nomem(context);
	}
}

const struct sql_function functions_newer[] = {
    {"octet_length", 1, octet_length, .native_since = 3043000},
    {"concat", -1, concat, .native_since = 3044000},
    {"concat_ws", -1, concat_ws, .native_since = 3044000},
    {"if", -1, choose, .native_since = 3048000},
    {"iif", 2, choose, .native_since = 3048000}, /* with three arguments it stays SQLite's own */
    /* Not for the schema: the file could not be read by the SQLite that is installed. */
    {"unistr", 1, unistr, 3050000, .toggled_flags = SQLITE_INNOCUOUS | SQLITE_DIRECTONLY},
    {0}};

/* ---- string_agg(): its state is a struct buf with a struct piece, the separator and the value of each row */

struct piece {
	int separator_len, value_len;
};

static size_t piece_at(const struct buf *rows, size_t at, struct piece *p)
{
	memcpy(p, rows->data + at, sizeof(*p));
	return sizeof(*p) + (size_t)p->separator_len + (size_t)p->value_len;
}

static void string_agg_add(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const unsigned char *value = sqlite3_value_text(argv[0]), *separator = sqlite3_value_text(argv[1]);
	const struct piece p = {sqlite3_value_bytes(argv[1]), sqlite3_value_bytes(argv[0])};
	size_t bytes_max = (size_t)sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1);
	struct buf *rows = value != NULL ? sqlite3_aggregate_context(context, sizeof(*rows)) : NULL;

	(void)argc;
	if (rows != NULL) {
		buf_put(rows, &p, sizeof(p));
		buf_put(rows, separator, (size_t)p.separator_len);
		buf_put(rows, value, (size_t)p.value_len);
	}
	if (value != NULL && (rows == NULL || rows->failed))
		sqlite3_result_error_nomem(context);
	else if (rows != NULL && rows->len > 4 * bytes_max) /* the result's own length is checked at the end */
		sqlite3_result_error_toobig(context);
}

static void string_agg_remove(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	struct buf *rows = sqlite3_aggregate_context(context, 0);
	struct piece p;
	size_t len;

	(void)argc;
	if (sqlite3_value_type(argv[0]) == SQLITE_NULL)
		return;
	len = piece_at(rows, 0, &p);
	rows->len -= len;
	memmove(rows->data, rows->data + len, rows->len);
}

static void string_agg_value(sqlite3_context *context)
{
	const struct buf *rows = sqlite3_aggregate_context(context, 0);
	sqlite3_str *out;
	struct piece p;

	if (rows == NULL || rows->failed || rows->len == 0)
		return;
	out = sqlite3_str_new(sqlite3_context_db_handle(context));
	for (size_t at = 0, len; at < rows->len; at += len) {
		int shown;

		len = piece_at(rows, at, &p);
		shown = p.value_len + (at > 0 ? p.separator_len : 0);
		sqlite3_str_append(out, (const char *)rows->data + at + len - shown, shown);
	}
	functions_result_str(context, out);
}

static void string_agg_end(sqlite3_context *context)
{
	struct buf *rows = sqlite3_aggregate_context(context, 0);

	string_agg_value(context);
	if (rows != NULL)
		buf_fini(rows);
}

int functions_install_string_agg(sqlite3 *db)
{
	if (sqlite3_libversion_number() >= 3044000)
		return SQLITE_OK;
	return sqlite3_create_window_function(db, "string_agg", 2, FUNCTIONS_FLAGS, NULL, string_agg_add,
					      string_agg_end, string_agg_value, string_agg_remove, NULL);
}

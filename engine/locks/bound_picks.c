/* bound_picks.c - see bound_picks.h. */
#include "engine/locks/bound_picks.h"

#include <assert.h>

#include "common/base/hex.h"
#include "common/base/integer.h"
#include "engine/probe/parameters.h"

/* Each number of keys has its own text in the statement caches, and SQLite needs quadratic time for numbers. */
#define KEY_VALUES_MAX    32
#define CLIENT_VALUES_MAX 200
#define PICKS_BYTES_MAX   4096

static size_t param_count(const struct bound_picks *b)
{
	return b->params.len / sizeof(struct query_param);
}

static void add_param(struct bound_picks *b, struct query_value value)
{
	buf_put(&b->params, &(struct query_param){.value = value}, sizeof(struct query_param));
}

/* ---- the client's parameters */

/* False: binding would fail, and the statement must report that. */
static bool add_client_values(struct bound_picks *b, const struct statement *prepared, const struct binder *binder)
{
	const int count = sqlite3_bind_parameter_count(prepared->stmt);
	const bool are_named = binder->count > 0 && binder->params[0].name != NULL;

	if (count > CLIENT_VALUES_MAX || (!are_named && binder->count != (size_t)count))
		return false;
	for (int i = 1; i <= count; i++) {
		const struct query_value *v = binder_peek(binder, prepared, i);

		if (v == NULL || (are_named && *sqlite3_bind_parameter_name(prepared->stmt, i) == '?'))
			return false;
		add_param(b, *v);
	}
	return true;
}

/* ---- the keys */

/* `bytes` has room for the token, so earlier values do not move. False: the token is not the literal of a key. */
static bool read_key(struct query_value *v, const struct sql_token *t, struct buf *bytes)
{
	char *const room = (char *)bytes->data + bytes->len;
	uint64_t number;

	assert(bytes->cap - bytes->len > (size_t)(t->end - t->start));
	if (t->kind == SQL_TOKEN_NUMBER && integer_take(t->start, 0, INT64_MAX, &number) == t->end) {
		*v = (struct query_value){.type = QUERY_INTEGER, .integer = (int64_t)number};
		return true;
	}
	if (t->kind == SQL_TOKEN_QUOTED && *t->start == '\'') {
		*v = (struct query_value){.type = QUERY_TEXT, .data = {room, sql_unquote(room, t->start, t->end)}};
	} else if (t->kind == SQL_TOKEN_BLOB) {
		*v = (struct query_value){.type = QUERY_BLOB, .data.bytes = room};
		for (const char *digits = t->start + strlen("x'"); digits + 2 < t->end; digits += 2)
			room[v->data.len++] = (char)hex_byte(digits);
	} else {
		return false;
	}
	bytes->len += v->data.len;
	return true;
}

/* The condition begins with the key's columns in parentheses, and ends with another parenthesis. */
static bool add_keys(struct bound_picks *b, const struct buf *picks)
{
	struct sql_lexer l = {(const char *)picks->data, (const char *)picks->data + picks->len};
	const size_t count_max = param_count(b) + KEY_VALUES_MAX;
	const char *copied = l.p;
	struct query_value key;

	if (picks->len > PICKS_BYTES_MAX || l.end[-1] != ')' || !sql_take_parentheses(&l) ||
	    !buf_reserve(&b->bytes, picks->len))
		return false;
	for (struct sql_token t; param_count(b) <= count_max && sql_token_next(&l, &t);) {
		/* In a UTF-16 database, CAST reads a blob in another encoding if it is a parameter. */
		if ((sql_token_is_word(&t, "CAST") && sql_take_parentheses(&l)) || !read_key(&key, &t, &b->bytes))
			continue;
		add_param(b, key);
		buf_put(&b->picks, copied, (size_t)(t.start - copied));
		parameters_put(&b->picks, (int)param_count(b));
		copied = t.end;
	}
	buf_put(&b->picks, copied, (size_t)(l.end - copied));
	return param_count(b) <= count_max;
}

bool bound_picks_make(struct bound_picks *out, const struct query_statement *text, const struct statement *prepared,
		      const struct binder *binder, const struct buf *picks)
{
	assert(out->params.len == 0 && binder->taken == 0 && picks->len > 0);
	if (!add_client_values(out, prepared, binder) || !add_keys(out, picks))
		return false;
	parameters_number(&out->sql, prepared->stmt, text->sql, text->sql_len);
	out->statement = (struct query_statement){(const char *)out->sql.data, out->sql.len - 1,
						  (const void *)out->params.data, param_count(out)};
	return !out->sql.failed && !out->params.failed && !out->picks.failed;
}

void bound_picks_fini(struct bound_picks *b)
{
	buf_fini(&b->picks);
	buf_fini(&b->sql);
	buf_fini(&b->params);
	buf_fini(&b->bytes);
}

/* parameters.c - see parameters.h. */
#include "engine/probe/parameters.h"

#include <stdlib.h>

#include "common/api/answer.h"
#include "common/sql/literal.h"
#include "common/sql/result_names.h"

int parameters_index(const struct sql_token *t, sqlite3_stmt *stmt, int *highest)
{
	int index = t->end - t->start == 1 ? *highest + 1 : 0;
	char *name;

	if (*t->start == '?') {
		for (const char *p = t->start + 1; p < t->end && index < 1000000; p++)
			index = index * 10 + (*p - '0');
	} else if (stmt != NULL && (name = strndup(t->start, (size_t)(t->end - t->start))) != NULL) {
		index = sqlite3_bind_parameter_index(stmt, name);
		free(name);
	}
	*highest = index > *highest ? index : *highest;
	return index > 0 ? index : -1;
}

const struct query_value *parameters_value(const struct sql_token *t, const struct query_param *params)
{
	return &params[parameters_index(t, NULL, &(int){0}) - 1].value;
}

void parameters_put(struct buf *out, int index)
{
	buf_put_u8(out, '?');
	json_put_int(out, index);
}

bool parameters_copy_to_next(struct buf *out, struct sql_lexer *text, struct sql_token *t)
{
	const char *start = text->p;
	const bool found = sql_next_parameter(text, t);

	buf_put(out, start, (size_t)((found ? t->start : text->end) - start));
	return found;
}

void parameters_number(struct buf *out, sqlite3_stmt *stmt, const char *sql, size_t len)
{
	struct buf named = {0};
	struct sql_lexer l;
	int highest = 0;

	sql_put_with_parameter_names(&named, (struct sql_lexer){sql, sql + len});
	l = sql_span(&named);
	for (struct sql_token t; parameters_copy_to_next(out, &l, &t);) {
		const int index = parameters_index(&t, stmt, &highest);

		parameters_put(out, index);
		out->failed = out->failed || index < 0;
	}
	buf_put_u8(out, '\0');
	out->failed |= named.failed;
	buf_fini(&named);
}

size_t parameters_finish(struct buf *sql)
{
	int highest = 0;
	struct sql_lexer l;
	struct sql_token t;
	bool keeps_numbers;

	if (buf_text(sql) == NULL)
		return 0;
	l = (struct sql_lexer){(char *)sql->data, (char *)sql->data + sql->len};
	/* The ORDER BY of a compound must spell an expression as its result column does. */
	keeps_numbers = sql_has_word(l.p, l.end, "ORDER") &&
			(sql_has_word(l.p, l.end, "UNION") || sql_has_word(l.p, l.end, "EXCEPT") ||
			 sql_has_word(l.p, l.end, "INTERSECT"));
	for (int next = 1; sql_token_next(&l, &t); next = highest + 1)
		if (t.kind == SQL_TOKEN_VARIABLE && parameters_index(&t, NULL, &highest) == next && !keeps_numbers)
			memset(sql->data + (t.start + 1 - (char *)sql->data), ' ', (size_t)(t.end - t.start - 1));
	return (size_t)highest;
}

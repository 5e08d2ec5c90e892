/* parameters.c - see parameters.h. */
#include "federation/partition/parameters.h"

#include <stdlib.h>

#include "common/sql/lexer.h"

static int index_of(sqlite3_stmt *stmt, const struct sql_token *t, int highest)
{
	char *name;
	int index;

	if (*t->start == '?')
		return t->end - t->start > 1 ? (int)strtol(t->start + 1, NULL, 10) : highest + 1;
	name = sql_token_name(t);
	index = name != NULL ? sqlite3_bind_parameter_index(stmt, name) : 0;
	sqlite3_free(name);
	return index;
}

void parameters_number(struct buf *out, sqlite3_stmt *stmt, const char *sql, size_t len)
{
	struct sql_lexer l = {sql, sql + len};
	struct sql_token t;
	int highest = 0, index;

	while (sql_token_next(&l, &t)) {
		if (t.kind != SQL_TOKEN_VARIABLE)
			continue;
		index = index_of(stmt, &t, highest);
		highest = index > highest ? index : highest;
		buf_put(out, sql, (size_t)(t.start - sql));
		buf_printf(out, "?%d", index);
		out->failed = out->failed || index == 0;
		sql = t.end;
	}
	buf_put(out, sql, (size_t)(l.end - sql));
}

size_t parameters_finish(struct buf *sql)
{
	size_t highest = 0, index;
	struct sql_lexer l;
	struct sql_token t;

	buf_put_u8(sql, '\0');
	if (sql->failed)
		return 0;
	l = (struct sql_lexer){(char *)sql->data, (char *)sql->data + --sql->len};
	while (sql_token_next(&l, &t)) {
		if (t.kind != SQL_TOKEN_VARIABLE)
			continue;
		index = strtoul(t.start + 1, NULL, 10);
		if (index == highest + 1)
			memset(sql->data + (t.start + 1 - (char *)sql->data), ' ', (size_t)(t.end - t.start - 1));
		highest = index > highest ? index : highest;
	}
	return highest;
}

/* fill_select.c - see fill_select.h. */
#include "federation/fill_select.h"

#include <stdlib.h>
#include <string.h>

#include "common/rows/grizzly_rows.h"
#include "common/sql/outline.h"
#include "common/query/typed_rows.h"
#include "common/rows/rows_reader.h"

/* ---- the parts of the statement */

bool remote_fill_split(const struct federated_text *text, const char *sql, struct remote_fill_parts *parts)
{
	const struct federated_statement *s = &text->statements[0];
	struct sql_outline o;
	struct sql_token t;

	if (!sql_outline_write(&o, sql + s->start, s->end - s->start) || o.verb != VERB_INSERT ||
	    !clause_is_empty(o.with) || !sql_begins_select(o.source))
		return false;
	*parts = (struct remote_fill_parts){s->start, (size_t)(o.source.p - sql), (size_t)(o.upsert.p - sql), s->end};
	for (struct sql_lexer tail = {o.upsert.p, sql + s->end}; sql_token_next(&tail, &t);)
		if (t.kind == SQL_TOKEN_VARIABLE || t.kind == SQL_TOKEN_REF)
			return false;
	return text->refs[0].start >= parts->select;
}

/* ---- the statement for the writer */

/* How many columns rows have; 0: they are no answer. */
static size_t count_columns(const struct buf *rows)
{
	struct query_error error = {.statement = -1};
	struct rows_reader *r;
	struct errmsg em = {0};
	size_t columns = 0;

	if (rows_reader_create(&r, 200, TYPED_ROWS_TYPE, NULL, &em) != DB_OK)
		return 0;
	if (rows_reader_feed(r, rows->data, rows->len) == DB_OK && rows_reader_next(r, &error) == ROWS_RESULT)
		columns = rows_reader_column_count(r);
	rows_reader_free(r);
	return columns;
}

enum query_code remote_fill_build(struct query_request **out, const struct query_request *from,
				  const struct remote_fill_parts *parts, const struct buf *rows,
				  struct query_error *error)
{
	struct block {
		struct query_request request;
		struct query_statement statement;
		struct query_param param;
	} * b;
	const char *sql = from->statements[0].sql;
	size_t columns = count_columns(rows), i;
	struct buf text = {0};
	char *bytes;

	*out = NULL;
	if (columns > GRIZZLY_ROWS_COLUMNS_MAX)
		return query_error_set(error, QUERY_TOO_LARGE,
				       "an INSERT from other nodes' tables may have %d columns, this one has %zu",
				       GRIZZLY_ROWS_COLUMNS_MAX, columns);
	buf_put(&text, sql + parts->start, parts->select - parts->start);
	buf_puts(&text, "SELECT ");
	for (i = 0; i < columns; i++)
		buf_printf(&text, "%sc%zu", i > 0 ? "," : "", i);
	buf_puts(&text, " FROM grizzly_rows(?) WHERE true "); /* an ON CONFLICT needs a WHERE before it */
	buf_put(&text, sql + parts->select_end, parts->end - parts->select_end);
	b = columns > 0 && !text.failed ? malloc(sizeof(*b) + text.len + 1 + rows->len) : NULL;
	if (b != NULL) {
		bytes = (char *)(b + 1);
		memcpy(bytes, text.data, text.len);
		bytes[text.len] = '\0';
		memcpy(bytes + text.len + 1, rows->data, rows->len);
		b->request = *from;
		b->request.document = NULL;
		b->request.asked = from;
		b->request.statements = &b->statement;
		b->param =
		    (struct query_param){.value = {.type = QUERY_BLOB, .data = {bytes + text.len + 1, rows->len}}};
		b->statement = (struct query_statement){bytes, text.len, &b->param, 1};
		*out = &b->request;
	}
	buf_fini(&text);
	return b != NULL ? QUERY_OK : query_error_set(error, QUERY_INTERNAL, "out of memory");
}

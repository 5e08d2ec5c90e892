/* fill_copies.c - see fill_copies.h. Pure but for memory. */
#include "federation/fill_copies.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/sql/lexer.h"
#include "common/sql/literal.h"
#include "engine/query/exec.h"
#include "engine/rows/grizzly_rows.h"
#include "federation/rewrite.h"

static bool is_named(const struct query_request *asked, const char *name)
{
	size_t i;

	for (i = 0; i < asked->statement_count; i++)
		if (sql_has_word(asked->statements[i].sql, asked->statements[i].sql + asked->statements[i].sql_len,
				 name))
			return true;
	return false;
}

/* How many columns of the table are copied. SELECT * leaves out a virtual table's hidden columns, but a copy shows them
 * all: so it has them only if the request names one. The one with the table's own name is there for MATCH, which SQLite
 * then refuses by that name: a copy cannot do it. */
static size_t copied_columns(const struct remote_table *table, const struct query_request *asked)
{
	const struct remote_schema *schema = table->schema;
	size_t visible = 0, i;

	while (visible < schema->column_count && !schema->columns[visible].hidden)
		visible++;
	for (i = visible; i < schema->column_count; i++) {
		const char *name = schema->columns[i].name;

		if (is_named(asked, strcasecmp(name, table->bare_name) == 0 ? "MATCH" : name))
			return schema->column_count;
	}
	return visible;
}

/* The columns in the order in which rows are fetched: the rowid first, when there is one. */
static void put_columns(struct buf *out, const struct remote_schema *schema, size_t columns)
{
	const char *rowid = schema->rowid_name;
	size_t i;

	if (rowid != NULL)
		buf_puts(out, rowid);
	for (i = 0; i < columns; i++)
		sql_put_name(out, i > 0 || rowid != NULL ? "," : "", schema->columns[i].name);
}

enum query_code remote_copy_select(struct remote_query *q, const struct query_request *like, struct query_request *out,
				   struct query_error *error)
{
	size_t i;

	*out = *like;
	out->reports_positions = false;
	out->from_statements = true;
	out->format = QUERY_ROWS;
	out->request_id = NULL;
	out->statement_count = q->table_count;
	out->statements = calloc(q->table_count, sizeof(*out->statements));
	for (i = 0; out->statements != NULL && i < q->table_count; i++) {
		const struct remote_schema *schema = q->tables[i]->schema;
		size_t columns = copied_columns(q->tables[i], like);
		struct buf sql = {0};

		if (columns + (schema->rowid_name != NULL) > GRIZZLY_ROWS_COLUMNS_MAX)
			return query_error_set(error, QUERY_TOO_LARGE,
					       "%s: a write can use rows only of tables with at most %d columns",
					       q->tables[i]->name, GRIZZLY_ROWS_COLUMNS_MAX - 1);
		buf_puts(&sql, "SELECT ");
		put_columns(&sql, schema, columns);
		sql_put_name(&sql, " FROM ", q->tables[i]->module);
		if (!remote_statement_take(&out->statements[i], &sql))
			break;
	}
	return out->statements != NULL && i == q->table_count ? QUERY_OK
							      : query_error_set(error, QUERY_INTERNAL, "out of memory");
}

/* ---- the writer's tables */

static void put_make(struct buf *out, const struct remote_table *table, size_t columns, size_t result)
{
	static const char vtab_create[] = "CREATE TABLE x";
	const struct remote_schema *schema = table->schema;
	struct buf create = {0};
	size_t i;

	remote_schema_put_create(&create, schema, columns);
	sql_put_name(out, "CREATE TEMP TABLE ", table->module);
	if (!create.failed)
		buf_puts(out, (const char *)create.data + sizeof(vtab_create) - 1);
	out->failed = out->failed || create.failed;
	buf_fini(&create);
	sql_put_name(out, ";INSERT INTO temp.", table->module);
	buf_puts(out, "(");
	put_columns(out, schema, columns);
	buf_puts(out, ") SELECT ");
	for (i = 0; i < columns + (schema->rowid_name != NULL); i++)
		buf_printf(out, "%sc%zu", i > 0 ? "," : "", i);
	buf_printf(out, " FROM grizzly_rows(?1,%zu);", result);
	for (i = 0; i < columns; i++) {
		if (!schema->columns[i].indexed)
			continue;
		buf_printf(out, "CREATE INDEX temp.\"%zu of %zu\" ON ", i, result);
		sql_put_name(out, "", table->module);
		sql_put_name(out, "(", schema->columns[i].name);
		buf_puts(out, ");");
	}
}

/* ---- the request */

/* Copies bytes and a NUL behind *at, and moves it. */
static char *put_text(char **at, const void *bytes, size_t len)
{
	char *text = *at;

	memcpy(text, bytes, len);
	text[len] = '\0';
	*at += len + 1;
	return text;
}

enum query_code remote_copy_build(struct query_request **out, const struct remote_query *q,
				  const struct query_request *from, const struct query_request *rewritten,
				  const struct buf *rows, struct query_error *error)
{
	struct block {
		struct query_request request;
		struct query_copies copies;
		struct query_statement statements[];
	} *b = NULL;
	size_t count = rewritten->statement_count, i;
	size_t size = sizeof(*b) + count * sizeof(b->statements[0]) + rows->len + 1;
	struct buf make = {0}, drop = {0};
	char *at;

	*out = NULL;
	for (i = 0; i < q->table_count; i++) {
		put_make(&make, q->tables[i], copied_columns(q->tables[i], from), i);
		sql_put_name(&drop, "DROP TABLE temp.", q->tables[i]->module);
		buf_puts(&drop, ";");
	}
	for (i = 0; i < count; i++)
		size += rewritten->statements[i].sql_len + 1;
	if (!make.failed && !drop.failed)
		b = malloc(size + make.len + 1 + drop.len + 1);
	if (b != NULL) {
		at = (char *)&b->statements[count];
		b->request = *rewritten;
		b->request.document = NULL;
		b->request.reports_positions = false;
		b->request.asked = from;
		b->request.statements = b->statements;
		b->request.copies = &b->copies;
		for (i = 0; i < count; i++) {
			b->statements[i] = rewritten->statements[i];
			b->statements[i].sql =
			    put_text(&at, rewritten->statements[i].sql, rewritten->statements[i].sql_len);
		}
		b->copies.make = put_text(&at, make.data, make.len);
		b->copies.drop = put_text(&at, drop.data, drop.len);
		b->copies.rows = put_text(&at, rows->data, rows->len);
		b->copies.rows_len = rows->len;
		*out = &b->request;
	}
	buf_fini(&make);
	buf_fini(&drop);
	return b != NULL ? QUERY_OK : query_error_set(error, QUERY_INTERNAL, "out of memory");
}

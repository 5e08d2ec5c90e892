/* batch.c - see batch.h. */
#include "shell/import/load/batch.h"

#include "common/query/sql_tokens.h"

#define STATEMENT_VALUES 512 /* more in one INSERT gain nothing */

void batch_clear(struct batch *b)
{
	buf_clear(&b->text);
	buf_clear(&b->items);
	buf_clear(&b->insert);
	b->count = b->row_count = 0;
}

void batch_fini(struct batch *b)
{
	buf_fini(&b->text);
	buf_fini(&b->items);
	buf_fini(&b->insert);
}

static void add(struct batch *b, const void *text, size_t len, uint64_t line, bool is_row)
{
	struct batch_item item = {b->text.len, len, line, is_row};

	buf_put(&b->text, text, len);
	buf_put(&b->items, &item, sizeof(item));
	b->count++;
	b->row_count += is_row;
}

void batch_add_statement(struct batch *b, const char *sql, size_t len, uint64_t line)
{
	add(b, sql, len, line, false);
}

void batch_add_row(struct batch *b, const struct row_target *target, const struct buf *values, uint64_t line)
{
	if (b->row_count == 0) {
		buf_puts(&b->insert, target->on_conflict == CONFLICT_REPLACE ? "REPLACE INTO " : "INSERT INTO ");
		sql_put_identifier(&b->insert, target->table, strlen(target->table));
		buf_printf(&b->insert, "(%s) VALUES ", target->columns);
		b->column_count = target->column_count;
		b->on_conflict = target->on_conflict;
	}
	add(b, values->data, values->len, line, true);
}

const struct batch_item *batch_item(const struct batch *b, size_t index)
{
	return (const struct batch_item *)b->items.data + index;
}

static void make_insert(const struct batch *b, struct buf *sql, size_t rows)
{
	sql->len = 0;
	buf_put(sql, b->insert.data, b->insert.len);
	for (size_t row = 0; row < rows; row++) {
		buf_puts(sql, row == 0 ? "(?" : ",(?");
		for (size_t column = 1; column < b->column_count; column++)
			buf_puts(sql, ",?");
		buf_put_u8(sql, ')');
	}
	if (b->on_conflict == CONFLICT_SKIP) /* OR IGNORE would also drop rows that fail a CHECK */
		buf_puts(sql, " ON CONFLICT DO NOTHING");
}

static void put_rows(const struct batch *b, struct buf *out, const struct buf *sql, size_t first, size_t rows)
{
	json_put_string(out, (const char *)sql->data, sql->len);
	buf_puts(out, ",\"params\":");
	for (size_t i = first; i < first + rows; i++) {
		buf_put_u8(out, i == first ? '[' : ',');
		buf_put(out, b->text.data + batch_item(b, i)->from, batch_item(b, i)->len);
	}
	buf_put_u8(out, ']');
}

void batch_put_statements(const struct batch *b, struct buf *out, bool one_by_one)
{
	size_t values_max = one_by_one ? 1 : STATEMENT_VALUES, sql_rows = 0;
	struct buf sql = {0};

	out->failed |= b->text.failed || b->items.failed || b->insert.failed;
	for (size_t i = 0; i < b->count && !out->failed;) {
		size_t rows = 0;

		while (i + rows < b->count && batch_item(b, i + rows)->is_row && rows * b->column_count < values_max)
			rows++;
		if (rows > 0 && rows != sql_rows)
			make_insert(b, &sql, sql_rows = rows);
		buf_puts(out, "{\"sql\":");
		if (rows > 0)
			put_rows(b, out, &sql, i, rows);
		else
			json_put_string(out, (const char *)b->text.data + batch_item(b, i)->from,
					batch_item(b, i)->len);
		buf_puts(out, "},");
		out->failed |= sql.failed;
		i += rows > 0 ? rows : 1;
	}
	buf_fini(&sql);
}

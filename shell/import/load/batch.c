/* batch.c - see batch.h. */
#include "shell/import/load/batch.h"

#include <assert.h>

#include "common/api/answer.h"
#include "common/json/framer.h"
#include "common/json/json_reader.h"
#include "common/sql/copy_steps.h"
#include "common/sql/literal.h"
#include "common/sql/statement_kind.h"
#include "shell/import/types/convert.h"

#define STATEMENT_VALUES  512                /* more in one INSERT gain nothing */
#define LITERAL_BYTES_MAX ((size_t)64 << 10) /* of the text of a blob that stays in its statement */

void batch_clear(struct batch *b)
{
	buf_clear(&b->text);
	buf_clear(&b->items);
	buf_clear(&b->insert);
	buf_clear(&b->marks);
	buf_clear(&b->update);
	b->count = b->row_count = 0;
}

void batch_fini(struct batch *b)
{
	buf_fini(&b->text);
	buf_fini(&b->items);
	buf_fini(&b->insert);
	buf_fini(&b->marks);
	buf_fini(&b->update);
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

/* Long blobs go as parameters. Their base64 is shorter than the digits of x'…'. */
static void put_statement(struct buf *out, const char *sql, size_t len)
{
	struct sql_lexer l = {sql, sql + len};
	struct buf text = {0}, params = {0};
	struct sql_token t;
	bool may_have_blobs = len > LITERAL_BYTES_MAX && sql_kind_of(l.p, l.end) == SQL_DML;

	while (may_have_blobs && sql_token_next(&l, &t)) {
		const struct cell blob = {t.start, t.end - t.start, .kind = CELL_BARE};

		if (t.kind != SQL_TOKEN_BLOB || blob.len <= LITERAL_BYTES_MAX || !cell_is_blob(&blob, false))
			continue;
		buf_puts(&params, params.len == 0 ? ",\"params\":[" : ",");
		convert_cell(&params, &blob, &(struct conversion){.is_binary = true});
		buf_put(&text, sql, t.start - sql);
		buf_puts(&text, "? ");
		sql = t.end;
	}
	if (params.len > 0) {
		buf_put(&text, sql, l.end - sql);
		buf_put_u8(&params, ']');
	}
	json_put_string(out, text.len > 0 ? (const char *)text.data : sql, text.len > 0 ? text.len : len);
	buf_put(out, params.data, params.len);
	out->failed |= text.failed || params.failed;
	buf_fini(&text);
	buf_fini(&params);
}

size_t batch_statement_bytes(const char *sql, size_t len)
{
	struct buf json = {0};
	size_t bytes;

	put_statement(&json, sql, len);
	bytes = json.len;
	buf_fini(&json);
	return bytes;
}

/* JSON needs up to six bytes for a byte of text, and base64 only 4/3. So the texts of a row that is too large go as
 * blobs, which the INSERT casts back. */
static void shrink_row(struct buf *marks, struct buf *params, const char *p, size_t len)
{
	for (const char *end = p + len, *next; p < end; p = next + (next < end)) {
		struct json_reader reader;

		next = json_value_end(p, end);
		next = next != NULL ? next : end;
		buf_puts(marks, *p == '"' ? "CAST(? AS TEXT)" : "?");
		if (*p == '"') {
			json_reader_init(&reader, p, next - p);
			params->failed |= !json_reader_next(&reader);
			json_put_blob(params, reader.value.len > 0 ? reader.value.text : "", reader.value.len);
			json_reader_fini(&reader);
		} else {
			buf_put(params, p, next - p);
		}
		buf_puts(marks, next < end ? "," : "");
		buf_puts(params, next < end ? "," : "");
	}
}

bool batch_has_room_for_row(const struct buf *values)
{
	struct buf marks = {0}, params = {0};
	bool fits;

	if (values->len > BATCH_ITEM_BYTES_MAX)
		shrink_row(&marks, &params, (const char *)values->data, values->len);
	fits = params.len <= BATCH_ITEM_BYTES_MAX;
	buf_fini(&marks);
	buf_fini(&params);
	return fits;
}

void batch_add_row(struct batch *b, const struct row_target *target, const struct buf *values, uint64_t line)
{
	bool is_shrunk = values->len > BATCH_ITEM_BYTES_MAX;
	struct buf shrunk = {0};

	assert(!is_shrunk || b->row_count == 0);
	if (b->row_count == 0) {
		buf_puts(&b->insert, target->on_conflict == CONFLICT_REPLACE ? "REPLACE INTO " : "INSERT INTO ");
		sql_put_name(&b->insert, "", target->table);
		buf_printf(&b->insert, " AS " IMPORT_ALIAS "(%s) VALUES ", target->columns);
		for (size_t column = 0; column < target->column_count && !is_shrunk; column++)
			buf_puts(&b->marks, column == 0 ? "?" : ",?");
		if (target->update != NULL)
			buf_puts(&b->update, target->update);
		b->column_count = target->column_count;
		b->on_conflict = target->on_conflict;
	}
	if (is_shrunk) {
		shrink_row(&b->marks, &shrunk, (const char *)values->data, values->len);
		b->text.failed |= shrunk.failed;
		values = &shrunk;
	}
	add(b, values->data, values->len, line, true);
	buf_fini(&shrunk);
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
		buf_puts(sql, row == 0 ? "(" : ",(");
		buf_put(sql, b->marks.data, b->marks.len);
		buf_put_u8(sql, ')');
	}
	if (b->on_conflict == CONFLICT_SKIP) /* OR IGNORE would also drop rows that fail a CHECK */
		buf_puts(sql, " ON CONFLICT DO NOTHING");
	if (b->update.len > 0) { /* the verb REPLACE still applies to the statements of triggers */
		buf_puts(sql, " ON CONFLICT DO UPDATE SET ");
		buf_put(sql, b->update.data, b->update.len);
	}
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

	out->failed |= b->text.failed || b->items.failed || b->insert.failed || b->marks.failed || b->update.failed;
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
			put_statement(out, (const char *)b->text.data + batch_item(b, i)->from, batch_item(b, i)->len);
		buf_puts(out, "},");
		out->failed |= sql.failed;
		i += rows > 0 ? rows : 1;
	}
	buf_fini(&sql);
}

void batch_put_script(const struct batch *b, struct buf *out)
{
	out->failed |= b->text.failed || b->items.failed;
	for (size_t i = 0; i < b->count && !out->failed; i++) {
		buf_put(out, b->text.data + batch_item(b, i)->from, batch_item(b, i)->len);
		buf_puts(out, "\n;");
	}
}

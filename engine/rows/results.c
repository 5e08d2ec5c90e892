/* results.c - see results.h. */
#include "engine/rows/results.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/sql/lexer.h"
#include "engine/query/result_shape.h"
#include "engine/rows/rows_reader.h"

static enum query_code malformed(struct query_error *error)
{
	return query_error_set(error, QUERY_INTERNAL, "the results of a partition are incomplete or malformed");
}

static enum query_code out_of_memory(struct query_error *error)
{
	return query_error_set(error, QUERY_INTERNAL, "out of memory");
}

/* ---- merging */

struct sorted {
	unsigned form;
	struct step_result *items;
	size_t count, capacity;
};

static int compare(const void *left, const void *right)
{
	const struct step_result *a = left, *b = right;

	if (a->index != b->index)
		return a->index < b->index ? -1 : 1;
	return (a->piece > b->piece) - (a->piece < b->piece);
}

static enum query_code sort(struct sorted *s, const void *list, size_t len, const struct step_result *more,
			    size_t count, struct query_error *error)
{
	struct rd in;

	rd_init(&in, list, len);
	s->form = rd_u8(&in);
	for (size_t i = 0; !in.bad && (in.left > 0 || i < count); s->count++) {
		if (!ARRAY_RESERVE(s->items, s->capacity, s->count + 1))
			return out_of_memory(error);
		if (i < count)
			s->items[s->count] = more[i++];
		else
			result_list_read(&in, &s->items[s->count]);
	}
	if (in.bad || s->count == 0)
		return malformed(error);
	qsort(s->items, s->count, sizeof(*s->items), compare);
	return QUERY_OK;
}

/* Begins to read the rows of a result, and returns the number of columns. */
static uint64_t skip_columns(struct rd *in, const struct step_result *r)
{
	rd_init(in, r->rows, r->rows_len);
	return typed_rows_skip_columns(in);
}

static bool skip_row(struct rd *in, uint64_t columns)
{
	struct query_value ignored;

	if (in->bad || in->left == 0 || *in->p != TYPED_ROWS_ROW)
		return false;
	rd_u8(in);
	for (uint64_t i = 0; i < columns && !in->bad; i++)
		typed_value_read(in, &ignored);
	return !in->bad;
}

uint64_t results_count_rows(const struct step_result *r)
{
	struct rd in;
	uint64_t columns = skip_columns(&in, r), count = 0;

	while (skip_row(&in, columns))
		count++;
	return count;
}

void results_add_by_row(struct buf *list, const struct step_result *r, const unsigned *pieces, size_t count)
{
	struct buf rows = {0};
	struct rd in;
	uint64_t columns;
	size_t head_len;

	if (count == 0 || results_count_rows(r) != count) {
		result_list_add(list, r);
		return;
	}
	columns = skip_columns(&in, r);
	head_len = r->rows_len - in.left;
	for (size_t i = 0; i < count; i++) {
		struct step_result piece = i + 1 == count ? *r : (struct step_result){.index = r->index}; /* counters */
		const uint8_t *row = in.p;

		skip_row(&in, columns);
		buf_clear(&rows);
		buf_put(&rows, r->rows, head_len);
		buf_put(&rows, row, (size_t)(in.p - row));
		typed_rows_put_result_end(&rows, 1);
		list->failed |= rows.failed;
		piece.piece = pieces[i];
		piece.rows = rows.data;
		piece.rows_len = rows.len;
		result_list_add(list, &piece);
	}
	buf_fini(&rows);
}

uint64_t results_hash_row(uint64_t hash, const void *row, size_t len, bool is_ordered)
{
	return hash + 2 * XXH3_64bits_withSeed(row, len, is_ordered ? hash : 0); /* stays odd */
}

uint64_t results_hash(const struct step_result *r, bool is_ordered)
{
	struct rd in;
	uint64_t columns = skip_columns(&in, r), hash = RESULTS_HASH_OF_NO_ROWS;

	for (const uint8_t *row = in.p; skip_row(&in, columns); row = in.p)
		hash = results_hash_row(hash, row, (size_t)(in.p - row), is_ordered);
	return hash;
}

/* Appends the rows of one piece and counts them. The first piece also supplies the columns. */
static bool append_rows(struct buf *rows, uint64_t *row_count, const struct step_result *piece)
{
	struct rd in;
	uint64_t columns = skip_columns(&in, piece);
	const uint8_t *from = rows->len > 0 ? in.p : piece->rows;

	while (skip_row(&in, columns))
		++*row_count;
	if (rd_u8(&in) != TYPED_ROWS_RESULT_END)
		return false;
	buf_put(rows, from, (size_t)(in.p - 1 - from));
	return true;
}

/* Merges the results of the statement that begins at *at, and advances *at. */
static enum query_code merge(struct step_result *merged, struct buf *rows, const struct sorted *s, size_t *at,
			     struct query_error *error)
{
	uint64_t row_count = 0;

	*merged = (struct step_result){.index = s->items[*at].index};
	buf_clear(rows);
	for (; *at < s->count && s->items[*at].index == merged->index; ++*at) {
		const struct step_result *piece = &s->items[*at];

		if (piece->is_everywhere && merged->is_everywhere && piece->piece == merged->piece)
			continue;
		merged->is_everywhere = piece->is_everywhere;
		merged->piece = piece->piece;
		merged->writes |= piece->writes;
		merged->changes = (int64_t)((uint64_t)merged->changes + (uint64_t)piece->changes);
		merged->total_changes = (int64_t)((uint64_t)merged->total_changes + (uint64_t)piece->total_changes);
		if (results_counters(piece).has_inserted) {
			merged->last_rowid = piece->last_rowid;
			merged->inserts_zero = piece->inserts_zero;
		}
		if (piece->rows_len > 0 && !append_rows(rows, &row_count, piece))
			return malformed(error);
	}
	if (rows->len > 0) {
		typed_rows_put_result_end(rows, row_count);
		merged->rows = rows->data;
		merged->rows_len = rows->len;
	}
	return rows->failed ? out_of_memory(error) : QUERY_OK;
}

enum query_code results_each(const void *list, size_t len, bool (*take)(void *arg, const struct step_result *merged),
			     void *arg, struct query_error *error)
{
	struct sorted s = {0};
	enum query_code code = sort(&s, list, len, NULL, 0, error);
	struct step_result merged;
	struct buf rows = {0};

	for (size_t at = 0, index = 0; code == QUERY_OK && at < s.count; index++)
		if ((code = merge(&merged, &rows, &s, &at, error)) == QUERY_OK &&
		    (merged.index != index || !take(arg, &merged)))
			code = malformed(error);
	buf_fini(&rows);
	free(s.items);
	return code;
}

/* ---- the response */

struct rows_reader *results_open(const struct step_result *r, struct query_error *error)
{
	struct rows_reader *reader = rows_reader_open(TYPED_ROWS_MAGIC, TYPED_ROWS_MAGIC_LEN);

	if (reader != NULL && rows_reader_feed(reader, r->rows, r->rows_len) == DB_OK &&
	    rows_reader_next(reader, error) == ROWS_RESULT)
		return reader;
	rows_reader_free(reader);
	return NULL;
}

static enum query_code put_rows(struct buf *out, const struct step_result *r, unsigned form, struct query_error *error)
{
	enum query_format format = form & LIST_OBJECTS ? QUERY_OBJECTS : QUERY_ROWS;
	struct result_shape shape = {.integer_texts = form & LIST_INTEGER_TEXTS};
	enum rows_event event = ROWS_BROKEN;
	struct rows_reader *reader = results_open(r, error);
	uint64_t rows = 0;

	if (reader != NULL && rows_reader_make_shape(reader, format, &shape)) {
		buf_put(out, shape.head.data, shape.head.len);
		while ((event = rows_reader_next(reader, error)) == ROWS_ROW)
			result_put_values(out, &shape, format, rows++, rows_reader_values(reader));
		result_put_row_count(out, rows);
	}
	result_shape_fini(&shape);
	rows_reader_free(reader);
	return event == ROWS_MORE ? QUERY_OK : malformed(error);
}

static enum query_code put_result(struct buf *out, const struct step_result *r, unsigned form,
				  struct query_error *error)
{
	const struct result_counters counters = results_counters(r);

	if (r->rows != NULL && put_rows(out, r, form, error) != QUERY_OK)
		return error->code;
	if (r->rows != NULL && !r->writes)
		return QUERY_OK;
	buf_puts(out, r->rows != NULL ? "," : "");
	result_put_counters(out, &counters, form & LIST_INTEGER_TEXTS, form & LIST_COUNTERS);
	return QUERY_OK;
}

enum query_code results_put_response(struct buf *out, const void *list, size_t len, const struct step_result *more,
				     size_t count, struct query_error *error)
{
	struct sorted s = {0};
	enum query_code code = sort(&s, list, len, more, count, error);
	bool is_array = code == QUERY_OK && (s.form & LIST_STATEMENTS || s.items[s.count - 1].index > 0);
	struct step_result merged;
	struct buf rows = {0};

	buf_puts(out, is_array ? "{\"status\":\"ok\",\"results\":[{" : "{\"status\":\"ok\",");
	for (size_t at = 0, index = 0; code == QUERY_OK && at < s.count; index++) {
		buf_puts(out, index > 0 ? "},{" : "");
		code = s.items[at].index == index ? merge(&merged, &rows, &s, &at, error) : malformed(error);
		if (code == QUERY_OK)
			code = put_result(out, &merged, s.form, error);
	}
	buf_puts(out, is_array ? "}]" : "");
	buf_fini(&rows);
	free(s.items);
	return code == QUERY_OK && out->failed ? out_of_memory(error) : code;
}

bool results_are_ordered(const struct query_statement *s)
{
	const char *end = s->sql + s->sql_len;

	return sql_has_word(s->sql, end, "ORDER") && sql_has_token(s->sql, end, "ORDER");
}

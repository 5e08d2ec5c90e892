/*
 * results.c - see results.h.
 *
 *	list   = form result*
 *	result = index piece flags changes last_rowid total_changes length rows
 *
 * The form is one byte. Numbers and rows are those of typed_rows.h.
 */
#include "engine/rows/results.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "engine/query/result_shape.h"
#include "engine/rows/rows_reader.h"

enum { FORM_OBJECTS = 1, FORM_INTEGER_TEXTS = 2, FORM_STATEMENTS = 4 };
enum { RESULT_EVERYWHERE = 1, RESULT_WRITES = 2, RESULT_HIDES_ROWID = 4 };

void results_begin(struct buf *list, const struct query_request *request)
{
	buf_clear(list);
	buf_put_u8(list, (request->format == QUERY_OBJECTS ? FORM_OBJECTS : 0) |
			     (request->integer_texts ? FORM_INTEGER_TEXTS : 0) |
			     (request->from_statements ? FORM_STATEMENTS : 0));
}

void results_add(struct buf *list, const struct step_result *r)
{
	const uint64_t numbers[] = {r->index,
				    r->piece,
				    (r->is_everywhere ? RESULT_EVERYWHERE : 0) | (r->writes ? RESULT_WRITES : 0) |
					(r->hides_rowid ? RESULT_HIDES_ROWID : 0),
				    (uint64_t)r->changes,
				    (uint64_t)r->last_rowid,
				    (uint64_t)r->total_changes,
				    r->rows_len};

	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		typed_rows_put_number(list, numbers[i]);
	buf_put(list, r->rows, r->rows_len);
}

static void read_result(struct rd *in, struct step_result *r)
{
	uint64_t flags;

	*r = (struct step_result){.index = (unsigned)typed_number_read(in)};
	r->piece = (unsigned)typed_number_read(in);
	flags = typed_number_read(in);
	r->is_everywhere = flags & RESULT_EVERYWHERE;
	r->writes = flags & RESULT_WRITES;
	r->hides_rowid = flags & RESULT_HIDES_ROWID;
	r->changes = (int64_t)typed_number_read(in);
	r->last_rowid = (int64_t)typed_number_read(in);
	r->total_changes = (int64_t)typed_number_read(in);
	r->rows_len = (size_t)typed_number_read(in);
	r->rows = r->rows_len > 0 ? rd_bytes(in, r->rows_len) : NULL;
}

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
			read_result(&in, &s->items[s->count]);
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

uint64_t results_hash(const struct step_result *r, bool is_ordered)
{
	struct rd in;
	uint64_t columns = skip_columns(&in, r), hash = 0;

	for (const uint8_t *row = in.p; skip_row(&in, columns); row = in.p)
		hash += XXH3_64bits_withSeed(row, (size_t)(in.p - row), is_ordered ? hash : 0);
	return hash != 0 ? hash : 1;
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
		merged->hides_rowid |= piece->hides_rowid;
		merged->changes = (int64_t)((uint64_t)merged->changes + (uint64_t)piece->changes);
		merged->total_changes = (int64_t)((uint64_t)merged->total_changes + (uint64_t)piece->total_changes);
		if (piece->last_rowid != 0)
			merged->last_rowid = piece->last_rowid;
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

enum query_code results_each(const struct buf *list, bool (*take)(void *arg, const struct step_result *merged),
			     void *arg, struct query_error *error)
{
	struct sorted s = {0};
	enum query_code code = list->failed ? out_of_memory(error) : sort(&s, list->data, list->len, NULL, 0, error);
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
	struct rows_reader *reader = NULL;

	if (rows_reader_create(&reader, 200, TYPED_ROWS_TYPE, NULL, NULL) == DB_OK &&
	    rows_reader_feed(reader, TYPED_ROWS_MAGIC, TYPED_ROWS_MAGIC_LEN) == DB_OK &&
	    rows_reader_feed(reader, r->rows, r->rows_len) == DB_OK && rows_reader_next(reader, error) == ROWS_RESULT)
		return reader;
	rows_reader_free(reader);
	return NULL;
}

static enum query_code put_rows(struct buf *out, const struct step_result *r, unsigned form, struct query_error *error)
{
	enum query_format format = form & FORM_OBJECTS ? QUERY_OBJECTS : QUERY_ROWS;
	struct result_shape shape = {.integer_texts = form & FORM_INTEGER_TEXTS};
	enum rows_event event = ROWS_BROKEN;
	struct rows_reader *reader = results_open(r, error);
	uint64_t rows = 0;

	if (reader != NULL && rows_reader_make_shape(reader, format, &shape)) {
		buf_put(out, shape.head.data, shape.head.len);
		while ((event = rows_reader_next(reader, error)) == ROWS_ROW)
			result_put_values(out, &shape, format, rows++, rows_reader_values(reader));
		buf_puts(out, "],\"row_count\":");
		json_put_int(out, (int64_t)rows);
	}
	result_shape_fini(&shape);
	rows_reader_free(reader);
	return event == ROWS_MORE ? QUERY_OK : malformed(error);
}

static enum query_code put_result(struct buf *out, const struct step_result *r, unsigned form,
				  struct query_error *error)
{
	if (r->rows != NULL && put_rows(out, r, form, error) != QUERY_OK)
		return error->code;
	if (r->rows != NULL && !r->writes)
		return QUERY_OK;
	buf_puts(out, r->rows != NULL ? ",\"rows_affected\":" : "\"rows_affected\":");
	json_put_int(out, r->changes);
	buf_puts(out, ",\"last_insert_id\":");
	json_put_result_value(out, &(struct query_value){.type = QUERY_INTEGER, .integer = r->last_rowid},
			      form & FORM_INTEGER_TEXTS);
	return QUERY_OK;
}

enum query_code results_put_response(struct buf *out, const void *list, size_t len, const struct step_result *more,
				     size_t count, struct query_error *error)
{
	struct sorted s = {0};
	enum query_code code = sort(&s, list, len, more, count, error);
	bool is_array = code == QUERY_OK && (s.form & FORM_STATEMENTS || s.items[s.count - 1].index > 0);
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

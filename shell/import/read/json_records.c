/*
 * json_records.c - the rows of a JSON or JSON Lines file; each key of an object, or each place in an
 * array, is a column. See records.h.
 *
 * Programs write NaN, Infinity and integers beyond 64 bits, which json_reader refuses. So it parses a copy of the row
 * with a 0 in their places, and cells take the text of their numbers from the original.
 */
#include <search.h>
#include <stdlib.h>

#include "common/json/json_reader.h"
#include "common/json/base64.h"
#include "shell/import/read/json_frames.h"
#include "shell/import/read/numeral.h"
#include "shell/import/read/records.h"

struct json_records {
	struct records records; /* first, so that one pointer is both */
	struct json_frames frames;
	struct hsearch_data columns; /* from a key to its cell */
	struct json_reader reader;   /* of the current row; it holds the strings */
	struct buf nested;           /* the row's arrays and objects without white space */
	char row_opening;            /* of the first row: '{' or '[' */
	size_t keys;                 /* 1: the first column has the key under which the row stands; else 0 */
	size_t width;                /* of the current row */
};

static bool is_wide_number(const char *text, size_t len)
{
	enum numeral_word word = numeral_word(text, len);
	struct numeral n;

	if (numeral_parse(&n, text, len, '.'))
		return (n.is_huge || n.is_infinite) && !n.has_plus && !n.has_leading_zero && n.group == 0 &&
		       !n.odd_minus;
	return word == WORD_INFINITY || word == WORD_MINUS_INFINITY || (len == 3 && memcmp(text, "NaN", 3) == 0);
}

static void mask_wide_numbers(char *p, const char *end)
{
	while (p < end) {
		const char *next = strchr("{}[],: \t\r\n", *p) != NULL ? p + 1 : json_value_end(p, end);
		size_t len = (next != NULL ? next : end) - p;

		if (len > 2 && is_wide_number(p, len)) {
			memset(p, ' ', len);
			*p = '0';
		}
		p += len;
	}
}

/* Whether the cell is prefix, a string's content and `"}`; *inner is that content. */
static bool unwrap(const struct cell *cell, const char *prefix, struct cell *inner)
{
	size_t len = strlen(prefix);

	if (cell->len < len + 2 || memcmp(cell->text, prefix, len) != 0)
		return false;
	*inner = (struct cell){.text = cell->text + len, .len = cell->len - len - 2, .kind = CELL_LITERAL};
	return memchr(inner->text, '"', inner->len + 1) == inner->text + inner->len;
}

/* A valid array or object becomes its JSON, unless it is a value as in docs/develop/protocol.md. out has room. */
static struct cell nested_cell(struct buf *out, const char *p, const char *end)
{
	struct cell inner, cell = {.text = (const char *)out->data + out->len, .kind = CELL_STRING};

	while (p < end) {
		const char *next = *p == '"' ? json_value_end(p, end) : p + 1;

		if (!json_is_space(*p))
			buf_put(out, p, next - p);
		p = next;
	}
	cell.len = (const char *)out->data + out->len - cell.text;
	if (unwrap(&cell, "{\"$blob\":\"", &inner) && base64_is_valid(inner.text, inner.len))
		cell.kind = CELL_BLOB;
	if (unwrap(&cell, "{\"$real\":\"", &inner) && is_wide_number(inner.text, inner.len))
		return inner;
	if (unwrap(&cell, "{\"$int\":\"", &inner) && json_parse_int(inner.text, inner.len, &(int64_t){0}))
		return inner;
	return cell;
}

/* The cell of the reader's key; expected: its index if the keys come in their usual order. */
static struct cell *find_cell(struct json_records *j, size_t expected, struct errmsg *em)
{
	struct records *r = &j->records;
	ENTRY *found, entry = {.key = (char *)j->reader.key};

	if (entry.key == NULL) /* the row is an array */
		return expected < r->column_count || records_add_column(r, "", 0, em) == DB_OK ? &r->cells[expected]
											       : NULL;
	if (expected < r->column_count && strcmp(r->names[expected], entry.key) == 0)
		return &r->cells[expected];
	if (hsearch_r(entry, FIND, &found, &j->columns))
		return found->data;
	if (records_add_column(r, entry.key, j->reader.key_len, em) != DB_OK)
		return NULL;
	entry = (ENTRY){r->names[r->column_count - 1], &r->cells[r->column_count - 1]};
	hsearch_r(entry, ENTER, &found, &j->columns); /* the table has room for all columns */
	return entry.data;
}

static struct cell read_cell(struct json_records *j, const char *row, const char *end)
{
	const struct json_value *value = &j->reader.value;
	const char *p = row + j->reader.from;

	if (value->type == JSON_STRING)
		return (struct cell){.text = value->text, .len = value->len, .kind = CELL_STRING};
	if (value->type == JSON_ARRAY || value->type == JSON_OBJECT) {
		json_reader_skip(&j->reader);
		if (j->reader.error.err == DB_OK) {
			struct cell cell = nested_cell(&j->nested, p, json_value_end(p, end));

			if (cell.kind == CELL_STRING && !j->records.options.is_row_sure)
				tally_add(&j->records.odd.nested, j->records.line, cell.text, cell.len);
			return cell;
		}
	} else if (value->type != JSON_NULL) {
		return (struct cell){.text = p, .len = json_value_end(p, end) - p, .kind = CELL_LITERAL};
	}
	return (struct cell){.text = ""};
}

/* Fills the cells from the row; parsed is the row itself or its masked copy. Errors of syntax stay in the reader. */
static enum db_err parse_row(struct json_records *j, const char *row, const void *parsed, size_t len, struct errmsg *em)
{
	struct records *r = &j->records;

	for (size_t i = 0; i < r->column_count; i++)
		r->cells[i] = (struct cell){.text = ""};
	buf_clear(&j->nested);
	if (!buf_reserve(&j->nested, len))
		return errmsg_set(em, DB_NOMEM, "out of memory");
	json_reader_fini(&j->reader);
	json_reader_init(&j->reader, parsed, len);
	json_reader_next(&j->reader); /* the row itself */
	for (j->width = j->keys; json_reader_next(&j->reader); j->width++) {
		struct cell *cell = find_cell(j, j->width, em);

		if (cell == NULL)
			return em->err;
		*cell = read_cell(j, row, row + len);
		if (cell->kind == CELL_STRING && !j->records.options.exact && records_cut_nul(r, cell, em) != DB_OK)
			return em->err;
	}
	return DB_OK;
}

static enum db_err parse_masked_row(struct json_records *j, const char *row, size_t len, struct errmsg *em)
{
	const struct json_error *error = &j->reader.error;
	const char *hint = "";
	struct buf masked = {0};

	buf_put(&masked, row, len);
	if (masked.failed)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	mask_wide_numbers((char *)masked.data, (char *)masked.data + len);
	parse_row(j, row, masked.data, len, em);
	buf_fini(&masked);
	if (em->err != DB_OK || error->err == DB_OK)
		return em->err;
	if (strstr(error->text, "found '}'") != NULL || strstr(error->text, "found ']'") != NULL)
		hint = "; remove a trailing comma";
	else if (strstr(error->text, "found '/'") != NULL)
		hint = "; JSON has no comments";
	return stop_at_line(em, j->records.line + error->line - (error->line > 0), "%s%s", error->text, hint);
}

/* The row is at the stream's place, up to end; end NULL: there is none. */
static bool read_row(struct json_records *j, const char *end, struct errmsg *em)
{
	struct records *r = &j->records;
	const char *row = r->stream->p;

	if (end == NULL)
		return false;
	r->line = r->stream->line;
	text_stream_advance(r->stream, end);
	if (parse_row(j, row, row, end - row, em) != DB_OK)
		return false;
	return j->reader.error.err == DB_OK || parse_masked_row(j, row, end - row, em) == DB_OK;
}

static bool read_next(struct records *r, struct errmsg *em)
{
	struct json_records *j = (struct json_records *)r;
	const char *end = json_frames_next(&j->frames, em);

	if (end != NULL && (*r->stream->p != j->row_opening || json_frames_is_keyed(&j->frames) != j->keys))
		return stop_at_line(em, r->stream->line, "some rows are objects and some are arrays; split the file") ==
		       DB_OK;
	if (!read_row(j, end, em))
		return false;
	if (j->keys > 0)
		r->cells[0] =
		    (struct cell){(const char *)j->frames.key.data, j->frames.key.len - 1, CELL_STRING, false};
	if (j->row_opening == '[' && j->width < r->column_count)
		tally_add(&r->odd.short_rows, r->line, r->cells[0].text, r->cells[0].len);
	return true;
}

static bool json_next(struct records *r, struct errmsg *em)
{
	while (read_next(r, em))
		if (!records_skips_header(r))
			return true;
	return false;
}

static enum db_err json_rewind(struct records *r, struct errmsg *em)
{
	struct json_records *j = (struct json_records *)r;

	r->odd = (struct oddities){0};
	if (json_frames_rewind(&j->frames, em) == DB_OK && r->header_line != 0)
		read_row(j, json_frames_next(&j->frames, em), em);
	return em->err;
}

static void json_records_free(struct records *r)
{
	struct json_records *j = (struct json_records *)r;

	hdestroy_r(&j->columns);
	buf_fini(&j->frames.key);
	json_reader_fini(&j->reader);
	buf_fini(&j->nested);
	free(j);
}

/* Makes the current row's values the names of the columns. */
static void take_names(struct json_records *j, struct errmsg *em)
{
	struct records *r = &j->records;

	for (size_t i = j->keys; i < j->width; i++)
		free(r->names[i]);
	r->column_count = j->keys;
	for (size_t i = j->keys; i < j->width && em->err == DB_OK; i++)
		if (!j->records.options.header && (r->cells[i].kind != CELL_STRING || r->odd.nested.count > 0))
			stop_at_line(
			    em, r->line,
			    "the rows are arrays, and the first one is no list of names; say --no-header if it "
			    "is data, else --header");
		else
			records_add_column(r, r->cells[i].text, r->cells[i].len, em);
}

/* Looks at the first row. Arrays get their names from a list beside them, or from the first of them. */
static enum db_err find_columns(struct json_records *j, struct notes *notes, struct errmsg *em)
{
	struct records *r = &j->records;
	bool has_rows = json_frames_rewind(&j->frames, em) == DB_OK && json_frames_next(&j->frames, em) != NULL;

	j->row_opening = has_rows ? *r->stream->p : '[';
	j->keys = has_rows && json_frames_is_keyed(&j->frames);
	if (em->err != DB_OK || (j->keys > 0 && records_add_column(r, "key", strlen("key"), em) != DB_OK) ||
	    j->row_opening == '{')
		return em->err;
	r->by_position = j->records.options.no_header;
	if (r->by_position)
		return DB_OK;
	if (!read_row(j, json_frames_names(&j->frames, em), em)) {
		if (em->err != DB_OK || json_frames_rewind(&j->frames, em) != DB_OK ||
		    !read_row(j, json_frames_next(&j->frames, em), em))
			return em->err;
		r->header_line = r->line;
	}
	take_names(j, em);
	if (em->err == DB_OK && r->header_line != 0 && j->frames.path[0] + j->keys != 0 && !j->records.options.header)
		notes_add(notes, NULL, NULL, "the first array is taken for the names; use --no-header if it is data");
	return em->err;
}

struct records *json_records_open(struct text_stream *s, const struct read_options *options, struct notes *notes,
				  struct errmsg *em)
{
	struct json_records *j = calloc(1, sizeof(*j));

	if (j == NULL || !hcreate_r(2 * COLUMNS_MAX, &j->columns)) {
		free(j);
		errmsg_set(em, DB_NOMEM, "out of memory");
		return NULL;
	}
	j->records.rewind = json_rewind;
	j->records.next = json_next;
	j->records.free = json_records_free;
	j->records.stream = s;
	j->records.options = *options;
	s->record_mib_max = 6 * ROW_MIB_MAX + 1; /* \u0001 has six bytes */
	if (json_frames_open(&j->frames, s, options, notes, em) == DB_OK && find_columns(j, notes, em) == DB_OK)
		return &j->records;
	records_free(&j->records);
	return NULL;
}

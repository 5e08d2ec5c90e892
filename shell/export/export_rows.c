/* export_rows.c - see export_rows.h. */
#include "shell/export/export_rows.h"

#include <inttypes.h>

#include "common/sql/literal.h"
#include "shell/base/screen_text.h"
#include "shell/import/read/numeral.h"
#include "shell/import/read/records.h"
#include "shell/output/output.h"
#include "shell/output/value_text.h"

/* Writes the rows, and counts those that the format cannot hold. */
struct writer {
	const struct rows_style *style;
	struct whole_file *file;
	struct errmsg *em;
	struct result_sink json; /* all zero for CSV */
	struct buf line, field;
	struct rows_written *rows;
	uint8_t types[COLUMNS_MAX]; /* of each column: a bit for each type seen */
	uint64_t null_rows, odd_texts, formulas;
	bool has_bare_name, has_empty_text;
};

/* Whether an import could take the bare text for a number, a blob, \N, a comment, a rule, or several fields. */
static bool is_ambiguous(const char *text, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (text[i] == ',' || text[i] == ';' || text[i] == '|')
			return true;
	return len == 0 || text[0] == '#' || text[0] == '-' ||
	       (len >= 2 && text[0] == '\\' && (len == 2 || text[1] == 'x')) ||
	       (len > 2 && (text[0] | 0x20) == 'x' && text[1] == '\'') || numeral_is_number(text, len) ||
	       numeral_is_inf(text, len);
}

static void put_field(struct writer *w, const struct query_value *v, bool is_last)
{
	const struct rows_style *style = w->style;
	struct query_value text = *v;
	size_t from = w->line.len;
	uint8_t *point;

	if (style->for_spreadsheet && v->type == QUERY_TEXT && v->data.len > 0 && v->data.bytes[0] != '\0' &&
	    strchr("=+-@\t\r", v->data.bytes[0]) != NULL) {
		buf_clear(&w->field);
		buf_put_u8(&w->field, '\'');
		buf_put(&w->field, v->data.bytes, v->data.len);
		w->line.failed |= w->field.failed;
		w->formulas++;
		text.data.bytes = (const char *)w->field.data;
		text.data.len = w->field.len;
	}
	if (v->type == QUERY_TEXT && is_ambiguous(text.data.bytes, text.data.len))
		sql_put_quoted(&w->line, text.data.bytes, text.data.len, '"');
	else
		value_put_field(&w->line, &text, style->separator, "");
	if (v->type == QUERY_REAL && style->decimal == ',' && !w->line.failed &&
	    (point = memchr(w->line.data + from, '.', w->line.len - from)) != NULL)
		*point = style->decimal;
	buf_put_u8(&w->line, is_last ? '\n' : style->separator);
}

static bool write_line(struct writer *w)
{
	whole_file_write(w->file, &w->line, w->em);
	buf_clear(&w->line);
	return w->em->err == DB_OK;
}

static bool on_columns(void *arg, const char *const *names, size_t count)
{
	struct writer *w = arg;

	if (w->json.arg != NULL)
		return w->json.columns(w->json.arg, names, count);
	buf_puts(&w->line, w->style->for_spreadsheet ? "\xef\xbb\xbf" : "");
	for (size_t i = 0; i < count; i++) {
		struct query_value name = value_of_string(names[i]);

		w->has_bare_name |= !is_ambiguous(name.data.bytes, name.data.len);
		if (!w->style->no_header)
			put_field(w, &name, i + 1 == count);
	}
	return write_line(w);
}

static bool on_row(void *arg, const struct query_value *values, size_t count)
{
	struct writer *w = arg;
	size_t nulls = 0;

	for (size_t i = 0; i < count && i < COLUMNS_MAX; i++) {
		w->types[i] |= (uint8_t)(1 << values[i].type);
		nulls += values[i].type == QUERY_NULL;
		w->has_empty_text |= values[i].type == QUERY_TEXT && values[i].data.len == 0;
		w->odd_texts +=
		    values[i].type == QUERY_TEXT && !screen_is_text(values[i].data.bytes, values[i].data.len);
	}
	w->null_rows += nulls == count;
	w->rows->all++;
	w->rows->large += remote_bytes(values, count) > ROW_BYTES_MAX;
	if (w->json.arg != NULL)
		return w->json.row(w->json.arg, values, count);
	for (size_t i = 0; i < count; i++)
		put_field(w, &values[i], i + 1 == count);
	return write_line(w);
}

static bool on_end(void *arg, int64_t rows_affected)
{
	struct writer *w = arg;

	return w->json.arg == NULL || w->json.end(w->json.arg, rows_affected);
}

static void note_losses(const struct writer *w, bool is_csv)
{
	const int text = 1 << QUERY_TEXT, null = 1 << QUERY_NULL;
	struct notes notes = {.to = stderr};

	if (w->odd_texts > 0)
		notes_add(&notes, NULL, NULL,
			  "texts with a NUL, which needs import --exact, or with bytes that are not UTF-8, "
			  "which need --format sql: %" PRIu64,
			  w->odd_texts);
	if (w->formulas > 0)
		notes_add(&notes, NULL, NULL, "texts that begin like a formula, and got a ' before them: %" PRIu64,
			  w->formulas);
	if (is_csv && w->null_rows > 0)
		notes_add(&notes, NULL, NULL, "rows of only NULLs: %" PRIu64 "; import --exact keeps them",
			  w->null_rows);
	if (is_csv && w->has_empty_text && !w->has_bare_name)
		notes_add(&notes, NULL, NULL,
			  "all names have quotes, so \"\" may be read as NULL; import --exact keeps it");
	for (size_t i = 0; is_csv && i < COLUMNS_MAX; i++)
		if ((w->types[i] & text) != 0 && (w->types[i] & ~(text | null)) != 0)
			notes_add(&notes, NULL, NULL,
				  "column %zu has texts among other types; import --exact keeps each value's type",
				  i + 1);
}

enum db_err export_rows(struct client *client, const char *query, struct whole_file *file,
			const struct rows_style *style, struct rows_written *rows, struct errmsg *em)
{
	struct writer w = {.style = style, .file = file, .em = em, .rows = rows};
	bool is_csv = style->format == FILE_CSV || style->format == FILE_TSV;
	struct output_style json_style = {.mode = style->format == FILE_JSON ? OUTPUT_JSON : OUTPUT_JSONL,
					  .screen_width = file->is_terminal ? SIZE_MAX : 0};
	struct output output;

	if (!is_csv)
		w.json = output_init(&output, file->stream, &json_style);
	remote_query(client, &(struct result_sink){on_columns, on_row, on_end, &w}, em, "%s", query);
	if (!is_csv && output_fini(&output) != 0)
		whole_file_fail(file, output.failure, em);
	if (em->err == DB_OK)
		note_losses(&w, is_csv);
	buf_fini(&w.line);
	buf_fini(&w.field);
	return em->err;
}

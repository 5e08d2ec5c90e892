/* export_rows.c - see export_rows.h. */
#include "shell/export/export_rows.h"

#include <ctype.h>
#include <sys/param.h>

#include "common/base/text.h"
#include "common/sql/literal.h"
#include "shell/import/read/numeral.h"
#include "shell/import/read/records.h"
#include "shell/import/types/dates.h"
#include "shell/output/output.h"
#include "shell/output/value_text.h"

#define EMPTY_TEXT (QUERY_BLOB + 1) /* beside the values of enum query_value_type */

#define DATE_WORDS           " jan feb mar apr may jun jul aug sep oct nov dec mon tue wed thu fri sat sun "
#define CURRENCY_LETTERS_MAX 3

/* Writes the rows, and counts those that the format cannot hold. */
struct writer {
	const struct rows_style *style;
	struct whole_file *file;
	struct errmsg *em;
	struct result_sink json; /* all zero for CSV */
	struct buf line, field;
	struct rows_written *rows;
	uint8_t types[COLUMNS_MAX]; /* of each column: a bit for each type seen */
	bool has_bare_name;
	const char *for_exact; /* the first thing that only import --exact restores; NULL: none */
	struct buf names;      /* each with its NUL */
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

/* Whether the list has the text's first bytes, up to three, in any case. Its words are between spaces. */
static bool begins_with_any(const char *text, size_t len, const char *list)
{
	char word[sizeof(" abc ")] = " ";
	size_t at = 0;

	for (; at < MIN(len, 3); at++)
		word[at + 1] = (char)(text[at] | 0x20);
	word[at + 1] = ' ';
	return strstr(list, word) != NULL;
}

/* Whether an import that is not exact may store another value for the text, in a column of some type. This runs for
 * each text, so the cheap tests come first. */
static bool may_be_converted(const char *text, size_t len)
{
	char iso[DATE_SIZE];
	size_t letters = 0, at;

	if (memchr(text, '\0', len) != NULL ||
	    (len >= 2 && ((text[0] == '\\' && text[1] == 'x') || ((text[0] | 0x20) == 'x' && text[1] == '\''))))
		return true;
	while (letters < len && isalpha((uint8_t)text[letters]))
		letters++;
	if (letters > 0 && len > NUMERAL_LEN_MAX)
		return false;
	for (at = letters; at < len && (text[at] < '0' || text[at] > '9');)
		at++;
	if (at == len)
		return numeral_word(text, len) != WORD_OTHER ||
		       (len <= 3 && begins_with_any(text, len, " t y yes on f n no off "));
	if (letters > 0)
		return begins_with_any(text, len, DATE_WORDS) ||
		       ((letters <= CURRENCY_LETTERS_MAX || text[letters] == '$') &&
			numeral_split_unit(&(struct quantity){0}, text, len));
	/* It may be a number, an amount, a time or a date. Only ISO dates surely stay. */
	return !date_to_iso(iso, text, len, DATE_YMD) || strlen(iso) != len || memcmp(iso, text, len) != 0;
}

static bool repeats_names(const struct writer *w, const struct query_value *values, size_t count)
{
	const char *name = (const char *)w->names.data;

	for (size_t i = 0; i < count && !w->names.failed; name += values[i++].data.len + 1)
		if (values[i].type != QUERY_TEXT || values[i].data.len != strlen(name) ||
		    (values[i].data.len > 0 && memcmp(values[i].data.bytes, name, values[i].data.len) != 0))
			return false;
	return true;
}

static void examine_row(struct writer *w, const struct query_value *values, size_t count)
{
	const bool is_csv = w->json.arg == NULL;
	size_t filled = 0;

	for (size_t i = 0; i < count && i < COLUMNS_MAX; i++) {
		const struct query_value *v = &values[i];
		const bool is_text = v->type == QUERY_TEXT, is_empty = is_text && v->data.len == 0;

		w->types[i] |= (uint8_t)(1 << (is_empty ? EMPTY_TEXT : v->type));
		filled += v->type != QUERY_NULL && !is_empty;
		if (is_text && !is_empty) {
			w->rows->losses[LOSS_BAD_TEXTS] +=
			    text_utf8_valid_len(v->data.bytes, v->data.len) != v->data.len;
			if (w->for_exact == NULL && may_be_converted(v->data.bytes, v->data.len))
				w->for_exact = "texts that look like other values";
		}
	}
	if (w->for_exact == NULL && is_csv && (filled == 0 || repeats_names(w, values, count)))
		w->for_exact = filled == 0 ? "rows without values" : "rows that repeat the names";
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
		w->rows->losses[LOSS_FORMULAS]++;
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

	for (size_t i = 0; i < count && !w->style->no_header; i++)
		w->rows->losses[LOSS_NAMES] += names[i][0] == '\0' || strlen(names[i]) > COLUMN_NAME_MAX;
	if (w->json.arg != NULL)
		return w->json.columns(w->json.arg, names, count);
	buf_puts(&w->line, w->style->for_spreadsheet ? "\xef\xbb\xbf" : "");
	for (size_t i = 0; i < count; i++) {
		struct query_value name = value_of_string(names[i]);

		buf_put(&w->names, names[i], name.data.len + 1);
		w->has_bare_name |= !is_ambiguous(name.data.bytes, name.data.len);
		if (!w->style->no_header)
			put_field(w, &name, i + 1 == count);
	}
	return write_line(w);
}

static bool on_row(void *arg, const struct query_value *values, size_t count)
{
	struct writer *w = arg;

	examine_row(w, values, count);
	w->rows->all++;
	w->rows->losses[LOSS_LARGE_ROWS] += remote_bytes(values, count) > ROW_BYTES_MAX;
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

static const char *find_reason_for_exact(const struct writer *w, bool is_csv)
{
	const int text = 1 << QUERY_TEXT, empty = 1 << EMPTY_TEXT;

	if (w->rows->all == 0 && (!is_csv || w->style->no_header))
		return "neither rows nor names";
	if (w->style->decimal == ',' && w->types[1] == 0 && (w->types[0] & 1 << QUERY_REAL) != 0)
		return "decimal commas and no separator";
	for (size_t i = 0; w->for_exact == NULL && i < COLUMNS_MAX; i++) {
		const int types = w->types[i] & ~(1 << QUERY_NULL | empty);

		if ((types & (types - 1)) != 0)
			return "columns with values of several types";
		if ((w->types[i] & empty) != 0 && (types != text || (is_csv && !w->has_bare_name)))
			return "empty texts";
		if (is_csv && types == 1 << QUERY_BLOB)
			return "blobs";
		if (w->style->no_header && w->types[i] == 1 << QUERY_NULL)
			return "columns without values";
	}
	return w->for_exact;
}

static void note_import(const struct writer *w, bool is_csv)
{
	const char *reason = find_reason_for_exact(w, is_csv);
	struct notes notes = {.to = stderr};
	char separator[sizeof(" --separator tab")] = "";

	if (is_csv && w->style->separator != ',')
		snprintf(separator, sizeof(separator),
			 w->style->separator == '\t' ? " --separator tab" : " --separator '%c'", w->style->separator);
	if (reason != NULL)
		notes_add(&notes, NULL, NULL, "the file has %s; to get the same data back, use import --exact%s%s%s",
			  reason, separator, w->style->decimal == ',' ? " --decimal ," : "",
			  w->style->no_header ? " --no-header" : "");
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
		note_import(&w, is_csv);
	buf_fini(&w.line);
	buf_fini(&w.field);
	buf_fini(&w.names);
	return em->err;
}

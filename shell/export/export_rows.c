/* export_rows.c - see export_rows.h. */
#include "shell/export/export_rows.h"

#include <inttypes.h>

#include "shell/base/screen_text.h"
#include "shell/import/read/numeral.h"
#include "shell/import/read/records.h"

/* Passes rows on to the output, and counts those that the format cannot hold. */
struct watch {
	struct result_sink output;
	uint8_t types[COLUMNS_MAX]; /* of each column: a bit for each type seen */
	uint64_t null_rows, odd_texts;
	bool has_bare_name, has_empty_text;
};

/* Whether an import could take the bare text for a number, a blob, a comment, a rule, or several fields. */
static bool is_ambiguous(const char *text, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (text[i] == ',' || text[i] == ';' || text[i] == '|')
			return true;
	return len == 0 || text[0] == '#' || text[0] == '-' ||
	       (len > 2 && (text[0] | 0x20) == 'x' && text[1] == '\'') || numeral_is_number(text, len) ||
	       numeral_is_inf(text, len);
}

static bool on_columns(void *arg, const char *const *names, size_t count)
{
	struct watch *w = arg;

	for (size_t i = 0; i < count; i++)
		w->has_bare_name |= !is_ambiguous(names[i], strlen(names[i]));
	return w->output.columns(w->output.arg, names, count);
}

static bool on_row(void *arg, const struct query_value *values, size_t count)
{
	struct watch *w = arg;
	size_t nulls = 0;

	for (size_t i = 0; i < count && i < COLUMNS_MAX; i++) {
		w->types[i] |= (uint8_t)(1 << values[i].type);
		nulls += values[i].type == QUERY_NULL;
		w->has_empty_text |= values[i].type == QUERY_TEXT && values[i].data.len == 0;
		w->odd_texts +=
		    values[i].type == QUERY_TEXT && !screen_is_text(values[i].data.bytes, values[i].data.len);
	}
	w->null_rows += nulls == count;
	return w->output.row(w->output.arg, values, count);
}

static bool on_end(void *arg, int64_t rows_affected)
{
	struct watch *w = arg;

	return w->output.end(w->output.arg, rows_affected);
}

static void note_losses(const struct watch *w, bool is_csv)
{
	const int text = 1 << QUERY_TEXT, null = 1 << QUERY_NULL;
	struct notes notes = {.to = stderr};

	if (w->odd_texts > 0)
		notes_add(&notes, NULL, NULL,
			  "texts with a NUL, which needs import --exact, or with bytes that are not UTF-8, "
			  "which need --format sql: %" PRIu64,
			  w->odd_texts);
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

enum db_err export_rows(struct client *client, const char *query, FILE *file, struct output_style style, uint64_t *rows,
			struct errmsg *em)
{
	struct watch w = {0};
	struct output output;

	style.also_quote = is_ambiguous;
	w.output = output_init(&output, file, &style);
	remote_query(client, &(struct result_sink){on_columns, on_row, on_end, &w}, em, "%s", query);
	*rows = output.rows;
	if (output_fini(&output) != 0)
		return errmsg_errno(em, output.failure, "cannot write");
	if (em->err == DB_OK)
		note_losses(&w, style.mode == OUTPUT_CSV || style.mode == OUTPUT_TSV);
	return em->err;
}

/* output.c - see output.h. */
#include "shell/output/output.h"

#include <errno.h>
#include <stdlib.h>

#include "common/api/sql_value.h"
#include "common/base/words.h"
#include "common/sql/literal.h"
#include "shell/base/screen_text.h"
#include "shell/output/grid.h"
#include "shell/output/value_text.h"

const char *const output_mode_names[] = {
    [OUTPUT_LIST] = "list",   [OUTPUT_BOX] = "box",           [OUTPUT_LINE] = "line",
    [OUTPUT_CSV] = "csv",     [OUTPUT_TSV] = "tsv",           [OUTPUT_JSON] = "json",
    [OUTPUT_JSONL] = "jsonl", [OUTPUT_MARKDOWN] = "markdown", [OUTPUT_INSERT] = "insert",
};

bool output_mode_parse(const char *name, enum output_mode *mode)
{
	static const char *const of_sqlite3[][2] = {{"column", "box"}, {"columns", "box"}, {"table", "box"},
						    {"qbox", "box"},   {"lines", "line"},  {"tabs", "tsv"}};

	for (size_t i = 0; i < sizeof(of_sqlite3) / sizeof(of_sqlite3[0]); i++)
		if (strcmp(name, of_sqlite3[i][0]) == 0)
			name = of_sqlite3[i][1];
	const int found = word_index(name, output_mode_names, OUTPUT_INSERT + 1);

	if (found >= 0)
		*mode = (enum output_mode)found;
	return found >= 0;
}

/* Keeps errno if this is the first failure. Returns whether all went well so far. */
static bool check(struct output *o, bool ok)
{
	if (!ok && o->failure == 0)
		o->failure = errno != 0 ? errno : EIO;
	return o->failure == 0;
}

static bool write_text(struct output *o)
{
	const struct buf *text = &o->text;

	if (o->style.screen_width > 0) {
		screen_put_escaped(&o->scratch, (const char *)o->text.data, o->text.len);
		text = &o->scratch;
	}
	if (check(o, !o->text.failed && !text->failed) && text->len > 0)
		check(o, fwrite(text->data, 1, text->len, o->file) == text->len);
	buf_clear(&o->text);
	buf_clear(&o->scratch);
	return o->failure == 0;
}

/* ---- list, csv, tsv */

static void put_separated(struct output *o, const struct query_value *v, size_t column)
{
	const char *null_text = o->style.null_text != NULL ? o->style.null_text : "";
	char separator = o->style.mode == OUTPUT_CSV ? ',' : o->style.mode == OUTPUT_TSV ? '\t' : '|';

	if (o->style.mode == OUTPUT_LIST)
		value_put_plain(&o->text, v, null_text);
	else
		value_put_field(&o->text, v, separator, null_text);
	buf_put_u8(&o->text, column + 1 < o->column_count ? separator : '\n');
}

static void put_separated_header(struct output *o)
{
	if (o->style.header == HEADER_OFF || (o->style.header == HEADER_BY_MODE && o->style.mode == OUTPUT_LIST))
		return;
	for (size_t i = 0; i < o->column_count; i++) {
		struct query_value name = value_of_string(o->names[i]);

		put_separated(o, &name, i);
	}
}

/* ---- json, jsonl */

static const char *name_of(const void *names, size_t column)
{
	return ((const char *const *)names)[column];
}

static const char *no_type(const void *, size_t)
{
	return NULL;
}

static void put_object(struct output *o, const struct query_value *values)
{
	if (o->style.mode == OUTPUT_JSON)
		buf_puts(&o->text, o->rows == 0 ? "[" : ",\n");
	result_put_values(&o->text, &o->shape, o->style.mode == OUTPUT_JSON ? QUERY_OBJECTS : QUERY_NDJSON, 0, values);
}

/* ---- insert */

/* Appends the values in parentheses, or the columns' names if values is NULL. */
static void put_list(struct output *o, const struct query_value *values)
{
	buf_put_u8(&o->text, '(');
	for (size_t i = 0, count = 0; i < o->column_count; i++) {
		if (o->style.omitted != NULL && names_have(o->style.omitted, o->names[i], strlen(o->names[i])))
			continue;
		buf_puts(&o->text, count++ > 0 ? "," : "");
		if (values != NULL)
			sql_put_value(&o->text, &values[i], 'x', o->read_real);
		else
			sql_put_name(&o->text, "", o->names[i]);
	}
	buf_put_u8(&o->text, ')');
}

static void put_insert(struct output *o, const struct query_value *values)
{
	const char *table = o->style.table != NULL ? o->style.table : "table";

	sql_put_name(&o->text, "INSERT INTO ", table);
	if (o->style.header != HEADER_OFF)
		put_list(o, NULL);
	buf_puts(&o->text, " VALUES");
	put_list(o, values);
	buf_puts(&o->text, ";\n");
}

/* ---- the sink */

static bool copy_names(struct output *o, const char *const *names, size_t count)
{
	o->names = calloc(count, sizeof(*o->names));
	for (; o->names != NULL && o->column_count < count; o->column_count++)
		if ((o->names[o->column_count] = strdup(names[o->column_count])) == NULL)
			return false;
	return o->names != NULL;
}

static bool on_columns(void *arg, const char *const *names, size_t count)
{
	struct output *o = arg;
	enum output_mode mode = o->style.mode;

	o->rows = 0;
	o->is_tree = o->style.plans && (mode == OUTPUT_BOX || mode == OUTPUT_LINE || mode == OUTPUT_LIST) &&
		     plan_tree_fits(names, count);
	if (o->is_tree)
		return true;
	if (mode == OUTPUT_BOX || mode == OUTPUT_LINE || mode == OUTPUT_MARKDOWN) {
		o->grid = grid_create(o->file, &o->style, names, count);
		return check(o, o->grid != NULL);
	}
	if (!check(o, copy_names(o, names, count)))
		return false;
	if (mode == OUTPUT_JSON || mode == OUTPUT_JSONL)
		return check(o, result_shape_make(&o->shape, QUERY_OBJECTS,
						  &(struct result_columns){count, name_of, no_type, names}));
	if (mode != OUTPUT_INSERT)
		put_separated_header(o);
	else if (o->db == NULL)
		check(o, sqlite3_open(":memory:", &o->db) == SQLITE_OK &&
			     sql_open_cached(o->db, &o->read_real, SQL_READ_REAL).rc == SQLITE_OK);
	return write_text(o);
}

static bool on_row(void *arg, const struct query_value *values, size_t count)
{
	struct output *o = arg;

	if (o->is_tree)
		plan_tree_add(&o->tree, values);
	else if (o->grid != NULL)
		check(o, grid_add_row(o->grid, values));
	else if (o->style.mode == OUTPUT_JSON || o->style.mode == OUTPUT_JSONL)
		put_object(o, values);
	else if (o->style.mode == OUTPUT_INSERT)
		put_insert(o, values);
	else
		for (size_t i = 0; i < count; i++)
			put_separated(o, &values[i], i);
	o->rows++;
	return write_text(o);
}

static bool close_result(struct output *o)
{
	if (o->grid != NULL && o->failure == 0)
		check(o, grid_finish(o->grid));
	grid_free(o->grid);
	o->grid = NULL;
	plan_tree_finish(&o->tree, &o->text);
	while (o->column_count > 0)
		free(o->names[--o->column_count]);
	free(o->names);
	o->names = NULL;
	result_shape_fini(&o->shape);
	return write_text(o);
}

static bool on_end(void *arg, int64_t rows_affected)
{
	struct output *o = arg;

	o->rows_affected = rows_affected;
	if (o->names != NULL && o->style.mode == OUTPUT_JSON) /* an array that broke off stays open */
		buf_puts(&o->text, o->rows == 0 ? "[]\n" : "]\n");
	return close_result(o);
}

struct result_sink output_init(struct output *o, FILE *file, const struct output_style *style)
{
	*o = (struct output){.style = *style, .file = file};
	return (struct result_sink){on_columns, on_row, on_end, o};
}

int output_fini(struct output *o)
{
	close_result(o);
	check(o, fflush(o->file) == 0);
	buf_fini(&o->text);
	buf_fini(&o->scratch);
	sqlite3_finalize(o->read_real);
	sqlite3_close(o->db);
	return o->failure;
}

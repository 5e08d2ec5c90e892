/* result_shape.c - see result_shape.h. The row functions are the hottest code of a read. */
#include "engine/query/result_shape.h"

#include <stdlib.h>
#include <xxhash.h>

/* Declared types are folded to lower case, ASCII only, as SQLite compares them. */
static void put_type(struct buf *out, const char *type)
{
	size_t len = type == NULL ? 0 : strlen(type);
	size_t start = out->len + 1;
	size_t i;

	json_put_string(out, type, len);
	for (i = start; !out->failed && i < out->len; i++)
		if (out->data[i] >= 'A' && out->data[i] <= 'Z')
			out->data[i] = (uint8_t)(out->data[i] - 'A' + 'a');
}

static bool make_head(struct result_shape *shape, const struct result_columns *columns)
{
	size_t i;

	shape->columns = columns->count;
	buf_puts(&shape->head, "\"columns\":[");
	for (i = 0; i < columns->count; i++) {
		const char *name = columns->name(columns->from, i);

		if (name == NULL)
			return false;
		if (i > 0)
			buf_put_u8(&shape->head, ',');
		json_put_string(&shape->head, name, strlen(name));
	}
	buf_puts(&shape->head, "],\"types\":[");
	for (i = 0; i < columns->count; i++) {
		if (i > 0)
			buf_put_u8(&shape->head, ',');
		put_type(&shape->head, columns->type(columns->from, i));
	}
	buf_puts(&shape->head, "],\"rows\":[");
	shape->made = !shape->head.failed;
	return shape->made;
}

void result_shape_fini(struct result_shape *shape)
{
	buf_fini(&shape->head);
	buf_fini(&shape->keys);
	free(shape->key_ends);
	memset(shape, 0, sizeof(*shape));
}

/* The names of columns and keys, in a hash table with open addressing. */
struct name_set {
	size_t mask;
	struct name_entry {
		char *name; /* owned; NULL: free slot */
		int uses;   /* as a key, with or without a suffix */
	} * entries;
};

static struct name_entry *name_find(struct name_set *set, const char *name)
{
	size_t i = XXH3_64bits(name, strlen(name)) & set->mask;

	while (set->entries[i].name != NULL && strcmp(set->entries[i].name, name) != 0)
		i = (i + 1) & set->mask;
	return &set->entries[i];
}

/* The entry of name, added when it is new. NULL, also as name: no memory. */
static struct name_entry *name_add(struct name_set *set, const char *name)
{
	struct name_entry *e = name != NULL ? name_find(set, name) : NULL;

	return e != NULL && (e->name != NULL || (e->name = strdup(name)) != NULL) ? e : NULL;
}

/* Takes name itself for the first column called so, else the first free name:1, name:2, …; NULL: no memory. */
static const struct name_entry *name_take(struct name_set *set, const char *name)
{
	struct name_entry *e = name_add(set, name);
	char *candidate;

	if (e == NULL || e->uses++ == 0)
		return e;
	while ((candidate = sqlite3_mprintf("%s:%d", e->name, e->uses - 1)) != NULL &&
	       name_find(set, candidate)->name != NULL) {
		sqlite3_free(candidate);
		e->uses++;
	}
	e = name_add(set, candidate);
	sqlite3_free(candidate);
	return e;
}

static bool put_keys(struct result_shape *shape, struct name_set *set, const struct result_columns *columns)
{
	for (size_t i = 0; i < columns->count; i++)
		if (name_add(set, columns->name(columns->from, i)) == NULL)
			return false;
	buf_clear(&shape->keys);
	for (size_t i = 0; i < columns->count; i++) {
		const struct name_entry *e = name_take(set, columns->name(columns->from, i));

		if (e == NULL)
			return false;
		json_put_string(&shape->keys, e->name, strlen(e->name));
		buf_put_u8(&shape->keys, ':');
		shape->key_ends[i] = shape->keys.len;
	}
	return !shape->keys.failed;
}

static bool make_keys(struct result_shape *shape, const struct result_columns *columns)
{
	struct name_set set = {.mask = 15};

	while (set.mask < columns->count * 4) /* each column adds its name and perhaps one with a suffix */
		set.mask = set.mask * 2 + 1;
	if ((set.entries = calloc(set.mask + 1, sizeof(*set.entries))) == NULL)
		return false;
	shape->key_ends = calloc(columns->count + 1, sizeof(size_t));
	if (shape->key_ends != NULL && !put_keys(shape, &set, columns)) {
		free(shape->key_ends);
		shape->key_ends = NULL;
	}
	for (size_t i = 0; i <= set.mask; i++)
		free(set.entries[i].name);
	free(set.entries);
	return shape->key_ends != NULL;
}

bool result_shape_make(struct result_shape *shape, enum query_format format, const struct result_columns *columns)
{
	if (!shape->made && !make_head(shape, columns))
		return false;
	return format == QUERY_ROWS || shape->key_ends != NULL || make_keys(shape, columns);
}

struct statement_columns {
	sqlite3_stmt *stmt;
	struct buf *qualified; /* holds the last name; NULL: names are not qualified */
};

const char *result_column_name(sqlite3_stmt *stmt, int column, struct buf *qualified)
{
	const char *name = sqlite3_column_name(stmt, column);
	const char *table = qualified != NULL ? sqlite3_column_table_name(stmt, column) : NULL;

	if (table == NULL || name == NULL)
		return name;
	buf_clear(qualified);
	buf_printf(qualified, "%s.%s", table, name);
	return buf_text(qualified);
}

static const char *statement_column(const void *from, size_t i)
{
	const struct statement_columns *s = from;

	return result_column_name(s->stmt, (int)i, s->qualified);
}

static const char *statement_type(const void *from, size_t i)
{
	return sqlite3_column_decltype(((const struct statement_columns *)from)->stmt, (int)i);
}

bool result_shape_update(struct result_shape *shape, enum query_format format, bool qualifies, sqlite3_stmt *stmt)
{
	struct buf name = {0};
	const struct statement_columns from = {stmt, qualifies ? &name : NULL};
	const struct result_columns columns = {(size_t)sqlite3_column_count(stmt), statement_column, statement_type,
					       &from};
	int reprepares = sqlite3_stmt_status(stmt, SQLITE_STMTSTATUS_REPREPARE, 0);
	bool ok;

	/* Not made: memory was short. */
	if (!shape->made || shape->reprepares != reprepares || shape->is_qualified != qualifies)
		result_shape_fini(shape);
	shape->reprepares = reprepares;
	shape->is_qualified = qualifies;
	ok = result_shape_make(shape, format, &columns);
	buf_fini(&name);
	return ok;
}

/* ---- rows */

void result_put_values(struct buf *out, const struct result_shape *shape, enum query_format format, uint64_t row,
		       const struct query_value *values)
{
	if (row > 0 && format != QUERY_NDJSON)
		buf_put_u8(out, ',');
	buf_put_u8(out, format == QUERY_ROWS ? '[' : '{');
	for (size_t i = 0; i < shape->columns; i++) {
		const size_t key = i > 0 && format != QUERY_ROWS ? shape->key_ends[i - 1] : 0;

		if (i > 0)
			buf_put_u8(out, ',');
		if (format != QUERY_ROWS)
			buf_put(out, shape->keys.data + key, shape->key_ends[i] - key);
		json_put_result_value(out, &values[i], shape->integer_texts);
	}
	buf_put_u8(out, format == QUERY_ROWS ? ']' : '}');
	if (format == QUERY_NDJSON)
		buf_put_u8(out, '\n');
}

void result_put_row_count(struct buf *out, uint64_t rows)
{
	buf_puts(out, "],\"row_count\":");
	json_put_int(out, (int64_t)rows);
}

void result_put_counters(struct buf *out, const struct result_counters *counters, bool integer_texts, bool for_stream)
{
	buf_puts(out, "\"rows_affected\":");
	json_put_int(out, counters->changes);
	buf_puts(out, ",\"last_insert_id\":");
	json_put_result_value(out, &(struct query_value){QUERY_INTEGER, .integer = counters->last_rowid},
			      integer_texts);
	if (for_stream && counters->total_changes != counters->changes) {
		buf_puts(out, ",\"total_changes\":");
		json_put_int(out, counters->total_changes);
	}
	if (for_stream && counters->has_inserted && counters->last_rowid == 0)
		buf_puts(out, ",\"inserts_zero\":true");
}

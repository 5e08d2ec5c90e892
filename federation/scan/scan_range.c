/* scan_range.c - see scan_range.h. */
#include "federation/scan/scan_range.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "federation/scan/scan_whole.h"

#define ROWS_MAX 2000000 /* The index is always in memory. */

struct sorted_rows {
	int column;
	bool is_descending;
	bool has_numbers; /* as texts, which a bound with numeric affinity would convert */
	size_t count;
	struct sorted_row {
		struct query_value value;
		struct stored_row *row;
	} rows[];
};

/* SQLite's order, except that large integers may be equal, and all blobs are. */
static int compare_values(const struct query_value *a, const struct query_value *b)
{
	static const int ranks[] = {
	    [QUERY_NULL] = 0, [QUERY_INTEGER] = 1, [QUERY_REAL] = 1, [QUERY_TEXT] = 2, [QUERY_BLOB] = 3};
	double x, y;

	if (ranks[a->type] != ranks[b->type] || a->type == QUERY_NULL || a->type == QUERY_BLOB)
		return ranks[a->type] - ranks[b->type];
	if (a->type == QUERY_TEXT) {
		const int order = memcmp(a->data.bytes, b->data.bytes, MIN(a->data.len, b->data.len));

		return order != 0 ? order : (a->data.len > b->data.len) - (a->data.len < b->data.len);
	}
	x = a->type == QUERY_INTEGER ? (double)a->integer : a->real;
	y = b->type == QUERY_INTEGER ? (double)b->integer : b->real;
	return (x > y) - (x < y);
}

/* Without a hash index, a row's hash is its number. */
static int compare_rows(const void *left, const void *right)
{
	const struct sorted_row *a = left, *b = right;
	const int order = compare_values(&a->value, &b->value);

	return order != 0 ? order : (a->row->hash > b->row->hash) - (a->row->hash < b->row->hash);
}

static bool is_bound(const struct remote_condition *c)
{
	return remote_condition_is_range(c) && c->column >= 0 && c->collation == NULL && !c->ends_prefix;
}

static bool is_lower_bound(const struct remote_condition *c)
{
	return c->op == SQLITE_INDEX_CONSTRAINT_GT || c->op == SQLITE_INDEX_CONSTRAINT_GE;
}

/* A view's indexes are unknown. -1: there is no such column. */
static int choose_column(const struct remote_scan *scan)
{
	const struct remote_shape *shape = &scan->shape;
	const struct remote_schema *schema = shape->schema;

	if (schema->is_general || schema->is_virtual || shape->other_encoding || strcmp(schema->encoding, "UTF-8") != 0)
		return -1;
	for (const struct remote_condition *c = shape->conditions; c < shape->conditions + shape->condition_count;
	     c++) {
		const struct remote_column *column = is_bound(c) ? &schema->columns[c->column] : NULL;

		if (column != NULL && (column->indexed || !remote_schema_is_table(schema)) &&
		    strcmp(column->collation, "BINARY") == 0 && scan->position[c->column] >= 0 &&
		    (shape->order_count == 0 || shape->orders[0].column == c->column))
			return c->column;
	}
	return -1;
}

bool remote_range_sort(struct remote_scan *scan, const struct row_store *store, struct query_value *room)
{
	const uint64_t count = row_store_count(store);
	const int column = choose_column(scan);
	struct row_walk walk = {0};
	struct sorted_rows *s;

	if (column < 0 || count > ROWS_MAX)
		return true;
	if ((s = scan->whole.sorted = malloc(sizeof(*s) + count * sizeof(s->rows[0]))) == NULL)
		return false;
	*s = (struct sorted_rows){column, scan->shape.order_count > 0 && scan->shape.orders[0].descending,
				  .count = count};
	for (size_t i = 0; i < count; i++) {
		s->rows[i].row = row_store_next(store, &walk);
		row_store_values(store, s->rows[i].row, room);
		s->rows[i].value = room[scan->position[column]];
		s->has_numbers |= remote_text_may_be_number(&s->rows[i].value);
	}
	if (scan->shape.order_count == 0)
		qsort(s->rows, count, sizeof(s->rows[0]), compare_rows);
	for (size_t i = 1; i < count; i++)
		s->rows[i - 1].row->next = s->rows[i].row;
	return true;
}

/* The number of rows that come before the value, with or without those that equal it. */
static size_t count_before(const struct sorted_rows *s, const struct query_value *v, bool with_equal)
{
	size_t low = 0, high = s->count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		const int order = compare_values(&s->rows[middle].value, v);

		if (order == 0 ? with_equal : (order < 0) != s->is_descending)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* Whether numeric affinity may move rows into the range. A converted text sorts below any text, so it passes no lower
 * bound of that type. An upper bound that had such an affinity would not be a text of digits. */
static bool may_convert_rows(const struct remote_scan *scan, const struct remote_condition *c,
			     const struct query_value *bound)
{
	return scan->whole.sorted->has_numbers && (scan->shape.schema->columns[c->column].affinity == REMOTE_NUMERIC ||
						   !(is_lower_bound(c) || remote_text_is_integer(bound)));
}

void remote_range_find(const struct remote_scan *scan, const struct remote_argument *arguments,
		       const struct stored_row **first, const struct stored_row **end)
{
	const struct sorted_rows *s = scan->whole.sorted;
	size_t from = 0, to = s->count;

	for (size_t i = 0; i < scan->shape.condition_count; i++) {
		const struct remote_condition *c = &scan->shape.conditions[i];
		const bool is_end = is_lower_bound(c) == s->is_descending;
		size_t at;

		if (!is_bound(c) || c->column != s->column || may_convert_rows(scan, c, &arguments[i].value) ||
		    (arguments[i].skip && arguments[i].value.type != QUERY_TEXT))
			continue;
		at = count_before(s, &arguments[i].value, is_end);
		if (is_end)
			to = MIN(to, at);
		else
			from = MAX(from, at);
	}
	*first = from < to ? s->rows[from].row : NULL;
	*end = to < s->count ? s->rows[to].row : NULL;
}

/* scan.c - see scan.h. */
#include "federation/scan/scan.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"

static void free_shape(struct remote_shape *shape)
{
	free(shape->columns);
	free(shape->conditions);
	free(shape->orders);
}

static void free_scan(struct remote_scan *scan)
{
	assert(TAILQ_EMPTY(&scan->results) && scan->whole == NULL && scan->keys == NULL);
	free_shape(&scan->shape);
	free(scan->position);
	free(scan->shape_text);
	free(scan);
}

void remote_scans_free(struct remote_query *q)
{
	while (q->scan_count > 0)
		free_scan(q->scans[--q->scan_count]);
	free(q->scans);
	q->scans = NULL;
	q->scan_room = 0;
}

static void put_shape(struct buf *out, const struct remote_table *table, const struct remote_shape *shape)
{
	size_t i;

	buf_printf(out, "%p", (const void *)table);
	for (i = 0; i < shape->column_count; i++)
		buf_printf(out, ",%d", shape->columns[i]);
	for (i = 0; i < shape->condition_count; i++)
		buf_printf(out, ";%d:%d:%s:%d", shape->conditions[i].column, shape->conditions[i].op,
			   shape->conditions[i].collation != NULL ? shape->conditions[i].collation : "",
			   shape->conditions[i].is_in + 2 * shape->conditions[i].is_argument);
	for (i = 0; i < shape->order_count; i++)
		buf_printf(out, "/%d:%d", shape->orders[i].column, shape->orders[i].descending);
	buf_printf(out, "|%d|%d|%d", shape->distinct, shape->limit, shape->offset);
	buf_put_u8(out, '\0');
}

static bool fill_positions(struct remote_scan *scan)
{
	size_t columns = scan->table->schema->column_count, i;
	const struct remote_shape *shape = &scan->shape;

	scan->position = malloc((columns + 1) * sizeof(*scan->position));
	if (scan->position == NULL)
		return false;
	for (i = 0; i <= columns; i++)
		scan->position[i] = -1;
	for (i = 0; i < shape->column_count; i++) {
		if (shape->columns[i] >= 0)
			scan->position[shape->columns[i]] = (int)i;
		if (shape->columns[i] == REMOTE_ROWID ||
		    (shape->columns[i] >= 0 && shape->columns[i] == shape->schema->rowid_column))
			scan->position[columns] = (int)i;
	}
	return true;
}

static bool is_keyed(const struct remote_shape *shape)
{
	size_t i;

	for (i = 0; i < shape->condition_count; i++)
		if (!shape->conditions[i].is_in && !remote_condition_is_unary(&shape->conditions[i]))
			return true;
	return false;
}

static struct remote_scan *create_scan(struct remote_query *q, struct remote_table *table, struct remote_shape *shape)
{
	struct remote_scan *scan = calloc(1, sizeof(*scan));

	if (scan == NULL)
		return NULL;
	scan->query = q;
	scan->table = table;
	scan->id = q->scan_count;
	scan->shape = *shape;
	scan->in_loop = true; /* until it is known better */
	TAILQ_INIT(&scan->results);
	scan->keyed = is_keyed(shape) && !table->schema->is_partial;
	snprintf(scan->label, sizeof(scan->label), "#%zu", scan->id);
	if (ARRAY_RESERVE(q->scans, q->scan_room, q->scan_count + 1) && fill_positions(scan)) {
		q->scans[q->scan_count++] = scan;
		return scan;
	}
	memset(&scan->shape, 0, sizeof(scan->shape)); /* the caller's still */
	free_scan(scan);
	return NULL;
}

struct remote_scan *remote_scan_add(struct remote_query *q, struct remote_table *table, struct remote_shape *shape)
{
	struct remote_scan *scan = NULL;
	struct buf text = {0};
	size_t i, len;

	put_shape(&text, table, shape);
	for (i = 0; !text.failed && i < q->scan_count; i++)
		if (strcmp(q->scans[i]->shape_text, (const char *)text.data) == 0)
			break;
	if (text.failed) {
		free_shape(shape);
	} else if (i < q->scan_count) {
		free_shape(shape);
		scan = q->scans[i];
	} else if ((scan = create_scan(q, table, shape)) != NULL) {
		scan->shape_text = (char *)buf_take(&text, &len);
	} else {
		free_shape(shape);
	}
	buf_fini(&text);
	return scan;
}

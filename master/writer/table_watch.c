/* table_watch.c - see table_watch.h. */
#include "master/writer/table_watch.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/store/adoption/adoption.h"
#include "engine/query/feed/capture.h"

static void on_row(void *arg, sqlite3 *, int op, const char *schema, const char *table, sqlite3_int64, sqlite3_int64)
{
	struct table_watch *watch = arg;
	struct schema_object *object;

	if (table == watch->last_written)
		return;
	watch->last_written = op != SQLITE_DROP_TABLE ? table : NULL; /* That name's memory may soon hold another. */
	object = claim_schema_find(&watch->schema, table);
	if (object == NULL || object->written_in != 0 || strcmp(schema, "main") != 0)
		return;
	object->written_in = 1;
	watch->on_use(watch->arg, object->id, true);
}

enum query_code table_watch_begin(struct table_watch *watch, struct query_conn *trial, struct query_error *error)
{
	struct sql_cursor q =
	    conn_open_cursor(trial, "SELECT tbl_name, rootpage FROM main.sqlite_schema WHERE rootpage");

	watch->db = trial->db;
	sql_check(&q, claim_schema_read(&watch->schema, trial->db, trial->options.extensions));
	while (sql_next(&q)) {
		const struct schema_object *table = claim_schema_find(&watch->schema, sql_text(&q, 0));

		if (!ARRAY_RESERVE(watch->roots, watch->root_capacity, watch->root_count + 1))
			sql_check(&q, SQLITE_NOMEM);
		else if (table != NULL && !adoption_has_read(trial->db, (uint32_t)sql_int(&q, 1)))
			watch->roots[watch->root_count++] = (struct unread_root){(uint32_t)sql_int(&q, 1), table->id};
	}
	return conn_close_cursor(trial, &q, error);
}

void table_watch_writes(struct table_watch *watch, struct query_conn *trial)
{
	capture_watch_rows(trial, on_row, watch);
}

void table_watch_poll(struct table_watch *watch)
{
	for (size_t i = watch->root_count; i-- > 0;) {
		if (!adoption_has_read(watch->db, watch->roots[i].pgno))
			continue;
		watch->on_use(watch->arg, watch->roots[i].table, false);
		watch->roots[i] = watch->roots[--watch->root_count];
	}
}

void table_watch_fini(struct table_watch *watch)
{
	claim_schema_fini(&watch->schema);
	free(watch->roots);
}

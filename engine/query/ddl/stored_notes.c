/* stored_notes.c - see stored_notes.h. */
#include "engine/query/ddl/stored_notes.h"

#include <assert.h>

#include "engine/query/conn.h"

#define NOTES     STORED_NOTES_TABLE
#define IS_RECENT "time >= unixepoch() - 600"
#define NOTES_MAX 1000

void stored_notes_add(struct query_conn *c, const struct table_note *n, struct query_error *error)
{
	const struct counter_values counters = counters_get(&c->counters);

	assert(n->kind == NOTE_COPIED || n->kind == NOTE_SET_ASIDE);
	schema_run(c, error, "CREATE TABLE IF NOT EXISTS main." NOTES "(is_copy, name, other, position, time)");
	schema_run(c, error,
		   "DELETE FROM main." NOTES " WHERE NOT " IS_RECENT " OR (is_copy, name, other) = (%d, %Q, %Q) "
		   "OR rowid IN (SELECT rowid FROM main." NOTES " ORDER BY 1 DESC LIMIT -1 OFFSET %d)",
		   n->kind == NOTE_COPIED, n->table, n->other, NOTES_MAX);
	schema_run(c, error, "INSERT INTO main." NOTES " VALUES (%d, %Q, %Q, %lld, unixepoch())",
		   n->kind == NOTE_COPIED, n->table, n->other, (long long)n->position);
	counters_set(&c->counters, &counters);
}

void stored_notes_read(struct query_conn *c, struct table_notes *out, struct query_error *error)
{
	struct sql_cursor q;

	if (error->code != QUERY_OK || !sql_table_exists(c->db, "main", NOTES))
		return;
	q = conn_open_cursor(c, "SELECT is_copy, name, other, position FROM main." NOTES " WHERE " IS_RECENT
				" ORDER BY rowid");
	while (sql_next(&q)) {
		const enum note_kind kind = sql_int(&q, 0) ? NOTE_COPIED : NOTE_SET_ASIDE;
		struct table_note *n = table_notes_add(out, kind, sql_text(&q, 1), sql_text(&q, 2), error);

		if (n != NULL)
			n->position = sql_int(&q, 3);
	}
	conn_close_cursor(c, &q, error);
}

/*
 * capture_rows.c - makes an event of each row that the preupdate hook reports (see capture_priv.h).
 *
 * The hook's values are not always those that a SELECT shows:
 *  - A record from before ADD COLUMN, which INSERT ... SELECT * has copied, yields NULL instead of the default.
 *  - A whole number in a REAL column may come as an integer.
 *  - Virtual columns are missing.
 * In the first and last case, and in a table WITHOUT ROWID, the row is selected by its key: an old one at once, and a
 * new one when SQLite has written it, which is before the next hook, savepoint or end of a step.
 */
#define SQLITE_ENABLE_PREUPDATE_HOOK /* otherwise sqlite3.h does not declare it */
#include "engine/query/feed/capture_priv.h"

#include <assert.h>
#include <stdlib.h>

#include "engine/query/partition_rules/group_priv.h"

typedef int value_getter(sqlite3 *db, int cid, sqlite3_value **value);

struct captured_table {
	struct captured_table *next;
	struct sql_table t;
	struct buf description; /* its 'T' entry */
	size_t plain_len;       /* of that entry without the next two */
	unsigned flags;
	uint32_t statement;
	sqlite3_stmt *by_key; /* NULL until it is needed */
	char name[];
};

static void refuse(struct capture *cp, const struct sql_table *t, const char *why)
{
	if (cp->error.code == QUERY_OK)
		query_error_set(&cp->error, QUERY_FORBIDDEN,
				"the change feed cannot capture this write to \"%.100s\": %s", t->name, why);
}

/* ---- tables */

void capture_forget_tables(struct capture *cp)
{
	for (struct captured_table *table; (table = cp->tables) != NULL; free(table)) {
		cp->tables = table->next;
		sqlite3_finalize(table->by_key);
		sql_table_fini(&table->t);
		buf_fini(&table->description);
	}
	cp->buffer.description = NULL;
	cp->tables_are_stale = false;
}

static struct captured_table *describe(struct capture *cp, const char *name)
{
	struct captured_table *table = calloc(1, sizeof(*table) + strlen(name) + 1);
	struct capture_saved saved;

	if (table == NULL) {
		capture_check(cp, SQLITE_NOMEM);
		return NULL;
	}
	memcpy(table->name, name, strlen(name) + 1);
	saved = capture_enter(cp);
	if (capture_check(cp, sql_table_read(&table->t, cp->c->db, name)) && table->t.is_user_table)
		capture_check(cp, feed_table_describe(&table->t, &table->description));
	table->plain_len = table->description.len;
	capture_leave(cp, saved);
	if (cp->error.code == QUERY_OK)
		return table;
	sql_table_fini(&table->t);
	buf_fini(&table->description);
	free(table);
	return NULL;
}

/* Returns NULL if the table makes no events, and after an error. */
static struct captured_table *find_table(struct capture *cp, const char *name)
{
	struct captured_table **link = &cp->tables, *table;

	if (cp->tables_are_stale)
		capture_forget_tables(cp);
	while (*link != NULL && strcmp((*link)->name, name) != 0)
		link = &(*link)->next;
	if ((table = *link) != NULL)
		*link = table->next;
	else if (sql_name_is_internal(name) || (table = describe(cp, name)) == NULL)
		return NULL;
	table->next = cp->tables;
	cp->tables = table;
	return table->t.is_user_table ? table : NULL;
}

/* The catalog learns a table's new name only after the events of its RENAME. */
static void update_flags(struct capture *cp, struct captured_table *table, bool is_moved)
{
	const struct catalog *catalog = cp->is_group ? group_last_catalog(cp->c) : NULL;
	const char *name = cp->leaving.new_name != NULL ? cp->leaving.table.name : table->name;
	const struct catalog_table *entry = catalog != NULL ? catalog_find_table(catalog, name) : NULL;
	const uint32_t statement = cp->has_barrier ? cp->statement : 0;
	unsigned flags = is_moved ? FEED_MOVED : 0;

	if (cp->leaving.new_name != NULL)
		flags |= FEED_RENAMED;
	if (entry != NULL && entry->kind == TABLE_PARTITIONED)
		flags |= FEED_PARTITIONED | (entry->id == NULL ? FEED_LOCAL_ROWID : 0);
	if (flags == table->flags && statement == table->statement)
		return;
	feed_description_set_flags(&table->description, table->plain_len, flags, statement);
	table->flags = flags;
	table->statement = statement;
	cp->buffer.description = NULL;
	cp->tables_are_stale |= !capture_check(cp, table->description.failed ? SQLITE_NOMEM : SQLITE_OK);
}

/* ---- rows that are selected */

static bool prepare_select(struct capture *cp, const struct sql_table *t, bool by_key, sqlite3_stmt **stmt)
{
	const struct capture_saved saved = capture_enter(cp);

	if (t->has_rowid && t->rowid_name == NULL)
		refuse(cp, t, "its columns hide all three names of the rowid; rename one of them");
	else
		capture_check(cp, feed_table_select(t, cp->c->db, by_key, stmt));
	capture_leave(cp, saved);
	return cp->error.code == QUERY_OK;
}

static bool bind_key(struct capture *cp, struct captured_table *table, value_getter *get, int64_t rowid)
{
	const struct sql_table *t = &table->t;
	sqlite3_value *value;
	int parameter = 0;

	if (table->by_key == NULL && !prepare_select(cp, t, true, &table->by_key))
		return false;
	if (t->has_rowid)
		return capture_check(cp, sqlite3_bind_int64(table->by_key, 1, rowid));
	for (const struct sql_column *column = t->columns; column < t->columns + t->count; column++) {
		if (column->key_position == 0)
			continue;
		if (!capture_check(cp, get(cp->c->db, column->cid, &value)))
			return false;
		if (!capture_check(cp, sqlite3_bind_value(table->by_key, ++parameter, value)))
			return false;
	}
	return true;
}

/* Appends the row whose key is bound. */
static bool put_selected_row(struct capture *cp, const struct captured_table *table)
{
	const struct capture_saved saved = capture_enter(cp);
	int rc = sqlite3_step(table->by_key);

	if (rc == SQLITE_ROW)
		capture_check(cp, feed_table_put_row(&table->t, table->by_key, &cp->buffer.tail));
	else if (rc == SQLITE_DONE)
		refuse(cp, &table->t, "the row is not found by the key that SQLite reports");
	capture_check(cp, sqlite3_reset(table->by_key)); /* returns the step's error */
	capture_leave(cp, saved);
	return cp->error.code == QUERY_OK;
}

static void end_event(struct capture *cp, const struct sql_table *t, size_t offset)
{
	struct buf *out = &cp->buffer.tail;

	if (!out->failed && out->data[offset] == FEED_UPDATE)
		feed_update_end(out, offset, t->count);
	else
		feed_entry_end(out, offset);
}

void capture_finish_pending(struct capture *cp)
{
	const struct captured_table *table = cp->pending;

	cp->pending = NULL;
	if (table != NULL && put_selected_row(cp, table))
		end_event(cp, &table->t, cp->pending_offset);
}

bool capture_all_rows(struct capture *cp, const char *name, enum feed_op op, uint64_t bytes_max)
{
	struct captured_table *table = find_table(cp, name);
	const uint64_t start = capture_buffer_end(&cp->buffer).bytes;
	sqlite3_stmt *rows = NULL;
	bool fits = true;

	if (table == NULL || !prepare_select(cp, &table->t, false, &rows))
		return false;
	update_flags(cp, table, false);
	while (fits && sqlite3_step(rows) == SQLITE_ROW && (fits = bytes_max > 0) &&
	       capture_begin_event(cp, &table->description)) {
		size_t offset = feed_entry_begin(&cp->buffer.tail, op);
		int rc = feed_table_put_row(&table->t, rows, &cp->buffer.tail);

		feed_entry_end(&cp->buffer.tail, offset);
		fits = capture_buffer_end(&cp->buffer).bytes - start <= bytes_max && capture_check(cp, rc);
	}
	if (sqlite3_finalize(rows) != SQLITE_OK) /* returns the step's error */
		capture_check(cp, sqlite3_extended_errcode(cp->c->db));
	return fits && cp->error.code == QUERY_OK;
}

/* ---- the hook */

/* Like query_value_from_sqlite(), but SQLite need not copy a UTF-8 text to terminate it. */
static bool convert(struct query_value *v, sqlite3_value *value)
{
	if (sqlite3_value_type(value) != SQLITE_TEXT || sqlite3_value_encoding(value) != SQLITE_UTF8)
		return query_value_from_sqlite(v, value);
	v->type = QUERY_TEXT;
	v->data.bytes = sqlite3_value_blob(value);
	v->data.len = (size_t)sqlite3_value_bytes(value);
	return v->data.bytes != NULL || v->data.len == 0;
}

/* Appends the row with the hook's values. Returns false if they may be wrong, and after an error. is_inserted: they
 * may come from a copied record that lacks the last columns. */
static bool put_reported_row(struct capture *cp, const struct sql_table *t, value_getter *get, int64_t rowid,
			     bool is_inserted)
{
	struct buf *out = &cp->buffer.tail;
	const size_t start = out->len;
	struct query_value v = {0};
	sqlite3_value *value;

	if (!t->has_rowid || t->virtual_columns > 0)
		return false;
	feed_put_integer(out, rowid);
	for (const struct sql_column *column = t->columns; column < t->columns + t->count; column++) {
		int rc = get(cp->c->db, column->cid, &value);

		if (rc != SQLITE_OK || !convert(&v, value))
			return capture_check(cp, rc != SQLITE_OK ? rc : SQLITE_NOMEM);
		if (v.type == QUERY_NULL && column->has_default && is_inserted) {
			out->len = start;
			return false;
		}
		if (v.type == QUERY_INTEGER && column->is_real)
			v = (struct query_value){.type = QUERY_REAL, .real = (double)v.integer};
		typed_value_put(out, &v);
	}
	return true;
}

static void add_event(struct capture *cp, struct captured_table *table, enum feed_op op, int64_t old_rowid,
		      int64_t new_rowid)
{
	const struct sql_table *t = &table->t;
	size_t offset;

	if (!capture_begin_event(cp, &table->description))
		return;
	offset = feed_entry_begin(&cp->buffer.tail, op);
	if (op != FEED_INSERT && !put_reported_row(cp, t, sqlite3_preupdate_old, old_rowid, false) &&
	    !(bind_key(cp, table, sqlite3_preupdate_old, old_rowid) && put_selected_row(cp, table)))
		return;
	if (op == FEED_DELETE || put_reported_row(cp, t, sqlite3_preupdate_new, new_rowid, op == FEED_INSERT)) {
		end_event(cp, t, offset);
	} else if (bind_key(cp, table, sqlite3_preupdate_new, new_rowid)) {
		cp->pending = table;
		cp->pending_offset = offset;
	}
}

static void on_row(void *arg, sqlite3 *db, int op, const char *schema, const char *name, sqlite3_int64 old_rowid,
		   sqlite3_int64 new_rowid)
{
	struct query_conn *c = arg;
	struct capture *cp = c->capture;
	struct captured_table *table;
	bool is_moved;

	c->group->is_copy = false;
	if (c->row_hook != NULL)
		c->row_hook(c->row_hook_arg, db, op, schema, name, old_rowid, new_rowid);
	if (c->row_watch != NULL)
		c->row_watch(c->row_watch_arg, db, op, schema, name, old_rowid, new_rowid);
	if (c->group->is_stepping && strcmp(schema, "main") == 0)
		group_check_row(c, op, name, old_rowid, new_rowid);
	if (cp == NULL)
		return;
	capture_finish_pending(cp);
	if (cp->leaving.is_emptied && strcmp(name, cp->leaving.table.name) == 0)
		return; /* SQLite deletes the rows of a parent table before it drops it */
	/* SQLite reports sqlite3_blob_write() as a DELETE. Only extensions call it, for their own storage. */
	if (cp->error.code != QUERY_OK || cp->ddl.hides_rows || strcmp(schema, "main") != 0 ||
	    (op == SQLITE_DELETE && sqlite3_preupdate_blobwrite(db) >= 0) || (table = find_table(cp, name)) == NULL)
		return;
	is_moved = cp->is_moving || c->group->is_copy;
	if (is_moved && cp->is_group)
		return;
	update_flags(cp, table, is_moved);
	add_event(cp, table,
		  op == SQLITE_INSERT   ? FEED_INSERT
		  : op == SQLITE_UPDATE ? FEED_UPDATE
					: FEED_DELETE,
		  old_rowid, new_rowid);
}

static bool needs_each_row(const struct query_conn *c)
{
	return c->capture != NULL || c->row_hook != NULL || c->keeps_hook || c->exact_watches > 0;
}

/* A DELETE FROM t that was compiled without a hook calls none, and one that was compiled with it never truncates. */
void capture_install_hook(struct query_conn *c)
{
	const bool is_needed = needs_each_row(c) || c->has_hook_for_watch;
	const void *old_arg = sqlite3_preupdate_hook(c->db, is_needed ? on_row : NULL, is_needed ? c : NULL);

	if (is_needed != (old_arg != NULL))
		authorizer_expire_statements(&c->authorizer, c->db);
}

void capture_keep_hook(struct query_conn *c)
{
	if (c->keeps_hook)
		return;
	c->keeps_hook = true;
	capture_install_hook(c);
}

void capture_watch_rows(struct query_conn *c, conn_row_hook *hook, void *arg)
{
	c->row_watch = hook;
	c->row_watch_arg = arg;
	if (hook == NULL || c->has_hook_for_watch)
		return;
	c->has_hook_for_watch = true;
	capture_install_hook(c);
}

bool capture_can_release_hook(const struct query_conn *c)
{
	return c->has_hook_for_watch && !needs_each_row(c);
}

void capture_release_hook(struct query_conn *c)
{
	c->has_hook_for_watch = false;
	capture_install_hook(c);
}

struct sql_cursor capture_explain_without_hook(struct query_conn *c, const char *sql)
{
	struct sql_cursor q;

	assert(c->has_hook_for_watch);
	sqlite3_preupdate_hook(c->db, NULL, NULL);
	q = sql_open(c->db, "EXPLAIN %s", sql);
	sqlite3_preupdate_hook(c->db, on_row, c);
	return q;
}

void capture_share_hook(struct query_conn *c, conn_row_hook *hook, void *arg)
{
	c->row_hook = hook;
	c->row_hook_arg = arg;
	capture_install_hook(c);
}

/*
 * capture_keys.c - stores the rows whose key an ALTER TABLE changes, behind its schema event (see capture_priv.h).
 *
 * Kafka knows a row by the names and the values of its key, and executes no DDL. The rows must not make a migration
 * fail: if they do not fit, the entry says that it omits them (event.h).
 */
#include "engine/query/feed/capture_priv.h"

#include <assert.h>
#include <sys/param.h>

#include "common/api/sql_value.h"
#include "common/base/memory.h"
#include "common/sql/affinity.h"
#include "engine/query/partition_rules/group.h"

#define OLD_ROWS_BYTES_MAX ((uint64_t)32 << 20) /* the old and the new rows share one stored row */
#define MEMORY_SHARE       16                   /* six copies of the rows are in buffers that grow by doubling */

/* Whether the rest of an ALTER TABLE may rename or redefine a column of the key. COLUMN is optional, or a name. */
static bool names_key(const struct sql_table *t, struct sql_lexer rest)
{
	struct sql_token first, second;

	if (!sql_take(&rest, "RENAME") && !sql_take(&rest, "ALTER"))
		return false;
	first = sql_token_take(&rest);
	second = sql_token_take(&rest);
	for (const struct sql_column *c = t->columns; c < t->columns + t->count; c++)
		if (c->key_position > 0 &&
		    (sql_token_is_named(&first, c->name) || sql_token_is_named(&second, c->name)))
			return true;
	return false;
}

/* The group's feed joins the rows that each partition stores. 0: those of partition 1 stand for this one's. */
static unsigned count_shares(const struct capture *cp, const char *name)
{
	const struct catalog *catalog = cp->is_group ? group_last_catalog(cp->c) : NULL;
	const struct catalog_table *entry = catalog != NULL ? catalog_find_table(catalog, name) : NULL;

	if (entry != NULL && entry->kind == TABLE_PARTITIONED)
		return partition_set_count(catalog->members);
	return catalog == NULL || catalog->self == 1;
}

static void put_description(struct capture *cp, const struct sql_table *t, struct buf *out)
{
	struct buf entry = {0};

	if (capture_check(cp, feed_table_describe(t, &entry)))
		feed_description_set_flags(&entry, entry.len, FEED_RENAMED, 0);
	buf_put(out, entry.data, entry.len);
	out->failed |= entry.failed;
	buf_fini(&entry);
}

static bool put_row(struct capture *cp, const struct sql_table *t, sqlite3_stmt *row, enum feed_op op, struct buf *out)
{
	const size_t offset = feed_entry_begin(out, op);
	const int rc = feed_table_put_row(t, row, out);

	feed_entry_end(out, offset);
	return capture_check(cp, rc) && !out->failed;
}

/* Returns false if they do not fit. */
static bool save_rows(struct capture *cp, struct capture_keys *k)
{
	struct sql_cursor q = {.owns_stmt = true};
	bool fits = !k->table.has_rowid || k->table.rowid_name != NULL;

	buf_put_u8(&k->old_rows, FEED_VERSION);
	put_description(cp, &k->table, &k->old_rows);
	if (fits)
		sql_check(&q, feed_table_select(&k->table, cp->c->db, false, &q.stmt));
	while (fits && sql_next(&q))
		fits = put_row(cp, &k->table, q.stmt, FEED_DELETE, &k->old_rows) && k->old_rows.len <= k->room;
	return capture_check(cp, sql_close(&q)) && fits && !k->old_rows.failed;
}

void capture_keys_begin(struct capture *cp, const struct sql_outline *head, uint64_t room)
{
	struct capture_keys *k = &cp->keys;
	char *name = sql_token_name(&head->name);
	unsigned shares;

	if (capture_check(cp, name != NULL ? sql_table_read(&k->table, cp->c->db, name) : SQLITE_NOMEM) &&
	    k->table.is_user_table && names_key(&k->table, head->source) && (shares = count_shares(cp, name)) > 0) {
		room = MIN(room, (uint64_t)memory_get_limits()->bulk_bytes / MEMORY_SHARE);
		k->room = MIN(room, OLD_ROWS_BYTES_MAX) / shares;
		memory_meter_allow_bulk();
		k->has_rows = save_rows(cp, k);
	} else {
		sql_table_fini(&k->table);
		*k = (struct capture_keys){0};
	}
	sqlite3_free(name);
}

/* ---- after the ALTER, which has kept the order of the columns */

static bool renames_key(const struct sql_table *old, const struct sql_table *new)
{
	for (size_t i = 0; i < old->count; i++)
		if (old->columns[i].key_position > 0 && strcmp(old->columns[i].name, new->columns[i].name) != 0)
			return true;
	return false;
}

static bool converts_key(const struct sql_table *old, const struct sql_table *new)
{
	for (size_t i = 0; i < old->count; i++)
		if (old->columns[i].key_position > 0 && sql_column_affinity(old->columns[i].type, old->is_strict) !=
							    sql_column_affinity(new->columns[i].type, new->is_strict))
			return true;
	return false;
}

/* A conversion changes nothing but the type of a value (alter_column.h). */
static bool keeps_key(const struct sql_table *t, const struct query_value *old, sqlite3_stmt *row)
{
	struct query_value v;

	for (size_t i = 0; i < t->count; i++)
		if (t->columns[i].key_position > 0 &&
		    (!query_value_from_sqlite(&v, sqlite3_column_value(row, (int)i + t->has_rowid)) ||
		     v.type != old[i + 1].type))
			return false;
	return true;
}

/* Selects the present state of an old row. */
static bool find_row(struct sql_cursor *q, const struct sql_table *t, const struct query_value *old)
{
	sql_bind_values(q, old, t->has_rowid);
	for (size_t i = 0; !t->has_rowid && i < t->count; i++)
		if (t->columns[i].key_position > 0)
			sql_bind_values(q, &old[i + 1], 1);
	return sql_next(q);
}

/* Appends the deletes and then the inserts of the rows whose key has changed, if there are any. Other rows must have
 * none, because a consumer would take the insert for a repeat of the delete. Returns false if they do not fit. */
static bool put_changed_rows(struct capture *cp, const struct sql_table *new, struct buf *out)
{
	const struct capture_keys *k = &cp->keys;
	const bool is_renamed = renames_key(&k->table, new);
	bool fits = k->has_rows && (!new->has_rowid || new->rowid_name != NULL);
	struct feed_decoder d = {0};
	struct buf inserts = {0};
	sqlite3_stmt *stmt = NULL;

	fits = fits && capture_check(cp, feed_table_select(new, cp->c->db, true, &stmt));
	for (feed_decoder_start(&d, k->old_rows.data, k->old_rows.len); fits && feed_decoder_next(&d);) {
		struct sql_cursor q = {.stmt = stmt};

		if (d.op == FEED_TABLE)
			continue;
		fits = feed_decoder_load(&d) && find_row(&q, new, d.old);
		if (fits && (is_renamed || !keeps_key(new, d.old, stmt))) {
			if (inserts.len == 0) {
				put_description(cp, &k->table, out);
				put_description(cp, new, &inserts);
			}
			buf_put(out, d.entry.p, d.entry.left);
			fits = put_row(cp, new, stmt, FEED_INSERT, &inserts) && out->len + inserts.len <= 2 * k->room;
		}
		fits &= capture_check(cp, sql_close(&q));
	}
	buf_put(out, inserts.data, inserts.len);
	fits &= !d.in.bad && !out->failed;
	sqlite3_finalize(stmt); /* sql_close() has seen its errors */
	feed_decoder_fini(&d);
	buf_fini(&inserts);
	return fits;
}

static void add_entry(struct capture *cp, const struct sql_table *new)
{
	struct buf rows = {0};

	if (!put_changed_rows(cp, new, &rows)) {
		buf_clear(&rows);
		put_description(cp, new, &rows);
	}
	if (capture_check(cp, rows.failed ? SQLITE_NOMEM : SQLITE_OK) && rows.len > 0) {
		feed_put_keys(&cp->buffer.tail, &rows);
		capture_buffer_end_row(&cp->buffer);
		cp->repeated_bytes += rows.len;
	}
	buf_fini(&rows);
}

void capture_keys_end(struct capture *cp, bool has_event)
{
	struct capture_keys *k = &cp->keys;
	struct sql_table new = {0};

	if (k->table.name == NULL)
		return;
	if (has_event && capture_check(cp, SQLITE_OK) &&
	    capture_check(cp, sql_table_read(&new, cp->c->db, k->table.name))) {
		assert(new.count == k->table.count);
		if (renames_key(&k->table, &new) || converts_key(&k->table, &new))
			add_entry(cp, &new);
	}
	sql_table_fini(&new);
	sql_table_fini(&k->table);
	buf_fini(&k->old_rows);
	*k = (struct capture_keys){0};
}

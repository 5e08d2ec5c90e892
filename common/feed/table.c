/* table.c - see table.h. */
#include "common/feed/table.h"

int feed_table_describe(const struct sql_table *t, struct buf *out)
{
	size_t offset = feed_entry_begin(out, FEED_TABLE);

	feed_put_text(out, t->name);
	feed_put_integer(out, t->has_rowid);
	feed_put_integer(out, (int64_t)t->count);
	for (size_t i = 0; i < t->count; i++) {
		feed_put_text(out, t->columns[i].name);
		feed_put_integer(out, t->columns[i].key_position);
	}
	feed_entry_end(out, offset);
	return out->failed ? SQLITE_NOMEM : SQLITE_OK;
}

/* The key's collations may differ from those of its columns, and inside the preupdate hook another index may already
 * lack the row. */
void feed_table_append_key(const struct sql_table *t, sqlite3_str *sql)
{
	if (t->has_rowid) {
		sqlite3_str_appendf(sql, " WHERE %s = ?", t->rowid_name);
		return;
	}
	sqlite3_str_appendf(sql, " INDEXED BY \"%w\"", t->key.name);
	for (size_t i = 0; i < t->key.count; i++) {
		const struct sql_index_column *key = &t->key.columns[i];
		int parameter = 0;

		for (int cid = 0; cid <= key->cid; cid++)
			parameter += t->all[cid].key_position > 0;
		sqlite3_str_appendf(sql, " %s \"%w\" = ?%d COLLATE \"%w\"", i == 0 ? "WHERE" : "AND",
				    t->all[key->cid].name, parameter, key->collation);
	}
}

/* Whether the rowid and the columns exceed SQLite's limit for one SELECT. A second one then reads the last column. */
static bool is_too_wide(const struct sql_table *t, sqlite3 *db)
{
	return t->has_rowid && t->count >= (size_t)sqlite3_limit(db, SQLITE_LIMIT_COLUMN, -1);
}

int feed_table_select(const struct sql_table *t, sqlite3 *db, bool by_key, sqlite3_stmt **stmt)
{
	sqlite3_str *sql;

	*stmt = NULL;
	if (t->has_rowid && t->rowid_name == NULL)
		return SQLITE_ERROR;
	sql = sqlite3_str_new(NULL);
	sqlite3_str_appendf(sql, "SELECT %s", t->has_rowid ? t->rowid_name : "");
	for (size_t i = 0; i < t->count - is_too_wide(t, db); i++)
		sqlite3_str_appendf(sql, "%s \"%w\"", i > 0 || t->has_rowid ? "," : "", t->columns[i].name);
	sqlite3_str_appendf(sql, " FROM main.\"%w\"", t->name);
	if (by_key)
		feed_table_append_key(t, sql);
	return sql_prepare(db, stmt, sqlite3_str_finish(sql));
}

int feed_table_put_row(const struct sql_table *t, sqlite3_stmt *stmt, struct buf *out)
{
	sqlite3 *db = sqlite3_db_handle(stmt);
	struct sql_cursor last;

	if (!t->has_rowid)
		buf_put_u8(out, TYPED_NULL);
	typed_columns_put(out, stmt);
	if (!is_too_wide(t, db))
		return SQLITE_OK;
	last = sql_open(db, "SELECT \"%w\" FROM main.\"%w\" WHERE %s = %lld", t->columns[t->count - 1].name, t->name,
			t->rowid_name, sqlite3_column_int64(stmt, 0));
	if (sql_check(&last, sql_next(&last) ? SQLITE_OK : SQLITE_CORRUPT))
		typed_columns_put(out, last.stmt);
	return sql_close(&last);
}

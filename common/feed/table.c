/* table.c - see table.h. */
#include "common/feed/table.h"

#include <stdlib.h>

#include "common/sql/affinity.h"

/* The columns of PRAGMA table_list and PRAGMA table_xinfo. */
enum { LIST_NAME = 1, LIST_TYPE, LIST_COLUMNS, LIST_WITHOUT_ROWID };
enum { INFO_CID, INFO_NAME, INFO_TYPE, INFO_DEFAULT = 4, INFO_KEY, INFO_HIDDEN };
#define HIDDEN_VIRTUAL 2

bool feed_name_is_internal(const char *name)
{
	return sqlite3_strnicmp(name, "_grizzly_", 9) == 0 || sqlite3_strnicmp(name, "sqlite_", 7) == 0;
}

/* Frees sql, which is NULL if memory ran out. */
static int prepare(sqlite3 *db, char *sql, sqlite3_stmt **stmt)
{
	int rc = sql != NULL ? sqlite3_prepare_v2(db, sql, -1, stmt, NULL) : SQLITE_NOMEM;

	sqlite3_free(sql);
	return rc;
}

static int read_kind(struct feed_table *t, sqlite3 *db, const char *name)
{
	sqlite3_stmt *list = NULL;
	int rc = prepare(db, sqlite3_mprintf("PRAGMA main.table_list(%Q)", name), &list);

	if (rc == SQLITE_OK && (rc = sqlite3_step(list)) == SQLITE_ROW) {
		const char *type = (const char *)sqlite3_column_text(list, LIST_TYPE);

		name = (const char *)sqlite3_column_text(list, LIST_NAME);
		t->name = name != NULL && type != NULL ? strdup(name) : NULL;
		t->makes_events = t->name != NULL && strcmp(type, "table") == 0 && !feed_name_is_internal(name);
		t->has_rowid = !sqlite3_column_int(list, LIST_WITHOUT_ROWID);
		t->columns = calloc((size_t)sqlite3_column_int(list, LIST_COLUMNS) + 1, sizeof(*t->columns));
		rc = t->name != NULL && t->columns != NULL ? SQLITE_OK : SQLITE_NOMEM;
	}
	sqlite3_finalize(list);
	if (rc == SQLITE_OK && t->makes_events && sqlite3_strglob(FEED_UNDECLARED_SHADOW, t->name) == 0 &&
	    (rc = prepare(db, sqlite3_mprintf("SELECT 1 WHERE %Q NOT IN (" FEED_SHADOW_TABLES ")", t->name), &list)) ==
		SQLITE_OK) {
		t->makes_events = sqlite3_step(list) == SQLITE_ROW;
		rc = sqlite3_finalize(list);
	}
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int add_column(struct feed_table *t, sqlite3_stmt *info, const char *name)
{
	const char *type = (const char *)sqlite3_column_text(info, INFO_TYPE);
	int hidden = sqlite3_column_int(info, INFO_HIDDEN);

	t->virtual_columns += hidden == HIDDEN_VIRTUAL;
	if (hidden != 0)
		return SQLITE_OK;
	t->columns[t->count] = (struct feed_column){
	    .name = strdup(name),
	    .cid = sqlite3_column_int(info, INFO_CID),
	    .position = sqlite3_column_int(info, INFO_CID) - t->virtual_columns,
	    .key_position = sqlite3_column_int(info, INFO_KEY),
	    .is_real = type != NULL && sql_affinity(type) == SQL_AFFINITY_REAL,
	    .has_default = sqlite3_column_type(info, INFO_DEFAULT) != SQLITE_NULL,
	};
	return t->columns[t->count++].name != NULL && type != NULL ? SQLITE_OK : SQLITE_NOMEM;
}

static int read_columns(struct feed_table *t, sqlite3 *db)
{
	const char *rowid_names[] = {"oid", "rowid", "_rowid_"};
	sqlite3_stmt *info = NULL;
	int rc = prepare(db, sqlite3_mprintf("PRAGMA main.table_xinfo(%Q)", t->name), &info);

	while (rc == SQLITE_OK && (rc = sqlite3_step(info)) == SQLITE_ROW) {
		const char *name = (const char *)sqlite3_column_text(info, INFO_NAME);

		rc = name != NULL ? add_column(t, info, name) : SQLITE_NOMEM;
		for (size_t i = 0; i < 3; i++)
			if (sqlite3_stricmp(name, rowid_names[i]) == 0)
				rowid_names[i] = NULL;
	}
	sqlite3_finalize(info);
	for (size_t i = 0; i < 3; i++)
		if (t->has_rowid && rowid_names[i] != NULL)
			t->rowid_name = rowid_names[i];
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int feed_table_read(struct feed_table *t, sqlite3 *db, const char *name)
{
	struct buf *out = &t->description;
	size_t offset;
	int rc;

	*t = (struct feed_table){0};
	rc = read_kind(t, db, name);
	if (rc != SQLITE_OK || !t->makes_events || (rc = read_columns(t, db)) != SQLITE_OK)
		return rc;
	offset = feed_entry_begin(out, FEED_TABLE);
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

void feed_table_fini(struct feed_table *t)
{
	for (size_t i = 0; i < t->count; i++)
		free(t->columns[i].name);
	free(t->columns);
	free(t->name);
	buf_fini(&t->description);
	*t = (struct feed_table){0};
}

/* The key's collations may differ from those of its columns, and inside the preupdate hook another index may already
 * lack the row. */
int feed_table_append_key(const struct feed_table *t, sqlite3 *db, sqlite3_str *sql)
{
	static const char clauses[] =
	    "SELECT format(' INDEXED BY \"%%w\" WHERE %%s', pk, group_concat(term, ' AND ')) FROM ("
	    "SELECT l.name AS pk, "
	    "format('\"%%w\" = ?%%d COLLATE \"%%w\"', x.name, dense_rank() OVER (ORDER BY cid), coll) AS term "
	    "FROM pragma_index_list(%Q, 'main') l, pragma_index_xinfo(l.name, 'main') x WHERE origin = 'pk' AND key)";
	sqlite3_stmt *stmt = NULL;
	int rc = SQLITE_OK;

	if (t->has_rowid)
		sqlite3_str_appendf(sql, " WHERE %s = ?", t->rowid_name);
	if (t->has_rowid || (rc = prepare(db, sqlite3_mprintf(clauses, t->name), &stmt)) != SQLITE_OK)
		return rc;
	if (sqlite3_step(stmt) == SQLITE_ROW && sqlite3_column_text(stmt, 0) != NULL)
		sqlite3_str_appendall(sql, (const char *)sqlite3_column_text(stmt, 0));
	else
		rc = SQLITE_NOMEM;
	return sqlite3_finalize(stmt) != SQLITE_OK ? sqlite3_extended_errcode(db) : rc;
}

/* Whether the rowid and the columns exceed SQLite's limit for one SELECT. A second one then reads the last column. */
static bool is_too_wide(const struct feed_table *t, sqlite3 *db)
{
	return t->has_rowid && t->count >= (size_t)sqlite3_limit(db, SQLITE_LIMIT_COLUMN, -1);
}

int feed_table_select(const struct feed_table *t, sqlite3 *db, bool by_key, sqlite3_stmt **stmt)
{
	sqlite3_str *sql;
	int rc;

	*stmt = NULL;
	if (t->has_rowid && t->rowid_name == NULL)
		return SQLITE_ERROR;
	sql = sqlite3_str_new(NULL);
	sqlite3_str_appendf(sql, "SELECT %s", t->has_rowid ? t->rowid_name : "");
	for (size_t i = 0; i < t->count - is_too_wide(t, db); i++)
		sqlite3_str_appendf(sql, "%s \"%w\"", i > 0 || t->has_rowid ? "," : "", t->columns[i].name);
	sqlite3_str_appendf(sql, " FROM main.\"%w\"", t->name);
	if (by_key && (rc = feed_table_append_key(t, db, sql)) != SQLITE_OK) {
		sqlite3_free(sqlite3_str_finish(sql));
		return rc;
	}
	return prepare(db, sqlite3_str_finish(sql), stmt);
}

static void put_values(struct buf *out, sqlite3_stmt *stmt)
{
	struct query_value v = {0};

	for (int i = 0, count = sqlite3_column_count(stmt); i < count; i++) {
		out->failed |= !query_value_from_sqlite(&v, sqlite3_column_value(stmt, i));
		typed_value_put(out, &v);
	}
}

int feed_table_put_row(const struct feed_table *t, sqlite3_stmt *stmt, struct buf *out)
{
	sqlite3 *db = sqlite3_db_handle(stmt);
	sqlite3_stmt *last = NULL;
	int rc;

	if (!t->has_rowid)
		buf_put_u8(out, TYPED_NULL);
	put_values(out, stmt);
	if (!is_too_wide(t, db))
		return SQLITE_OK;
	rc = prepare(db,
		     sqlite3_mprintf("SELECT \"%w\" FROM main.\"%w\" WHERE %s = %lld", t->columns[t->count - 1].name,
				     t->name, t->rowid_name, sqlite3_column_int64(stmt, 0)),
		     &last);
	if (rc == SQLITE_OK && (rc = sqlite3_step(last)) == SQLITE_ROW)
		put_values(out, last);
	sqlite3_finalize(last);
	return rc == SQLITE_ROW ? SQLITE_OK : rc;
}

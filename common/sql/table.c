/* table.c - see table.h. */
#include "common/sql/table.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/sql/affinity.h"

/* The columns of the PRAGMAs table_list, table_xinfo, index_list and index_xinfo. */
enum { TABLE_NAME = 1, TABLE_TYPE, TABLE_STRICT = 5 };
enum { COLUMN_NAME = 1, COLUMN_TYPE, COLUMN_NOT_NULL, COLUMN_DEFAULT, COLUMN_KEY, COLUMN_KIND };
enum { INDEX_NAME = 1, INDEX_ORIGIN = 3 };
enum { ENTRY_CID = 1, ENTRY_DESCENDING = 3, ENTRY_COLLATION, ENTRY_IS_KEY };
enum { KIND_PLAIN, KIND_HIDDEN, KIND_VIRTUAL };

bool sql_name_is_internal(const char *name)
{
	return sqlite3_strnicmp(name, "_grizzly_", 9) == 0 || sqlite3_strnicmp(name, "sqlite_", 7) == 0;
}

bool sql_table_exists(sqlite3 *db, const char *schema, const char *name)
{
	return sqlite3_table_column_metadata(db, schema, name, NULL, NULL, NULL, NULL, NULL, NULL) == SQLITE_OK;
}

const char *sql_column_collation(sqlite3 *db, const char *schema, const char *table, const char *column)
{
	const char *collation = NULL;

	/* This fails for a table-valued function, whose columns are BINARY. */
	sqlite3_table_column_metadata(db, schema, table, column, NULL, &collation, NULL, NULL, NULL);
	return collation != NULL ? collation : "BINARY";
}

static bool check_memory(struct sql_cursor *q, bool is_allocated)
{
	return sql_check(q, is_allocated ? SQLITE_OK : SQLITE_NOMEM);
}

static char *copy_text(struct sql_cursor *q, const char *text)
{
	char *copy = strdup(text);

	check_memory(q, copy != NULL);
	return copy;
}

int sql_index_read(struct sql_index *x, sqlite3 *db, const char *schema, const char *name)
{
	struct sql_cursor q = sql_open(db, "PRAGMA %s.index_xinfo(%Q)", schema, name);

	*x = (struct sql_index){.name = copy_text(&q, name)};
	while (sql_next(&q) && check_memory(&q, ARRAY_RESERVE(x->columns, x->capacity, x->count + 1))) {
		if (sql_int(&q, ENTRY_IS_KEY))
			x->columns[x->count++] = (struct sql_index_column){(int)sql_int(&q, ENTRY_CID),
									   copy_text(&q, sql_text(&q, ENTRY_COLLATION)),
									   sql_int(&q, ENTRY_DESCENDING) != 0};
		x->has_rowid = sql_int(&q, ENTRY_CID) == -1;
	}
	return sql_close(&q);
}

static int read_key(struct sql_index *key, sqlite3 *db, const char *schema, const char *table)
{
	struct sql_cursor q = sql_open(db, "PRAGMA %s.index_list(%Q)", schema, table);

	while (key->name == NULL && sql_next(&q))
		if (strcmp(sql_text(&q, INDEX_ORIGIN), "pk") == 0)
			sql_check(&q, sql_index_read(key, db, schema, sql_text(&q, INDEX_NAME)));
	return sql_close(&q);
}

static void add_column(struct sql_table *t, struct sql_cursor *q)
{
	const int cid = (int)t->all_count++;

	t->all[cid] = (struct sql_column){
	    .name = copy_text(q, sql_text(q, COLUMN_NAME)),
	    .type = copy_text(q, sql_text(q, COLUMN_TYPE)),
	    .cid = cid,
	    .position = cid - t->virtual_columns,
	    .key_position = (int)sql_int(q, COLUMN_KEY),
	    .is_real = sql_affinity(sql_text(q, COLUMN_TYPE)) == SQL_AFFINITY_REAL,
	    .is_hidden = sql_int(q, COLUMN_KIND) == KIND_HIDDEN,
	    .is_virtual = sql_int(q, COLUMN_KIND) == KIND_VIRTUAL,
	    .is_not_null = sql_int(q, COLUMN_NOT_NULL) != 0,
	    .has_default = sqlite3_column_type(q->stmt, COLUMN_DEFAULT) != SQLITE_NULL,
	};
	t->virtual_columns += t->all[cid].is_virtual;
	if (sql_int(q, COLUMN_KIND) == KIND_PLAIN)
		t->columns[t->count++] = t->all[cid];
	if (t->all[cid].key_position > 0 && t->key.count == 0)
		t->rowid_cid = cid;
}

static bool has_column(const struct sql_table *t, const char *name)
{
	for (size_t i = 0; i < t->all_count; i++)
		if (sqlite3_stricmp(t->all[i].name, name) == 0)
			return true;
	return false;
}

int sql_table_read_columns(struct sql_table *t, sqlite3 *db, const char *schema, const char *name)
{
	struct sql_cursor q = sql_open(db, "PRAGMA %s.table_xinfo(%Q)", schema, name);
	static const char *const rowid_names[] = {"_rowid_", "rowid", "oid", NULL};
	size_t all_capacity = 0, capacity = 0;

	*t = (struct sql_table){.rowid_cid = -1};
	while (sql_next(&q) && check_memory(&q, ARRAY_RESERVE(t->all, all_capacity, t->all_count + 1)) &&
	       check_memory(&q, ARRAY_RESERVE(t->columns, capacity, t->count + 1))) {
		if (t->all_count == 0) { /* the open cursor keeps the snapshot, so the key fits the columns */
			t->name = copy_text(&q, name);
			sql_check(&q, read_key(&t->key, db, schema, name));
		}
		add_column(t, &q);
	}
	if (sql_close(&q) != SQLITE_OK)
		return q.rc;
	t->has_rowid = t->key.count == 0 || t->key.has_rowid;
	for (size_t i = 0; t->has_rowid && t->rowid_name == NULL && rowid_names[i] != NULL; i++)
		if (!has_column(t, rowid_names[i]))
			t->rowid_name = rowid_names[i];
	return SQLITE_OK;
}

int sql_table_read(struct sql_table *t, sqlite3 *db, const char *name)
{
	struct sql_cursor q = sql_open(db, "PRAGMA main.table_list(%Q)", name);

	*t = (struct sql_table){.rowid_cid = -1};
	if (!sql_next(&q))
		return sql_close(&q);
	name = sql_text(&q, TABLE_NAME);
	if (strcmp(sql_text(&q, TABLE_TYPE), "table") != 0 || sql_name_is_internal(name) ||
	    (sqlite3_strglob(SQL_UNDECLARED_SHADOW, name) == 0 &&
	     sql_query_int(db, &q.rc, "SELECT %Q IN (" SQL_SHADOW_TABLES ")", name)))
		t->name = copy_text(&q, name);
	else
		t->is_user_table = sql_check(&q, sql_table_read_columns(t, db, "main", name));
	t->is_strict = sql_int(&q, TABLE_STRICT) != 0;
	return sql_close(&q);
}

void sql_index_fini(struct sql_index *x)
{
	for (size_t i = 0; i < x->count; i++)
		free(x->columns[i].collation);
	free(x->columns);
	free(x->name);
}

void sql_table_fini(struct sql_table *t)
{
	for (size_t i = 0; i < t->all_count; i++) {
		free(t->all[i].name);
		free(t->all[i].type);
	}
	free(t->all);
	free(t->columns);
	free(t->name);
	sql_index_fini(&t->key);
	*t = (struct sql_table){0};
}

const char *sql_table_rowid(const struct sql_table *t)
{
	return t->rowid_cid >= 0 ? t->all[t->rowid_cid].name : t->rowid_name;
}

/* index_shape.c - see index_shape.h. */
#include "engine/query/index_check/index_shape.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/sql/affinity.h"
#include "common/sql/imposter.h"
#include "engine/query/index_check/definition.h"

#define ENTRY_COLUMN "_grizzly_k%d"

enum { CID_EXPRESSION = -2, CID_ROWID = -1 };
enum { XINFO_CID = 1, XINFO_DESCENDING = 3, XINFO_COLLATION, XINFO_IS_KEY }; /* PRAGMA index_xinfo */

/* sqlite3_mprintf(), whose failure the cursor records. */
static char *format_text(struct sql_cursor *q, const char *format, ...)
{
	va_list ap;
	char *text;

	va_start(ap, format);
	text = sqlite3_vmprintf(format, ap);
	va_end(ap);
	sql_check(q, text != NULL ? SQLITE_OK : SQLITE_NOMEM);
	return text;
}

/* Takes the column's strings. */
static void add_column(struct tree *t, struct sql_cursor *q, struct tree_column column)
{
	if (ARRAY_RESERVE(t->columns, t->capacity, t->count + 1)) {
		t->columns[t->count++] = column;
		return;
	}
	sqlite3_free(column.value);
	sqlite3_free(column.source);
	sql_check(q, SQLITE_NOMEM);
}

/* NOT INDEXED would not keep SQLite from the other indexes of a table WITHOUT ROWID. */
static void describe_rows(struct index_shape *s, struct sql_cursor *q)
{
	const struct sql_table *t = &s->table;

	s->rows.from = t->has_rowid ? format_text(q, "main.\"%w\" NOT INDEXED", t->name)
				    : format_text(q, "main.\"%w\" INDEXED BY \"%w\"", t->name, t->key.name);
	if (t->has_rowid && sql_table_rowid(t) != NULL) {
		char *value = format_text(q, "\"%w\".\"%w\"", t->name, sql_table_rowid(t));

		add_column(&s->rows, q, (struct tree_column){.value = value, .cid = CID_ROWID});
	}
	for (size_t i = 0; !t->has_rowid && i < t->key.count; i++) {
		const struct sql_index_column *key = &t->key.columns[i];
		char *value = format_text(q, "\"%w\" COLLATE \"%w\"", t->all[key->cid].name, key->collation);

		add_column(&s->rows, q,
			   (struct tree_column){.value = value, .cid = key->cid, .is_descending = key->is_descending});
	}
}

static bool is_generated(const struct sql_table *t, int cid)
{
	for (size_t i = 0; i < t->count; i++)
		if (t->columns[i].cid == cid)
			return false;
	return true;
}

/* q is at a row of PRAGMA index_xinfo, and text is what CREATE INDEX has for it. */
static void add_entry_column(struct index_shape *s, struct sql_cursor *q, struct sql_lexer text)
{
	const char *collation = sql_text(q, XINFO_COLLATION);
	struct tree_column c = {.value =
				    format_text(q, ENTRY_COLUMN " COLLATE \"%w\"", (int)s->entries.count, collation),
				.cid = (int)sql_int(q, XINFO_CID),
				.is_descending = sql_int(q, XINFO_DESCENDING) != 0};

	s->has_equal_values |= sqlite3_stricmp(collation, "BINARY") != 0;
	if (c.cid == CID_EXPRESSION) {
		s->has_expression = true;
		c.source = format_text(q, "+(%.*s)", (int)(text.end - text.p), text.p);
	} else if (c.cid != CID_ROWID) {
		const struct sql_column *column = &s->table.all[c.cid];

		c.source = format_text(q, "+\"%w\"", column->name);
		c.is_typed = !column->is_real && !is_generated(&s->table, c.cid);
		s->has_equal_values |= sql_column_affinity(column->type, true) == SQL_AFFINITY_BLOB;
	} else if (s->rows.count > 0) {
		c.source = format_text(q, "+%s", s->rows.columns[0].value);
		c.is_typed = true;
	}
	add_column(&s->entries, q, c);
}

static int describe_entries(struct index_shape *s, sqlite3 *db, const char *name, const char *sql)
{
	struct sql_cursor q = sql_open(db, "PRAGMA main.index_xinfo(%Q)", name);
	struct sql_lexer l = definition_keys(sql);

	s->entries.from = format_text(&q, "_grizzly_entries_%lld", (long long)s->root_page);
	while (sql_next(&q)) {
		const bool is_key = sql_int(&q, XINFO_IS_KEY) != 0;

		s->key_count += is_key;
		add_entry_column(s, &q, is_key ? definition_take_key(&l) : l);
	}
	s->is_automatic = sql[0] == '\0';
	s->is_partial = sql_take_keyword(&l, "WHERE");
	s->has_expression |= s->is_partial;
	/* CASE keeps the condition from the query planner. */
	s->condition =
	    s->is_partial ? format_text(&q, "CASE WHEN (%s\n) THEN 1 ELSE 0 END", l.p) : format_text(&q, "1");
	return sql_close(&q);
}

int index_shape_read(struct index_shape *s, sqlite3 *db, const char *name)
{
	enum { TABLE, SQL, ROOT_PAGE, IS_UNIQUE };
	struct sql_cursor q =
	    sql_open(db,
		     "SELECT s.tbl_name, s.sql, s.rootpage, i.\"unique\" FROM main.sqlite_schema s, "
		     "pragma_index_list(s.tbl_name) i WHERE s.type = 'index' AND s.name = %Q AND i.name = s.name",
		     name);

	*s = (struct index_shape){0};
	if (!sql_next(&q))
		sql_check(&q, SQLITE_NOTFOUND);
	if (q.rc == SQLITE_OK && sql_check(&q, sql_table_read_columns(&s->table, db, "main", sql_text(&q, TABLE)))) {
		s->root_page = sql_int(&q, ROOT_PAGE);
		s->is_unique = sql_int(&q, IS_UNIQUE) != 0;
		describe_rows(s, &q);
		sql_check(&q, describe_entries(s, db, name, sql_text(&q, SQL)));
	}
	return sql_close(&q);
}

int index_shape_open_entries(const struct index_shape *s, sqlite3 *db)
{
	const struct tree *t = &s->entries;
	struct buf sql = {0};
	int rc;

	if (sql_table_exists(db, "main", t->from))
		return SQLITE_OK;
	buf_printf(&sql, "CREATE TABLE %s(", t->from);
	for (size_t i = 0; i < t->count; i++)
		buf_printf(&sql, "%s, ", t->columns[i].value);
	for (size_t i = 0; i < t->count; i++)
		buf_printf(&sql, "%s" ENTRY_COLUMN "%s", i == 0 ? "PRIMARY KEY(" : ", ", (int)i,
			   t->columns[i].is_descending ? " DESC" : "");
	buf_puts(&sql, ")) WITHOUT ROWID");
	rc = buf_text(&sql) == NULL ? SQLITE_NOMEM : sql_imposter_create(db, s->root_page, (const char *)sql.data);
	buf_fini(&sql);
	return rc;
}

static void tree_fini(struct tree *t)
{
	for (size_t i = 0; i < t->count; i++) {
		sqlite3_free(t->columns[i].value);
		sqlite3_free(t->columns[i].source);
	}
	free(t->columns);
	sqlite3_free(t->from);
}

void index_shape_fini(struct index_shape *s)
{
	sql_table_fini(&s->table);
	tree_fini(&s->rows);
	tree_fini(&s->entries);
	sqlite3_free(s->condition);
	*s = (struct index_shape){0};
}

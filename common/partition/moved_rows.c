/*
 * moved_rows.c - see moved_rows.h. In every statement, the parameter ?N+1 is the row's value N. A position is the
 * table's index in the catalog, followed by the keys of the last row that was visited, if there is one.
 */
#include "common/partition/moved_rows.h"

#include <stdlib.h>

#include "common/api/sql_value.h"

/* ---- tables */

static size_t index_of(const struct sql_table *t, int cid)
{
	for (size_t i = 0; i < t->count; i++)
		if (t->columns[i].cid == cid)
			return i + 1;
	return 0;
}

static const char *name_of(const struct moved_table *table, int cid)
{
	return cid >= 0 ? table->t.all[cid].name : table->t.rowid_name;
}

/* The columns of the primary key's index; else the INTEGER PRIMARY KEY; else the rowid. */
static int choose_identity(struct moved_table *table)
{
	const struct sql_table *t = &table->t;
	const bool by_rowid = t->key.count == 0 || (table->entry->kind == TABLE_COPIED && t->has_rowid);

	table->rowid = (struct sql_index_column){.cid = t->rowid_cid, .collation = (char *)"BINARY"};
	table->identity = by_rowid ? &table->rowid : t->key.columns;
	table->identity_count = by_rowid ? 1 : t->key.count;
	return name_of(table, table->identity->cid) != NULL ? SQLITE_OK : SQLITE_MISMATCH;
}

/* After an error, m is of no further use. */
static int describe(struct moved_tables *m, size_t index, struct moved_table **out)
{
	struct moved_table *table;
	int rc;

	*out = NULL;
	if (m->catalog->tables[index].kind != m->kind)
		return SQLITE_OK;
	if (m->tables == NULL && (m->tables = calloc(m->catalog->table_count, sizeof(*m->tables))) == NULL)
		return SQLITE_NOMEM;
	*out = table = &m->tables[index];
	if (table->entry != NULL)
		return SQLITE_OK;
	table->entry = &m->catalog->tables[index];
	rc = sql_table_read(&table->t, m->db, table->entry->name);
	if (rc != SQLITE_OK || !table->t.is_user_table)
		return rc != SQLITE_OK ? rc : SQLITE_MISMATCH;
	table->key = m->kind == TABLE_PARTITIONED ? index_of(&table->t, table->entry->key_cid) : 0;
	table->row = calloc(table->t.count + 1, sizeof(*table->row));
	return table->row != NULL ? choose_identity(table) : SQLITE_NOMEM;
}

int moved_tables_find(struct moved_tables *m, const struct feed_description *d, struct moved_table **out)
{
	char *name = strndup(d->name.data.bytes, d->name.data.len);
	const struct catalog_table *entry = name != NULL ? catalog_find_table(m->catalog, name) : NULL;
	int rc = name != NULL ? SQLITE_OK : SQLITE_NOMEM;

	free(name);
	*out = NULL;
	if (entry != NULL)
		rc = describe(m, (size_t)(entry - m->catalog->tables), out);
	return rc == SQLITE_OK && *out != NULL && (*out)->t.count != d->count ? SQLITE_MISMATCH : rc;
}

void moved_tables_fini(struct moved_tables *m)
{
	for (size_t i = 0; m->tables != NULL && i < m->catalog->table_count; i++) {
		struct moved_table *table = &m->tables[i];

		free(table->row);
		sqlite3_finalize(table->insert);
		sqlite3_finalize(table->delete);
		sqlite3_finalize(table->find);
		sqlite3_finalize(table->exists);
		sql_table_fini(&table->t);
	}
	free(m->tables);
	m->tables = NULL;
}

/* ---- statements */

static bool is_needed(const struct moved_table *table, size_t index, bool keys_only)
{
	if (index > 0 && (!keys_only || index == table->key))
		return true;
	for (size_t i = 0; i < table->identity_count; i++)
		if (table->identity[i].cid == (index > 0 ? table->t.columns[index - 1].cid : -1))
			return true;
	return false;
}

/* Appends the list of the needed columns, or of their parameters. */
static void append_list(sqlite3_str *sql, const struct moved_table *table, bool keys_only, bool as_parameters)
{
	for (size_t i = 0, count = 0; i <= table->t.count; i++) {
		if (!is_needed(table, i, keys_only))
			continue;
		sqlite3_str_appendall(sql, count++ > 0 ? "," : "");
		if (as_parameters)
			sqlite3_str_appendf(sql, "?%d", (int)i + 1);
		else
			sqlite3_str_appendf(sql, "\"%w\"", i > 0 ? table->t.columns[i - 1].name : table->t.rowid_name);
	}
}

/* Appends FROM, and compares the first `depth` columns of the identity. With `follows`, the last must come later. */
static void append_from(sqlite3_str *sql, const struct moved_table *table, size_t depth, bool follows)
{
	sqlite3_str_appendf(sql, " FROM main.\"%w\"", table->t.name);
	for (size_t i = 0; i < depth; i++) {
		const struct sql_index_column *column = &table->identity[i];
		char comparison = column->is_descending ? '<' : '>';

		sqlite3_str_appendf(sql, " %s \"%w\" %c ?%d COLLATE \"%w\"", i == 0 ? "WHERE" : "AND",
				    name_of(table, column->cid), follows && i + 1 == depth ? comparison : '=',
				    (int)index_of(&table->t, column->cid) + 1, column->collation);
	}
}

/* SQLITE_ROW: the statement has returned a row. */
static int run(sqlite3_stmt *stmt, const struct query_value *row)
{
	struct sql_cursor q = {.stmt = stmt};

	sql_bind_values(&q, row, (size_t)sqlite3_bind_parameter_count(stmt));
	sql_check(&q, sql_next(&q) ? SQLITE_ROW : SQLITE_OK);
	return sql_close(&q);
}

/* ---- rows */

void moved_row_put(struct buf *out, const struct moved_table *table, const struct query_value *row, bool keys_only)
{
	for (size_t i = 0; i <= table->t.count; i++)
		if (is_needed(table, i, keys_only))
			typed_value_put(out, &row[i]);
		else
			buf_put_u8(out, i == 0 && table->t.has_rowid ? TYPED_SHORT_INTEGER : TYPED_NULL);
}

/* Whether the primary key is a generated id, and so does not include the partition key. */
static bool has_separate_id(const struct moved_table *table)
{
	return table->key != 0 && table->entry->id != NULL && table->entry->id_cid != table->entry->key_cid;
}

static int prepare_match(struct moved_tables *m, const struct moved_table *table, const char *verb, const char *key_is,
			 sqlite3_stmt **stmt)
{
	sqlite3_str *sql = sqlite3_str_new(NULL);

	sqlite3_str_appendall(sql, verb);
	append_from(sql, table, table->identity_count, false);
	if (has_separate_id(table))
		sqlite3_str_appendf(sql, " AND \"%w\" %s ?%d", table->entry->key, key_is, (int)table->key + 1);
	return sql_prepare(m->db, stmt, sqlite3_str_finish(sql));
}

int moved_row_delete(struct moved_tables *m, struct moved_table *table, const struct query_value *row)
{
	int rc = table->delete == NULL ? prepare_match(m, table, "DELETE", "IS", &table->delete) : SQLITE_OK;

	return rc == SQLITE_OK ? run(table->delete, row) : rc;
}

int moved_row_insert(struct moved_tables *m, struct moved_table *table, const struct query_value *row)
{
	int rc = SQLITE_OK;

	if (table->insert == NULL) {
		sqlite3_str *sql = sqlite3_str_new(NULL);

		sqlite3_str_appendf(sql, "REPLACE INTO main.\"%w\"(", table->t.name);
		append_list(sql, table, false, false);
		sqlite3_str_appendall(sql, ") VALUES (");
		append_list(sql, table, false, true);
		sqlite3_str_appendall(sql, ")");
		rc = sql_prepare(m->db, &table->insert, sqlite3_str_finish(sql));
		if (rc == SQLITE_OK && has_separate_id(table))
			rc = prepare_match(m, table, "SELECT 1", "IS NOT", &table->find);
	}
	if (rc == SQLITE_OK && table->find != NULL && (rc = run(table->find, row)) == SQLITE_ROW)
		return SQLITE_CONSTRAINT_PRIMARYKEY;
	return rc == SQLITE_OK ? run(table->insert, row) : rc;
}

int moved_row_has_lost_id(struct moved_tables *m, struct moved_table *table, const struct query_value *row,
			  bool *is_gone)
{
	int rc = SQLITE_OK;

	*is_gone = false;
	if (!has_separate_id(table))
		return SQLITE_OK;
	if (table->exists == NULL)
		rc = prepare_match(m, table, "SELECT 1", "IS", &table->exists);
	if (rc == SQLITE_OK)
		*is_gone = (rc = run(table->exists, row)) == SQLITE_OK;
	return rc == SQLITE_ROW ? SQLITE_OK : rc;
}

/* ---- scans */

struct scan {
	struct moved_tables *m;
	struct buf *position;
	bool keys_only;
	moved_row_fn *visit;
	void *arg;
};

/* Binds the keys in the position. They are borrowed from a copy, because each visit overwrites the position. */
static void bind_position(const struct scan *s, struct moved_table *table, struct buf *copy, struct sql_cursor *q)
{
	struct rd in;

	buf_put(copy, s->position->data, s->position->len);
	rd_init(&in, copy->data, copy->len);
	rd_u32le(&in);
	for (size_t i = 0; i <= table->t.count; i++)
		typed_value_read(&in, &table->row[i]);
	sql_check(q, copy->failed || s->position->failed ? SQLITE_NOMEM : in.bad ? SQLITE_MISMATCH : SQLITE_OK);
	sql_bind_values(q, table->row, (size_t)sqlite3_bind_parameter_count(q->stmt));
}

static int visit_row(const struct scan *s, struct moved_table *table, sqlite3_stmt *stmt)
{
	int column = 0;

	for (size_t i = 0; i <= table->t.count; i++)
		if (is_needed(table, i, s->keys_only) &&
		    !query_value_from_sqlite(&table->row[i], sqlite3_column_value(stmt, column++)))
			return SQLITE_NOMEM;
	s->position->len = sizeof(uint32_t);
	moved_row_put(s->position, table, table->row, true);
	return s->position->failed ? SQLITE_NOMEM : s->visit(s->arg, table, table->row);
}

/* Visits the rows that equal the position in the columns before `depth`, and follow it in that one; 0: all rows. A row
 * value could do that for all depths at once, but not in an index with mixed directions. */
static int scan_depth(const struct scan *s, struct moved_table *table, size_t depth)
{
	sqlite3_str *sql = sqlite3_str_new(NULL);
	struct sql_cursor q = {.owns_stmt = true};
	size_t first = depth > 0 ? depth - 1 : 0;
	struct buf start = {0};

	sqlite3_str_appendall(sql, "SELECT ");
	append_list(sql, table, s->keys_only, false);
	append_from(sql, table, depth, true);
	for (size_t i = first; i < table->identity_count; i++)
		sqlite3_str_appendf(sql, "%s \"%w\" COLLATE \"%w\" %s", i == first ? " ORDER BY" : ",",
				    name_of(table, table->identity[i].cid), table->identity[i].collation,
				    table->identity[i].is_descending ? "DESC" : "");
	q.rc = sql_prepare(s->m->db, &q.stmt, sqlite3_str_finish(sql));
	if (depth > 0)
		bind_position(s, table, &start, &q);
	while (sql_next(&q))
		sql_check(&q, visit_row(s, table, q.stmt));
	sql_close(&q);
	buf_fini(&start);
	return q.rc == SQLITE_OK ? SQLITE_DONE : q.rc;
}

int moved_tables_scan(struct moved_tables *m, struct buf *position, bool keys_only, moved_row_fn *visit, void *arg)
{
	const struct scan s = {m, position, keys_only, visit, arg};

	if (position->len < sizeof(uint32_t)) {
		buf_clear(position);
		buf_put_u32le(position, 0);
	}
	for (uint32_t index; !position->failed && (index = load_u32le(position->data)) < m->catalog->table_count;) {
		struct moved_table *table;
		int rc = describe(m, index, &table);

		if (rc == SQLITE_OK && table != NULL) {
			size_t depth = position->len > sizeof(uint32_t) ? table->identity_count : 0;

			while ((rc = scan_depth(&s, table, depth)) == SQLITE_DONE && depth > 1)
				depth--;
		}
		if (rc != SQLITE_OK && rc != SQLITE_DONE)
			return rc;
		buf_clear(position);
		buf_put_u32le(position, index + 1);
	}
	return position->failed ? SQLITE_NOMEM : SQLITE_DONE;
}

/*
 * sliced_check.c - checks an index in many short transactions (check_priv.h).
 *
 * The slices first walk the table, and look up each row's entry. Then they walk the index, and look up each entry's
 * row. Writes between the slices hide no fault, because SQLite moves neither a row that lacks its entry nor an entry
 * that lacks its row.
 *
 * New keys are often the largest, and may be added faster than they are checked. So a walk goes towards smaller values:
 * backwards, unless the b-tree has a descending column.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "engine/query/index_check/check_priv.h"

#define SLICE_ROWS 10000

struct slice {
	struct check_run *run;
	const struct tree *tree;
	struct buf select;     /* the tree's columns, and then the fault or NULL; it has no WHERE clause */
	sqlite3_stmt *follows; /* whether the walk must meet an entry after another one; NULL for rows */
	unsigned count;
	bool is_backwards, is_full, is_utf16;
};

void slice_position_forget_last(struct slice_position *p)
{
	for (size_t i = 0; i < p->last_count; i++)
		sqlite3_value_free(p->last[i]);
	free(p->last);
	p->last = NULL;
	p->last_count = 0;
}

static bool has_descending_column(const struct tree *t)
{
	for (size_t i = 0; i < t->count; i++)
		if (t->columns[i].is_descending)
			return true;
	return false;
}

/* Whether the walk meets the larger values of a column first. */
static bool descends(const struct slice *s, size_t column)
{
	return s->tree->columns[column].is_descending != s->is_backwards;
}

/* ---- the SQL */

static void put_fault_of_row(struct buf *out, const struct index_shape *s)
{
	buf_printf(out, "CASE WHEN %s AND NOT EXISTS (SELECT 1 FROM %s WHERE 1", s->condition, s->entries.from);
	for (size_t i = 0; i < s->entries.count; i++)
		buf_printf(out, " AND %s IS %s", s->entries.columns[i].value, s->entries.columns[i].source);
	buf_puts(out, ") THEN 'a row has no entry' END");
}

static const struct tree_column *find_column(const struct tree *t, int cid)
{
	size_t i = 0;

	while (i < t->count && t->columns[i].cid != cid)
		i++;
	assert(i < t->count); /* Every entry has its row's whole key. */
	return &t->columns[i];
}

static void put_fault_of_entry(struct buf *out, const struct index_shape *s)
{
	const struct tree_column *c = s->entries.columns;

	buf_printf(out, "CASE WHEN (SELECT CASE WHEN %s THEN 1", s->condition);
	for (size_t i = 0; i < s->entries.count; i++) {
		buf_printf(out, " AND %s COLLATE BINARY IS %s", c[i].value, c[i].source);
		if (c[i].is_typed)
			buf_printf(out, " AND typeof(%s) = typeof(%s)", c[i].value, c[i].source);
	}
	buf_printf(out, " END FROM %s WHERE 1", s->rows.from);
	for (size_t i = 0; i < s->rows.count; i++)
		buf_printf(out, " AND %s = +%s", s->rows.columns[i].value,
			   find_column(&s->entries, s->rows.columns[i].cid)->value);
	buf_puts(out, ") IS NOT 1 THEN '" FAULT_SURPLUS_ENTRY "'");
	if (s->is_unique) {
		buf_printf(out, " WHEN (SELECT count(*) FROM %s AS other WHERE 1", s->entries.from);
		for (size_t i = 0; i < s->key_count; i++)
			buf_printf(out, " AND other.%s = %s.%s", c[i].value, s->entries.from, c[i].value);
		buf_puts(out, ") > 1 THEN 'two entries have the same key'");
	}
	buf_puts(out, " END");
}

/* The parameters are the columns of an entry, and then those of the next one. */
static int prepare_follows(struct slice *s)
{
	sqlite3_str *sql = sqlite3_str_new(s->run->db);
	const int count = (int)s->tree->count;

	sqlite3_str_appendall(sql, "SELECT CASE");
	for (int i = 0; i < count; i++) {
		const char *collate = strchr(s->tree->columns[i].value, ' ');
		const int lower = i + 1 + (descends(s, i) ? count : 0), higher = i + 1 + (descends(s, i) ? 0 : count);

		sqlite3_str_appendf(sql, " WHEN ?%d IS NOT ?%d%s THEN ?%d IS NULL OR ?%d < ?%d%s", lower, higher,
				    collate, lower, lower, higher, collate);
	}
	sqlite3_str_appendall(sql, " END");
	return sql_prepare(s->run->db, &s->follows, sqlite3_str_finish(sql));
}

/* ---- the walk */

/* SQLite takes the first character of a bound text for a byte order mark if it can, so the text gets a real one. */
static int bind_utf16(sqlite3_stmt *stmt, int parameter, sqlite3_value *value)
{
	const uint16_t mark = 0xFEFF;
	const void *text = sqlite3_value_text16(value);
	struct buf marked = {0};
	int rc = SQLITE_NOMEM;

	if (text == NULL)
		return rc;
	buf_put(&marked, &mark, sizeof(mark));
	buf_put(&marked, text, (size_t)sqlite3_value_bytes16(value));
	if (!marked.failed)
		rc = sqlite3_bind_text16(stmt, parameter, marked.data, (int)marked.len, SQLITE_TRANSIENT);
	buf_fini(&marked);
	return rc;
}

/* Binds the columns of the last key to the next parameters, as far as there are any. */
static void bind_last(struct sql_cursor *q, const struct slice *s)
{
	const struct slice_position *p = &s->run->position;
	const int parameters = sqlite3_bind_parameter_count(q->stmt);

	for (size_t i = 0; q->rc == SQLITE_OK && i < p->last_count && q->bound < parameters; i++) {
		if (s->is_utf16 && sqlite3_value_type(p->last[i]) == SQLITE_TEXT)
			q->rc = bind_utf16(q->stmt, ++q->bound, p->last[i]);
		else
			q->rc = sqlite3_bind_value(q->stmt, ++q->bound, p->last[i]);
	}
}

static int remember(struct slice_position *p, sqlite3_stmt *row, size_t count)
{
	if (p->last == NULL && (p->last = calloc(count, sizeof(*p->last))) == NULL)
		return SQLITE_NOMEM;
	p->last_count = count;
	for (size_t i = 0; i < count; i++) {
		sqlite3_value_free(p->last[i]);
		if ((p->last[i] = sqlite3_value_dup(sqlite3_column_value(row, (int)i))) == NULL)
			return SQLITE_NOMEM;
	}
	return SQLITE_OK;
}

/* Makes the row the last key. It also checks the order of entries, because the lookups would accept a second copy. */
static int advance(struct slice *s, sqlite3_stmt *row)
{
	struct slice_position *p = &s->run->position;
	struct sql_cursor q = {.stmt = s->follows};

	if (s->follows == NULL || p->last == NULL)
		return remember(p, row, s->tree->count);
	bind_last(&q, s);
	sql_check(&q, remember(p, row, s->tree->count));
	bind_last(&q, s);
	if (sql_next(&q) && !sql_int(&q, 0))
		check_decide(s->run, INDEX_WRONG, "its entries are out of order");
	return sql_close(&q);
}

/* Selects the keys that share `level` columns with the last one, and whose next column passes the test, if any. */
static struct sql_cursor open_range(const struct slice *s, size_t level, const char *test)
{
	const struct tree_column *c = s->tree->columns;
	struct sql_cursor q = {.rc = SQLITE_NOMEM};
	struct buf sql = {0};

	for (size_t i = 0; i < level; i++)
		buf_printf(&sql, " AND %s IS ?", c[i].value);
	if (test != NULL)
		buf_printf(&sql, " AND %s %s", c[level].value, test);
	for (size_t i = level; i < s->tree->count; i++)
		buf_printf(&sql, "%s%s%s", i == level ? " ORDER BY " : ", ", c[i].value, descends(s, i) ? " DESC" : "");
	if (!sql.failed && !s->select.failed)
		q = sql_open(s->run->db, "%.*s WHERE 1%.*s", (int)s->select.len, s->select.data, (int)sql.len,
			     sql.data);
	buf_fini(&sql);
	bind_last(&q, s);
	return q;
}

static int walk_range(struct slice *s, size_t level, const char *test)
{
	struct check_run *r = s->run;
	const int fault = (int)s->tree->count;
	struct sql_cursor q = {0};

	if (!s->is_full && !r->is_decided)
		q = open_range(s, level, test);
	while (!s->is_full && !r->is_decided && sql_next(&q)) {
		if (sqlite3_column_type(q.stmt, fault) != SQLITE_NULL)
			check_decide(r, INDEX_WRONG, sql_text(&q, fault));
		sql_check(&q, advance(s, q.stmt));
		s->is_full = ++s->count == SLICE_ROWS || check_snapshot_is_old(r);
	}
	return sql_close(&q);
}

/* NULL sorts before minus infinity, which sorts before all other values. */
static int walk_level(struct slice *s, size_t level)
{
	const bool is_null = sqlite3_value_type(s->run->position.last[level]) == SQLITE_NULL;
	int rc;

	if (!descends(s, level))
		return walk_range(s, level, is_null ? ">= -9e999" : "> ?");
	if (is_null)
		return SQLITE_OK;
	rc = walk_range(s, level, "< ?");
	return rc == SQLITE_OK ? walk_range(s, level, "IS NULL") : rc;
}

/* A comparison of row values could express neither NULLs nor mixed directions, so each column has its own ranges. */
static int walk(struct slice *s)
{
	int rc = SQLITE_OK;

	if (s->run->position.last == NULL)
		return walk_range(s, 0, NULL);
	for (size_t level = s->tree->count; level > 0 && rc == SQLITE_OK; level--)
		rc = walk_level(s, level - 1);
	return rc;
}

static int run_slice(struct slice *s)
{
	struct check_run *r = s->run;
	int rc = index_shape_open_entries(&r->shape, r->db);

	s->is_utf16 = sql_query_int(r->db, &rc, "SELECT length(CAST('a' AS BLOB)) = 2");
	buf_puts(&s->select, "SELECT ");
	for (size_t i = 0; i < s->tree->count; i++)
		buf_printf(&s->select, "%s, ", s->tree->columns[i].value);
	(r->position.is_in_entries ? put_fault_of_entry : put_fault_of_row)(&s->select, &r->shape);
	buf_printf(&s->select, " FROM %s", s->tree->from);
	if (rc == SQLITE_OK && r->position.is_in_entries)
		rc = prepare_follows(s);
	store_stop_clock(clock_wall_us());
	if (rc == SQLITE_OK)
		rc = walk(s);
	if (store_stopped_clock_was_read()) /* SQLite allows that in a SELECT, but fails every write of such a row. */
		check_decide(r, INDEX_WRONG, "it depends on the current time");
	store_stop_clock(0);
	sqlite3_finalize(s->follows);
	buf_fini(&s->select);
	return rc;
}

int sliced_check_step(struct check_run *r)
{
	const struct index_shape *shape = &r->shape;
	struct slice_position *p = &r->position;
	struct slice s = {.run = r};
	int rc;

	if (shape->rows.count == 0) {
		check_decide(r, INDEX_UNCHECKED,
			     "only PRAGMA integrity_check can read its keys, and that has not finished");
		return SQLITE_OK;
	}
	if (p->root_page != shape->root_page || p->entry_columns != shape->entries.count ||
	    p->row_columns != shape->rows.count) {
		slice_position_forget_last(p);
		*p = (struct slice_position){.root_page = shape->root_page,
					     .entry_columns = shape->entries.count,
					     .row_columns = shape->rows.count};
	}
	s.tree = p->is_in_entries ? &shape->entries : &shape->rows;
	s.is_backwards = !has_descending_column(s.tree);
	if ((rc = run_slice(&s)) != SQLITE_OK || s.is_full)
		return rc;
	if (p->is_in_entries)
		check_decide(r, INDEX_INTACT, "");
	slice_position_forget_last(p);
	p->is_in_entries = true;
	return SQLITE_OK;
}

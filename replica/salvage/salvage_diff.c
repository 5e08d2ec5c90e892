/* salvage_diff.c - see salvage_diff.h. */
#include "replica/salvage/salvage_diff.h"

#include <math.h>
#include <stdbool.h>
#include <string.h>

#include "common/api/answer.h"
#include "common/api/typed_value.h"
#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/sql/table.h"
#include "replica/salvage/changed_rows.h"

#define OPS_BETWEEN_LOOKS 2000 /* at the clock */
#define FLUSH_BYTES       ((size_t)256 << 10)

/* In this order, for what is new matters most if there is not enough time. */
enum pass {
	PASS_NEW,         /* created objects, rows inserted and updated */
	PASS_GONE,        /* dropped objects, rows deleted */
	PASS_LONG_VALUES, /* rows updated in such a way that only the later pages of a long value changed */
};

struct run {
	struct salvage_diff *d;
	struct buf out;
	uint64_t written;
	struct page_set changed;     /* d->changed, and pages that are in use in the older state alone */
	struct page_set long_values; /* changed pages whose rows are not found yet */
	struct changed_rows *before, *after;
	struct errmsg *em;
};

/* A SELECT over one table, one row at a time. Columns from `first` on are the table's. */
struct rows {
	struct sql_cursor q;
	int first;
	bool at_row;
};

/* ---- errors and output */

static enum db_err check(struct run *r, sqlite3 *db, int rc)
{
	rc &= 0xff;
	if (rc == SQLITE_OK)
		return DB_OK;
	if (rc == SQLITE_INTERRUPT)
		return errmsg_set(r->em, DB_TIMEOUT, "comparing the two states takes too long");
	return errmsg_set(r->em,
			  rc == SQLITE_NOMEM                            ? DB_NOMEM
			  : rc == SQLITE_CORRUPT || rc == SQLITE_NOTADB ? DB_CORRUPT
									: DB_IO,
			  "comparing the two states: %s",
			  sqlite3_errcode(db) == rc ? sqlite3_errmsg(db) : sqlite3_errstr(rc));
}

static enum db_err flush(struct run *r, size_t above)
{
	enum db_err err = DB_OK;

	if (r->out.failed)
		return errmsg_set(r->em, DB_NOMEM, "no memory for a row");
	if (r->out.len <= above)
		return DB_OK;
	r->written += r->out.len;
	if (r->written > r->d->bytes_max)
		return errmsg_set(r->em, DB_TOO_LARGE, "the changes take more than %llu bytes",
				  (unsigned long long)r->d->bytes_max);
	err = r->d->write(r->d->arg, r->out.data, r->out.len, r->em);
	buf_clear(&r->out);
	return err;
}

static void put_row(struct buf *b, const char *key, const struct rows *rows)
{
	int count = sqlite3_column_count(rows->q.stmt);
	struct query_value v;
	const char *name;
	int i;

	buf_printf(b, ",\"%s\":{", key);
	for (i = rows->first; i < count; i++) {
		name = sqlite3_column_name(rows->q.stmt, i);
		buf_puts(b, i == rows->first ? "" : ",");
		json_put_string(b, name == NULL ? "" : name, name == NULL ? 0 : strlen(name));
		buf_puts(b, ":");
		if (query_value_from_sqlite(&v, sqlite3_column_value(rows->q.stmt, i)))
			json_put_value(b, &v);
		else
			b->failed = true;
	}
	buf_puts(b, "}");
}

/* old and new may be NULL. key_count 0: column 0 is the rowid. */
static enum db_err put_change(struct run *r, const char *table, const struct rows *old, const struct rows *new)
{
	const struct rows *any = new != NULL ? new : old;
	const char *op = old == NULL ? "insert" : new == NULL ? "delete" : "update";

	buf_printf(&r->out, "{\"op\":\"%s\"", op);
	json_put_member(&r->out, "table", table);
	if (any->first > 0)
		buf_printf(&r->out, ",\"rowid\":%lld", (long long)sqlite3_column_int64(any->q.stmt, 0));
	if (old != NULL)
		put_row(&r->out, "old", old);
	if (new != NULL)
		put_row(&r->out, "new", new);
	buf_puts(&r->out, "}\n");
	r->d->inserts += old == NULL;
	r->d->deletes += new == NULL;
	r->d->updates += old != NULL && new != NULL;
	return flush(r, FLUSH_BYTES);
}

/* ---- rows */

/* A change from 0.0 to -0.0 counts, too. */
static bool values_equal(sqlite3_stmt *a, int i, sqlite3_stmt *b, int k)
{
	return sql_values_equal(sqlite3_column_value(a, i), sqlite3_column_value(b, k)) &&
	       (sqlite3_column_type(a, i) != SQLITE_FLOAT ||
		!signbit(sqlite3_column_double(a, i)) == !signbit(sqlite3_column_double(b, k)));
}

/* The column of that name, or -1. It is usually the one at `likely`. */
static int find_column(const struct rows *rows, const char *name, int likely)
{
	const int count = sqlite3_column_count(rows->q.stmt);

	if (likely < count && sqlite3_stricmp(sqlite3_column_name(rows->q.stmt, likely), name) == 0)
		return likely;
	for (int i = rows->first; i < count; i++)
		if (sqlite3_stricmp(sqlite3_column_name(rows->q.stmt, i), name) == 0)
			return i;
	return -1;
}

/* The old column that became column i, or -1. An ALTER TABLE may lie between, so columns are matched by name. One that
 * was renamed stands in the place of a name that is gone. */
static int find_old_column(const struct rows *old, const struct rows *new, int i)
{
	const int place = i - new->first + old->first;
	const int named = find_column(old, sqlite3_column_name(new->q.stmt, i), place);

	if (named >= 0 || place >= sqlite3_column_count(old->q.stmt))
		return named;
	return find_column(new, sqlite3_column_name(old->q.stmt, place), i) < 0 ? place : -1;
}

/* A column that is new counts as NULL before. */
static bool rows_equal(const struct rows *old, const struct rows *new)
{
	for (int i = new->first; i < sqlite3_column_count(new->q.stmt); i++) {
		const int k = find_old_column(old, new, i);

		if (k < 0 ? sqlite3_column_type(new->q.stmt, i) != SQLITE_NULL
			  : !values_equal(old->q.stmt, k, new->q.stmt, i))
			return false;
	}
	return true;
}

/* ---- finding a row by its key */

/* The name in t of column i of keyed's primary key, which may have been renamed. */
static const char *key_name(const struct sql_table *t, const struct sql_table *keyed, size_t i)
{
	const char *name = keyed->all[keyed->key.columns[i].cid].name;

	for (size_t cid = 0; cid < t->all_count; cid++)
		if (sqlite3_stricmp(t->all[cid].name, name) == 0)
			return name;
	return t->key.count == keyed->key.count ? t->all[t->key.columns[i].cid].name : name;
}

/* Selects the rows of t. With `keyed`, it selects one by the key that changed_rows finds in that table. */
static enum db_err open_rows(struct run *r, sqlite3 *db, const struct sql_table *t, const struct sql_table *keyed,
			     struct rows *out)
{
	const char *rowid = sql_table_rowid(t);
	sqlite3_str *sql;

	if (t->has_rowid && rowid == NULL)
		return errmsg_set(r->em, DB_INVALID, "table \"%s\" has columns by all names of the rowid", t->name);
	sql = sqlite3_str_new(NULL);
	sqlite3_str_appendf(sql, t->has_rowid ? "SELECT \"%w\", *" : "SELECT *", rowid);
	sqlite3_str_appendf(sql, " FROM \"%w\" WHERE 1", t->name);
	if (keyed != NULL && t->has_rowid)
		sqlite3_str_appendf(sql, " AND \"%w\" = ?", rowid);
	for (size_t i = 0; keyed != NULL && !t->has_rowid && i < keyed->key.count; i++)
		sqlite3_str_appendf(sql, " AND \"%w\" = ? COLLATE \"%w\"", key_name(t, keyed, i),
				    keyed->key.columns[i].collation);
	*out = (struct rows){.q.owns_stmt = true, .first = t->has_rowid};
	return check(r, db, sql_prepare(db, &out->q.stmt, sqlite3_str_finish(sql)));
}

static enum db_err look_up(struct run *r, struct changed_rows *row, struct rows *out)
{
	enum db_err err;

	sqlite3_reset(out->q.stmt); /* returns an old step's error, already dealt with */
	err = changed_rows_bind_key(row, out->q.stmt, sqlite3_bind_parameter_count(out->q.stmt), r->em);
	out->at_row = err == DB_OK && sql_next(&out->q);
	return err == DB_OK ? check(r, sqlite3_db_handle(out->q.stmt), out->q.rc) : err;
}

/* ---- the rows of a table */

/* Of a table that only one of the states has. */
static enum db_err put_all_rows(struct run *r, const char *table, bool is_new)
{
	sqlite3 *db = is_new ? r->d->after : r->d->before;
	struct rows row = {0};
	struct sql_table t;
	enum db_err err = check(r, db, sql_table_read_columns(&t, db, "main", table));

	if (err == DB_OK)
		err = open_rows(r, db, &t, NULL, &row);
	while (err == DB_OK && sql_next(&row.q))
		err = put_change(r, table, is_new ? NULL : &row, is_new ? &row : NULL);
	sql_table_fini(&t);
	return sql_close(&row.q) == SQLITE_OK ? err : check(r, db, row.q.rc);
}

/* row: in the state that is gone through, other: in the other one. */
static enum db_err diff_row(struct run *r, const char *table, bool is_new, struct changed_rows *key, struct rows *row,
			    struct rows *other)
{
	enum db_err err = look_up(r, key, other);

	if (err != DB_OK || (!is_new && other->at_row))
		return err;
	err = look_up(r, key, row);
	if (err == DB_OK && !row->at_row)
		return errmsg_set(r->em, DB_CORRUPT, "a row of table \"%s\" is not found by its key", table);
	if (err != DB_OK || (other->at_row && rows_equal(other, row)))
		return err;
	return is_new ? put_change(r, table, other->at_row ? other : NULL, row) : put_change(r, table, row, NULL);
}

/* Of a table that both states have; root is its rootpage in the one that is gone through. */
static enum db_err diff_rows(struct run *r, const struct sql_table *before, const struct sql_table *after,
			     uint32_t root, enum rows_wanted wanted, bool is_new)
{
	struct changed_rows *changed = is_new ? r->after : r->before;
	const struct sql_table *t = is_new ? after : before;
	struct rows old = {0}, new = {0};
	enum db_err err = changed_rows_begin(changed, root, wanted, r->em);
	bool found;

	while (err == DB_OK && (err = changed_rows_next(changed, &found, r->em)) == DB_OK && found) {
		/* Most tables have no such row. */
		if (old.q.stmt == NULL && (err = open_rows(r, r->d->before, before, t, &old)) == DB_OK)
			err = open_rows(r, r->d->after, after, t, &new);
		if (err == DB_OK)
			err = diff_row(r, t->name, is_new, changed, is_new ? &new : &old, is_new ? &old : &new);
	}
	sql_close(&old.q); /* look_up() has seen their errors */
	sql_close(&new.q);
	return err;
}

/* ---- the schema */

#define SCHEMA_SQL "SELECT type, name, sql, rootpage FROM sqlite_schema WHERE type = %Q AND name = %Q"

static enum db_err put_schema_change(struct run *r, const char *op, sqlite3_stmt *object, const char *sql,
				     const char *old_sql)
{
	buf_printf(&r->out, "{\"op\":\"%s\"", op);
	json_put_member(&r->out, "type", (const char *)sqlite3_column_text(object, 0));
	json_put_member(&r->out, "name", (const char *)sqlite3_column_text(object, 1));
	json_put_member(&r->out, "sql", sql);
	json_put_member(&r->out, "old_sql", old_sql);
	buf_puts(&r->out, "}\n");
	r->d->schema_changes++;
	return flush(r, FLUSH_BYTES);
}

/* other_root: where it begins in the other state. */
static enum db_err diff_table(struct run *r, const char *table, uint32_t root, uint32_t other_root, enum pass pass)
{
	enum rows_wanted wanted = pass == PASS_LONG_VALUES ? ROWS_WITH_LONG_VALUES : ROWS_ON_CHANGED_PAGES;
	struct sql_table before, after = {0};
	enum db_err err = check(r, r->d->before, sql_table_read_columns(&before, r->d->before, "main", table));

	if (err == DB_OK)
		err = check(r, r->d->after, sql_table_read_columns(&after, r->d->after, "main", table));
	/* Where tables were renamed, one has the name and unchanged pages of another. */
	if (root != other_root && wanted == ROWS_ON_CHANGED_PAGES)
		wanted = ROWS_ALL;
	if (err == DB_OK && before.has_rowid == after.has_rowid)
		err = diff_rows(r, &before, &after, root, wanted, pass != PASS_GONE);
	else if (err == DB_OK && pass != PASS_LONG_VALUES) /* dropped, and made anew as another kind */
		err = put_all_rows(r, table, pass == PASS_NEW);
	sql_table_fini(&before);
	sql_table_fini(&after);
	return err;
}

/* An object of the state that the pass goes through. */
static enum db_err diff_object(struct run *r, sqlite3_stmt *object, enum pass pass)
{
	const char *name = (const char *)sqlite3_column_text(object, 1);
	const char *sql = (const char *)sqlite3_column_text(object, 2);
	uint32_t root = (uint32_t)sqlite3_column_int64(object, 3);
	bool is_table = strcmp((const char *)sqlite3_column_text(object, 0), "table") == 0 && root > 0;
	sqlite3 *other_db = pass == PASS_GONE ? r->d->after : r->d->before;
	struct sql_cursor other = sql_open(other_db, SCHEMA_SQL, sqlite3_column_text(object, 0), name);
	bool has = sql_next(&other);
	enum db_err err = check(r, other_db, other.rc);

	if (err == DB_OK && !has && sql != NULL && pass != PASS_LONG_VALUES)
		err = put_schema_change(r, pass == PASS_NEW ? "create" : "drop", object, pass == PASS_NEW ? sql : NULL,
					pass == PASS_NEW ? NULL : sql);
	if (err == DB_OK && !has && is_table && pass != PASS_LONG_VALUES)
		err = put_all_rows(r, name, pass == PASS_NEW);
	if (err == DB_OK && has && pass == PASS_NEW && sql != NULL && strcmp(sql, sql_text(&other, 2)) != 0)
		err = put_schema_change(r, "alter", object, sql, sql_text(&other, 2));
	if (err == DB_OK && has && is_table)
		err = diff_table(r, name, root, (uint32_t)sql_int(&other, 3), pass);
	return sql_close(&other) == SQLITE_OK ? err : check(r, other_db, other.rc);
}

static enum db_err diff_objects(struct run *r, enum pass pass)
{
	sqlite3 *db = pass == PASS_GONE ? r->d->before : r->d->after;
	struct sql_cursor q = sql_open(db, "SELECT type, name, sql, rootpage FROM sqlite_schema WHERE name NOT GLOB "
					   "'sqlite_stat*' ORDER BY type = 'table' DESC, rowid");
	enum db_err err = DB_OK;

	while (err == DB_OK && sql_next(&q))
		err = diff_object(r, q.stmt, pass);
	return sql_close(&q) == SQLITE_OK ? err : check(r, db, q.rc);
}

/* ---- long values */

/* Takes the pages of rows on changed pages out of r->long_values, also those of new tables, indexes and the schema. */
static enum db_err claim_long_values(struct run *r)
{
	struct sql_cursor q =
	    sql_open(r->d->after, "SELECT 1 UNION SELECT rootpage FROM sqlite_schema WHERE rootpage > 0");
	enum db_err err = DB_OK;

	while (err == DB_OK && !page_set_is_empty(&r->long_values) && sql_next(&q)) {
		err = changed_rows_begin(r->after, (uint32_t)sql_int(&q, 0), ROWS_ON_CHANGED_PAGES, r->em);
		for (bool found = true; err == DB_OK && found;)
			err = changed_rows_next(r->after, &found, r->em);
	}
	return sql_close(&q) == SQLITE_OK ? err : check(r, r->d->after, q.rc);
}

/* SQLite may change the end of a long value and leave the row's page as it was. No page tells which row it belongs to.
 */
static enum db_err diff_long_values(struct run *r)
{
	enum db_err err = page_set_is_empty(&r->long_values) ? DB_OK : claim_long_values(r);

	if (err == DB_OK && !page_set_is_empty(&r->long_values))
		err = diff_objects(r, PASS_LONG_VALUES);
	if (err == DB_TIMEOUT)
		errmsg_set(r->em, err, "only updates of long values may be missing: finding their rows takes too long");
	return err;
}

/* ---- the whole */

static int look_at_clock(void *arg)
{
	const struct salvage_diff *d = arg;

	return clock_mono_ms() >= d->deadline_ms;
}

/* Holds the snapshots, without which changed_rows cannot read. */
static enum db_err begin_reading(struct run *r, sqlite3 *db)
{
	sqlite3_progress_handler(db, OPS_BETWEEN_LOOKS, look_at_clock, r->d);
	return check(r, db, sql_exec(db, "BEGIN; SELECT 1 FROM sqlite_schema"));
}

static void end_reading(sqlite3 *db)
{
	sqlite3_progress_handler(db, 0, NULL, NULL);
	if (sqlite3_get_autocommit(db) == 0)
		sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL); /* it has only read */
}

static enum db_err find_changed_pages(struct run *r)
{
	struct salvage_diff *d = r->d;
	uint32_t max;
	enum db_err err = changed_rows_create(&r->before, d->before, &r->changed, NULL, d->deadline_ms, r->em);

	if (err == DB_OK)
		err = changed_rows_create(&r->after, d->after, &r->changed, &r->long_values, d->deadline_ms, r->em);
	if (err != DB_OK)
		return err;
	max = changed_rows_db_size(r->before);
	if (max < changed_rows_db_size(r->after))
		max = changed_rows_db_size(r->after);
	err = page_set_init(&r->changed, max, r->em);
	if (err == DB_OK)
		err = page_set_init(&r->long_values, max, r->em);
	for (size_t i = 0; err == DB_OK && i < d->changed->count; i++)
		if (d->changed->pages[i] <= max)
			page_set_add(&r->changed, d->changed->pages[i]);
	return err == DB_OK ? changed_rows_sort_pages(r->after, r->em) : err;
}

enum db_err salvage_diff(struct salvage_diff *d, struct errmsg *em)
{
	struct errmsg own = {0};
	struct run r = {.d = d, .em = em != NULL ? em : &own};
	enum db_err flushed, err = begin_reading(&r, d->before);

	if (err == DB_OK)
		err = begin_reading(&r, d->after);
	if (err == DB_OK)
		err = find_changed_pages(&r);
	if (err == DB_OK)
		err = diff_objects(&r, PASS_NEW);
	if (err == DB_OK)
		err = diff_objects(&r, PASS_GONE);
	if (err == DB_OK)
		err = diff_long_values(&r);
	flushed =
	    flush(&r, 0); /* also after an error: what was found until then. Its text stays unless this fails, too */
	if (err == DB_OK)
		err = flushed;
	end_reading(d->before);
	end_reading(d->after);
	changed_rows_free(r.before);
	changed_rows_free(r.after);
	page_set_fini(&r.changed);
	page_set_fini(&r.long_values);
	buf_fini(&r.out);
	return err;
}

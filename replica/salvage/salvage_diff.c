/* salvage_diff.c - see salvage_diff.h. */
#include "replica/salvage/salvage_diff.h"

#include <stdbool.h>
#include <string.h>

#include "common/api/answer.h"
#include "common/base/buf.h"
#include "common/base/clock.h"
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
	sqlite3_stmt *stmt;
	int first;
	bool at_row;
};

/* ---- errors and output */

static enum db_err failed(struct run *r, sqlite3 *db)
{
	int rc = sqlite3_errcode(db) & 0xff;

	if (rc == SQLITE_INTERRUPT)
		return errmsg_set(r->em, DB_TIMEOUT, "comparing the two states takes too long");
	return errmsg_set(r->em,
			  rc == SQLITE_NOMEM                            ? DB_NOMEM
			  : rc == SQLITE_CORRUPT || rc == SQLITE_NOTADB ? DB_CORRUPT
									: DB_IO,
			  "comparing the two states: %s", sqlite3_errmsg(db));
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

static void put_text(struct buf *b, const char *key, const char *text)
{
	if (text == NULL)
		return;
	buf_printf(b, ",\"%s\":", key);
	json_put_string(b, text, strlen(text));
}

static void put_value(struct buf *b, sqlite3_stmt *stmt, int column)
{
	switch (sqlite3_column_type(stmt, column)) {
	case SQLITE_INTEGER:
		json_put_int(b, sqlite3_column_int64(stmt, column));
		return;
	case SQLITE_FLOAT:
		json_put_real(b, sqlite3_column_double(stmt, column));
		return;
	case SQLITE_TEXT:
		json_put_string(b, (const char *)sqlite3_column_text(stmt, column),
				(size_t)sqlite3_column_bytes(stmt, column));
		return;
	case SQLITE_BLOB:
		json_put_blob(b, sqlite3_column_blob(stmt, column), (size_t)sqlite3_column_bytes(stmt, column));
		return;
	default:
		buf_puts(b, "null");
	}
}

static void put_row(struct buf *b, const char *key, const struct rows *rows)
{
	int count = sqlite3_column_count(rows->stmt);
	const char *name;
	int i;

	buf_printf(b, ",\"%s\":{", key);
	for (i = rows->first; i < count; i++) {
		name = sqlite3_column_name(rows->stmt, i);
		buf_puts(b, i == rows->first ? "" : ",");
		json_put_string(b, name == NULL ? "" : name, name == NULL ? 0 : strlen(name));
		buf_puts(b, ":");
		put_value(b, rows->stmt, i);
	}
	buf_puts(b, "}");
}

/* old and new may be NULL. key_count 0: column 0 is the rowid. */
static enum db_err put_change(struct run *r, const char *table, const struct rows *old, const struct rows *new)
{
	const struct rows *any = new != NULL ? new : old;
	const char *op = old == NULL ? "insert" : new == NULL ? "delete" : "update";

	buf_printf(&r->out, "{\"op\":\"%s\"", op);
	put_text(&r->out, "table", table);
	if (any->first > 0)
		buf_printf(&r->out, ",\"rowid\":%lld", (long long)sqlite3_column_int64(any->stmt, 0));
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

/* sql: made by sqlite3_mprintf(), freed here. */
static enum db_err prepare(struct run *r, sqlite3 *db, char *sql, sqlite3_stmt **out)
{
	int rc = sql == NULL ? SQLITE_NOMEM : sqlite3_prepare_v2(db, sql, -1, out, NULL);

	sqlite3_free(sql);
	if (rc == SQLITE_NOMEM)
		return errmsg_set(r->em, DB_NOMEM, "no memory for a statement");
	return rc == SQLITE_OK ? DB_OK : failed(r, db);
}

static enum db_err next(struct run *r, struct rows *rows)
{
	int rc = sqlite3_step(rows->stmt);

	rows->at_row = rc == SQLITE_ROW;
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? DB_OK : failed(r, sqlite3_db_handle(rows->stmt));
}

static bool values_equal(sqlite3_stmt *a, int i, sqlite3_stmt *b, int k)
{
	int type = sqlite3_column_type(a, i);
	const void *left, *right;
	double x, y;
	int len;

	if (type != sqlite3_column_type(b, k))
		return false;
	if (type == SQLITE_INTEGER)
		return sqlite3_column_int64(a, i) == sqlite3_column_int64(b, k);
	if (type == SQLITE_FLOAT) {
		x = sqlite3_column_double(a, i);
		y = sqlite3_column_double(b, k);
		return memcmp(&x, &y, sizeof(x)) == 0;
	}
	if (type == SQLITE_NULL)
		return true;
	left = sqlite3_column_blob(a, i);
	right = sqlite3_column_blob(b, k);
	len = sqlite3_column_bytes(a, i);
	return len == sqlite3_column_bytes(b, k) && (len == 0 || memcmp(left, right, (size_t)len) == 0);
}

/* Columns are matched by name, for an ALTER TABLE may lie between; one that is new counts as NULL before. */
static bool rows_equal(const struct rows *old, const struct rows *new)
{
	int old_count = sqlite3_column_count(old->stmt);
	int new_count = sqlite3_column_count(new->stmt);
	const char *name;
	int i, k;

	for (i = new->first; i < new_count; i++) {
		k = i - new->first + old->first;
		name = sqlite3_column_name(new->stmt, i);
		if (k >= old_count || sqlite3_stricmp(sqlite3_column_name(old->stmt, k), name) != 0)
			for (k = old->first; k < old_count; k++)
				if (sqlite3_stricmp(sqlite3_column_name(old->stmt, k), name) == 0)
					break;
		if (k == old_count) {
			if (sqlite3_column_type(new->stmt, i) != SQLITE_NULL)
				return false;
		} else if (!values_equal(old->stmt, k, new->stmt, i)) {
			return false;
		}
	}
	return true;
}

/* ---- finding a row by its key */

static enum db_err has_column(struct run *r, sqlite3 *db, const char *table, const char *column, bool *out)
{
	sqlite3_stmt *stmt = NULL;
	enum db_err err;
	int rc;

	err = prepare(r, db,
		      sqlite3_mprintf("SELECT 1 FROM pragma_table_xinfo(%Q) WHERE lower(name) = %Q", table, column),
		      &stmt);
	if (err != DB_OK)
		return err;
	rc = sqlite3_step(stmt);
	*out = rc == SQLITE_ROW;
	if (rc != SQLITE_ROW && rc != SQLITE_DONE)
		err = failed(r, db);
	sqlite3_finalize(stmt);
	return err;
}

/* A name for the rowid that no column has taken. */
static enum db_err rowid_name(struct run *r, sqlite3 *db, const char *table, const char **out)
{
	static const char *const candidates[] = {"rowid", "_rowid_", "oid"};
	bool taken = true;
	enum db_err err = DB_OK;
	size_t i;

	for (i = 0; i < 3 && taken && err == DB_OK; i++) {
		*out = candidates[i];
		err = has_column(r, db, table, candidates[i], &taken);
	}
	if (err == DB_OK && taken)
		err = errmsg_set(r->em, DB_INVALID, "table \"%s\" has columns by all names of the rowid", table);
	return err;
}

static enum db_err has_rowid(struct run *r, sqlite3 *db, const char *table, bool *out)
{
	sqlite3_stmt *stmt = NULL;
	enum db_err err =
	    prepare(r, db, sqlite3_mprintf("SELECT wr FROM pragma_table_list(%Q) WHERE schema = 'main'", table), &stmt);

	if (err != DB_OK)
		return err;
	if (sqlite3_step(stmt) == SQLITE_ROW)
		*out = sqlite3_column_int(stmt, 0) == 0;
	else
		err = failed(r, db);
	sqlite3_finalize(stmt);
	return err;
}

/* SELECT … WHERE key columns = ?1, ?2, …, without rowids; the columns are those of the key in key_db. */
static enum db_err prepare_key_lookup(struct run *r, sqlite3 *db, sqlite3 *key_db, const char *table, int *key_count,
				      sqlite3_stmt **out)
{
	sqlite3_stmt *key = NULL;
	enum db_err err = prepare(r, key_db,
				  sqlite3_mprintf("SELECT group_concat(format('\"%%w\" = ?%%d', name, pk), ' AND '), "
						  "count(*) FROM pragma_table_info(%Q) WHERE pk > 0",
						  table),
				  &key);

	if (err != DB_OK)
		return err;
	if (sqlite3_step(key) == SQLITE_ROW) {
		*key_count = sqlite3_column_int(key, 1);
		err = prepare(
		    r, db, sqlite3_mprintf("SELECT * FROM \"%w\" WHERE %s", table, sqlite3_column_text(key, 0)), out);
	} else {
		err = failed(r, key_db);
	}
	sqlite3_finalize(key);
	return err;
}

/* Prepares to look for rows in db by the keys that changed_rows finds in key_db. */
static enum db_err prepare_lookup(struct run *r, sqlite3 *db, sqlite3 *key_db, const char *table, int *key_count,
				  struct rows *out)
{
	const char *rowid;
	bool by_rowid = true;
	enum db_err err = has_rowid(r, db, table, &by_rowid);

	*key_count = out->first = by_rowid;
	if (err == DB_OK && !by_rowid)
		return prepare_key_lookup(r, db, key_db, table, key_count, &out->stmt);
	if (err == DB_OK)
		err = rowid_name(r, db, table, &rowid);
	if (err != DB_OK)
		return err;
	return prepare(r, db, sqlite3_mprintf("SELECT %s, * FROM \"%w\" WHERE %s = ?1", rowid, table, rowid),
		       &out->stmt);
}

static enum db_err look_up(struct run *r, struct changed_rows *row, int key_count, struct rows *out)
{
	enum db_err err;

	sqlite3_reset(out->stmt); /* returns an old step's error, already dealt with */
	err = changed_rows_bind_key(row, out->stmt, key_count, r->em);
	return err == DB_OK ? next(r, out) : err;
}

/* ---- the rows of a table */

/* Of a table that only one of the states has. */
static enum db_err put_all_rows(struct run *r, const char *table, bool is_new)
{
	sqlite3 *db = is_new ? r->d->after : r->d->before;
	struct rows row = {0};
	const char *rowid = NULL;
	bool by_rowid = true;
	enum db_err err = has_rowid(r, db, table, &by_rowid);

	if (err == DB_OK && by_rowid)
		err = rowid_name(r, db, table, &rowid);
	row.first = by_rowid;
	if (err == DB_OK)
		err = prepare(
		    r, db,
		    sqlite3_mprintf("SELECT %s%s* FROM \"%w\"", by_rowid ? rowid : "", by_rowid ? ", " : "", table),
		    &row.stmt);
	if (err == DB_OK)
		err = next(r, &row);
	while (err == DB_OK && row.at_row) {
		err = put_change(r, table, is_new ? NULL : &row, is_new ? &row : NULL);
		err = err == DB_OK ? next(r, &row) : err;
	}
	sqlite3_finalize(row.stmt);
	return err;
}

/* row: in the state that is gone through, other: in the other one. */
static enum db_err diff_row(struct run *r, const char *table, bool is_new, struct changed_rows *key, int key_count,
			    struct rows *row, struct rows *other)
{
	enum db_err err = look_up(r, key, key_count, other);

	if (err != DB_OK || (!is_new && other->at_row))
		return err;
	err = look_up(r, key, key_count, row);
	if (err == DB_OK && !row->at_row)
		return errmsg_set(r->em, DB_CORRUPT, "a row of table \"%s\" is not found by its key", table);
	if (err != DB_OK || (other->at_row && rows_equal(other, row)))
		return err;
	return is_new ? put_change(r, table, other->at_row ? other : NULL, row) : put_change(r, table, row, NULL);
}

/* Prepares to look for a row in both states by its key in the one that is gone through. */
static enum db_err prepare_lookups(struct run *r, const char *table, bool is_new, int *key_count, struct rows *row,
				   struct rows *other)
{
	sqlite3 *db = is_new ? r->d->after : r->d->before;
	enum db_err err = prepare_lookup(r, is_new ? r->d->before : r->d->after, db, table, key_count, other);

	return err == DB_OK ? prepare_lookup(r, db, db, table, key_count, row) : err;
}

/* Of a table that both states have; root is its rootpage in the one that is gone through. */
static enum db_err diff_rows(struct run *r, const char *table, uint32_t root, enum rows_wanted wanted, enum pass pass)
{
	bool is_new = pass != PASS_GONE, found = true;
	struct changed_rows *changed = is_new ? r->after : r->before;
	struct rows row = {0}, other = {0};
	int key_count = 0;
	enum db_err err = changed_rows_begin(changed, root, wanted, r->em);

	while (err == DB_OK && found) {
		err = changed_rows_next(changed, &found, r->em);
		if (err == DB_OK && found && row.stmt == NULL) /* most tables have no such row */
			err = prepare_lookups(r, table, is_new, &key_count, &row, &other);
		if (err == DB_OK && found)
			err = diff_row(r, table, is_new, changed, key_count, &row, &other);
	}
	sqlite3_finalize(row.stmt);
	sqlite3_finalize(other.stmt);
	return err;
}

/* ---- the schema */

#define SCHEMA_SQL "SELECT type, name, sql, rootpage FROM sqlite_schema WHERE type = %Q AND name = %Q"

/* The same object on the other side; *has false: there is none. */
static enum db_err find_object(struct run *r, sqlite3 *db, sqlite3_stmt *object, sqlite3_stmt **out, bool *has)
{
	enum db_err err = prepare(r, db,
				  sqlite3_mprintf(SCHEMA_SQL, (const char *)sqlite3_column_text(object, 0),
						  (const char *)sqlite3_column_text(object, 1)),
				  out);
	int rc;

	if (err != DB_OK)
		return err;
	rc = sqlite3_step(*out);
	*has = rc == SQLITE_ROW;
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? DB_OK : failed(r, db);
}

static enum db_err put_schema_change(struct run *r, const char *op, sqlite3_stmt *object, const char *sql,
				     const char *old_sql)
{
	buf_printf(&r->out, "{\"op\":\"%s\"", op);
	put_text(&r->out, "type", (const char *)sqlite3_column_text(object, 0));
	put_text(&r->out, "name", (const char *)sqlite3_column_text(object, 1));
	put_text(&r->out, "sql", sql);
	put_text(&r->out, "old_sql", old_sql);
	buf_puts(&r->out, "}\n");
	r->d->schema_changes++;
	return flush(r, FLUSH_BYTES);
}

static bool same_text(const char *a, const char *b)
{
	return (a == NULL || b == NULL) ? a == b : strcmp(a, b) == 0;
}

/* other_root: where it begins in the other state. */
static enum db_err diff_table(struct run *r, const char *table, uint32_t root, uint32_t other_root, enum pass pass)
{
	enum rows_wanted wanted = pass == PASS_LONG_VALUES ? ROWS_WITH_LONG_VALUES : ROWS_ON_CHANGED_PAGES;
	bool before = true, after = true;
	enum db_err err = has_rowid(r, r->d->before, table, &before);

	if (err == DB_OK)
		err = has_rowid(r, r->d->after, table, &after);
	if (err != DB_OK)
		return err;
	/* Where tables were renamed, one has the name and unchanged pages of another. */
	if (root != other_root && wanted == ROWS_ON_CHANGED_PAGES)
		wanted = ROWS_ALL;
	if (before == after)
		return diff_rows(r, table, root, wanted, pass);
	/* Dropped, and made anew as another kind. */
	return pass == PASS_LONG_VALUES ? DB_OK : put_all_rows(r, table, pass == PASS_NEW);
}

/* An object of the state that the pass goes through. */
static enum db_err diff_object(struct run *r, sqlite3_stmt *object, enum pass pass)
{
	const char *name = (const char *)sqlite3_column_text(object, 1);
	const char *sql = (const char *)sqlite3_column_text(object, 2);
	uint32_t root = (uint32_t)sqlite3_column_int64(object, 3);
	bool is_table = strcmp((const char *)sqlite3_column_text(object, 0), "table") == 0 && root > 0;
	sqlite3_stmt *other = NULL;
	const char *other_sql;
	bool has = false;
	enum db_err err = find_object(r, pass == PASS_GONE ? r->d->after : r->d->before, object, &other, &has);

	if (err == DB_OK && !has && sql != NULL && pass != PASS_LONG_VALUES)
		err = put_schema_change(r, pass == PASS_NEW ? "create" : "drop", object, pass == PASS_NEW ? sql : NULL,
					pass == PASS_NEW ? NULL : sql);
	if (err == DB_OK && !has && is_table && pass != PASS_LONG_VALUES)
		err = put_all_rows(r, name, pass == PASS_NEW);
	if (err == DB_OK && has && pass == PASS_NEW) {
		other_sql = (const char *)sqlite3_column_text(other, 2);
		if (!same_text(sql, other_sql))
			err = put_schema_change(r, "alter", object, sql, other_sql);
	}
	if (err == DB_OK && has && is_table)
		err = diff_table(r, name, root, (uint32_t)sqlite3_column_int64(other, 3), pass);
	sqlite3_finalize(other);
	return err;
}

static enum db_err diff_objects(struct run *r, enum pass pass)
{
	sqlite3 *db = pass == PASS_GONE ? r->d->before : r->d->after;
	sqlite3_stmt *stmt = NULL;
	enum db_err err;
	int rc = SQLITE_DONE;

	err = prepare(r, db,
		      sqlite3_mprintf("SELECT type, name, sql, rootpage FROM sqlite_schema WHERE name NOT LIKE "
				      "'sqlite_stat%%' ORDER BY type = 'table' DESC, rowid"),
		      &stmt);
	while (err == DB_OK && (rc = sqlite3_step(stmt)) == SQLITE_ROW)
		err = diff_object(r, stmt, pass);
	if (err == DB_OK && rc != SQLITE_DONE)
		err = failed(r, db);
	sqlite3_finalize(stmt);
	return err;
}

/* ---- long values */

/* Takes the pages of rows on changed pages out of r->long_values, also those of new tables, indexes and the schema. */
static enum db_err claim_long_values(struct run *r)
{
	sqlite3_stmt *stmt = NULL;
	enum db_err err =
	    prepare(r, r->d->after,
		    sqlite3_mprintf("SELECT 1 UNION SELECT rootpage FROM sqlite_schema WHERE rootpage > 0"), &stmt);
	int rc = SQLITE_DONE;
	bool found;

	while (err == DB_OK && !page_set_is_empty(&r->long_values) && (rc = sqlite3_step(stmt)) == SQLITE_ROW) {
		err =
		    changed_rows_begin(r->after, (uint32_t)sqlite3_column_int64(stmt, 0), ROWS_ON_CHANGED_PAGES, r->em);
		for (found = true; err == DB_OK && found;)
			err = changed_rows_next(r->after, &found, r->em);
	}
	if (err == DB_OK && rc != SQLITE_DONE && rc != SQLITE_ROW)
		err = failed(r, r->d->after);
	sqlite3_finalize(stmt);
	return err;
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
	return sqlite3_exec(db, "BEGIN; SELECT 1 FROM sqlite_schema", NULL, NULL, NULL) == SQLITE_OK ? DB_OK
												     : failed(r, db);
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
	uint32_t pgno, max;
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
	for (pgno = 1; err == DB_OK && pgno <= max && pgno <= d->changed_max; pgno++)
		if ((d->changed[pgno / 8] >> pgno % 8 & 1) != 0)
			page_set_add(&r->changed, pgno);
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

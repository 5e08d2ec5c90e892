/* sequence_changes.c - see sequence_changes.h. */
#include "engine/query/adoption/sequence_changes.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/sql/cursor.h"

struct sequence_row {
	int64_t rowid;
	sqlite3_value *name, *seq;
	uint64_t table; /* rowid_counters_hash() of the name */
};

/* ---- rows */

static int read_rows(struct sequence_rows *rows, sqlite3 *db)
{
	struct sql_cursor q = sql_open(db, "SELECT rowid, name, seq FROM main.sqlite_sequence ORDER BY rowid");

	while (sql_next(&q)) {
		struct sequence_row *row;

		if (!ARRAY_RESERVE(rows->items, rows->capacity, rows->count + 1)) {
			sql_check(&q, SQLITE_NOMEM);
			break;
		}
		row = &rows->items[rows->count++];
		row->rowid = sql_int(&q, 0);
		row->name = sqlite3_value_dup(sqlite3_column_value(q.stmt, 1));
		row->seq = sqlite3_value_dup(sqlite3_column_value(q.stmt, 2));
		row->table = rowid_counters_hash(sql_text(&q, 1));
		if (row->name == NULL || row->seq == NULL)
			sql_check(&q, SQLITE_NOMEM);
	}
	return sql_close(&q);
}

static void free_rows(struct sequence_rows *rows)
{
	for (size_t i = 0; i < rows->count; i++) {
		sqlite3_value_free(rows->items[i].name);
		sqlite3_value_free(rows->items[i].seq);
	}
	free(rows->items);
}

static int compare_rowids(const void *a, const void *b)
{
	const struct sequence_row *left = a, *right = b;

	return (left->rowid > right->rowid) - (left->rowid < right->rowid);
}

/* Returns the row with the same rowid, or NULL. */
static const struct sequence_row *find_row(const struct sequence_rows *rows, const struct sequence_row *row)
{
	return rows->count > 0 ? bsearch(row, rows->items, rows->count, sizeof(*row), compare_rowids) : NULL;
}

static bool has_same_row(const struct sequence_rows *rows, const struct sequence_row *row)
{
	const struct sequence_row *found = find_row(rows, row);

	return found != NULL && sql_values_equal(found->name, row->name) && sql_values_equal(found->seq, row->seq);
}

int sequence_changes_find(struct sequence_changes *s, sqlite3 *trial, sqlite3 *reader)
{
	int rc = SQLITE_OK;
	int64_t old_version;

	*s = (struct sequence_changes){0};
	s->root = (uint32_t)sql_query_int(
	    reader, &rc, "SELECT rootpage FROM main.sqlite_schema WHERE type = 'table' AND name = 'sqlite_sequence'");
	if (s->root == 0)
		return rc;
	old_version = sql_query_int(reader, &rc, "PRAGMA main.schema_version");
	s->has_ddl = sql_query_int(trial, &rc, "PRAGMA main.schema_version") != old_version;
	if (rc == SQLITE_OK)
		rc = read_rows(&s->before, reader);
	return rc == SQLITE_OK ? read_rows(&s->after, trial) : rc;
}

void sequence_changes_fini(struct sequence_changes *s)
{
	free_rows(&s->before);
	free_rows(&s->after);
	*s = (struct sequence_changes){0};
}

/* ---- the check */

/* A lower counter matters even if the run has left the row alone, because an explicit key might now raise it. */
static bool allows_old_row(const struct sequence_changes *s, const struct private_rowids *inserts,
			   const struct sequence_row *old, const struct sequence_row *now)
{
	if (now->rowid != old->rowid || !sql_values_equal(now->name, old->name))
		return false;
	if (sql_values_equal(now->seq, old->seq))
		return true;
	return sqlite3_value_int64(now->seq) > sqlite3_value_int64(old->seq) && has_same_row(&s->after, old) &&
	       private_rowids_find(inserts, old->table) == NULL;
}

/* A DROP or a RENAME leaves no trace of a table that had no row. */
static bool allows_new_row(const struct sequence_changes *s, const struct private_rowids *inserts,
			   const struct sequence_row *added)
{
	for (size_t i = 0; i < s->after.count; i++)
		if (s->after.items[i].table == added->table)
			return false;
	return !s->has_ddl && private_rowids_find(inserts, added->table) == NULL;
}

/* Allows only the effects of INSERTs into other tables, which raise counters and append rows. */
static bool allows_tip(const struct sequence_changes *s, const struct private_rowids *inserts,
		       const struct sequence_rows *tip)
{
	if (tip->count < s->before.count)
		return false;
	for (size_t i = 0; i < s->before.count; i++)
		if (!allows_old_row(s, inserts, &s->before.items[i], &tip->items[i]))
			return false;
	for (size_t i = s->before.count; i < tip->count; i++)
		if (!allows_new_row(s, inserts, &tip->items[i]))
			return false;
	return true;
}

int sequence_changes_check(struct sequence_changes *s, const struct private_rowids *inserts, sqlite3 *writer,
			   bool *is_valid)
{
	struct sequence_rows tip = {0};
	const int rc = s->root != 0 ? read_rows(&tip, writer) : SQLITE_OK;

	*is_valid = rc == SQLITE_OK && allows_tip(s, inserts, &tip);
	s->tip_has_grown = tip.count > s->before.count;
	free_rows(&tip);
	return rc;
}

/* ---- the writes */

static int store_row(const struct sequence_changes *s, const struct sequence_row *row, sqlite3 *writer)
{
	struct sql_cursor q = sql_open(writer, "REPLACE INTO main.sqlite_sequence(rowid, name, seq) VALUES (?, ?, ?)");

	if (!s->tip_has_grown || find_row(&s->before, row) != NULL) /* Otherwise SQLite appends it. */
		sql_bind_int(&q, row->rowid);
	if (q.rc == SQLITE_OK && sql_check(&q, sqlite3_bind_value(q.stmt, 2, row->name)))
		sql_check(&q, sqlite3_bind_value(q.stmt, 3, row->seq));
	return sql_run(&q);
}

int sequence_changes_apply(const struct sequence_changes *s, sqlite3 *writer)
{
	int rc = SQLITE_OK;

	for (size_t i = 0; i < s->before.count && rc == SQLITE_OK; i++)
		if (find_row(&s->after, &s->before.items[i]) == NULL)
			rc = sql_exec(writer, "DELETE FROM main.sqlite_sequence WHERE rowid = %lld",
				      (long long)s->before.items[i].rowid);
	for (size_t i = 0; i < s->after.count && rc == SQLITE_OK; i++)
		if (!has_same_row(&s->before, &s->after.items[i]))
			rc = store_row(s, &s->after.items[i], writer);
	return rc;
}

/*
 * whole_check.c - checks an index on one snapshot, with PRAGMA integrity_check (check_priv.h).
 *
 * Some versions of SQLite do not count the entries of a partial index. Some accept an entry that only compares as equal
 * to its row, although queries return the entry's values. Digests of the rows and the entries close both gaps.
 */
#include <xxhash.h>

#include "engine/query/index_check/check_priv.h"
#include "engine/query/index_check/definition.h"

#define FINDINGS_MAX   100 /* SQLite's limit, which cannot be raised for one table */
#define ROWS_PER_PARSE 20  /* Checking so many rows costs about as much as parsing one object of the schema. */
#define FORBIDDEN_CALL "non-deterministic use of * in an index"

bool index_is_in_finding(const char *finding, const char *index)
{
	const char *name = strstr(finding, "index ");

	if (name == NULL || strncmp(name + strlen("index "), index, strlen(index)) != 0)
		return false;
	name += strlen("index ") + strlen(index);
	return *name == '\0' || sqlite3_strglob(" stores an imprecise *", name) == 0;
}

/* A column violates NOT NULL or its type, or another index is wrong. */
static bool is_unrelated(const char *finding)
{
	return finding[0] != '*' && (strstr(finding, " value in ") != NULL || strstr(finding, "index ") != NULL);
}

/* The index of a constraint goes only together with that constraint. */
static int hide_automatic_indexes(struct check_run *r)
{
	const struct sql_table *t = &r->shape.table;
	struct buf text = {0};
	int rc = SQLITE_OK;
	char *sql =
	    sql_query_text(r->db, &rc, "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = %Q", t->name);

	if (sql == NULL)
		return rc;
	definition_put_without_indexes(&text, sql, t->rowid_cid >= 0);
	if (buf_text(&text) == NULL)
		rc = SQLITE_NOMEM;
	else if (strcmp(sql, (const char *)text.data) != 0)
		rc = check_edit_schema(
		    r,
		    "UPDATE sqlite_schema SET sql = %Q WHERE type = 'table' AND name = %Q;"
		    "DELETE FROM sqlite_schema WHERE type = 'index' AND sql IS NULL AND tbl_name = %Q",
		    text.data, t->name, t->name);
	buf_fini(&text);
	sqlite3_free(sql);
	return rc;
}

/* SQLite checks all indexes of the table. Hiding the others makes it parse the whole schema again. */
static bool is_hiding_cheaper(const struct check_run *r, int *rc)
{
	const struct index_shape *s = &r->shape;

	return sql_query_int(r->db, rc, "SELECT count(*) > 1 FROM pragma_index_list(%Q)", s->table.name) &&
	       sql_query_int(r->db, rc, "SELECT 1 FROM %s LIMIT 1 OFFSET %d * (SELECT count(*) FROM sqlite_schema)",
			     s->rows.from, ROWS_PER_PARSE);
}

static int hide_other_indexes(struct check_run *r)
{
	const struct index_shape *s = &r->shape;
	const int rc = check_edit_schema(
	    r, "DELETE FROM sqlite_schema WHERE type = 'index' AND sql NOT NULL AND tbl_name = %Q AND name <> %Q",
	    s->table.name, r->check->name);

	return rc == SQLITE_OK && s->table.has_rowid && !s->is_automatic ? hide_automatic_indexes(r) : rc;
}

/* *is_complete: SQLite has looked at every row. */
static int read_findings(struct check_run *r, bool hides_others, bool *is_complete)
{
	struct sql_cursor q = {.rc = hides_others ? hide_other_indexes(r) : SQLITE_OK};
	struct errmsg unknown = {0};
	unsigned count = 0;

	if (q.rc == SQLITE_OK)
		q = sql_open(r->db, "PRAGMA main.integrity_check(%Q)", r->shape.table.name);
	for (; !r->is_decided && sql_next(&q); count++) {
		const char *finding = sql_text(&q, 0);

		if (index_is_in_finding(finding, r->check->name))
			check_decide(r, INDEX_WRONG, finding);
		else if (strcmp(finding, "ok") != 0 && !is_unrelated(finding))
			errmsg_set(&unknown, DB_CORRUPT, "%s", finding);
	}
	/* This error names no index. */
	if (q.rc == SQLITE_ERROR && hides_others && r->shape.has_expression &&
	    sqlite3_strglob(FORBIDDEN_CALL, sqlite3_errmsg(r->db)) == 0)
		check_decide(r, INDEX_WRONG, sqlite3_errmsg(r->db));
	if (unknown.err != DB_OK)
		check_decide(r, INDEX_UNCHECKED, unknown.text);
	*is_complete = count < FINDINGS_MAX;
	return sql_close(&q);
}

/* ---- digests */

struct digest {
	uint64_t count, sum;
};

static uint64_t hash_value(struct sql_cursor *q, int column, bool is_typed, uint64_t seed)
{
	const int type = sqlite3_column_type(q->stmt, column);
	const int64_t number[] = {type, type == SQLITE_INTEGER ? sql_int(q, column) : 0};
	const char *text;

	if (type != SQLITE_TEXT)
		return is_typed ? XXH3_64bits_withSeed(number, sizeof(number), seed) : seed;
	text = sql_text(q, column);
	return q->rc == SQLITE_OK ? XXH3_64bits_withSeed(text, (size_t)sqlite3_column_bytes(q->stmt, column), seed) : 0;
}

static int compute_digest(struct digest *d, const struct check_run *r, bool of_rows)
{
	const struct index_shape *s = &r->shape;
	const struct tree_column *columns = s->entries.columns;
	struct sql_cursor q = {.rc = SQLITE_NOMEM};
	struct buf list = {0};
	int count = 0;

	for (; count < (int)s->entries.count && columns[count].source != NULL; count++)
		buf_printf(&list, "%s%s", count > 0 ? ", " : "",
			   of_rows ? columns[count].source : columns[count].value);
	if (!list.failed)
		q = sql_open(r->db, "SELECT %.*s FROM %s WHERE %s", (int)list.len, list.data,
			     of_rows ? s->rows.from : s->entries.from, of_rows ? s->condition : "1");
	buf_fini(&list);
	for (; sql_next(&q); d->count++) {
		uint64_t hash = 0;

		for (int i = 0; i < count; i++)
			hash = hash_value(&q, i, columns[i].is_typed, hash);
		d->sum += hash;
	}
	return sql_close(&q);
}

static int compare_digests(struct check_run *r)
{
	struct digest rows = {0}, entries = {0};
	int rc = index_shape_open_entries(&r->shape, r->db);

	if (rc == SQLITE_OK)
		rc = compute_digest(&rows, r, true);
	if (rc == SQLITE_OK)
		rc = compute_digest(&entries, r, false);
	if (rc == SQLITE_OK && (rows.count != entries.count || rows.sum != entries.sum))
		check_decide(r, INDEX_WRONG, FAULT_SURPLUS_ENTRY);
	return rc;
}

int whole_check(struct check_run *r)
{
	bool is_complete = false, hides_others;
	int rc = sql_exec(r->db, "PRAGMA ignore_check_constraints = ON");

	hides_others = is_hiding_cheaper(r, &rc);
	if (rc == SQLITE_OK)
		rc = read_findings(r, hides_others, &is_complete);
	if (rc == SQLITE_ERROR && !hides_others && !r->is_decided) /* Another index may be the cause. */
		rc = read_findings(r, true, &is_complete);
	if (rc != SQLITE_OK || r->is_decided || !is_complete)
		return rc;
	if (r->shape.is_partial || r->shape.has_equal_values)
		rc = compare_digests(r);
	if (rc == SQLITE_OK)
		check_decide(r, INDEX_INTACT, "");
	return rc;
}

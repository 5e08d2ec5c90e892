/* row_lookup.c - see row_lookup.h. */
#include "engine/claims/finder/row_lookup.h"

#include <xxhash.h>

#include "common/sql/literal.h"
#include "engine/claims/finder/finder.h"
#include "engine/query/bind.h"

void row_lookup_put_where(struct buf *out, const struct claim_table *t, uint64_t columns)
{
	buf_puts(out, " WHERE 1");
	while (columns != 0) {
		const int column = columns_take(&columns);

		sql_put_name(out, " AND ", claim_column_name(t, column));
		buf_printf(out, " = ?%d", column + 1);
	}
}

struct row_lookup row_lookup_open(struct query_conn *c, struct buf *sql, const struct row_values *row, uint64_t columns)
{
	struct row_lookup lookup = {.cursor.rc = SQLITE_NOMEM, .conn = c, .phase = c->authorizer.phase};

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	if (buf_text(sql) != NULL) {
		sqlite3_stmt *stmt;

		lookup.hash = XXH3_64bits(sql->data, sql->len);
		stmt = lru_take(claim_finder_statements(c), lookup.hash);
		lookup.cursor = sql_open_cached(c->db, &stmt, (const char *)sql->data);
	}
	while (columns != 0 && lookup.cursor.rc == SQLITE_OK) {
		const int column = columns_take(&columns);

		sql_check(&lookup.cursor, bind_value(lookup.cursor.stmt, column + 1, &row->at[column]));
	}
	buf_fini(sql);
	return lookup;
}

int row_lookup_close(struct row_lookup *lookup)
{
	sqlite3_stmt *stmt = lookup->cursor.stmt;
	const int rc = sql_close(&lookup->cursor);

	if (stmt != NULL)
		lru_put(claim_finder_statements(lookup->conn), lookup->hash, stmt);
	lookup->conn->authorizer.phase = lookup->phase;
	return rc;
}

/* A generated column follows from the others, and a virtual one could fail. */
static void put_select(struct buf *out, const struct claim_table *t)
{
	for (size_t i = 0; i < t->sql.count; i++)
		sql_put_name(out, i == 0 ? "SELECT " : ", ", t->sql.columns[i].name);
	sql_put_name(out, " FROM main.", t->sql.name);
	row_lookup_put_where(out, t, t->key);
}

int row_lookup_hash(struct query_conn *c, const struct claim_table *t, const struct row_values *key,
		    struct locked_values *values)
{
	struct row_lookup lookup;
	struct buf sql = {0};
	uint64_t hash = t->id;

	if ((t->key & ~key->known) != 0 || row_values_have_null(key, t->key) || !claim_table_has_plain_key(t)) {
		values->is_incomplete = true;
		return SQLITE_OK;
	}
	put_select(&sql, t);
	lookup = row_lookup_open(c, &sql, key, t->key);
	values->is_incomplete |= !sql_next(&lookup.cursor);
	for (int i = 0; lookup.cursor.rc == SQLITE_OK && i < sqlite3_data_count(lookup.cursor.stmt); i++)
		if (!stored_rows_hash_value(&hash, i, sqlite3_column_value(lookup.cursor.stmt, i)))
			sql_check(&lookup.cursor, SQLITE_NOMEM);
	values->hash += hash;
	return row_lookup_close(&lookup);
}

/*
 * scratch.c - see finder_priv.h: lets SQLite compute the derived columns of a row (schema.h).
 *
 * The row is stored in a table in memory that has the same affinities, collations, defaults and generated columns, but
 * no constraints. A SELECT then evaluates the expressions of the indexes.
 */
#include "engine/claims/finder/finder_priv.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/sql/literal.h"
#include "engine/query/bind.h"

#define STATEMENTS_MAX 64
#define ROW_OPS_MAX    200000
#define ROW_BYTES_MAX  (1 << 20) /* The copies of a row count against its request's memory. */

struct scratch {
	sqlite3 *db;
	struct guard guard;
	uint64_t guesses; /* comparisons by an extension's collation, for the last row */
	struct lru statements;
	sqlite3_value *values[2][COLUMN_OTHERS]; /* of the last old and new row */
};

void scratch_free(struct scratch *s)
{
	if (s == NULL)
		return;
	for (int column = 0; column < COLUMN_OTHERS; column++) {
		sqlite3_value_free(s->values[0][column]);
		sqlite3_value_free(s->values[1][column]);
	}
	lru_clear(&s->statements);
	sqlite3_close(s->db); /* No statement is left, so it succeeds. */
	free(s);
}

/* NULL: out of memory. */
static struct scratch *scratch_create(struct claim_finder *f)
{
	struct scratch *s = calloc(1, sizeof(*s));
	struct schema_access access;
	int rc;

	if (s == NULL)
		return NULL;
	s->statements = (struct lru){.max = STATEMENTS_MAX, .free_object = sql_finalize};
	access = schema_access_begin(f->source);
	if ((rc = finder_open_memory(f, &s->db, &s->guard)) == SQLITE_OK)
		rc = finder_add_stand_ins(f, s->db, &s->guesses);
	schema_access_end(f->source, access);
	if (rc != SQLITE_OK) {
		scratch_free(s);
		return NULL;
	}
	sqlite3_limit(s->db, SQLITE_LIMIT_LENGTH, ROW_BYTES_MAX);
	return s;
}

static void put_insert(struct buf *out, const struct claim_table *t, uint64_t columns)
{
	sql_put_name(out, "REPLACE INTO ", t->sql.name);
	buf_puts(out, "(_grizzly_row");
	for (uint64_t left = columns; left != 0;)
		sql_put_name(out, ", ", claim_column_name(t, columns_take(&left)));
	buf_puts(out, ") VALUES (0");
	for (int i = __builtin_popcountll(columns); i > 0; i--)
		buf_puts(out, ", ?");
	buf_puts(out, ")");
}

static void put_select(struct buf *out, const struct claim_table *t, uint64_t columns)
{
	buf_puts(out, "SELECT 1");
	for (uint64_t left = columns & ~t->computed; left != 0;)
		sql_put_name(out, ", ", claim_column_name(t, columns_take(&left)));
	buf_put(out, t->computed_sql.data, t->computed_sql.len);
	sql_put_name(out, " FROM ", t->sql.name);
}

struct scratch_query {
	struct sql_cursor cursor;
	uint64_t hash;
};

static struct scratch_query open_query(struct scratch *s, const struct claim_table *t, bool is_insert, uint64_t columns)
{
	struct scratch_query q = {.hash = XXH3_64bits_withSeed(&columns, sizeof(columns), t->id + is_insert)};
	struct buf sql = {0};

	if ((q.cursor.stmt = lru_take(&s->statements, q.hash)) != NULL)
		return q;
	(is_insert ? put_insert : put_select)(&sql, t, columns);
	if (sql_check(&q.cursor, sql_exec(s->db, "%.*s", (int)t->scratch_sql.len, t->scratch_sql.data)))
		sql_check(&q.cursor, sql.failed ? SQLITE_NOMEM
						: sql_prepare(s->db, &q.cursor.stmt,
							      sqlite3_mprintf("%.*s", (int)sql.len, sql.data)));
	buf_fini(&sql);
	return q;
}

static bool close_query(struct scratch *s, struct scratch_query *q)
{
	sqlite3_stmt *stmt = q->cursor.stmt;
	const int rc = sql_close(&q->cursor);

	if (stmt != NULL) {
		sqlite3_clear_bindings(stmt);
		lru_put(&s->statements, q->hash, stmt);
	}
	return rc == SQLITE_OK;
}

static bool store_row(struct scratch *s, const struct claim_table *t, const struct row_values *row)
{
	uint64_t columns = row->known & t->scratch_columns & ~t->generated;
	struct scratch_query q = open_query(s, t, true, columns);

	for (int position = 1; columns != 0 && q.cursor.rc == SQLITE_OK; position++)
		sql_check(&q.cursor, bind_value(q.cursor.stmt, position, &row->at[columns_take(&columns)]));
	s->guesses = 0;
	sql_next(&q.cursor);
	return close_query(s, &q);
}

static void read_derived(struct scratch *s, const struct claim_table *t, struct row_values *row, uint64_t wanted,
			 sqlite3_value **values)
{
	struct scratch_query q = open_query(s, t, false, t->derived);
	uint64_t left = sql_next(&q.cursor) && s->guesses == 0 ? t->derived : 0;

	for (int position = 1; left != 0; position++) {
		const int column = columns_take(&left);

		if (!(wanted & COLUMN_BIT(column)))
			continue;
		sqlite3_value_free(values[column]);
		if ((values[column] = sqlite3_value_dup(sqlite3_column_value(q.cursor.stmt, position))) != NULL)
			row_values_set(row, column, values[column]);
	}
	close_query(s, &q); /* After an error, the columns stay unknown. */
}

void scratch_derive(struct claim_finder *f, const struct claim_table *t, struct row_values *row, uint64_t defaulted,
		    bool is_old)
{
	uint64_t wanted = 0;

	for (uint64_t left = t->derived & ~row->known; left != 0;) {
		const int column = columns_take(&left);

		if ((t->inputs[column] & ~(row->known | defaulted)) == 0)
			wanted |= COLUMN_BIT(column);
	}
	if (wanted == 0 || (f->scratch == NULL && (f->scratch = scratch_create(f)) == NULL))
		return;
	f->scratch->guard = (struct guard){.armed = true, .ops_max = ROW_OPS_MAX};
	if (store_row(f->scratch, t, row))
		read_derived(f->scratch, t, row, wanted, f->scratch->values[is_old]);
}

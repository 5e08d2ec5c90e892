/* derived_columns.c - see schema.h: the values in a table's unique keys that SQLite computes, and their SQL. */
#include "engine/claims/finder/schema.h"

#include "common/sql/literal.h"
#include "engine/query/functions/sql_functions.h"
#include "engine/query/index_check/definition.h"

#define INFO_DEFAULT 4 /* a column of PRAGMA table_xinfo */

/* ---- computed columns */

static int add_computed(struct claim_table *t, struct table_index *x, enum collation collation)
{
	const int column = (int)t->sql.all_count + __builtin_popcountll(t->computed);

	t->types[column].affinity = SQL_AFFINITY_BLOB;
	t->types[column].collation = collation;
	t->inputs[column] = x->columns | x->filter;
	t->computed |= COLUMN_BIT(column);
	x->key |= COLUMN_BIT(column);
	return column;
}

static void put_part(struct buf *out, const struct claim_table *t, int cid, struct sql_lexer item)
{
	if (cid >= 0)
		sql_put_name(out, "", t->sql.all[cid].name);
	else
		sql_put_span(out, "", item);
}

/* The expression may fail for rows outside the index. */
static void add_part(struct claim_table *t, struct table_index *x, const struct sql_index_column *part,
		     struct sql_lexer item, struct sql_lexer where)
{
	const int column = add_computed(t, x, collation_named(t, part->collation));

	buf_puts(&t->computed_sql, ", CASE WHEN 1");
	sql_put_span(&t->computed_sql, " AND (", where);
	buf_puts(&t->computed_sql, clause_is_empty(where) ? " THEN " : ") THEN ");
	put_part(&t->computed_sql, t, part->cid, item);
	buf_puts(&t->computed_sql, " END");
	buf_puts(&x->condition, " AND (");
	put_part(&x->condition, t, part->cid, item);
	buf_printf(&x->condition, ") = ?%d COLLATE %s", column + 1, part->collation);
}

static void add_filter(struct claim_table *t, struct table_index *x, struct sql_lexer where)
{
	sql_put_span(&t->computed_sql, ", CASE WHEN (", where);
	buf_puts(&t->computed_sql, ") THEN 1 END");
	sql_put_span(&x->condition, " AND (", where);
	buf_printf(&x->condition, ") AND ?%d", add_computed(t, x, COLLATION_BINARY) + 1);
}

static bool has_room(const struct claim_table *t, const struct sql_index *index, bool is_partial)
{
	size_t count = t->sql.all_count + (size_t)__builtin_popcountll(t->computed) + is_partial;

	for (const struct sql_index_column *c = index->columns; c < index->columns + index->count; c++) {
		if (collation_named(t, c->collation) == COLLATION_UNKNOWN)
			return false;
		count += !index_column_is_plain(t, c);
	}
	return count <= COLUMN_OTHERS;
}

int claim_table_describe_key(struct claim_table *t, struct table_index *x, const struct sql_index *index,
			     struct sql_lexer items, struct sql_lexer where)
{
	if (!x->is_plain && !has_room(t, index, !clause_is_empty(where)))
		return SQLITE_OK;
	for (const struct sql_index_column *c = index->columns; c < index->columns + index->count; c++) {
		const struct sql_lexer item = clause_is_empty(items) ? items : definition_take_key(&items);

		if (index_column_is_plain(t, c))
			x->key |= COLUMN_BIT(c->cid);
		else
			add_part(t, x, c, item, where);
	}
	if (!clause_is_empty(where))
		add_filter(t, x, where);
	return x->condition.failed || t->computed_sql.failed ? SQLITE_NOMEM : SQLITE_OK;
}

/* ---- the scratch table */

/* Empty: the column is not generated. */
static struct sql_lexer generator_of(const char *table_sql, int cid)
{
	struct sql_lexer list = sql_table_definitions(table_sql, table_sql + strlen(table_sql));
	struct sql_lexer definition = {0}, expression = {0};

	for (int i = 0; i <= cid; i++)
		sql_take_item(&list, &definition);
	for (struct sql_token token; sql_token_next_outer(&definition, &token);)
		if (sql_token_is_word(&token, "AS") && sql_take_inside(&definition, &expression))
			break;
	return expression;
}

/* Adds the columns from which those of the set are generated, at any depth. */
static uint64_t with_sources(const struct claim_table *t, const char *table_sql, uint64_t columns)
{
	for (uint64_t done = COLUMN_BIT(COLUMN_OTHERS), left; (left = columns & t->generated & ~done) != 0;) {
		const int column = columns_take(&left);

		done |= COLUMN_BIT(column);
		columns |= claim_table_columns_in(t, generator_of(table_sql, column));
	}
	return columns;
}

/* A single name is a string only without parentheses. */
static void put_default(struct buf *out, struct sql_lexer value)
{
	struct sql_lexer rest = value;

	sql_token_take(&rest);
	sql_put_span(out, clause_is_empty(rest) ? " DEFAULT" : " DEFAULT (", value);
	buf_puts(out, clause_is_empty(rest) ? "" : "\n)");
}

static void put_column(struct claim_table *t, const char *table_sql, int column, const char *default_sql)
{
	static const char *const collations[] = {"BINARY", "NOCASE", "RTRIM"};
	const struct sql_lexer value = {default_sql, default_sql + strlen(default_sql)};
	const enum collation collation = t->types[column].collation;
	struct buf *out = &t->scratch_sql;

	sql_put_name(out, ", ", t->sql.all[column].name);
	buf_printf(out, " %s COLLATE %s", sql_affinity_type(t->types[column].affinity),
		   collation != COLLATION_UNKNOWN ? collations[collation] : "unknown");
	if (t->generated & COLUMN_BIT(column)) {
		sql_put_span(out, " AS (", generator_of(table_sql, column));
		buf_puts(out, "\n)");
	} else if (sql_text_calls(value, CALLS_RANDOM)) {
		t->random_defaults |= COLUMN_BIT(column);
	} else if (!clause_is_empty(value)) {
		put_default(out, value);
	}
}

int claim_table_describe_derived(struct claim_table *t, const char *table_sql, sqlite3 *db)
{
	uint64_t keys = 0, used = 0;
	struct sql_cursor q;

	for (const struct table_index *x = t->indexes; x < t->indexes + t->index_count; x++) {
		keys |= x->key;
		used |= x->key != 0 ? x->columns | x->filter : 0;
	}
	t->scratch_columns = with_sources(t, table_sql, used) & (COLUMN_BIT(COLUMN_OTHERS) - 1);
	t->derived = keys & (t->computed | t->generated | t->defaulted);
	for (uint64_t left = t->derived; left != 0;) {
		const int column = columns_take(&left);
		const uint64_t named = t->computed & COLUMN_BIT(column) ? t->inputs[column] : COLUMN_BIT(column);

		t->inputs[column] = with_sources(t, table_sql, named) & (~t->generated | COLUMN_BIT(COLUMN_OTHERS));
	}
	if (t->derived == 0)
		return SQLITE_OK;
	sql_put_name(&t->scratch_sql, "CREATE TABLE IF NOT EXISTS ", t->sql.name);
	buf_puts(&t->scratch_sql, "(_grizzly_row INTEGER PRIMARY KEY DEFAULT 0");
	q = sql_open(db, "PRAGMA main.table_xinfo(%Q)", t->sql.name);
	for (int cid = 0; cid < COLUMN_OTHERS && sql_next(&q); cid++)
		if (t->scratch_columns & COLUMN_BIT(cid))
			put_column(t, table_sql, cid, sql_text(&q, INFO_DEFAULT));
	buf_puts(&t->scratch_sql, ") WITHOUT ROWID");
	sql_check(&q, t->scratch_sql.failed ? SQLITE_NOMEM : SQLITE_OK);
	return sql_close(&q);
}

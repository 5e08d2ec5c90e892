/* write_form.c - see write_form.h. */
#include "partition/plan/write_form.h"

#include "engine/query/partition_rules/generated_ids.h"
#include "common/sql/insert_key.h"
#include "common/sql/literal.h"
#include "common/sql/cursor.h"

/* ---- reading */

/* If a column is named twice, SQLite takes the last value for the rowid, and the first for any other column. */
int write_form_find_columns(const struct sql_outline *f, sqlite3 *db, const struct catalog_table *table, int *key,
			    int *id)
{
	struct sql_table t;
	const int rc = sql_table_read_columns(&t, db, "main", table->name);
	const bool has_values = rc == SQLITE_OK && !clause_is_empty(f->source);

	*id = has_values && table->id != NULL ? insert_key_position(f, &t) : -1;
	*key = table->key_cid == table->id_cid ? *id : sql_list_position(f->columns, table->key);
	for (size_t i = 0; has_values && clause_is_empty(f->columns) && i < t.count; i++)
		if (t.columns[i].cid == table->key_cid)
			*key = (int)i;
	sql_table_fini(&t);
	return rc;
}

static bool declares_replace(const char *create, const char *column)
{
	struct sql_lexer list = sql_table_definitions(create, create + strlen(create)), item;

	while (sql_take_item(&list, &item))
		if (sql_take_name(&item, column))
			return sql_has_phrase(item.p, item.end, "NOT NULL ON CONFLICT REPLACE");
	return false;
}

int write_form_replaces_null(const struct sql_outline *f, sqlite3 *db, const struct catalog_table *table,
			     bool *replaces)
{
	struct sql_cursor q;

	*replaces = false;
	if (f->conflict != WRITE_OR_REPLACE && sql_comes_next(f->head, "INSERT OR"))
		return SQLITE_OK;
	q = sql_open(
	    db,
	    "SELECT s.sql FROM pragma_table_xinfo(%Q, 'main') c CROSS JOIN main.sqlite_schema s WHERE cid = %d "
	    "AND \"notnull\" AND dflt_value NOT NULL AND s.type = 'table' AND s.name = %Q COLLATE NOCASE",
	    table->name, table->key_cid, table->name);
	if (sql_next(&q))
		*replaces = f->conflict == WRITE_OR_REPLACE || declares_replace(sql_text(&q, 0), table->key);
	return sql_close(&q);
}

bool write_form_repeats_alias(const struct sql_outline *f)
{
	return sql_from_has_alias(f->from, &f->alias);
}

/* ---- changing */

static void put_text(struct buf *out, const char *start, const char *end)
{
	buf_put(out, start, (size_t)(end - start));
}

void write_form_quote_with(struct buf *out, struct sql_lexer *span)
{
	if (sql_comes_next(*span, "WITH") && !sql_begins_select(*span))
		buf_printf(out, "[%.4s]", sql_token_take(span).start);
}

void write_form_put_with_id(const struct sql_outline *f, const struct catalog_table *table, int position,
			    struct buf *out)
{
	char *after = sqlite3_mprintf("," GENERATED_ID_FUNCTION "(%Q))", table->name);

	out->failed |= after == NULL;
	if (after != NULL)
		insert_key_put(out, f, &(struct insert_key){table->id, position, "ifnull(", after, NULL});
	sqlite3_free(after);
}

void write_form_put_owns(struct buf *out, const struct catalog_table *table, const char *alias, size_t alias_len)
{
	buf_printf(out, "grizzly_owns(%.*s.", (int)alias_len, alias);
	sql_put_name(out, "", table->key);
	buf_put_u8(out, ')');
}

void write_form_put_owned(const struct sql_outline *f, const struct catalog_table *table, struct buf *out)
{
	struct sql_lexer where = f->where;

	put_text(out, f->with.p, f->where.p);
	if (clause_is_empty(f->where)) {
		buf_puts(out, " WHERE ");
	} else {
		buf_puts(out, "(");
		write_form_quote_with(out, &where);
		put_text(out, where.p, where.end);
		buf_puts(out, ") AND ");
	}
	write_form_put_owns(out, table, f->alias.start, (size_t)(f->alias.end - f->alias.start));
	put_text(out, f->where.end, f->limit.end);
	buf_put_u8(out, '\0');
}

/* insert_key.c - see insert_key.h. */
#include "common/sql/insert_key.h"

#include "common/sql/literal.h"
#include "common/sql/statement_kind.h"

/* A column hides the name of the rowid that it has. */
static bool names_rowid(struct sql_lexer item, const struct sql_table *table)
{
	const struct sql_token name = sql_token_take(&item);

	for (size_t i = 0; i < table->all_count; i++)
		if (sql_token_is_named(&name, table->all[i].name))
			return (int)i == table->rowid_cid;
	return sql_token_names_rowid(&name);
}

int insert_key_position(const struct sql_outline *f, const struct sql_table *table)
{
	struct sql_lexer columns = f->columns, item;
	int found = -1;

	for (size_t i = 0; clause_is_empty(columns) && i < table->count; i++)
		found = table->columns[i].cid == table->rowid_cid ? (int)i : found;
	for (int i = 0; sql_take_item(&columns, &item); i++)
		found = names_rowid(item, table) ? i : found;
	return found;
}

static void copy_until(struct buf *out, const char **at, const char *end)
{
	buf_put(out, *at, (size_t)(end - *at));
	*at = end;
}

/* Appends the columns, with the key. Returns how many values the original gives for each row. */
static int put_columns(struct buf *out, const struct sql_outline *f, const struct insert_key *key)
{
	struct sql_lexer columns = f->columns, item;
	int count = 0;

	buf_puts(out, "(");
	while (sql_take_item(&columns, &item))
		buf_printf(out, "%s%.*s", count++ > 0 ? "," : "", (int)(item.end - item.p), item.p);
	for (; clause_is_empty(f->columns) && key->table != NULL && (size_t)count < key->table->count; count++)
		sql_put_name(out, count > 0 ? "," : "", key->table->columns[count].name);
	if (key->position < 0)
		sql_put_name(out, ",", key->name);
	buf_puts(out, ") ");
	return count;
}

static void put_rows(struct buf *out, struct sql_lexer source, const struct insert_key *key)
{
	const char *at = source.p;

	for (struct sql_lexer row; sql_take_row(&source, &row);) {
		struct sql_lexer value = {row.end, row.end};

		for (int i = 0; i <= key->position && sql_take_item(&row, &value); i++)
			continue;
		copy_until(out, &at, value.p);
		buf_printf(out, key->position < 0 ? ",%sNULL" : "%s", key->before);
		copy_until(out, &at, value.end);
		buf_puts(out, key->after);
	}
	copy_until(out, &at, source.end);
}

/* A compound subquery would convert its values to the affinities of its first SELECT, so an empty one precedes that. */
static void put_subquery(struct buf *out, struct sql_lexer source, int width)
{
	const char *at = source.p;

	sql_take_with(&source);
	copy_until(out, &at, source.p);
	sql_take_until(&source, STOP_AT(CLAUSE_COMPOUND));
	for (int i = 0; i < width && !clause_is_empty(source); i++)
		buf_printf(out, "%sNULL%s", i == 0 ? " SELECT " : ",", i == width - 1 ? " WHERE 0 UNION ALL " : "");
	copy_until(out, &at, source.end);
}

static bool can_take_limit(struct sql_lexer source)
{
	struct sql_token t;

	while (sql_token_next_outer(&source, &t))
		if (sql_token_is_any(&t, "LIMIT VALUES"))
			return false;
	return true;
}

/* The OFFSET keeps SQLite from merging the SELECTs, which would generate the keys before it has sorted the rows. Any
 * merge also counts as a second use of the source's CTEs, so that SQLite would compute an endless one in full. */
static void put_select(struct buf *out, struct sql_lexer source, int width, const struct insert_key *key)
{
	const bool is_wrapped = !can_take_limit(source);

	for (int i = 0; i < width; i++)
		buf_printf(out, "%sc%d", i == 0 ? "WITH _grizzly_new(" : ",", i);
	buf_puts(out, is_wrapped ? ") AS (SELECT * FROM (" : ") AS (");
	put_subquery(out, source, width);
	buf_puts(out, is_wrapped ? ") LIMIT -1 OFFSET 0)" : "\nLIMIT -1 OFFSET 0)");
	for (int i = 0; i < width; i++)
		buf_printf(out, "%s%sc%d%s", i == 0 ? " SELECT " : ",", i == key->position ? key->before : "", i,
			   i == key->position ? key->after : "");
	if (key->position < 0)
		buf_printf(out, ",%sNULL%s", key->before, key->after);
	buf_puts(out, " FROM _grizzly_new WHERE 1 ");
}

size_t insert_key_put(struct buf *out, const struct sql_outline *f, const struct insert_key *key)
{
	struct sql_lexer rest = f->source, row;
	const char *at = f->with.p;
	size_t rows = clause_is_empty(rest);

	while (sql_take_row(&rest, &row))
		rows++;
	copy_until(out, &at, f->head.end);
	if (clause_is_empty(f->source)) {
		sql_put_name(out, "(", key->name);
		buf_printf(out, ") VALUES (%sNULL%s) ", key->before, key->after);
	} else if (!clause_is_empty(rest)) {
		put_select(out, f->source, put_columns(out, f, key), key);
	} else {
		if (key->position < 0) {
			put_columns(out, f, key);
			at = f->has_ignored_with ? sql_outline_head(f->head.p, f->source.end).source.p : f->source.p;
		}
		copy_until(out, &at, f->source.p);
		put_rows(out, f->source, key);
	}
	at = f->source.end;
	copy_until(out, &at, f->limit.end);
	buf_put_u8(out, '\0');
	return clause_is_empty(rest) ? rows : 0;
}

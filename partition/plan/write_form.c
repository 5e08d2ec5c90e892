/* write_form.c - see write_form.h. */
#include "partition/plan/write_form.h"

#include "common/query/partition_rules/generated_ids.h"
#include "common/sql/literal.h"
#include "common/sql/statement_kind.h"
#include "common/sql/cursor.h"

/* ---- reading */

/* What may end a span, outside parentheses. A semicolon always does. */
enum { AT_COMMA = 1, AT_FROM = 2, AT_WHERE = 4, AT_UPSERT = 8, AT_RETURNING = 16, AT_LIMIT = 32 };

/* Unlike sql_take(), it does not mistake a quoted name for the keyword. */
static bool take_word(struct sql_lexer *l, const char *word)
{
	struct sql_token t;

	sql_token_peek(*l, &t, NULL);
	if (!sql_token_is_word(&t, word))
		return false;
	l->p = t.end;
	return true;
}

/* CONFLICT may also be a column in the ON clause of a join. */
static bool begins_upsert(struct sql_lexer after_on)
{
	return take_word(&after_on, "CONFLICT") && (sql_take_mark(&after_on, '(') || take_word(&after_on, "DO"));
}

static bool ends_span(unsigned stops, const struct sql_token *before, const struct sql_token *t, struct sql_lexer after)
{
	if (t->kind != SQL_TOKEN_WORD)
		return sql_token_is_mark(t, ';') || (stops & AT_COMMA && sql_token_is_mark(t, ','));
	return (stops & AT_FROM && sql_token_is_word(t, "FROM") && !sql_token_is_word(before, "DISTINCT")) ||
	       (stops & AT_WHERE && sql_token_is_word(t, "WHERE")) ||
	       (stops & AT_UPSERT && sql_token_is_word(t, "ON") && begins_upsert(after)) ||
	       (stops & AT_RETURNING && sql_token_is_word(t, "RETURNING")) ||
	       (stops & AT_LIMIT && (sql_token_is_word(t, "ORDER") || sql_token_is_word(t, "LIMIT")));
}

/* The span ends with a token, so that no comment can swallow what is appended to it. */
static struct sql_lexer take_span(struct sql_lexer *l, unsigned stops)
{
	const char *start = l->p = sql_skip_space(l->p, l->end);
	struct sql_token before = {0}, t;
	struct sql_lexer ahead = *l;

	for (ptrdiff_t depth = 0; sql_token_next(&ahead, &t); before = t) {
		if (depth == 0 && ends_span(stops, &before, &t, ahead))
			break;
		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
		*l = ahead;
	}
	return (struct sql_lexer){start, l->p};
}

static struct sql_lexer take_clause(struct sql_lexer *l, const char *keyword, unsigned stops)
{
	return take_word(l, keyword) ? take_span(l, stops) : (struct sql_lexer){l->p, l->p};
}

bool write_form_take_inside(struct sql_lexer *l, struct sql_lexer *inside)
{
	const char *open = sql_skip_space(l->p, l->end);

	if (!sql_take_parentheses(l) || l->p - open < 2)
		return false;
	*inside = (struct sql_lexer){open + 1, l->p - 1};
	return true;
}

static void take_conflict(struct write_form *f, struct sql_lexer *l)
{
	if (!take_word(l, "OR"))
		return;
	if (take_word(l, "REPLACE"))
		f->conflict = WRITE_OR_REPLACE;
	else if (take_word(l, "IGNORE"))
		f->conflict = WRITE_OR_IGNORE;
	else if (take_word(l, "FAIL"))
		f->conflict = WRITE_OR_FAIL;
	else
		sql_token_take(l);
}

/* Takes the words before the table's name. */
static bool take_verb(struct write_form *f, struct sql_lexer *l)
{
	if (take_word(l, "REPLACE")) {
		f->conflict = WRITE_OR_REPLACE;
		return take_word(l, "INTO");
	}
	if (take_word(l, "INSERT")) {
		take_conflict(f, l);
		return take_word(l, "INTO");
	}
	if (take_word(l, "UPDATE")) {
		f->verb = WRITE_UPDATE;
		take_conflict(f, l);
		return true;
	}
	if (sql_take(l, "DELETE FROM")) {
		f->verb = WRITE_DELETE;
		return true;
	}
	f->verb = WRITE_CREATE;
	if (!sql_take(l, "CREATE TABLE"))
		return false;
	f->if_not_exists = sql_take(l, "IF NOT EXISTS");
	return true;
}

static bool take_head(struct write_form *f, struct sql_lexer *l)
{
	f->with.p = l->p = sql_skip_blank(l->p, l->end);
	sql_take_with(l);
	f->with.end = f->head.p = l->p;
	if (!take_verb(f, l))
		return false;
	f->target.p = l->p;
	f->table = sql_token_take(l);
	if (sql_take_mark(l, '.'))
		f->table = sql_token_take(l);
	f->alias = f->verb != WRITE_CREATE && take_word(l, "AS") ? sql_token_take(l) : f->table;
	f->head.end = f->target.end = l->p;
	return sql_token_is_name(&f->table) && sql_token_is_name(&f->alias);
}

bool write_form_read(struct write_form *f, const char *sql, size_t len)
{
	struct sql_lexer l = {sql, sql + len};

	*f = (struct write_form){0};
	if (!take_head(f, &l))
		return false;
	if (f->verb == WRITE_CREATE) {
		f->source = take_clause(&l, "AS", 0);
		return !clause_is_empty(f->source);
	}
	if (f->verb == WRITE_INSERT) {
		write_form_take_inside(&l, &f->columns);
		if (!sql_take(&l, "DEFAULT VALUES"))
			f->source = take_span(&l, AT_UPSERT | AT_RETURNING);
		f->upsert = take_span(&l, AT_RETURNING);
	} else {
		if (take_word(&l, "INDEXED") || take_word(&l, "NOT")) {
			take_word(&l, "BY");
			sql_token_take(&l);
		}
		f->source = take_clause(&l, "SET", AT_FROM | AT_WHERE | AT_RETURNING | AT_LIMIT);
		f->from = take_clause(&l, "FROM", AT_WHERE | AT_RETURNING | AT_LIMIT);
		f->where = take_clause(&l, "WHERE", AT_RETURNING | AT_LIMIT);
	}
	f->returning = take_span(&l, AT_LIMIT);
	f->limit = take_span(&l, 0);
	return true;
}

bool write_form_take_item(struct sql_lexer *list, struct sql_lexer *item)
{
	if (clause_is_empty(*list))
		return false;
	*item = take_span(list, AT_COMMA);
	sql_take_mark(list, ',');
	return !clause_is_empty(*item);
}

bool write_form_take_row(struct sql_lexer *source, struct sql_lexer *row)
{
	return !clause_is_empty(*source) && (sql_take_mark(source, ',') || take_word(source, "VALUES")) &&
	       write_form_take_inside(source, row);
}

/* If a column is named twice, SQLite takes the last value for the rowid, and the first for any other column. */
static int position_of(struct sql_lexer columns, const char *name, bool is_rowid)
{
	struct sql_lexer item;
	int found = -1;

	for (int i = 0; (found < 0 || is_rowid) && write_form_take_item(&columns, &item); i++)
		found = sql_take_name(&item, name) ? i : found;
	return found;
}

int write_form_find_columns(const struct write_form *f, sqlite3 *db, const struct catalog_table *table, int *key,
			    int *id)
{
	/* The columns that take values, and then the names of the rowid that no column has. */
	static const char sql[] = "SELECT name, cid FROM pragma_table_xinfo(?1, 'main') WHERE hidden = 0 UNION ALL "
				  "SELECT column1, ?2 FROM (VALUES ('rowid'), ('oid'), ('_rowid_')) WHERE ?2 >= 0 AND "
				  "column1 NOT IN (SELECT lower(name) FROM pragma_table_xinfo(?1, 'main'))";
	struct sql_cursor q;

	*key = position_of(f->columns, table->key, table->key_cid == table->id_cid);
	*id = table->id != NULL ? position_of(f->columns, table->id, true) : -1;
	if (clause_is_empty(f->source) ||
	    (!clause_is_empty(f->columns) && position_of(f->columns, "rowid", true) < 0 &&
	     position_of(f->columns, "oid", true) < 0 && position_of(f->columns, "_rowid_", true) < 0))
		return SQLITE_OK;
	q = sql_open(db, "%s", sql);
	sql_bind_text(&q, table->name);
	sql_bind_int(&q, clause_is_empty(f->columns) ? -1 : table->id_cid);
	for (int i = 0; sql_next(&q); i++) {
		const char *name = sql_text(&q, 0);
		int64_t cid = sql_int(&q, 1);
		int position = clause_is_empty(f->columns) ? i : position_of(f->columns, name, cid == table->id_cid);

		*key = cid == table->key_cid && position > *key ? position : *key;
		*id = cid == table->id_cid && position > *id ? position : *id;
	}
	return sql_close(&q);
}

/* ---- changing */

static void put_text(struct buf *out, const char *start, const char *end)
{
	buf_put(out, start, (size_t)(end - start));
}

static void put_new_id(struct buf *out, const struct catalog_table *table)
{
	buf_puts(out, GENERATED_ID_FUNCTION "(");
	sql_put_quoted(out, table->name, strlen(table->name), '\'');
	buf_puts(out, ")");
}

void write_form_put_with_id(const struct write_form *f, const struct catalog_table *table, int position,
			    struct buf *out)
{
	struct sql_lexer source = f->source, row, value = {0};
	bool has_row = write_form_take_row(&source, &row);
	const char *rest = has_row ? row.end : f->upsert.p;

	if (has_row && position >= 0) {
		for (value = row; position >= 0 && write_form_take_item(&row, &value);)
			position--;
		put_text(out, f->with.p, value.p);
		buf_puts(out, "ifnull(");
		put_text(out, value.p, rest = value.end);
		buf_puts(out, ",");
		put_new_id(out, table);
		buf_puts(out, ")");
	} else if (has_row && !clause_is_empty(f->columns)) {
		put_text(out, f->with.p, f->columns.end);
		buf_puts(out, ",");
		sql_put_identifier(out, table->id, strlen(table->id));
		put_text(out, f->columns.end, row.end);
		buf_puts(out, ",");
		put_new_id(out, table);
	} else {
		put_text(out, f->with.p, f->head.end);
		buf_puts(out, "(");
		sql_put_identifier(out, table->id, strlen(table->id));
		buf_puts(out, ") VALUES (");
		put_new_id(out, table);
		buf_puts(out, ") ");
	}
	put_text(out, rest, f->limit.end);
	buf_put_u8(out, '\0');
}

void write_form_put_owned(const struct write_form *f, const struct catalog_table *table, struct buf *out)
{
	put_text(out, f->with.p, f->where.p);
	if (clause_is_empty(f->where)) {
		buf_puts(out, " WHERE ");
	} else {
		buf_puts(out, "(");
		put_text(out, f->where.p, f->where.end);
		buf_puts(out, ") AND ");
	}
	buf_puts(out, "grizzly_owns(");
	put_text(out, f->alias.start, f->alias.end);
	buf_puts(out, ".");
	sql_put_identifier(out, table->key, strlen(table->key));
	buf_puts(out, ")");
	put_text(out, f->where.end, f->limit.end);
	buf_put_u8(out, '\0');
}

/*
 * virtual_writes.c - see finder_priv.h: what a replay may store in a virtual table.
 *
 * No hash covers such a table. So a write makes all its columns provisional, unless it has one of the forms here, which
 * store the same values whatever others have written.
 */
#include "engine/claims/finder/finder_priv.h"

#include "common/sql/module.h"
#include "engine/probe/probe_text.h"

/* ---- the table */

static bool is_rtree(const struct sql_module *m)
{
	return sql_token_is_named(&m->name, "rtree") || sql_token_is_named(&m->name, "rtree_i32");
}

static bool names_rowid(const struct sql_module *m, const struct sql_token *column)
{
	if (is_rtree(m))
		return sql_token_same_name(column, &m->first_column);
	return sql_token_names_rowid(column) ||
	       (sql_token_is_named(column, "docid") && !sql_token_is_named(&m->name, "fts5"));
}

/* ---- the write */

/* Counted from 1; 0: the INSERT gives no rowid. */
static int rowid_position(const struct sql_module *m, struct sql_lexer columns)
{
	int position = 1;

	if (clause_is_empty(columns))
		return is_rtree(m);
	for (struct sql_lexer item; sql_take_item(&columns, &item); position++) {
		const struct sql_token column = sql_token_take(&item);

		if (names_rowid(m, &column))
			return position;
	}
	return 0;
}

/* Whether the expression names no column. In a trigger, NEW and OLD have become parameters. */
static bool is_given_value(struct sql_lexer l)
{
	if (probe_may_read_rows(l))
		return false;
	for (struct sql_token token; sql_token_next(&l, &token);)
		if (sql_token_is_name(&token) && !sql_token_is_literal(&token) && !sql_token_is_word(&token, "NULL") &&
		    !sql_take_mark(&l, '('))
			return false;
	return true;
}

static bool assigns_rowid(const struct sql_module *m, const struct sql_outline *o)
{
	for (struct sql_lexer list = o->source, item; o->verb == VERB_UPDATE && sql_take_item(&list, &item);)
		if (!clause_is_empty(item = sql_take_assigned(&item)) && rowid_position(m, item) != 0)
			return true;
	return false;
}

/* Whether an UPDATE or DELETE does the same to the same row, whatever others have written. */
static bool changes_given_row(const struct sql_module *m, const struct sql_outline *o)
{
	struct sql_lexer where = o->where;
	struct sql_token table;
	const struct sql_token column = sql_take_qualified(&where, &table);

	if (!names_rowid(m, &column) || !sql_take_mark(&where, '=') || !is_given_value(where) ||
	    !clause_is_empty(o->from))
		return false;
	for (struct sql_lexer list = o->source, value; o->verb == VERB_UPDATE && sql_take_item(&list, &value);) {
		sql_take_assigned(&value);
		if (!is_given_value(value))
			return false;
	}
	return true;
}

/* Whether a trigger's INSERT takes its rowid from NEW or OLD, which may have become a parameter. */
static bool copies_rowid(struct sql_lexer source, int position)
{
	struct sql_lexer row, value = {0};
	struct sql_token table, column;

	if (!sql_take_row(&source, &row) || !clause_is_empty(source))
		return false;
	while (position-- > 0)
		sql_take_item(&row, &value);
	column = sql_take_qualified(&value, &table);
	return sql_token_take(&value).kind == SQL_TOKEN_END &&
	       (column.kind == SQL_TOKEN_VARIABLE || table.kind != SQL_TOKEN_END);
}

/* A trigger that keeps an index in step with its table inherits IGNORE, but the table's own key check decides. */
bool virtual_write_may_skip(const struct schema_object *table, const struct sql_outline *o, bool inherits_ignore)
{
	const struct sql_module m = sql_module_of(table->sql);
	const bool has_ignore = o->conflict == WRITE_OR_IGNORE;
	int position;

	if (m.has_content_option || !(has_ignore || inherits_ignore))
		return false;
	if (o->verb != VERB_INSERT)
		return assigns_rowid(&m, o);
	position = rowid_position(&m, o->columns);
	return position != 0 && (has_ignore || !copies_rowid(o->source, position));
}

/* FTS takes a value in the column with its own name as a command, such as 'rebuild'. */
static uint64_t provisional_of_insert(const struct sql_module *m, const struct sql_outline *o, bool is_clients,
				      bool has_rowid)
{
	if (!has_rowid && !clause_is_empty(o->columns) && sql_list_has_name(o->columns, &o->name))
		return ALL_COLUMNS;
	if (has_rowid || is_clients)
		return 0;
	return sql_token_is_named(&m->name, "fts5") ? COLUMN_BIT(COLUMN_ROWID) : ALL_COLUMNS;
}

/* Only the client's own statement shows a rowid or a count. */
bool describe_virtual_write(const struct claim_finder *f, const struct probed_sql *sql, const struct sql_outline *o)
{
	struct probe_query *q = f->query;
	const struct sql_module m = sql_module_of(q->target->sql);
	const bool is_clients = sql->row == NULL, is_insert = o->verb == VERB_INSERT;
	const bool reads_rows = is_insert ? probe_may_read_rows(o->source) : !changes_given_row(&m, o);
	const int position = is_insert && !reads_rows ? rowid_position(&m, o->columns) : 0;

	q->is_coarse = is_clients && (sql->is_committed_failure || position == 0);
	if (f->committed == NULL)
		return false;
	q->may_skip_rows = virtual_write_may_skip(q->target, o, sql->inherits_ignore);
	q->omits_reads = reads_rows;
	if (q->may_skip_rows || reads_rows || (is_clients && o->verb == VERB_UPDATE) ||
	    (m.has_content_option && !is_insert))
		q->provisional = ALL_COLUMNS;
	else if (is_insert)
		q->provisional = provisional_of_insert(&m, o, is_clients, position != 0);
	q->rowid_position = q->provisional == 0 ? position : 0;
	return q->rowid_position != 0;
}

uint64_t virtual_write_provisional(const struct claim_finder *f, bool is_complete)
{
	const struct probe_query *q = f->query;

	return q->rowid_position != 0 && (f->has_null_rowid || !is_complete) ? ALL_COLUMNS : q->provisional;
}

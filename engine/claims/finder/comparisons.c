/*
 * comparisons.c - see finder_priv.h: what the text of a SELECT tells about its comparisons.
 *
 * SQLite gives a virtual table neither the affinity of a comparison, nor the right collation for every IN.
 */
#include "engine/claims/finder/finder_priv.h"

#include "common/sql/table_walk.h"

static enum sql_clause enclosing_clause(const struct table_walk *w)
{
	enum sql_clause clause = w->clause;

	for (size_t i = w->outer.len; clause == CLAUSE_NONE && i > 0; i--)
		clause = w->outer.data[i - 1];
	return clause;
}

/* ---- affinity */

static bool is_operator(const struct sql_token *t)
{
	return t->kind == SQL_TOKEN_MARK ? strchr("=<>!", *t->start) != NULL : sql_token_is_any(t, "IS NOT");
}

static bool is_constant(const struct sql_token *t)
{
	return sql_token_is_literal(t) || t->kind == SQL_TOKEN_VARIABLE || sql_token_is_any(t, "NULL TRUE FALSE");
}

/* An operand that begins with a constant or a sign has no affinity, whatever follows. */
static bool lacks_affinity(struct sql_lexer operand)
{
	struct sql_token t;

	while (sql_take_mark(&operand, '('))
		continue;
	t = sql_token_take(&operand);
	return is_constant(&t) || sql_token_is_mark(&t, '-') || sql_token_is_mark(&t, '+');
}

/* l is after the column. The items of a list have no affinity. */
static bool precedes_constant(struct sql_lexer l)
{
	struct sql_lexer ahead = l;
	struct sql_token t;
	bool has_operator = false;

	for (; sql_token_next(&ahead, &t) && is_operator(&t); l = ahead)
		has_operator = true;
	if (sql_take_keyword(&l, "IN"))
		return sql_take_mark(&l, '(') && !sql_begins_select(l);
	if (!sql_take_keyword(&l, "BETWEEN"))
		return has_operator && lacks_affinity(l);
	t = sql_token_take(&l);
	return is_constant(&t) && sql_take_keyword(&l, "AND") && lacks_affinity(l);
}

static bool is_qualifier(const struct table_walk *w)
{
	struct sql_lexer ahead = w->lexer;

	return sql_token_is_mark(&w->token, '.') || sql_take_mark(&ahead, '.');
}

/* Whether the conditions name the column, and compare it only with operands that have no affinity. */
static bool uses_constants(struct sql_lexer select, const char *column)
{
	struct table_walk w = {.lexer = select};
	bool is_named = false, has_only_constants = true, follows_constant = false;

	while (has_only_constants && table_walk_step(&w)) {
		if (is_operator(&w.token)) {
			follows_constant |= is_constant(&w.before);
			continue;
		}
		if (is_qualifier(&w))
			continue;
		if (w.use == USE_NONE && sql_token_is_named(&w.token, column)) {
			const enum sql_clause clause = enclosing_clause(&w);

			if (clause == CLAUSE_FROM || clause == CLAUSE_WHERE || clause == CLAUSE_HAVING) {
				is_named = true;
				has_only_constants = follows_constant || precedes_constant(w.lexer);
			}
		}
		follows_constant = false;
	}
	has_only_constants &= table_walk_end(&w);
	return is_named && has_only_constants;
}

/* The plan remembers the answer. */
static bool is_compared_with_constants(struct scan_plan *p, const struct probe_query *q, int column)
{
	if (!(p->examined & COLUMN_BIT(column))) {
		const char *sql = sqlite3_sql(q->select);

		p->examined |= COLUMN_BIT(column);
		if (uses_constants((struct sql_lexer){sql, sql + strlen(sql)}, p->table->sql.all[column].name))
			p->compared_with_constants |= COLUMN_BIT(column);
	}
	return (p->compared_with_constants & COLUMN_BIT(column)) != 0;
}

static bool is_number(sqlite3_value *value)
{
	return sqlite3_value_type(value) == SQLITE_INTEGER || sqlite3_value_type(value) == SQLITE_FLOAT;
}

/* After an error the answer is yes, which only widens a claim. */
static bool has_number(sqlite3_value *list)
{
	sqlite3_value *item;
	int rc = sqlite3_vtab_in_first(list, &item);

	while (rc == SQLITE_OK && !is_number(item))
		rc = sqlite3_vtab_in_next(list, &item);
	return rc != SQLITE_DONE;
}

bool comparisons_mix_types(const struct scan_plan *p, int term, sqlite3_value *value)
{
	if (claim_column_is_numeric(p->table, p->terms[term].column) || !scan_term_has_value(&p->terms[term]))
		return false;
	return term == p->list_term ? has_number(value) : is_number(value);
}

/* In a trigger, a parameter may stand for a rowid. */
bool comparisons_may_convert(struct scan_plan *p, const struct probe_query *q, int term, sqlite3_value *value)
{
	return comparisons_mix_types(p, term, value) &&
	       (q->row_parameters != NULL || !is_compared_with_constants(p, q, p->terms[term].column));
}

/* ---- collations */

bool comparisons_name_collation(struct sql_lexer select, const struct claim_schema *schema)
{
	struct table_walk w = {.lexer = select};
	bool found = false;

	while (!found && table_walk_step(&w))
		found = sql_token_is_word(&w.token, "COLLATE") && w.clause != CLAUSE_ORDER;
	found |= !table_walk_end(&w);
	return found || claim_schema_views_have(schema, select, "COLLATE");
}

/* table_walk.c - see table_walk.h. */
#include "common/sql/table_walk.h"

#include <sqlite3.h>

static void add_cte(struct table_walk *w)
{
	struct sql_cte cte = {.depth = (unsigned)w->outer.len};

	if (w->cte_count < TABLE_WALK_CTES_MAX && sql_begins_definition(w->lexer, &cte.name))
		w->ctes[w->cte_count++] = cte;
}

/* A WITH after the target of an INSERT belongs only to its SELECT. */
static bool is_outside_select(const struct table_walk *w, enum sql_clause next)
{
	if (!w->has_target || w->outer.len > 0)
		return false;
	if (next == CLAUSE_VALUES && w->clause == CLAUSE_WITH)
		return sql_inserts_one_row((struct sql_lexer){w->token.start, w->lexer.end});
	return next == CLAUSE_UPSERT || next == CLAUSE_RETURNING;
}

/* If its ORDER BY has a COLLATE, SQLite turns a compound SELECT into a subquery, which takes the WITH along. The clauses
 * from the last GROUP BY on stay outside. */
static bool may_leave_compound(struct table_walk *w, enum sql_clause next)
{
	if (next < CLAUSE_GROUP || next > CLAUSE_LIMIT)
		return false;
	if (!w->knows_collate)
		w->has_collate = sql_has_token(w->lexer.p, w->lexer.end, "COLLATE");
	w->knows_collate = true;
	return w->has_collate;
}

static void update_scopes(struct table_walk *w, enum sql_clause next)
{
	if (is_outside_select(w, next))
		w->cte_count = w->leading_ctes;
	for (size_t i = w->cte_count; i > w->leading_ctes && w->ctes[i - 1].depth == w->outer.len; i--) {
		struct sql_cte *cte = &w->ctes[i - 1];

		cte->is_of_compound |= next == CLAUSE_COMPOUND;
		cte->may_be_hidden = cte->is_of_compound && may_leave_compound(w, next);
	}
}

/* Each of the next three functions handles a token that is no table, and returns the use of a table after it. */

static enum table_use after_mark(struct table_walk *w, char mark)
{
	if (mark == '(') {
		buf_put_u8(&w->outer, (uint8_t)w->clause);
		w->clause = w->expected == USE_FROM ? CLAUSE_FROM : CLAUSE_NONE;
	} else if (mark == ')' && w->outer.len > 0) {
		w->clause = w->outer.data[--w->outer.len];
		while (w->cte_count > 0 && w->ctes[w->cte_count - 1].depth > w->outer.len)
			w->cte_count--;
	} else if (mark == ';') {
		w->clause = CLAUSE_NONE;
		w->outer.len = w->cte_count = w->leading_ctes = 0;
		w->in_trigger_head = w->has_target = false;
	} else if (mark == ',' && w->clause == CLAUSE_WITH) {
		add_cte(w);
	} else if (mark == ',' && w->clause == CLAUSE_UPSERT) { /* It was a join's ON, with a call of conflict(). */
		w->clause = CLAUSE_FROM;
	}
	return w->clause == CLAUSE_FROM && (mark == '(' || mark == ',') ? USE_FROM : USE_NONE;
}

static enum table_use after_clause(struct table_walk *w, enum sql_clause clause)
{
	update_scopes(w, clause);
	w->clause = clause;
	if (clause == CLAUSE_FROM)
		return sql_token_is_word(&w->before, "DELETE") ? USE_WRITE : USE_FROM;
	if (clause == CLAUSE_WITH) {
		sql_take_keyword(&w->lexer, "RECURSIVE");
		add_cte(w);
	}
	return USE_NONE;
}

static enum table_use after_word(struct table_walk *w, const struct sql_token *t)
{
	if (w->in_trigger_head) {
		w->in_trigger_head = !sql_token_is_word(t, "ON");
		return w->in_trigger_head ? USE_NONE : USE_TRIGGER;
	}
	if (sql_token_is_word(t, "CREATE"))
		w->in_trigger_head = sql_outline_head(t->start, w->lexer.end).verb == VERB_CREATE_TRIGGER;
	if (sql_token_is_word(t, "INTO") || (sql_token_is_word(t, "UPDATE") && !sql_token_is_word(&w->before, "ON")))
		return USE_WRITE;
	if (sql_token_is_word(t, "JOIN"))
		return USE_FROM;
	return sql_token_is_word(t, "IN") ? USE_IN : USE_NONE;
}

bool table_walk_step(struct table_walk *w)
{
	const struct sql_token *t = &w->token;
	enum sql_clause clause;

	w->before = *t;
	w->use = USE_NONE;
	sql_token_read(&w->lexer, &w->token, NULL); /* a malformed reference is the last token */
	if (t->kind == SQL_TOKEN_MARK) {
		w->expected = after_mark(w, *t->start);
	} else if (!sql_token_is_name(t) && t->kind != SQL_TOKEN_REF) {
		w->expected = USE_NONE;
	} else if (w->expected == USE_IN) { /* No clause begins here, even in "x IN with END AS materialized(1)". */
		w->use = USE_IN;
		w->expected = USE_NONE;
	} else if ((clause = sql_clause_at(&w->before, t, w->lexer.end)) != CLAUSE_NONE) {
		w->expected = after_clause(w, clause);
	} else if (w->expected == USE_NONE) {
		w->expected = after_word(w, t);
	} else if (!sql_token_is_word(t, "OR") && !sql_token_is_word(&w->before, "OR")) { /* UPDATE OR IGNORE t */
		w->use = w->expected;
		w->expected = USE_NONE;
	}
	if (w->use == USE_WRITE && w->outer.len == 0) {
		w->has_target = true;
		w->leading_ctes = w->cte_count;
	}
	return t->kind != SQL_TOKEN_END;
}

const struct sql_cte *table_walk_cte(const struct table_walk *w)
{
	struct sql_lexer ahead = w->lexer;

	if ((w->use & USE_READ) == 0 || sql_take_mark(&ahead, '.'))
		return NULL;
	for (size_t i = w->cte_count; i > 0; i--)
		if (sql_token_same_name(&w->ctes[i - 1].name, &w->token))
			return w->ctes[i - 1].may_be_hidden ? NULL : &w->ctes[i - 1];
	return NULL;
}

enum table_use table_walk_to(struct table_walk *w, const struct sql_token *t)
{
	while (w->lexer.p < t->end && table_walk_step(w))
		continue;
	return w->token.start == t->start ? w->use : USE_NONE;
}

bool table_walk_next(struct table_walk *w, unsigned uses, struct sql_token *name)
{
	while (table_walk_step(w)) {
		if ((w->use & uses) == 0 || table_walk_cte(w) != NULL)
			continue;
		*name = sql_take_mark(&w->lexer, '.') ? sql_token_take(&w->lexer) : w->token;
		if (sql_token_is_name(name))
			return true;
	}
	return false;
}

bool table_walk_next_name(struct table_walk *w, unsigned uses, const char **name)
{
	struct sql_token token;

	sqlite3_free(w->name);
	*name = w->name = NULL;
	if (table_walk_next(w, uses, &token) && (*name = w->name = sql_token_name(&token)) == NULL)
		w->outer.failed = true;
	return *name != NULL;
}

bool table_walk_end(struct table_walk *w)
{
	const bool is_reliable = !w->outer.failed;

	buf_fini(&w->outer);
	sqlite3_free(w->name);
	w->name = NULL;
	return is_reliable;
}

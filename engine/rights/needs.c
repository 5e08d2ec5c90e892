/* needs.c - see needs.h. */
#include "engine/rights/needs.h"

#include "common/sql/explain_prefix.h"
#include "common/sql/lock_clause.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table_walk.h"

#define UNRESOLVED_MAX 16

struct scan {
	const struct need_handler *handler;
	struct sql_lexer text; /* of the statement */
	struct sql_outline head;
	struct lock_clauses locks;
	bool is_pragma; /* its argument is no expression, even in parentheses */
	bool locks_all; /* FOR UPDATE locks more than tables that its FROM names directly */
	/* Refused names inside a WITH clause, which may still define them. */
	struct sql_token unresolved[UNRESOLVED_MAX];
	size_t unresolved_count;
	struct table_walk walk;
};

static bool need(const struct scan *s, enum need_kind kind, const struct sql_token *name)
{
	return s->handler->allows(s->handler->arg, &(struct need){kind, RIGHT_SELECT, *name, s->text.end});
}

static bool need_right(const struct scan *s, enum table_right right, const struct sql_token *name)
{
	if (!sql_token_is_name(name))
		return need(s, name->kind == SQL_TOKEN_REF ? NEED_REMOTE : NEED_UNKNOWN, name);
	return s->handler->allows(s->handler->arg, &(struct need){NEED_TABLE, right, *name, s->text.end});
}

/* ---- the table that DML writes */

static bool has_target(const struct scan *s)
{
	return s->head.verb >= VERB_INSERT && s->head.verb <= VERB_DELETE;
}

static bool need_on_target(const struct scan *s, enum table_right right)
{
	return has_target(s) ? need_right(s, right, &s->head.name) : need(s, NEED_UNKNOWN, &s->walk.token);
}

static bool scan_target(const struct scan *s)
{
	const struct sql_outline *head = &s->head;

	if (head->verb == VERB_INSERT) {
		if (!need_on_target(s, RIGHT_INSERT))
			return false;
		if (sql_list_has_name(head->columns, &head->name) && !need(s, NEED_COMMAND, &head->name))
			return false;
	} else if (!need_on_target(s, head->verb == VERB_UPDATE ? RIGHT_UPDATE : RIGHT_DELETE) ||
		   !need_on_target(s, RIGHT_SELECT)) {
		return false;
	}
	return head->conflict != WRITE_OR_REPLACE || need_on_target(s, RIGHT_DELETE);
}

/* ---- FOR UPDATE, as engine/locks/key_query.c understands it */

static bool is_cte_in_scope(const struct table_walk *w, const struct sql_token *name)
{
	for (size_t i = 0; i < w->cte_count; i++)
		if (sql_token_same_name(&w->ctes[i].name, name))
			return true;
	return false;
}

/* The walk is at the clause's SELECT. An advisory lock takes all tables if OF has a name that FROM lacks. */
static bool scan_locked_tables(struct scan *s, const struct lock_clause *clause)
{
	struct sql_lexer l = {clause->select, clause->text.p}, from;
	const bool has_list = !clause_is_empty(clause->tables);

	sql_take_clause(&l, "SELECT", STOP_AT_ANY_CLAUSE);
	from = sql_take_clause(&l, "FROM", STOP_AT_ANY_CLAUSE);
	sql_take_until(&l, STOP_AT(CLAUSE_COMPOUND));
	s->locks_all |= sql_skip_space(l.p, l.end) != l.end;
	s->locks_all |= has_list && !lock_tables_are_outermost(clause->tables, from);
	for (; !s->locks_all && !clause_is_empty(from); sql_take_join(&from)) {
		const struct from_item item = sql_take_from_item(&from);

		if (has_list && !(sql_token_is_name(&item.alias) && sql_list_has_name(clause->tables, &item.alias)))
			continue;
		if (!sql_token_is_name(&item.name) || is_cte_in_scope(&s->walk, &item.name))
			s->locks_all = true;
		else if (!need_right(s, RIGHT_UPDATE, &item.name))
			return false;
	}
	return true;
}

/* The walk must skip a clause, or it would take the word after UPDATE for a table. */
static bool scan_lock_clauses(struct scan *s)
{
	for (const struct lock_clause *c = s->locks.at; c < s->locks.at + s->locks.count; c++) {
		if (s->walk.token.start == c->text.p)
			s->walk.lexer.p = c->text.end;
		else if (s->walk.token.start == c->select && !scan_locked_tables(s, c))
			return false;
	}
	return true;
}

static bool need_update_on_all(struct scan *s)
{
	struct sql_token name;

	table_walk_end(&s->walk);
	s->walk = (struct table_walk){.lexer = s->text};
	while (table_walk_next(&s->walk, USE_READ, &name))
		if (!need_right(s, RIGHT_UPDATE, &name))
			return false;
	return true;
}

/* ---- reads */

/* The walk has found a new CTE. The earlier CTEs of its WITH clause may have used it. */
static bool resolve_names(struct scan *s)
{
	const struct table_walk *w = &s->walk;
	const struct sql_cte *added = &w->ctes[w->cte_count - 1], *first = added;
	size_t kept = 0;

	while (first > w->ctes + w->leading_ctes && first[-1].depth == added->depth)
		first--;
	for (const struct sql_token *name = s->unresolved; name < s->unresolved + s->unresolved_count; name++) {
		if (name->start < first->name.start || !sql_token_same_name(name, &added->name))
			s->unresolved[kept++] = *name;
		else if (!need(s, NEED_CTE, name))
			return false;
	}
	s->unresolved_count = kept;
	return true;
}

static bool scan_table(struct scan *s)
{
	struct table_walk *w = &s->walk;
	struct sql_token name = w->token;
	bool has_schema;

	if (table_walk_cte(w) != NULL)
		return need(s, NEED_CTE, &name);
	if ((has_schema = sql_take_mark(&w->lexer, '.')))
		name = sql_token_take(&w->lexer);
	if ((w->use & USE_READ) == 0)
		return (has_target(s) && name.start == s->head.name.start) || need(s, NEED_UNKNOWN, &name);
	if (need_right(s, RIGHT_SELECT, &name))
		return true;
	if (has_schema || w->cte_count == 0 || s->unresolved_count == UNRESOLVED_MAX)
		return false;
	s->unresolved[s->unresolved_count++] = name;
	return true;
}

/* ---- statements */

/* These facts are about the walk before its last step. */
struct previous {
	enum table_use use;
	enum sql_clause clause;
	size_t cte_count;
	bool is_after_as;
};

/* A parenthesis also follows a table, a CTE in its definition, an alias and a type. */
static bool follows_function(const struct table_walk *w, struct previous p)
{
	const bool follows_cte = w->cte_count > 0 && w->ctes[w->cte_count - 1].name.start == w->before.start;

	return sql_token_is_name(&w->before) && p.use == USE_NONE && !p.is_after_as && !follows_cte;
}

static bool scan_token(struct scan *s, struct previous previous)
{
	const struct table_walk *w = &s->walk;
	const struct sql_token *t = &w->token;

	if (t->kind == SQL_TOKEN_REF)
		return need(s, NEED_REMOTE, t);
	if (sql_token_may_hide_keyword(t)) /* The partition that runs the statement may have release 0.8.0. */
		return need(s, NEED_UNKNOWN, t);
	if (!scan_lock_clauses(s) || (w->cte_count > previous.cte_count && !resolve_names(s)))
		return false;
	if (w->use != USE_NONE)
		return scan_table(s);
	if (sql_token_is_mark(t, '('))
		return s->is_pragma || !follows_function(w, previous) || need(s, NEED_FUNCTION, &w->before);
	if (w->clause != previous.clause && (w->clause == CLAUSE_UPSERT || w->clause == CLAUSE_RETURNING))
		return need_on_target(s, RIGHT_SELECT);
	return !sql_token_is_word(t, "UPDATE") || need_on_target(s, RIGHT_UPDATE);
}

static bool scan_tokens(struct scan *s)
{
	struct table_walk *w = &s->walk;

	for (struct previous previous = {0}; table_walk_step(w);) {
		if (!scan_token(s, previous))
			return false;
		previous = (struct previous){w->use, w->clause, w->cte_count, sql_token_is_word(&w->before, "AS")};
	}
	if (s->unresolved_count > 0)
		return need_right(s, RIGHT_SELECT, &s->unresolved[0]) && need(s, NEED_UNKNOWN, &s->unresolved[0]);
	return !s->locks_all || need_update_on_all(s);
}

static bool scan_statement(struct scan *s)
{
	const enum sql_kind kind = sql_main_kind_of(s->text.p, s->text.end);
	struct sql_lexer start = s->text;
	const struct sql_token first = sql_token_take(&start);

	s->is_pragma = kind == SQL_PRAGMA;
	if (kind == SQL_PRAGMA && !need(s, NEED_PRAGMA, &first))
		return false;
	if (kind != SQL_PRAGMA && kind != SQL_READ && kind != SQL_DML && !sql_is_control(kind))
		return need(s, NEED_STATEMENT, &first);
	if (kind == SQL_DML) {
		s->head = sql_outline_head(s->text.p, s->text.end);
		s->walk.token = first;
		if (!scan_target(s))
			return false;
	}
	sql_find_lock_clauses(&s->locks, s->text.p, s->text.end);
	s->walk.lexer = s->text;
	return scan_tokens(s) && (!s->walk.outer.failed || need(s, NEED_UNKNOWN, &first));
}

/* The position of the statement's semicolon, or the end of the text. */
static const char *find_end(struct sql_lexer l)
{
	struct sql_token t;

	do
		t = sql_token_take(&l);
	while (t.kind != SQL_TOKEN_END && !sql_token_is_mark(&t, ';'));
	return t.start;
}

/* Conditional DDL needs no rights, because it is never executed for these roles (engine/query/ddl/conditional.h). But
 * the node would fetch its remote tables. SQLite must also see the same end: it allows semicolons in a trigger's body,
 * and in the arguments of a virtual table. */
static bool scan_conditional_ddl(const struct scan *s, struct sql_lexer rest)
{
	const struct statement_text text = statement_text_read(s->text.p, (size_t)(s->text.end - s->text.p));
	enum split_stage stage = SPLIT_BLANK;
	struct sql_token t = sql_token_take(&rest);
	ptrdiff_t depth = 0;

	if (text.is_federated || text.has_quoted_ref)
		return need(s, NEED_REMOTE, &t);
	while (t.kind != SQL_TOKEN_END && (stage = splitter_advance(stage, &t)) != SPLIT_BLANK) {
		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
		if (depth < 0 || sql_token_may_hide_keyword(&t))
			return need(s, NEED_UNKNOWN, &t);
		t = sql_token_take(&rest);
	}
	return (depth == 0 && t.start == s->text.end) || need(s, NEED_UNKNOWN, &t);
}

bool needs_take_statement(struct sql_lexer *text, const struct need_handler *handler)
{
	struct scan s = {.handler = handler, .text = {sql_skip_blank(text->p, text->end), text->end}};
	bool ends_alike = true, is_allowed;

	if (sql_is_conditional_ddl(s.text.p, text->end)) {
		s.text.end = sql_statement_end(s.text.p, text->end);
		text->p = sql_skip_blank(s.text.end, text->end);
		return scan_conditional_ddl(&s, (struct sql_lexer){s.text.p, text->end});
	}
	/* SQLite divides most scripts itself, as the lexer does, but the splitter divides those of streams. */
	if (memchr(s.text.p, ';', (size_t)(text->end - s.text.p)) != NULL) {
		s.text.end = find_end(s.text);
		ends_alike = sql_statement_end(s.text.p, text->end) == s.text.end;
	}
	text->p = sql_skip_blank(s.text.end, text->end);
	sql_take_explain(&s.text);
	is_allowed = scan_statement(&s) && (ends_alike || need(&s, NEED_UNKNOWN, &s.walk.before));
	table_walk_end(&s.walk);
	return is_allowed;
}

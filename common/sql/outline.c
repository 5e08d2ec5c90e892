/* outline.c - see outline.h. */
#include "common/sql/outline.h"

#include <string.h>

#include "common/sql/statement_kind.h"

#define JOIN_WORDS "LEFT RIGHT FULL OUTER INNER CROSS NATURAL"

/* ---- clauses */

/* name [(columns)] AS [[NOT] MATERIALIZED] ( */
bool sql_begins_definition(struct sql_lexer l, struct sql_token *name)
{
	*name = sql_token_take(&l);
	if (!sql_token_is_name(name) || sql_token_is_word(name, "AS"))
		return false;
	if (sql_take_mark(&l, '(')) { /* sql_take_parentheses() would read nested text again for each level */
		do {
			const struct sql_token column = sql_token_take(&l);

			if (!sql_token_is_name(&column))
				return false;
		} while (sql_take_mark(&l, ','));
		if (!sql_take_mark(&l, ')'))
			return false;
	}
	return (sql_take_keyword(&l, "AS NOT MATERIALIZED") || sql_take_keyword(&l, "AS MATERIALIZED") ||
		sql_take_keyword(&l, "AS")) &&
	       sql_take_mark(&l, '(');
}

/* Whether the first word of a clause has that meaning here. The words without a case are reserved for their clause. */
static bool is_keyword(enum sql_clause clause, const struct sql_token *before, struct sql_lexer after)
{
	struct sql_token name;

	switch (clause) {
	case CLAUSE_FROM: /* IS [NOT] DISTINCT FROM is an operator */
		return before == NULL || !sql_token_is_word(before, "DISTINCT");
	case CLAUSE_UPSERT: /* the ON of a join may begin with a column "conflict" */
		return sql_take_keyword(&after, "CONFLICT") &&
		       (sql_take_mark(&after, '(') || sql_take_keyword(&after, "DO"));
	case CLAUSE_WITH:
		sql_take_keyword(&after, "RECURSIVE");
		return sql_begins_definition(after, &name);
	case CLAUSE_WINDOW:
		return sql_begins_definition(after, &name);
	default:
		return true;
	}
}

enum sql_clause sql_clause_at(const struct sql_token *before, const struct sql_token *t, const char *end)
{
	static const struct {
		char word[sizeof("INTERSECT")];
		enum sql_clause clause;
	} words[] = {
	    {"SELECT", CLAUSE_SELECT},       {"FROM", CLAUSE_FROM},      {"WHERE", CLAUSE_WHERE},
	    {"VALUES", CLAUSE_VALUES},       {"SET", CLAUSE_SET},        {"GROUP", CLAUSE_GROUP},
	    {"HAVING", CLAUSE_HAVING},       {"WINDOW", CLAUSE_WINDOW},  {"ORDER", CLAUSE_ORDER},
	    {"LIMIT", CLAUSE_LIMIT},         {"UNION", CLAUSE_COMPOUND}, {"EXCEPT", CLAUSE_COMPOUND},
	    {"INTERSECT", CLAUSE_COMPOUND},  {"WITH", CLAUSE_WITH},      {"ON", CLAUSE_UPSERT},
	    {"RETURNING", CLAUSE_RETURNING},
	};

	for (size_t i = 0; t->kind == SQL_TOKEN_WORD && i < sizeof(words) / sizeof(words[0]); i++)
		if (sql_token_is_word(t, words[i].word) &&
		    is_keyword(words[i].clause, before, (struct sql_lexer){t->end, end}))
			return words[i].clause;
	return CLAUSE_NONE;
}

bool sql_begins_select(struct sql_lexer l)
{
	const struct sql_token t = sql_token_take(&l);
	const enum sql_clause clause = sql_clause_at(NULL, &t, l.end);

	return clause == CLAUSE_SELECT || clause == CLAUSE_VALUES || clause == CLAUSE_WITH;
}

bool sql_has_subquery(struct sql_lexer l)
{
	for (struct sql_token t; sql_token_next(&l, &t);)
		if (sql_token_is_any(&t, "SELECT VALUES") || (sql_token_is_word(&t, "IN") && !sql_take_mark(&l, '(')))
			return true;
	return false;
}

static bool is_stop(unsigned stops, const struct sql_token *before, const struct sql_token *t, const char *end)
{
	const unsigned clauses = stops & STOP_AT_ANY_CLAUSE;

	if (t->kind == SQL_TOKEN_MARK)
		return *t->start == ';' || *t->start == ')' || (*t->start == ',' && (stops & STOP_AT_COMMA) != 0);
	return clauses != 0 && (clauses & STOP_AT(sql_clause_at(before, t, end))) != 0;
}

struct sql_lexer sql_take_until(struct sql_lexer *l, unsigned stops)
{
	const char *start = l->p = sql_skip_space(l->p, l->end);
	struct sql_token before = {0}, t;
	struct sql_lexer ahead = *l;

	for (ptrdiff_t depth = 0; sql_token_next(&ahead, &t); before = t) {
		if (depth == 0 && is_stop(stops, &before, &t, l->end))
			break;
		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
		l->p = ahead.p;
	}
	return (struct sql_lexer){start, l->p};
}

struct sql_lexer sql_take_clause(struct sql_lexer *l, const char *keyword, unsigned stops)
{
	return sql_take_keyword(l, keyword) ? sql_take_until(l, stops) : (struct sql_lexer){l->p, l->p};
}

struct sql_limit sql_split_limit(struct sql_lexer clause)
{
	struct sql_lexer rest = clause;

	for (struct sql_token t; sql_token_next_outer(&rest, &t);) {
		struct sql_lexer first = {clause.p, t.start};

		if (sql_token_is_mark(&t, ','))
			return (struct sql_limit){sql_take_until(&rest, 0), sql_take_until(&first, 0)};
		if (sql_token_is_word(&t, "OFFSET"))
			return (struct sql_limit){sql_take_until(&first, 0), sql_take_until(&rest, 0)};
	}
	return (struct sql_limit){clause, {clause.end, clause.end}};
}

/* ---- lists */

bool sql_take_inside(struct sql_lexer *l, struct sql_lexer *inside)
{
	const char *open = sql_skip_space(l->p, l->end);

	if (!sql_take_parentheses(l) || l->p - open < 2)
		return false;
	*inside = (struct sql_lexer){open + 1, l->p - 1};
	return true;
}

bool sql_take_item(struct sql_lexer *list, struct sql_lexer *item)
{
	if (clause_is_empty(*list))
		return false;
	*item = sql_take_until(list, STOP_AT_COMMA);
	sql_take_mark(list, ',');
	return !clause_is_empty(*item);
}

bool sql_list_has_name(struct sql_lexer list, const struct sql_token *name)
{
	for (struct sql_token t; sql_token_next_outer(&list, &t);)
		if (sql_token_is_name(&t) && sql_token_same_name(&t, name))
			return true;
	return false;
}

int sql_list_position(struct sql_lexer list, const char *name)
{
	struct sql_lexer item;

	for (int i = 0; sql_take_item(&list, &item); i++)
		if (sql_take_name(&item, name))
			return i;
	return -1;
}

bool sql_take_row(struct sql_lexer *source, struct sql_lexer *row)
{
	return (sql_take_mark(source, ',') || sql_take_keyword(source, "VALUES")) && sql_take_inside(source, row);
}

bool sql_inserts_one_row(struct sql_lexer rest)
{
	struct sql_token t;
	ptrdiff_t depth = 0;

	if (!sql_take_keyword(&rest, "VALUES"))
		return false;
	do { /* sql_take_parentheses() would read the later statements too if a parenthesis is missing. */
		t = sql_token_take(&rest);
		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
	} while (depth > 0 && t.kind != SQL_TOKEN_END && !sql_token_is_mark(&t, ';'));
	t = sql_token_take(&rest);
	return !sql_token_is_mark(&t, ',') && sql_clause_at(NULL, &t, rest.end) != CLAUSE_COMPOUND;
}

struct sql_lexer sql_take_assigned(struct sql_lexer *assignment)
{
	struct sql_lexer columns = *assignment;

	if (!sql_take_inside(assignment, &columns))
		columns.end = sql_token_take(assignment).end;
	sql_take_mark(assignment, '=');
	return columns;
}

struct sql_lexer sql_table_definitions(const char *sql, const char *end)
{
	struct sql_lexer l = {sql, end};

	for (struct sql_token t; sql_token_next(&l, &t) && !sql_token_is_mark(&t, '(');)
		continue;
	return l;
}

/* Inside the parentheses, the word is a name. */
bool sql_table_is_strict(const char *sql, size_t len)
{
	struct sql_lexer l = sql_table_definitions(sql, sql + len);

	sql_take_until(&l, 0);
	return sql_has_token(l.p, l.end, "STRICT");
}

/* ---- FROM */

struct from_item sql_take_from_item(struct sql_lexer *from)
{
	struct from_item item = {0};

	if (!sql_take_parentheses(from)) {
		item.name = item.alias = sql_take_qualified(from, &item.schema);
		item.has_arguments = sql_take_parentheses(from);
	}
	sql_take_alias(from, &item.alias);
	return item;
}

/* ---- what follows a table's name */

bool sql_take_alias(struct sql_lexer *l, struct sql_token *alias)
{
	struct sql_lexer ahead = *l;
	struct sql_token t = sql_token_take(&ahead);

	if (sql_token_is_word(&t, "AS"))
		t = sql_token_take(&ahead);
	else if (!sql_token_is_name(&t) || sql_clause_at(NULL, &t, l->end) != CLAUSE_NONE ||
		 sql_token_is_any(&t, "JOIN ON USING NOT INDEXED DEFAULT " JOIN_WORDS))
		return false;
	*alias = t;
	*l = ahead;
	return true;
}

bool sql_take_hint(struct sql_lexer *l)
{
	struct sql_lexer ahead = *l;
	struct sql_token index;

	if (!sql_take_keyword(&ahead, "INDEXED BY"))
		return sql_take_keyword(l, "NOT INDEXED");
	index = sql_token_take(&ahead);
	if (!sql_token_is_name(&index) || sql_clause_at(NULL, &index, l->end) != CLAUSE_NONE)
		return false; /* a column "indexed" has the alias "by" */
	*l = ahead;
	return true;
}

bool sql_may_precede_hint(const struct sql_token *t)
{
	return sql_token_is_name(t) && !sql_token_is_any(t, "FROM JOIN");
}

/* LEFT and its kin are names unless they stand between a complete operand and JOIN. */
unsigned sql_take_join(struct sql_lexer *from)
{
	unsigned constraint = 0, type = 0;
	bool expects_name = false;

	for (struct sql_token t; sql_token_next_outer(from, &t) && !sql_token_is_mark(&t, ',');) {
		if (sql_token_is_word(&t, "JOIN"))
			return constraint | type;
		if (sql_token_is_word(&t, "USING"))
			constraint = JOIN_BY_NAME;
		if (expects_name || !sql_token_is_any(&t, JOIN_WORDS))
			type = 0;
		else if (sql_token_is_word(&t, "NATURAL"))
			type |= JOIN_BY_NAME;
		else if (sql_token_is_any(&t, "LEFT RIGHT FULL"))
			type |= sql_token_is_word(&t, "LEFT") ? JOIN_LEFT : JOIN_RIGHT;
		expects_name = t.kind == SQL_TOKEN_MARK ? *t.start != '(' : sql_token_is_any(&t, "AS ON AND OR NOT IS");
	}
	return constraint;
}

bool sql_joins_without_target(struct sql_lexer from)
{
	while (!clause_is_empty(from)) {
		sql_take_from_item(&from);
		if ((sql_take_join(&from) & (JOIN_BY_NAME | JOIN_RIGHT)) != 0)
			return true;
	}
	return false;
}

bool sql_from_has_alias(struct sql_lexer from, const struct sql_token *name)
{
	for (; !clause_is_empty(from); sql_take_join(&from)) {
		const struct from_item item = sql_take_from_item(&from);

		if (sql_token_is_name(&item.alias) && sql_token_same_name(&item.alias, name))
			return true;
	}
	return false;
}

/* ---- statements */

static enum write_conflict take_conflict(struct sql_lexer *l)
{
	struct sql_token t;

	if (!sql_take_keyword(l, "OR"))
		return WRITE_OR_OTHER;
	t = sql_token_take(l);
	if (sql_token_is_word(&t, "REPLACE"))
		return WRITE_OR_REPLACE;
	if (sql_token_is_word(&t, "IGNORE"))
		return WRITE_OR_IGNORE;
	return sql_token_is_word(&t, "FAIL") ? WRITE_OR_FAIL : WRITE_OR_OTHER;
}

static enum sql_verb take_create(struct sql_outline *o, struct sql_lexer *l)
{
	struct sql_token object;

	o->schema = sql_take(l, "TEMP") || sql_take(l, "TEMPORARY") ? "temp" : "main";
	object = sql_token_take(l);
	if (sql_token_is_any(&object, "UNIQUE VIRTUAL"))
		sql_token_take(l);
	o->if_not_exists = sql_take_keyword(l, "IF NOT EXISTS");
	if (sql_token_is_word(&object, "TABLE"))
		return VERB_CREATE_TABLE;
	return sql_token_is_word(&object, "TRIGGER") ? VERB_CREATE_TRIGGER : VERB_CREATE_OTHER;
}

/* Takes the words before the object's name. */
static enum sql_verb take_verb(struct sql_outline *o, struct sql_lexer *l)
{
	const bool replaces = sql_take(l, "REPLACE");

	if (replaces || sql_take(l, "INSERT")) {
		o->conflict = replaces ? WRITE_OR_REPLACE : take_conflict(l);
		return sql_take(l, "INTO") ? VERB_INSERT : VERB_OTHER;
	}
	if (sql_take(l, "UPDATE")) {
		o->conflict = take_conflict(l);
		return VERB_UPDATE;
	}
	if (sql_take(l, "DELETE FROM"))
		return VERB_DELETE;
	if (sql_take(l, "CREATE"))
		return take_create(o, l);
	if (sql_take(l, "DROP")) {
		const struct sql_token object = sql_token_take(l);

		sql_take_keyword(l, "IF EXISTS");
		return sql_token_is_word(&object, "TABLE") ? VERB_DROP_TABLE : VERB_DROP_OTHER;
	}
	return sql_take(l, "ALTER TABLE") ? VERB_ALTER_OTHER : VERB_OTHER;
}

struct sql_outline sql_outline_head(const char *sql, const char *end)
{
	struct sql_lexer l = {sql_skip_blank(sql, end), end};
	struct sql_outline o = {.with = l};
	struct sql_token schema;

	sql_take_with(&l);
	o.with.end = o.head.p = l.p;
	if ((o.verb = take_verb(&o, &l)) == VERB_OTHER)
		return o;
	o.name = sql_take_qualified(&l, &schema);
	if (schema.kind != SQL_TOKEN_END)
		o.schema = sql_token_is_named(&schema, "temp") ? "temp" : "main";
	o.if_not_exists = o.if_not_exists && strcmp(o.schema, "main") == 0;
	o.alias = o.verb <= VERB_DELETE && sql_take_keyword(&l, "AS") ? sql_token_take(&l) : o.name;
	o.head.end = l.p;
	if (o.verb == VERB_INSERT) {
		sql_take_inside(&l, &o.columns);
		o.selects = sql_comes_next(l, "SELECT") || sql_comes_next(l, "WITH");
	} else if (o.verb == VERB_CREATE_TABLE) {
		o.selects = sql_token_is_name(&o.name) && sql_take_keyword(&l, "AS");
	} else if (o.verb == VERB_ALTER_OTHER && sql_take_keyword(&l, "RENAME TO")) {
		o.verb = VERB_RENAME_TABLE;
		o.new_name = sql_token_take(&l);
	}
	o.source = l;
	return o;
}

bool sql_is_conditional_ddl(const char *sql, const char *end)
{
	struct sql_lexer l = {sql_skip_blank(sql, end), end};

	if (!sql_take(&l, "DROP"))
		return sql_comes_next(l, "CREATE") && sql_outline_head(sql, end).if_not_exists;
	sql_token_take(&l);
	return sql_take_keyword(&l, "IF EXISTS");
}

static bool take_ignored_with(struct sql_lexer *source)
{
	struct sql_lexer rest = *source;

	sql_take_with(&rest);
	if (!sql_inserts_one_row(rest))
		return false;
	*source = rest;
	return true;
}

bool sql_outline_write(struct sql_outline *o, const char *sql, size_t len)
{
	struct sql_lexer l;

	*o = sql_outline_head(sql, sql + len);
	l = o->source;
	if (o->verb == VERB_INSERT) {
		o->has_ignored_with = o->selects && take_ignored_with(&l);
		sql_take_keyword(&l, "DEFAULT VALUES");
		o->source = sql_take_until(&l, STOP_AT(CLAUSE_UPSERT) | STOP_AT(CLAUSE_RETURNING));
		o->upsert = sql_take_until(&l, STOP_AT(CLAUSE_RETURNING));
	} else if (o->verb == VERB_UPDATE || o->verb == VERB_DELETE) {
		sql_take_hint(&l);
		o->source = sql_take_clause(&l, "SET", STOP_AT_ANY_CLAUSE);
		o->from = sql_take_clause(&l, "FROM", STOP_AT_ANY_CLAUSE);
		o->where = sql_take_clause(&l, "WHERE", STOP_AT_ANY_CLAUSE);
	} else if (o->selects && strcmp(o->schema, "main") == 0) {
		o->source = sql_take_until(&l, 0);
	} else {
		return false;
	}
	o->returning = sql_take_until(&l, STOP_AT(CLAUSE_ORDER) | STOP_AT(CLAUSE_LIMIT));
	o->limit = sql_take_until(&l, 0);
	return sql_token_is_name(&o->name) && sql_token_is_name(&o->alias);
}

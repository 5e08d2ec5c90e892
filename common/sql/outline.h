/*
 * outline.h - the structure of an SQL statement: its verb, its object, its clauses, and the lists and joins in them.
 *
 * SQLite accepts many keywords as names, among them CONFLICT, WINDOW, WITH and LEFT. This module decides where such a
 * word is a keyword, so that no other has to. table_walk.h builds on it to find the tables at any depth.
 *
 * This is no full parser. A clause or an expression is a span of the text, so nothing is allocated, and time is linear.
 * The results are meaningful only for a statement that SQLite accepts, but any text is safe. Pure; cannot fail.
 */
#ifndef GRIZZLY_COMMON_SQL_OUTLINE_H
#define GRIZZLY_COMMON_SQL_OUTLINE_H

#include "common/sql/lexer.h"

/* ---- clauses */

/* Those from SELECT to LIMIT are in the order of a simple SELECT. */
enum sql_clause {
	CLAUSE_NONE,
	CLAUSE_SELECT, /* the result columns */
	CLAUSE_FROM,
	CLAUSE_WHERE,
	CLAUSE_GROUP,
	CLAUSE_HAVING,
	CLAUSE_WINDOW,
	CLAUSE_ORDER,
	CLAUSE_LIMIT,
	CLAUSE_COMPOUND, /* UNION, EXCEPT or INTERSECT */
	CLAUSE_WITH,
	CLAUSE_VALUES,
	CLAUSE_SET,
	CLAUSE_UPSERT, /* ON CONFLICT */
	CLAUSE_RETURNING,
};

/* The clause that begins with t. before is the previous token, or NULL outside an expression; end is the text's. */
enum sql_clause sql_clause_at(const struct sql_token *before, const struct sql_token *t, const char *end);
/* Whether a SELECT comes next. It may begin with WITH or VALUES. */
bool sql_begins_select(struct sql_lexer l);
bool sql_has_subquery(struct sql_lexer l); /* `IN table` counts too */
/* Whether the definition of a common table expression (CTE) or of a window comes next. Sets *name. */
bool sql_begins_definition(struct sql_lexer l, struct sql_token *name);

#define STOP_AT(clause)    (1u << (clause))
#define STOP_AT_COMMA      STOP_AT(CLAUSE_NONE)
#define STOP_AT_ANY_CLAUSE (~STOP_AT_COMMA)

/* Takes all before the first of the stops outside parentheses, a semicolon, or an unmatched closing parenthesis. The
 * span ends with a token, so that no comment can swallow what is appended to it. */
struct sql_lexer sql_take_until(struct sql_lexer *l, unsigned stops);
/* The same after a keyword. The span is empty if that keyword does not come next. */
struct sql_lexer sql_take_clause(struct sql_lexer *l, const char *keyword, unsigned stops);

static inline bool clause_is_empty(struct sql_lexer span)
{
	return span.p == span.end;
}

struct sql_limit {
	struct sql_lexer count, offset; /* the offset may be empty */
};

struct sql_limit sql_split_limit(struct sql_lexer clause); /* which lacks the keyword LIMIT */

/* ---- lists */

/* Takes parentheses, if they come next, and sets *inside to their content. */
bool sql_take_inside(struct sql_lexer *l, struct sql_lexer *inside);
/* Takes the next item of a list, and its comma. False: the list has ended. */
bool sql_take_item(struct sql_lexer *list, struct sql_lexer *item);
/* Whether the list has this name outside parentheses. */
bool sql_list_has_name(struct sql_lexer list, const struct sql_token *name);
int sql_list_position(struct sql_lexer list, const char *name); /* of the first item that begins with it, or -1 */
/* Takes the next row of `VALUES (…), (…)`, and sets *row to the list of its values. False: no row follows; *source is
 * then empty unless it is more than a list of rows. */
bool sql_take_row(struct sql_lexer *source, struct sql_lexer *row);
/* Whether the rest of an INSERT is VALUES with one row. SQLite ignores a WITH that stands directly before that. */
bool sql_inserts_one_row(struct sql_lexer rest);
/* Takes `column =` or `(column, …) =` from an item of SET, and returns the list of the columns. */
struct sql_lexer sql_take_assigned(struct sql_lexer *assignment);
/* The text of a CREATE TABLE from its first column on, for sql_take_item(). */
struct sql_lexer sql_table_definitions(const char *sql, const char *end);
/* Whether it makes a STRICT table, where the type ANY leaves values as they are. */
bool sql_table_is_strict(const char *sql, size_t len);

/* ---- FROM */

#define SQL_JOIN_TABLES_MAX 64 /* SQLite's limit */

struct from_item {
	struct sql_token schema, name, alias; /* SQL_TOKEN_END for a subquery */
	bool has_arguments;
};

struct from_item sql_take_from_item(struct sql_lexer *from);                  /* with its alias */
bool sql_from_has_alias(struct sql_lexer from, const struct sql_token *name); /* outside parentheses */

/* ---- what follows a table's name, in this order */

bool sql_take_alias(struct sql_lexer *l, struct sql_token *alias); /* [AS] alias. False: *alias is unchanged */
bool sql_take_hint(struct sql_lexer *l);                           /* INDEXED BY name, or NOT INDEXED */
/* For code that looks for hints in a whole text. In `JOIN indexed by ON x`, the table "indexed" has the alias "by". */
bool sql_may_precede_hint(const struct sql_token *t);

enum { JOIN_LEFT = 1, JOIN_RIGHT = 2 /* or FULL */, JOIN_BY_NAME = 4 /* NATURAL or USING */ };

/* Takes all up to the next table of a FROM clause, and returns the JOIN_ flags of what it has taken. */
unsigned sql_take_join(struct sql_lexer *from);
/* Whether the FROM of an UPDATE needs parentheses when a SELECT lists it after the target. SQLite joins its tables
 * before it adds the target, so USING, NATURAL and RIGHT JOIN do not include that. */
bool sql_joins_without_target(struct sql_lexer from);

/* ---- statements */

enum sql_verb {
	VERB_OTHER,
	VERB_INSERT, /* or REPLACE */
	VERB_UPDATE,
	VERB_DELETE,
	VERB_ALTER_OTHER,
	VERB_DROP_OTHER,
	/* The following create an object, or take a table's name away. */
	VERB_CREATE_TABLE,
	VERB_CREATE_TRIGGER,
	VERB_CREATE_OTHER, /* an index, a view or a virtual table */
	VERB_RENAME_TABLE,
	VERB_DROP_TABLE,
};

enum write_conflict { WRITE_OR_OTHER, WRITE_OR_REPLACE, WRITE_OR_IGNORE, WRITE_OR_FAIL };

struct sql_outline {
	enum sql_verb verb;
	enum write_conflict conflict;
	const char *schema;           /* "main" or "temp"; NULL if SQLite searches both */
	struct sql_token name, alias; /* of the object; the alias is the name if the statement has none */
	struct sql_token new_name;    /* of VERB_RENAME_TABLE */
	bool if_not_exists;           /* it is a CREATE … IF NOT EXISTS, and not of a temporary object */
	bool has_ignored_with;        /* before `source`; see sql_inserts_one_row(). It may have parameters */
	bool selects;                 /* it is an INSERT … SELECT or a CREATE TABLE … AS */

	/* In the order of the text. A span is empty if the statement lacks it. */
	struct sql_lexer with;    /* WITH and its tables */
	struct sql_lexer head;    /* from the verb to the alias */
	struct sql_lexer columns; /* of an INSERT, without the parentheses */
	struct sql_lexer source;  /* VALUES or SELECT; empty for DEFAULT VALUES. Of an UPDATE, what follows SET */
	struct sql_lexer from;    /* of an UPDATE, without the keyword */
	struct sql_lexer where;   /* of an UPDATE or DELETE, without the keyword */
	struct sql_lexer upsert, returning; /* with their keywords */
	struct sql_lexer limit;             /* ORDER BY and LIMIT of an UPDATE or DELETE, with their keywords */
};

/* Reads the first statement only as far as `columns`. `source` is all the rest of the text. */
struct sql_outline sql_outline_head(const char *sql, const char *end);
/* Whether it is a DROP … IF EXISTS, or has `if_not_exists`. */
bool sql_is_conditional_ddl(const char *sql, const char *end);
/* Reads all of an INSERT, UPDATE, DELETE or CREATE TABLE … AS. False: it is another statement, or creates a temporary
 * table. */
bool sql_outline_write(struct sql_outline *o, const char *sql, size_t len);

#endif

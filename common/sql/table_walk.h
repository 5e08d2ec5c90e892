/*
 * table_walk.h - walks over the tokens of SQL statements, and tells which of them name tables or views.
 *
 * SQLite's authorizer cannot list them: it reports neither a table that is only joined with USING, nor a view whose
 * columns are not used, nor a table that has been dropped. The walk misses no name. It also finds table-valued
 * functions, and rarely takes a common table expression (CTE) for a table, such as one that is used before its
 * definition. It needs one byte for each open parenthesis. Pure.
 */
#ifndef GRIZZLY_COMMON_SQL_TABLE_WALK_H
#define GRIZZLY_COMMON_SQL_TABLE_WALK_H

#include "common/base/buf.h"
#include "common/sql/outline.h"

#define TABLE_WALK_CTES_MAX 200 /* further ones count as tables */

enum table_use {
	USE_NONE = 0,
	USE_FROM = 1,    /* in a FROM clause */
	USE_IN = 2,      /* x IN table */
	USE_WRITE = 4,   /* the target of an INSERT, UPDATE or DELETE */
	USE_TRIGGER = 8, /* CREATE TRIGGER … ON table */
	USE_READ = USE_FROM | USE_IN,
};

struct sql_cte {
	struct sql_token name;
	unsigned depth; /* of its WITH */
	bool is_of_compound;
	bool may_be_hidden; /* SQLite may not find it in the current clause of its compound SELECT */
};

/* Set lexer and zero the rest. Call table_walk_end() at last. */
struct table_walk {
	struct sql_lexer lexer;
	struct sql_token token, before;
	enum table_use use;      /* of the table whose name, schema or host:port@table the token is */
	enum table_use expected; /* the same for the next token, if that is a name */
	enum sql_clause clause;
	bool in_trigger_head; /* between CREATE TRIGGER and ON */
	struct buf outer;     /* the clause outside each open parenthesis, so its length is the depth */
	char *name;           /* what table_walk_next_name() has found */
	bool has_target;      /* the statement has named the table that it writes */
	size_t leading_ctes;  /* those before the target, which all clauses see */
	size_t cte_count;
	bool knows_collate, has_collate;          /* whether that keyword occurs from some earlier token on */
	struct sql_cte ctes[TABLE_WALK_CTES_MAX]; /* those in scope */
};

/* Moves to the next token. Returns false at the end of the text. */
bool table_walk_step(struct table_walk *w);
/* Moves on to a token that the caller has read from the same text, and returns its use. */
enum table_use table_walk_to(struct table_walk *w, const struct sql_token *t);
/* The CTE that the current token surely names, or NULL. */
const struct sql_cte *table_walk_cte(const struct table_walk *w);
/* Moves to the next local table that has one of the uses. *name lacks the schema. False: the text has ended. */
bool table_walk_next(struct table_walk *w, unsigned uses, struct sql_token *name);
/* The same without quotes, valid until the next call. Also false if memory is short, which table_walk_end() tells. */
bool table_walk_next_name(struct table_walk *w, unsigned uses, const char **name);
/* Frees the walk's memory. False: it has lacked some, so its results are not reliable. */
bool table_walk_end(struct table_walk *w);

#endif

/*
 * write_form.h - the clauses of an INSERT, UPDATE, DELETE or CREATE TABLE … AS, and two changes to their text.
 *
 * A clause is a span of the statement's text, and is empty if the statement lacks it. The spans are meaningful only for
 * a statement that SQLite has prepared, but any text is safe. out->failed reports a lack of memory.
 */
#ifndef GRIZZLY_PARTITION_PLAN_WRITE_FORM_H
#define GRIZZLY_PARTITION_PLAN_WRITE_FORM_H

#include "common/base/buf.h"
#include "common/partition/catalog.h"
#include "common/sql/lexer.h"

enum write_verb { WRITE_INSERT, WRITE_UPDATE, WRITE_DELETE, WRITE_CREATE };
enum write_conflict { WRITE_OR_OTHER, WRITE_OR_REPLACE, WRITE_OR_IGNORE, WRITE_OR_FAIL };

struct write_form {
	enum write_verb verb;
	enum write_conflict conflict;
	struct sql_token table, alias; /* the alias is the table if the statement has none */
	bool if_not_exists;

	/* In the order of the text. */
	struct sql_lexer with;    /* WITH and its tables */
	struct sql_lexer head;    /* from the verb to the end of `target` */
	struct sql_lexer target;  /* [schema.]table [AS alias] */
	struct sql_lexer columns; /* of an INSERT, without the parentheses */
	struct sql_lexer source; /* VALUES … or SELECT …; empty for DEFAULT VALUES. Of an UPDATE, what follows SET */
	struct sql_lexer from;   /* of an UPDATE, without the keyword */
	struct sql_lexer where;  /* of an UPDATE or DELETE, without the keyword */
	struct sql_lexer upsert;    /* ON CONFLICT … */
	struct sql_lexer returning; /* RETURNING … */
	struct sql_lexer limit;     /* ORDER BY … LIMIT … of an UPDATE or DELETE */
};

/* False: the statement is of another kind. */
bool write_form_read(struct write_form *f, const char *sql, size_t len);

static inline bool clause_is_empty(struct sql_lexer span)
{
	return span.p == span.end;
}

/* Takes parentheses, if they come next, and sets *inside to their content. */
bool write_form_take_inside(struct sql_lexer *l, struct sql_lexer *inside);

/* Takes the next item of a list, and its comma. False: the list has ended. */
bool write_form_take_item(struct sql_lexer *list, struct sql_lexer *item);

/* Takes the next row of `VALUES (…), (…)` from a copy of f->source, and sets *row to the list of its values. False:
 * no row follows; *source is then empty unless it is more than a list of rows. */
bool write_form_take_row(struct sql_lexer *source, struct sql_lexer *row);

/* Finds the positions of the key and the id among the values of an INSERT's row; -1 means that one is not given. db has
 * the table. Returns an SQLite result code. */
int write_form_find_columns(const struct write_form *f, sqlite3 *db, const struct catalog_table *table, int *key,
			    int *id);

/* Each of these appends a statement that has the same parameters as the original, and a NUL. */

/* An INSERT of one row or of DEFAULT VALUES, in which the writer generates the id if it is missing or NULL
 * (generated_ids.h). position is that of the id among the row's values, or -1. */
void write_form_put_with_id(const struct write_form *f, const struct catalog_table *table, int position,
			    struct buf *out);

/* An UPDATE or DELETE that ignores the rows of buckets which the partition does not own. */
void write_form_put_owned(const struct write_form *f, const struct catalog_table *table, struct buf *out);

#endif

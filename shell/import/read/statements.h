/* statements.h - the statements of an SQL file, and what each means for loading the file in several requests. */
#ifndef GRIZZLY_SHELL_IMPORT_READ_STATEMENTS_H
#define GRIZZLY_SHELL_IMPORT_READ_STATEMENTS_H

#include <sqlite3.h>

#include "common/sql/lexer.h"
#include "common/sql/statement_kind.h"
#include "shell/import/read/notes.h"
#include "shell/import/read/text_stream.h"

#define STATEMENT_TABLE_SIZE 256

/* How a statement affects loading, beyond what its kind says. */
enum load_effect {
	EFFECT_NONE,
	EFFECT_CREATE_TABLE,
	EFFECT_INSERT,
	EFFECT_CHANGE,        /* UPDATE, REPLACE, INSERT OR …, INSERT … SELECT */
	EFFECT_REMOVAL,       /* DROP, ALTER, DELETE: rows that the file has inserted may be gone afterwards */
	EFFECT_STATEFUL,      /* savepoints, temporary tables, last_insert_rowid(): they end with their request */
	EFFECT_VIRTUAL_TABLE, /* a dump's INSERT INTO sqlite_schema */
	EFFECT_BOOKKEEPING,   /* creates or fills another cluster's own tables */
};

struct file_statement {
	const char *sql; /* in the stream's window, with its semicolon */
	size_t len;
	uint64_t line;
	bool has_semicolon;
	enum sql_kind kind;
	enum load_effect effect;
	char table[STATEMENT_TABLE_SIZE]; /* that it creates, changes or drops; "": not known */
	bool may_exist;                   /* it is a CREATE TABLE IF NOT EXISTS */
	struct tally comments_with_cr;    /* so far; zero it before the first statement */
};

/* False at the end, and after an error: em->err tells which. */
bool statements_next(struct text_stream *s, struct file_statement *out, struct errmsg *em);
/* Prepares the statement in an empty database, and returns SQLite's message if its syntax is wrong; else NULL. */
const char *statements_syntax_error(sqlite3 *empty, const char *sql, size_t len);
/* Whether the text begins with valid statements. Unless the first ends its line, three are tried, for
 * "commit;author" begins a CSV file. */
bool statements_begin_here(const char *p, const char *end);
/* Counts the values that MySQL would read differently, if the statement is written as MySQL's tools write. False: it
 * shows that the file is meant for SQLite. */
bool statements_count_mysql_values(const struct file_statement *st, struct tally *values);
/* Whether it defines a column that another system would number, by serial, AUTO_INCREMENT or IDENTITY. */
bool statements_find_serial(const struct file_statement *st, struct sql_token *column);
bool statements_turns_foreign_keys_off(const struct file_statement *st);
/* For a statement without a semicolon: whether the file may have been cut off within it. */
bool statements_seems_cut_off(const struct file_statement *st);

#endif

/*
 * splitter.h - finds the ends of SQL statements, also in text that arrives in pieces.
 *
 * A semicolon ends a statement unless it is in quotes, in a comment or in the body of a trigger. As in SQLite, that
 * body ends at an END that follows a semicolon, so the END of a CASE does not end it. Time is linear in the text
 * however it is divided; sqlite3_complete() would read a long statement again for each of its lines. Pure.
 */
#ifndef GRIZZLY_COMMON_SQL_SPLITTER_H
#define GRIZZLY_COMMON_SQL_SPLITTER_H

#include "common/sql/lexer.h"

/* The stage records which tokens the current statement has had so far. */
enum split_stage {
	SPLIT_BLANK,      /* none */
	SPLIT_EXPLAIN,    /* EXPLAIN [QUERY PLAN] */
	SPLIT_CREATE,     /* CREATE [TEMP] */
	SPLIT_PLAIN,      /* the next semicolon ends the statement */
	SPLIT_TRIGGER,    /* CREATE TRIGGER, before its END */
	SPLIT_STEP_ENDED, /* the same, directly after a semicolon */
};

/* Zero-initialise it. */
struct splitter {
	enum split_stage stage;
	size_t scanned;     /* the next call continues at this offset */
	const char *closer; /* of the quote or comment that is open there; NULL: none */
};

/* text is the statement from its beginning, as far as it has arrived. Returns its length with the final semicolon, and
 * resets the splitter for the next statement. 0: it is incomplete; call again when the text has grown. */
size_t splitter_scan(struct splitter *s, const char *text, size_t len);
/* Whether the len bytes of the last, incomplete scan are only white space and closed comments. */
bool splitter_is_blank(const struct splitter *s, size_t len);
/* The stage after one more token, for callers that read the tokens anyway. SPLIT_BLANK: t has ended the statement. */
enum split_stage splitter_advance(enum split_stage stage, const struct sql_token *t);

/* ---- complete texts */

/* The final semicolon of the statement at p; end if it has none. */
const char *sql_statement_end(const char *p, const char *end);
/* Whether something follows the first semicolon: another statement, or the rest of a trigger. */
bool sql_looks_several(const char *sql, const char *end);

enum sql_hidden {
	SQL_HIDDEN_NOTHING,
	SQL_HIDDEN_TEXT,       /* a -- comment continues after a CR, which editors show as a line end */
	SQL_HIDDEN_STATEMENTS, /* the same, over a semicolon or to the end */
	SQL_HIDDEN_UNCLOSED,   /* a block comment has a semicolon, and is never closed */
};

#define SQL_HIDDEN_MESSAGE "a -- comment ends with CR alone, and hides the SQL after it; use LF or CRLF as line ends"

/* Looks for a comment that covers more than it appears to, and moves *at to it. */
enum sql_hidden sql_find_hidden(const char **at, const char *end);

#endif

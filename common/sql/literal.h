/*
 * literal.h - writes names, values and statements as SQL text that SQLite reads back unchanged.
 *
 * Each function appends to a buffer; out->failed reports a lack of memory.
 */
#ifndef GRIZZLY_COMMON_SQL_LITERAL_H
#define GRIZZLY_COMMON_SQL_LITERAL_H

#include <sqlite3.h>

#include "common/base/buf.h"
#include "common/sql/lexer.h"

struct sql_outline;

#define SQL_READ_REAL "SELECT CAST(? AS REAL)"

static inline struct sql_lexer sql_span(const struct buf *text)
{
	const char *start = text->len > 0 ? (const char *)text->data : "";

	return (struct sql_lexer){start, start + text->len};
}

/* The text between quotes, with those inside it doubled. */
void sql_put_quoted(struct buf *out, const char *text, size_t len, char quote);
void sql_put_identifier(struct buf *out, const char *name, size_t len);
void sql_put_name(struct buf *out, const char *before, const char *name); /* plain SQL, then an identifier */
/* Plain SQL, then the span between spaces. Nothing if the span is empty. */
void sql_put_span(struct buf *out, const char *before, struct sql_lexer span);
/* The clauses from FROM on of the SELECT that finds the rows of an UPDATE or DELETE. `schema` may be NULL. */
void sql_put_changed_rows(struct buf *out, const struct sql_outline *write, const char *schema);

/* prefix is the letter before the hexadecimal digits: 'X' in the server's dumps, 'x' in the shell's output. */
void sql_put_blob(struct buf *out, const void *bytes, size_t len, char prefix);
/* A string literal, or the CAST of a blob if a script cannot contain the bytes. */
void sql_put_text(struct buf *out, const char *text, size_t len, char prefix);
/* SQLite misreads the last bit of some numbers. If read_real, a prepared SQL_READ_REAL, shows that, the number gets
 * more digits or becomes an exact expression. If read_real is NULL, the number is written in its shortest form. */
void sql_put_real(struct buf *out, double real, sqlite3_stmt *read_real);
void sql_put_exact_real(struct buf *out, double real); /* for any version of SQLite, but hard to read */

/* A statement from sqlite_schema with a semicolon and a line feed. It may end within a comment, which is closed. */
void sql_put_statement(struct buf *out, const char *sql);

#endif

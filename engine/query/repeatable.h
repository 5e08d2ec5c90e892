/*
 * repeatable.h - finds the statements whose results can differ in a replay although the data is the same.
 *
 * On the connection's thread, while the statement is not running.
 */
#ifndef GRIZZLY_ENGINE_QUERY_REPEATABLE_H
#define GRIZZLY_ENGINE_QUERY_REPEATABLE_H

#include "engine/query/conn.h"
#include "engine/query/functions/sql_functions.h"

/* Whether the statement describes the connection or the file, or only calls functions of extensions. Unless these run
 * SQL of their own, its rows say nothing about the data, and a replay need not give them again. */
bool statement_ignores_data(const struct statement *s, const struct query_statement *text);
bool pragma_ignores_data(const struct query_statement *text); /* false for any other kind of statement */

#define CALLS_UNKNOWN (~0u) /* all kinds, because the lookup has failed */

/* Finds the kinds of calls in its program. That needs a second compilation, but includes the defaults and CHECKs, which
 * the authorizer does not see. */
unsigned statement_program_calls(struct query_conn *c, struct statement *s);

/* Whether it calls an extension's function that is not deterministic, perhaps in a view, a trigger or a default. The
 * answer is yes if the lookup fails, which costs the write lock at most. It replaces the connection's error message. */
bool statement_is_volatile(struct query_conn *c, struct statement *s);

/* Whether the result of a read follows from the pages that it uses, the clock and the random bytes. Virtual tables,
 * extensions and the connection's counters have other state. The answer is no if the lookup fails. */
bool sql_depends_only_on_pages(struct query_conn *c, const char *sql);

#endif

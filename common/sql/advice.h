/* advice.h - suggests Grizzly's statement for one that is misspelled, or that another database has. Pure. */
#ifndef GRIZZLY_COMMON_SQL_ADVICE_H
#define GRIZZLY_COMMON_SQL_ADVICE_H

#define ADVICE_ONE_DATABASE "a cluster has one database, so start another cluster for a second one (see databases.md)"

/* message: why SQLite cannot prepare the first statement of sql, which is NUL-terminated. NULL: there is no advice. */
const char *sql_advice(const char *message, const char *sql);
/* The advice that the first words of the statement decide alone, or NULL. */
const char *sql_statement_advice(const char *sql, const char *end);

#endif

/* advice.h - suggests Grizzly's statement for one that is misspelled, or that another database has. Pure. */
#ifndef GRIZZLY_COMMON_SQL_ADVICE_H
#define GRIZZLY_COMMON_SQL_ADVICE_H

/* message: why SQLite cannot prepare the first statement of sql, which is NUL-terminated. NULL: there is no advice. */
const char *sql_advice(const char *message, const char *sql);

#endif

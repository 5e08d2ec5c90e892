/*
 * foreign.h - recognises files that an import cannot read, so that its message names their format and a remedy.
 *
 * All functions look at the beginning of a file, from p to end. Pure.
 */
#ifndef GRIZZLY_SHELL_IMPORT_READ_FOREIGN_H
#define GRIZZLY_SHELL_IMPORT_READ_FOREIGN_H

#include <stdbool.h>

#include "common/base/err.h"

#define FOREIGN_SQL_PAGE "docs/data/migrating.md"

/* Whether an extended regular expression matches within the first 64 KiB, in any case of letters. ^ and $ match at each
 * line, \` only at p. */
bool foreign_matches(const char *pattern, const char *p, const char *end);

/* Fails for archives and for the binary formats of other programs. */
enum db_err foreign_refuse_binary(const char *p, const char *end, struct errmsg *em);
/* Fails for XML, YAML and other text that is no CSV. p is behind the comments. */
enum db_err foreign_refuse_text(const char *p, const char *end, struct errmsg *em);
/* For a file that parses as one CSV column: the separator that it seems to have, as --separator names it. Else NULL. */
const char *foreign_separator(const char *p, const char *end);
/* For such a file: whether it seems to be settings, as in YAML or INI. */
bool foreign_is_settings(const char *p, const char *end);

/* Fails if the comments before the first statement are those of a dump of MySQL or PostgreSQL. */
enum db_err foreign_refuse_dump(const char *p, const char *end, struct errmsg *em);
/* If the SQL has failed with *em because it is written for one of these, adds that to the message. */
void foreign_explain_sql(const char *p, const char *end, struct errmsg *em);

#endif

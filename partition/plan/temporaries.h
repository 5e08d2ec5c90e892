/*
 * temporaries.h - finds the names in a statement that mean temporary tables or views.
 *
 * SQLite looks for a name without a schema among the temporary objects first. Only partition 1 has those, so any other
 * connection would use the stored table of that name instead.
 *
 * db has the schema. Both functions return an SQLite result code.
 */
#ifndef GRIZZLY_PARTITION_PLAN_TEMPORARIES_H
#define GRIZZLY_PARTITION_PLAN_TEMPORARIES_H

#include <sqlite3.h>

#include "common/sql/outline.h"

/* Sets *found to whether the target of a write is temporary. */
int temporaries_find_target(sqlite3 *db, const struct sql_outline *write, bool *found);
/* Sets *found to whether the text reads a temporary object. The probe cannot tell, because it sees only scans, and a
 * view or an unused join has none. */
int temporaries_find_read(sqlite3 *db, struct sql_lexer text, bool *found);

#endif

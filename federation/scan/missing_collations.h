/*
 * missing_collations.h - stand-ins for the collations of remote columns that no local extension defines.
 *
 * With them, SQLite can declare such a column and pass its values on. Comparing two different texts fails the query.
 * SQLite does not notice that failure, so whoever runs a statement must check query->error afterwards.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_MISSING_COLLATIONS_H
#define GRIZZLY_FEDERATION_SCAN_MISSING_COLLATIONS_H

#include <sqlite3.h>

#include "federation/scan/query.h"

/* For all tables of the query. Returns an SQLite result code. */
int missing_collations_add(struct remote_query *q, sqlite3 *db);
/* While db has a running statement or an open blob, a stand-in stays, and interrupts any statement that uses it. */
void missing_collations_remove(struct remote_query *q, sqlite3 *db);

#endif

/* hook_values.h - reads the values that SQLite's preupdate hook reports. */
#ifndef GRIZZLY_ENGINE_CLAIMS_FINDER_HOOK_VALUES_H
#define GRIZZLY_ENGINE_CLAIMS_FINDER_HOOK_VALUES_H

#include "engine/claims/finder/schema.h"

/* Both work only inside the hook. NULL: it does not report the column. */
sqlite3_value *hook_value(sqlite3 *db, const struct claim_table *t, int cid, bool is_old);
bool hook_row_is_nested(sqlite3 *db); /* a trigger or a foreign key writes it */

#endif

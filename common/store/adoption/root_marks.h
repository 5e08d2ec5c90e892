/* root_marks.h - marks the roots that a transaction has created, by SQL. schema_roots.h says why. */
#ifndef GRIZZLY_COMMON_STORE_ADOPTION_ROOT_MARKS_H
#define GRIZZLY_COMMON_STORE_ADOPTION_ROOT_MARKS_H

#include <sqlite3.h>

#include "common/store/pgno_set.h"

/* Adds ROOT_MARK to each root in db's open transaction that is not in old_roots. SQLite keeps its parsed schema, so the
 * transaction can still commit. Returns an SQLite result code. */
int root_marks_add(sqlite3 *db, const struct pgno_set *old_roots);

#endif

/*
 * column_defaults.h - tells which defaults of columns every version of SQLite reads as the same value. Pure.
 *
 * A row from before ADD COLUMN does not store that column, so SQLite computes its value from the default's text. The
 * entries of an index on it thus depend on the library: TEXT DEFAULT FALSE was 0 in SQLite 3.40, and is now '0'.
 */
#ifndef GRIZZLY_ENGINE_QUERY_STALE_INDEXES_COLUMN_DEFAULTS_H
#define GRIZZLY_ENGINE_QUERY_STALE_INDEXES_COLUMN_DEFAULTS_H

#include "common/sql/affinity.h"

/* text is as in PRAGMA table_info; empty if there is no default. */
bool column_default_is_stable(const char *text, enum sql_affinity affinity);

#endif

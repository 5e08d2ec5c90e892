/* probe_tables.h - the probe's connection: stand-ins for the tables and views of another one. */
#ifndef GRIZZLY_PARTITION_PLAN_PROBE_TABLES_H
#define GRIZZLY_PARTITION_PLAN_PROBE_TABLES_H

#include "common/partition/catalog.h"
#include "engine/query/extensions.h"

/* A scan's idxStr, which EXPLAIN shows, has the kind, the table's index in the catalog, and the number of values that
 * the scan compares with the key. Tables that every partition has, such as copied ones, have none. */
#define PROBE_SCAN_FORMAT "grizzly %c %d %d"

enum probe_scan_kind {
	PROBE_SCAN_ORDINARY = 'o',
	PROBE_SCAN_PARTITIONED = 'p',
	PROBE_SCAN_ROOT = 'r',
	PROBE_SCAN_VECTORS = 'v', /* vector_top_k(), whose "key" is the name of the index */
};

/* Sets up db, an empty database. The other arguments outlive it. Returns an SQLite result code. */
int probe_tables_install(sqlite3 *db, sqlite3 *source, const struct extensions *extensions,
			 const struct catalog *catalog);

#endif

/*
 * scan_sql.h - the SELECT that a scan of another node's table is, and the statements that ask for it.
 *
 * Used by scan_result.c and scan_keys.c for their requests. A shape is written with its values as one SELECT or, when
 * the conditions' values come from an outer loop, as one SELECT for many keys: a key is one set of values.
 * Pure. What may fail: memory (out->failed).
 */
#ifndef GRIZZLY_FEDERATION_SCAN_SCAN_SQL_H
#define GRIZZLY_FEDERATION_SCAN_SCAN_SQL_H

#include "federation/scan/scan_shape.h"

#define REMOTE_VARIABLES_MAX 30000 /* for the conditions of one statement; SQLite's own limit is 32766 */

/* How many parameters the list of an IN needs. */
size_t remote_sql_list_variables(const struct remote_argument *a);

/* Appends the statements of a scan. limit: rows at most; UINT64_MAX: all. */
void remote_sql_put_scan(struct buf *out, const struct remote_shape *shape, const struct remote_argument *arguments,
			 uint64_t limit);

/* Appends the statements that ask for count keys at once: rows are those of a scan with the key's number, from 0,
 * before them. The keys differ. A key has a value for each condition; those with a list are left out. */
void remote_sql_put_keys(struct buf *out, const struct remote_shape *shape, const struct query_value *keys,
			 size_t count);
/* How many keys one request may ask for. */
size_t remote_sql_keys_max(const struct remote_shape *shape);

/* Appends the SELECT with ? for values, for people. keys: as it is for many keys. */
void remote_sql_put_text(struct buf *out, const struct remote_shape *shape, bool keys);

#endif

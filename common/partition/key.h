/*
 * key.h - the hash of a partition key. Its top 12 bits are the key's bucket.
 *
 * The hash is XXH3-64 of a type byte and the value as it is stored. A REAL that equals an integer counts as that
 * integer. A text ends at its first NUL, loses its trailing spaces, and has its ASCII letters in lower case. So
 * values that are equal under BINARY, NOCASE or RTRIM have the same hash. Stored rows depend on it: it must never
 * change.
 */
#ifndef GRIZZLY_COMMON_PARTITION_KEY_H
#define GRIZZLY_COMMON_PARTITION_KEY_H

#include <sqlite3.h>

#include "common/api/request.h"
#include "common/sql/affinity.h"

#define PARTITION_BUCKETS 4096

static inline unsigned key_bucket(uint64_t hash)
{
	return (unsigned)(hash >> 52);
}

/* The hash of a value as it is stored. */
uint64_t key_hash(const struct query_value *stored);

/* The hash that a value has once it is stored in a column of that affinity (INTEGER, TEXT or BLOB). If the type
 * changes, SQLite converts the value: on the connection db, or in place. Both return an SQLite result code. */
int key_hash_as(sqlite3 *db, const struct query_value *value, enum sql_affinity affinity, uint64_t *hash);
int key_hash_value_as(sqlite3_value *value, enum sql_affinity affinity, uint64_t *hash);

#endif

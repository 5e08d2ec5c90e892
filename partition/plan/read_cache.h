/*
 * read_cache.h - keeps what reads over several partitions have derived from the schema and from their SQL.
 *
 * Each planner has one, so one thread at a time uses it. A value may depend on the schema, on the catalog and on its
 * key. It must not depend on a role or a setting, because requests share it. The planner frees the cache when the
 * catalog changes, and read_plan.c clears it when the schema does. Beyond the limits, the least recently used values
 * are dropped.
 *
 * Every function accepts NULL for the cache, which then keeps nothing.
 */
#ifndef GRIZZLY_PARTITION_PLAN_READ_CACHE_H
#define GRIZZLY_PARTITION_PLAN_READ_CACHE_H

#include <sqlite3.h>

#include "common/base/buf.h"
#include "common/sql/lexer.h"

#define READ_CACHE_VALUES_MAX 1024
#define READ_CACHE_BYTES_MAX  ((size_t)4 << 20)

enum read_cache_kind {
	CACHED_ROWS,          /* read_cache_put_rows() */
	CACHED_PLAIN,         /* plain_form.c */
	CACHED_TABLE,         /* table_schema.c */
	CACHED_SIZE,          /* table_size.c */
	CACHED_SPLIT,         /* subqueries.c */
	CACHED_STATEMENT,     /* read_plan.c */
	CACHED_PROGRAM,       /* program.c */
	CACHED_LIMITED_JOIN,  /* limited_join.c */
	CACHED_SCALAR_VALUES, /* scalar_values.c */
	CACHED_SCALAR_SELECT, /* likewise */
};

struct read_cache_key {
	enum read_cache_kind kind;
	struct sql_lexer text; /* any bytes */
};

struct read_cache_value {
	void *data;
	size_t bytes; /* of its memory, roughly */
	void (*free)(void *data);
};

struct read_cache;

struct read_cache *read_cache_create(void); /* NULL: memory is short */
void read_cache_free(struct read_cache *cache);
/* Clears the cache if the schema's version differs from that of the last call. */
void read_cache_set_schema(struct read_cache *cache, int64_t version);

/* The data stays valid until the next value is added. NULL: there is none. */
void *read_cache_find(struct read_cache *cache, struct read_cache_key key);
/* Removes the value from the cache, and returns its data, which the caller then owns. NULL: there is none. */
void *read_cache_take(struct read_cache *cache, struct read_cache_key key);
/* Takes the value, and replaces any with that key. It is freed at once if it is large, or if the request has run short
 * of memory, because it may then be incomplete. */
void read_cache_add(struct read_cache *cache, struct read_cache_key key, struct read_cache_value value);

/* These two store bytes, and copy them. read_cache_find_bytes() appends them, and returns false if there are none. */
bool read_cache_find_bytes(struct read_cache *cache, struct read_cache_key key, struct buf *out);
void read_cache_add_bytes(struct read_cache *cache, struct read_cache_key key, const struct buf *bytes);

/* Fills an empty buffer with all values of a SELECT that reads only the schema, each as a text with a NUL. Returns an
 * SQLite result code. */
int read_cache_put_rows(struct read_cache *cache, sqlite3 *db, const char *sql, struct buf *out);

#endif

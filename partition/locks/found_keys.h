/* found_keys.h - the keys in the result of a group's key query, with the partitions that lock their rows. Pure. */
#ifndef GRIZZLY_PARTITION_LOCKS_FOUND_KEYS_H
#define GRIZZLY_PARTITION_LOCKS_FOUND_KEYS_H

#include "common/partition/step.h"
#include "engine/locks/key_query.h"

/* A row of one table. */
struct found_key {
	const struct locked_table *of;
	unsigned partition;
	char *literal;  /* its primary key, as in (1, 'a') */
	char *pin;      /* the literal of its partition key; NULL: the table has none */
	uint64_t id;    /* a hash of its table and key */
	uint64_t tuple; /* a hash of all keys in its row of the result */
	bool has_null, is_null, has_null_pin;
};

/* Zero-initialise it. */
struct found_keys {
	struct found_key *at;
	size_t count, capacity;
	int64_t limit; /* the column before the keys */
	bool has_null_limit;
};

/* The tables whose keys a result has. */
struct key_layout {
	const struct catalog *catalog;
	const struct locked_table *tables;
	size_t count;
};

enum table_kind key_layout_kind(const struct key_layout *layout, const struct locked_table *t);
/* Appends the keys as further columns of a SELECT. */
void key_layout_put_columns(struct buf *out, const struct key_layout *layout);

/* Appends the keys of one `result` of typed_rows.h, by row and then by table. False: it is malformed, or memory is
 * short. */
bool found_keys_read(struct found_keys *keys, const struct key_layout *layout, const void *result, size_t len);
void found_keys_remove(struct found_keys *keys, bool (*matches)(const void *arg, const struct found_key *key),
		       const void *arg);
void found_keys_fini(struct found_keys *keys); /* leaves it empty */

/* Appends a condition for the rows in one partition. With 0 it has all rows, and tells the planner their partitions. */
void found_keys_put_condition(struct buf *out, const struct found_keys *keys, const struct key_layout *layout,
			      unsigned partition);

/* A set of the ids and tuples of keys. Zero-initialise it, and free `at`. */
struct key_set {
	uint64_t *at;
	size_t count, capacity;
};

bool key_set_add(struct key_set *set, const struct found_keys *keys); /* false: memory is short */
bool key_set_has(const struct key_set *set, uint64_t hash);

#endif

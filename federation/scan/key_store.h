/*
 * key_store.h - the keys that a scan in a loop has looked up, and the rows that were fetched for each.
 *
 * Keys are compared by the bytes of their values. A key's rows are a list, in the order in which they arrived.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_KEY_STORE_H
#define GRIZZLY_FEDERATION_SCAN_KEY_STORE_H

#include "federation/scan/scan.h"

/* One set of values that a scan in a loop looks for. */
struct remote_key {
	uint32_t hash;
	const struct stored_row *values; /* a row of remote_keys.values: one for each condition */
	struct stored_row *first, *last;
	bool known; /* its rows have been fetched */
};

struct remote_keys {
	struct remote_key *all;
	size_t count, room;
	size_t asked;    /* keys before it were asked for */
	uint32_t *slots; /* hash table: index in all, plus 1 */
	size_t slot_mask;
	struct row_store *rows;
	struct row_store *values; /* a row for each key */
	unsigned rounds;          /* how often keys were asked for */
	uint64_t found;           /* keys that have rows */
	uint64_t fetched;         /* rows, for all keys together */
	bool want_whole;          /* the table is to be fetched instead */
	bool is_postponed;        /* its new keys are not fetched after this pass */
	bool tried_whole;         /* by try_small_table() */
};

/* Creates scan->keys at the first call. NULL: no memory. */
struct remote_keys *key_store_get(struct remote_scan *scan);
void key_store_free(struct remote_scan *scan);
/* The key with these values, added when it is new. NULL: it failed, or a replay has met a new one. */
struct remote_key *key_store_find(struct remote_scan *scan, const struct remote_argument *arguments,
				  struct query_value *values);
/* Whether some keys have not been requested yet. */
bool key_store_has_pending(const struct remote_scan *scan);
/* Appends a fetched row to the key of that number. */
enum query_code key_store_add_row(struct remote_scan *scan, size_t number, const struct query_value *values);

#endif

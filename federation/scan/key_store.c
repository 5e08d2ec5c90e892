/* key_store.c - see key_store.h. */
#include "federation/scan/key_store.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/array.h"

struct remote_keys *key_store_get(struct remote_scan *scan)
{
	struct remote_keys *keys;

	if (scan->keys != NULL)
		return scan->keys;
	keys = calloc(1, sizeof(*keys));
	if (keys != NULL) {
		keys->values = row_store_create(&scan->query->budget, scan->shape.condition_count);
		keys->rows = row_store_create(&scan->query->budget, scan->shape.column_count);
	}
	scan->keys = keys;
	if (keys == NULL || keys->values == NULL || keys->rows == NULL) {
		key_store_free(scan);
		remote_query_no_memory(scan->query);
	}
	return scan->keys;
}

void key_store_free(struct remote_scan *scan)
{
	struct remote_keys *keys = scan->keys;

	if (keys == NULL)
		return;
	row_store_free(keys->rows);
	row_store_free(keys->values);
	free(keys->all);
	free(keys->slots);
	free(keys);
	scan->keys = NULL;
}

static bool grow_slots(struct remote_keys *keys)
{
	size_t size = keys->slots != NULL ? (keys->slot_mask + 1) * 2 : 256, i, at;
	uint32_t *slots;

	if (keys->slots != NULL && (keys->count + 1) * 2 <= keys->slot_mask + 1)
		return true;
	slots = calloc(size, sizeof(*slots));
	if (slots == NULL)
		return false;
	for (i = 0; i < keys->count; i++) {
		at = keys->all[i].hash & (size - 1);
		while (slots[at] != 0)
			at = (at + 1) & (size - 1);
		slots[at] = (uint32_t)i + 1;
	}
	free(keys->slots);
	keys->slots = slots;
	keys->slot_mask = size - 1;
	return true;
}

struct remote_key *key_store_find(struct remote_scan *scan, const struct remote_argument *arguments,
				  struct query_value *values)
{
	struct remote_keys *keys = scan->keys;
	struct stored_row *row;
	uint32_t hash;
	size_t i, at;

	if (!grow_slots(keys) || !ARRAY_RESERVE(keys->all, keys->room, keys->count + 1)) {
		remote_query_no_memory(scan->query);
		return NULL;
	}
	for (i = 0; i < scan->shape.condition_count; i++) {
		values[i] = arguments[i].value;
		if (arguments[i].list != NULL)
			values[i].type = QUERY_NULL;
	}
	if (remote_table_store(scan->table, keys->values, values, &row) != QUERY_OK)
		return NULL;
	hash = (uint32_t)XXH3_64bits(row->bytes, row->size);
	for (at = hash & keys->slot_mask; keys->slots[at] != 0; at = (at + 1) & keys->slot_mask) {
		struct remote_key *key = &keys->all[keys->slots[at] - 1];

		if (key->hash == hash && row_store_same(key->values, row)) {
			row_store_drop_last(keys->values, row);
			return key;
		}
	}
	if (scan->query->mode == REMOTE_REPLAYING) {
		row_store_drop_last(keys->values, row);
		return NULL;
	}
	keys->all[keys->count] = (struct remote_key){.hash = hash, .values = row};
	keys->slots[at] = (uint32_t)++keys->count;
	return &keys->all[keys->count - 1];
}

bool key_store_has_pending(const struct remote_scan *scan)
{
	return scan->keys != NULL && scan->keys->asked < scan->keys->count;
}

enum query_code key_store_add_row(struct remote_scan *scan, size_t number, const struct query_value *values)
{
	struct remote_keys *keys = scan->keys;
	struct remote_key *key = &keys->all[number];
	struct stored_row *row;
	const enum query_code code = remote_table_store(scan->table, keys->rows, values, &row);

	if (code != QUERY_OK)
		return code;
	if (key->last != NULL)
		key->last->next = row;
	else
		key->first = row;
	keys->found += key->last == NULL;
	key->last = row;
	keys->fetched++;
	return QUERY_OK;
}

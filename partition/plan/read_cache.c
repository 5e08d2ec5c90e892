/* read_cache.c - see read_cache.h: a hash table with a list by last use. */
#include "partition/plan/read_cache.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <xxhash.h>

#include "common/base/memory.h"
#include "common/sql/cursor.h"

#define BUCKETS         512
#define ENTRY_BYTES_MAX (READ_CACHE_BYTES_MAX / 8) /* so that no value displaces most others */

struct entry {
	LIST_ENTRY(entry) in_bucket;
	TAILQ_ENTRY(entry) by_use;
	struct read_cache_value value; /* its bytes include those of the entry */
	enum read_cache_kind kind;
	size_t key_len;
	char key[];
};

LIST_HEAD(bucket, entry);

struct read_cache {
	int64_t schema_version;
	size_t count, bytes;
	TAILQ_HEAD(, entry) entries; /* the least recently used is first */
	struct bucket buckets[BUCKETS];
};

static size_t key_len(struct read_cache_key key)
{
	return (size_t)(key.text.end - key.text.p);
}

static struct bucket *bucket_of(struct read_cache *cache, struct read_cache_key key)
{
	return &cache->buckets[XXH3_64bits_withSeed(key.text.p, key_len(key), key.kind) % BUCKETS];
}

static struct entry *find(struct read_cache *cache, struct read_cache_key key)
{
	struct entry *e;

	if (cache == NULL || key_len(key) > ENTRY_BYTES_MAX)
		return NULL;
	LIST_FOREACH(e, bucket_of(cache, key), in_bucket)
		if (e->kind == key.kind && e->key_len == key_len(key) && memcmp(e->key, key.text.p, e->key_len) == 0)
			break;
	return e;
}

/* Frees the entry, and returns its value. */
static struct read_cache_value unlink_entry(struct read_cache *cache, struct entry *e)
{
	const struct read_cache_value value = e->value;

	assert(cache->count > 0 && cache->bytes >= value.bytes);
	LIST_REMOVE(e, in_bucket);
	TAILQ_REMOVE(&cache->entries, e, by_use);
	cache->count--;
	cache->bytes -= value.bytes;
	free(e);
	return value;
}

static void drop(struct read_cache *cache, struct entry *e)
{
	const struct read_cache_value value = unlink_entry(cache, e);

	value.free(value.data);
}

static void clear(struct read_cache *cache)
{
	while (!TAILQ_EMPTY(&cache->entries))
		drop(cache, TAILQ_FIRST(&cache->entries));
	assert(cache->count == 0 && cache->bytes == 0);
}

struct read_cache *read_cache_create(void)
{
	struct read_cache *cache = calloc(1, sizeof(*cache));

	if (cache != NULL)
		TAILQ_INIT(&cache->entries);
	return cache;
}

void read_cache_free(struct read_cache *cache)
{
	if (cache != NULL)
		clear(cache);
	free(cache);
}

void read_cache_set_schema(struct read_cache *cache, int64_t version)
{
	if (cache == NULL || cache->schema_version == version)
		return;
	clear(cache);
	cache->schema_version = version;
}

void *read_cache_find(struct read_cache *cache, struct read_cache_key key)
{
	struct entry *e = find(cache, key);

	if (e == NULL)
		return NULL;
	TAILQ_REMOVE(&cache->entries, e, by_use);
	TAILQ_INSERT_TAIL(&cache->entries, e, by_use);
	return e->value.data;
}

void *read_cache_take(struct read_cache *cache, struct read_cache_key key)
{
	struct entry *e = find(cache, key);

	return e != NULL ? unlink_entry(cache, e).data : NULL;
}

void read_cache_add(struct read_cache *cache, struct read_cache_key key, struct read_cache_value value)
{
	struct entry *earlier = find(cache, key), *e = NULL;

	assert(value.data != NULL);
	if (earlier != NULL)
		drop(cache, earlier);
	value.bytes += sizeof(*e) + key_len(key);
	if (cache != NULL && value.bytes <= ENTRY_BYTES_MAX && memory_meter_excess() == MEMORY_WITHIN_LIMITS)
		e = malloc(sizeof(*e) + key_len(key));
	if (e == NULL) {
		value.free(value.data);
		return;
	}
	while (cache->count == READ_CACHE_VALUES_MAX || cache->bytes + value.bytes > READ_CACHE_BYTES_MAX)
		drop(cache, TAILQ_FIRST(&cache->entries));
	*e = (struct entry){.value = value, .kind = key.kind, .key_len = key_len(key)};
	memcpy(e->key, key.text.p, e->key_len);
	LIST_INSERT_HEAD(bucket_of(cache, key), e, in_bucket);
	TAILQ_INSERT_TAIL(&cache->entries, e, by_use);
	cache->count++;
	cache->bytes += value.bytes;
}

/* ---- bytes */

struct bytes {
	size_t len;
	uint8_t data[];
};

bool read_cache_find_bytes(struct read_cache *cache, struct read_cache_key key, struct buf *out)
{
	const struct bytes *found = read_cache_find(cache, key);

	if (found != NULL)
		buf_put(out, found->data, found->len);
	return found != NULL;
}

void read_cache_add_bytes(struct read_cache *cache, struct read_cache_key key, const struct buf *bytes)
{
	struct bytes *copy = NULL;

	if (!bytes->failed && bytes->len <= ENTRY_BYTES_MAX)
		copy = malloc(sizeof(*copy) + bytes->len);
	if (copy == NULL)
		return;
	copy->len = bytes->len;
	if (bytes->len > 0)
		memcpy(copy->data, bytes->data, bytes->len);
	read_cache_add(cache, key, (struct read_cache_value){copy, sizeof(*copy) + copy->len, free});
}

int read_cache_put_rows(struct read_cache *cache, sqlite3 *db, const char *sql, struct buf *out)
{
	const struct read_cache_key key = {CACHED_ROWS, {sql, sql + strlen(sql)}};
	struct sql_cursor q;

	assert(out->len == 0);
	if (read_cache_find_bytes(cache, key, out))
		return out->failed ? SQLITE_NOMEM : SQLITE_OK;
	for (q = sql_open(db, "%s", sql); sql_next(&q);) {
		for (int i = 0; i < sqlite3_column_count(q.stmt); i++) {
			const char *text = sql_text(&q, i);

			buf_put(out, text, strlen(text) + 1);
		}
	}
	sql_check(&q, out->failed ? SQLITE_NOMEM : SQLITE_OK);
	if (sql_close(&q) == SQLITE_OK)
		read_cache_add_bytes(cache, key, out);
	return q.rc;
}

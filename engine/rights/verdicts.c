/* verdicts.c - see verdicts.h. */
#include "engine/rights/verdicts.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define BUCKETS        4096
#define TEXT_BYTES_MAX (VERDICTS_BYTES_MAX / 8)

/* It has the whole text, because a client could find two texts with one hash. */
struct verdict_entry {
	struct verdict_entry *next;
	struct verdict verdict;
	uint64_t rights;
	size_t len;
	char sql[];
};

static struct verdict_entry **bucket_of(const struct verdicts *all, struct verdict_key key)
{
	return &all->buckets[(XXH3_64bits(key.sql, key.len) ^ key.rights) % BUCKETS];
}

struct verdict *verdicts_find(const struct verdicts *all, struct verdict_key key)
{
	if (all->buckets == NULL)
		return NULL;
	for (struct verdict_entry *e = *bucket_of(all, key); e != NULL; e = e->next)
		if (e->rights == key.rights && e->len == key.len && memcmp(e->sql, key.sql, key.len) == 0)
			return &e->verdict;
	return NULL;
}

static void add(struct verdicts *all, struct verdict_key key, struct verdict verdict)
{
	const size_t size = sizeof(struct verdict_entry) + key.len;
	struct verdict_entry *e, **bucket;

	if (all->bytes + size > VERDICTS_BYTES_MAX)
		verdicts_clear(all);
	if (all->buckets == NULL && (all->buckets = calloc(BUCKETS, sizeof(*all->buckets))) == NULL)
		return;
	if ((e = malloc(size)) == NULL)
		return;
	bucket = bucket_of(all, key);
	*e = (struct verdict_entry){*bucket, verdict, key.rights, key.len};
	memcpy(e->sql, key.sql, key.len);
	*bucket = e;
	all->bytes += size;
}

void verdicts_put(struct verdicts *all, struct verdict_key key, struct verdict verdict)
{
	struct verdict *old = verdicts_find(all, key);

	if (old != NULL)
		*old = verdict;
	else if (key.len <= TEXT_BYTES_MAX)
		add(all, key, verdict);
}

void verdicts_clear(struct verdicts *all)
{
	for (size_t i = 0; all->buckets != NULL && i < BUCKETS; i++)
		for (struct verdict_entry *e; (e = all->buckets[i]) != NULL; free(e))
			all->buckets[i] = e->next;
	free(all->buckets);
	*all = (struct verdicts){0};
}

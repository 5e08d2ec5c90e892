/*
 * memory_bucket.h - replaces the S3 client of a test program with one bucket in memory.
 *
 * Several threads may get objects at the same time, as long as none changes the bucket.
 */
#ifndef GRIZZLY_TESTS_UNIT_COMMON_ARCHIVE_MEMORY_BUCKET_H
#define GRIZZLY_TESTS_UNIT_COMMON_ARCHIVE_MEMORY_BUCKET_H

#include <stdio.h>
#include <stdlib.h>

#include "common/archive/object.h"
#include "common/bucket/bucket.h"

#define MEMORY_OBJECTS_MAX 256

static struct bucket {
	struct memory_object {
		char name[OBJECT_NAME_MAX];
		struct buf bytes;
	} objects[MEMORY_OBJECTS_MAX]; /* in the order of their PUTs */
	size_t count;
	size_t listed; /* names in all listings so far */
} memory_bucket;

enum db_err bucket_open(struct bucket **out, const struct bucket_options *options, struct errmsg *em)
{
	(void)options, (void)em;
	*out = &memory_bucket;
	return DB_OK;
}

/* Empties the bucket. */
void bucket_close(struct bucket *b)
{
	while (b != NULL && b->count > 0)
		buf_fini(&b->objects[--b->count].bytes);
}

const char *bucket_url(const struct bucket *b)
{
	(void)b;
	return "s3://memory";
}

enum db_err bucket_put(struct bucket *b, const char *name, const void *bytes, size_t len, struct errmsg *em)
{
	if (b->count == MEMORY_OBJECTS_MAX)
		return errmsg_set(em, DB_UNAVAILABLE, "the bucket is full");
	snprintf(b->objects[b->count].name, OBJECT_NAME_MAX, "%s", name);
	buf_put(&b->objects[b->count++].bytes, bytes, len);
	return DB_OK;
}

enum db_err bucket_get(struct bucket *b, const char *name, size_t bytes_max, struct buf *out, struct errmsg *em)
{
	for (size_t i = 0; i < b->count; i++)
		if (strcmp(b->objects[i].name, name) == 0 && b->objects[i].bytes.len <= bytes_max) {
			buf_put(out, b->objects[i].bytes.data, b->objects[i].bytes.len);
			return DB_OK;
		}
	return errmsg_set(em, DB_NOTFOUND, "there is no %s", name);
}

/* The names are not sorted. */
enum db_err bucket_list(struct bucket *b, const struct bucket_query *query, struct bucket_listing *out,
			struct errmsg *em)
{
	*out = (struct bucket_listing){.entries = calloc(b->count + 1, sizeof(*out->entries))};
	if (out->entries == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	for (size_t i = 0; i < b->count; i++)
		if (strcmp(b->objects[i].name, query->start_after) > 0)
			out->entries[out->count++] =
			    (struct bucket_entry){.name = strdup(b->objects[i].name), .size = b->objects[i].bytes.len};
	b->listed += out->count;
	return DB_OK;
}

#endif

/* listing.c - see listing.h. */
#include "common/bucket/listing.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/integer.h"
#include "common/base/time_text.h"
#include "common/bucket/location.h"

#define PAGES_MAX (BUCKET_LIST_MAX / 100)
/* A versioned bucket returns many empty pages while it skips deleted objects. Repeated names are more suspicious. */
#define STAGNATION_MAX      2000
#define STAGNATION_OF_NAMES 100

static bool starts_with(const char *text, const char *prefix)
{
	return prefix == NULL || strncmp(text, prefix, strlen(prefix)) == 0;
}

static enum db_err add(struct listing *l, const char *key, struct bucket_entry entry, struct errmsg *em)
{
	struct bucket_listing *out = l->out;
	const char *name = starts_with(key, l->prefix) ? key + strlen(l->prefix) : "";

	if (!starts_with(name, l->query->prefix) ||
	    strcmp(name, l->query->start_after != NULL ? l->query->start_after : "") <= 0)
		return DB_OK;
	if (!ARRAY_RESERVE(out->entries, out->capacity, out->count + 1) || (entry.name = strdup(name)) == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	out->entries[out->count++] = entry;
	if (l->greatest == NULL || strcmp(name, l->greatest) > 0) {
		l->greatest = entry.name;
		l->stagnation = 0;
	}
	return DB_OK;
}

static bool read_object(struct xml element, struct bucket_entry *entry)
{
	char size[20], time[TIME_TEXT_MAX];

	return xml_text(element, "Size", size, sizeof(size)) && integer_parse(size, 0, UINT64_MAX, &entry->size) &&
	       xml_text(element, "LastModified", time, sizeof(time)) && time_text_parse(time, &entry->modified_us);
}

static enum db_err add_all(struct listing *l, struct xml rest, bool folders, struct errmsg *em)
{
	const char *tag = folders ? "CommonPrefixes" : "Contents";
	enum db_err err = DB_OK;
	struct xml element;

	while (err == DB_OK && xml_next(&rest, tag, &element)) {
		char key[LOCATION_KEY_MAX + 1];
		struct bucket_entry entry = {0};

		if (!xml_text(element, folders ? "Prefix" : "Key", key, sizeof(key)) ||
		    (!folders && !read_object(element, &entry)))
			return errmsg_set(em, DB_INVALID, "the store's listing has a malformed <%s>", tag);
		err = add(l, key, entry, em);
	}
	return err;
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(((const struct bucket_entry *)a)->name, ((const struct bucket_entry *)b)->name);
}

static void finish(struct listing *l)
{
	struct bucket_entry *entries = l->out->entries;
	size_t kept = 0;

	if (l->out->count > 0)
		qsort(entries, l->out->count, sizeof(*entries), compare_names);
	for (size_t i = 0; i < l->out->count; i++)
		if (kept > 0 && (kept == l->query->limit || compare_names(&entries[kept - 1], &entries[i]) == 0))
			free(entries[i].name);
		else
			entries[kept++] = entries[i];
	l->out->count = kept;
	l->token[0] = '\0';
}

enum db_err listing_add_page(struct listing *l, struct xml page, struct errmsg *em)
{
	char truncated[8], token[LISTING_TOKEN_MAX];
	size_t count_before = l->out->count;
	struct xml result;
	enum db_err err;

	if (!xml_next(&page, "ListBucketResult", &result) ||
	    !xml_text(result, "IsTruncated", truncated, sizeof(truncated)))
		return errmsg_set(em, DB_INVALID, "the response is not an S3 listing; check archive.endpoint");
	l->stagnation++;
	if ((err = add_all(l, result, false, em)) != DB_OK || (err = add_all(l, result, true, em)) != DB_OK)
		return err;
	if (strcmp(truncated, "false") == 0 || (l->query->limit > 0 && l->out->count >= l->query->limit)) {
		finish(l);
		return DB_OK;
	}
	if (l->stagnation > 0 && l->out->count > count_before)
		l->stagnation += STAGNATION_OF_NAMES;
	if (!xml_text(result, "NextContinuationToken", token, sizeof(token)) || token[0] == '\0')
		return errmsg_set(em, DB_INVALID, "the store's listing is incomplete and has no continuation token");
	if (strcmp(token, l->token) == 0 || l->stagnation > STAGNATION_MAX)
		return errmsg_set(em, DB_INVALID, "the store's listing does not end: its pages bring no new names");
	if (++l->pages >= PAGES_MAX || l->out->count > BUCKET_LIST_MAX)
		return errmsg_set(em, DB_TOO_LARGE, "the store's listing does not end after %zu names in %zu pages",
				  l->out->count, l->pages);
	strcpy(l->token, token);
	return DB_OK;
}

void bucket_listing_fini(struct bucket_listing *listing)
{
	for (size_t i = 0; i < listing->count; i++)
		free(listing->entries[i].name);
	free(listing->entries);
	*listing = (struct bucket_listing){0};
}

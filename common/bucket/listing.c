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

#define NO_LISTING "the response is not an S3 listing; check archive.endpoint"

/* The texts of a page while it is read; "" stands for a missing one. */
struct page {
	struct listing *listing;
	char key[LOCATION_KEY_MAX + 1], size[20], modified[TIME_TEXT_MAX]; /* of the current entry */
	char truncated[8], token[LISTING_TOKEN_MAX];
};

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

static enum db_err add_object(void *arg, struct errmsg *em)
{
	struct page *p = arg;
	struct bucket_entry entry = {0};
	enum db_err err;

	if (p->key[0] == '\0' || !integer_parse(p->size, 0, UINT64_MAX, &entry.size) ||
	    !time_text_parse(p->modified, &entry.modified_us))
		return errmsg_set(em, DB_REFUSED, "the store's listing has a malformed <Contents>");
	err = add(p->listing, p->key, entry, em);
	p->key[0] = p->size[0] = p->modified[0] = '\0';
	return err;
}

static enum db_err add_folder(void *arg, struct errmsg *em)
{
	struct page *p = arg;
	enum db_err err;

	if (p->key[0] == '\0')
		return errmsg_set(em, DB_REFUSED, "the store's listing has a malformed <CommonPrefixes>");
	err = add(p->listing, p->key, (struct bucket_entry){0}, em);
	p->key[0] = '\0';
	return err;
}

static enum db_err read_page(struct page *p, struct xml document, struct errmsg *em)
{
	const struct xml_field fields[] = {
	    {"/Contents/Key", p->key, sizeof(p->key), NULL},
	    {"/Contents/Size", p->size, sizeof(p->size), NULL},
	    {"/Contents/LastModified", p->modified, sizeof(p->modified), NULL},
	    {"/Contents", .on_end = add_object},
	    {"/CommonPrefixes/Prefix", p->key, sizeof(p->key), NULL},
	    {"/CommonPrefixes", .on_end = add_folder},
	    {"/ListBucketResult/IsTruncated", p->truncated, sizeof(p->truncated), NULL},
	    {"/ListBucketResult/NextContinuationToken", p->token, sizeof(p->token), NULL},
	    {0},
	};
	struct errmsg why = {0};
	const enum db_err err = xml_read(document, fields, p, &why);

	if (err == DB_CORRUPT)
		return errmsg_set(em, DB_REFUSED, NO_LISTING " (%s)", why.text);
	if (err != DB_OK)
		return errmsg_set(em, err, "%s", why.text);
	return p->truncated[0] != '\0' ? DB_OK : errmsg_set(em, DB_REFUSED, NO_LISTING);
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
	struct page p = {.listing = l};
	size_t count_before = l->out->count;
	enum db_err err;

	l->stagnation++;
	if ((err = read_page(&p, page, em)) != DB_OK)
		return err;
	if (strcmp(p.truncated, "false") == 0 || (l->query->limit > 0 && l->out->count >= l->query->limit)) {
		finish(l);
		return DB_OK;
	}
	if (l->stagnation > 0 && l->out->count > count_before)
		l->stagnation += STAGNATION_OF_NAMES;
	if (p.token[0] == '\0')
		return errmsg_set(em, DB_REFUSED, "the store's listing is incomplete and has no continuation token");
	if (strcmp(p.token, l->token) == 0 || l->stagnation > STAGNATION_MAX)
		return errmsg_set(em, DB_REFUSED, "the store's listing does not end: its pages bring no new names");
	if (++l->pages >= PAGES_MAX || l->out->count > BUCKET_LIST_MAX)
		return errmsg_set(em, DB_TOO_LARGE, "the store's listing does not end after %zu names in %zu pages",
				  l->out->count, l->pages);
	strcpy(l->token, p.token);
	return DB_OK;
}

void bucket_listing_fini(struct bucket_listing *listing)
{
	for (size_t i = 0; i < listing->count; i++)
		free(listing->entries[i].name);
	free(listing->entries);
	*listing = (struct bucket_listing){0};
}

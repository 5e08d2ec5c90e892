/*
 * listing.h - collects the pages of ListObjectsV2 into a struct bucket_listing. Pure.
 *
 * It does not rely on the store to sort or to filter. SeaweedFS, for example, lists "a/1" before "a.json".
 */
#ifndef GRIZZLY_COMMON_BUCKET_LISTING_H
#define GRIZZLY_COMMON_BUCKET_LISTING_H

#include "common/bucket/bucket.h"
#include "common/bucket/xml.h"

#define LISTING_TOKEN_MAX 4096

/* The caller sets the first three fields, and zeroes the others. */
struct listing {
	const char *prefix; /* the bucket's: "PREFIX/" or "" */
	const struct bucket_query *query;
	struct bucket_listing *out;
	char token[LISTING_TOKEN_MAX]; /* requests the next page; "" after the last one */
	const char *greatest;          /* the greatest name so far */
	size_t pages;
	unsigned stagnation; /* grows with each page that brings no greater name */
};

/* After the last page, *l->out is sorted. DB_REFUSED: the page is malformed, or the listing does not advance.
 * DB_TOO_LARGE, DB_NOMEM. */
enum db_err listing_add_page(struct listing *l, struct xml page, struct errmsg *em) MUST_CHECK;

#endif

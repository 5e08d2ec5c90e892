/*
 * location.h - the URLs of a bucket's requests. Pure.
 *
 * A path is signed as it is, so these functions write the canonical form of Signature Version 4: the query is sorted,
 * each parameter has a value, and percent-encoding uses capitals.
 */
#ifndef GRIZZLY_COMMON_BUCKET_LOCATION_H
#define GRIZZLY_COMMON_BUCKET_LOCATION_H

#include "common/bucket/bucket.h"

#define LOCATION_KEY_MAX 1024 /* S3's limit for the prefix and the name together */

struct location {
	char url[1024];     /* "s3://BUCKET/PREFIX" */
	char base_url[512]; /* "https://HOST" */
	char root[256];     /* "/BUCKET", or "" if the host name contains the bucket */
	char prefix[768];   /* "PREFIX/", or "" */
	char region[64];
};

/* endpoint is "" for AWS. DB_INVALID: em names the bad setting. */
enum db_err location_init(struct location *l, const char *url, const char *endpoint, const char *region,
			  struct errmsg *em) MUST_CHECK;
const char *location_aws_domain(const char *region);

/* These append a path and a NUL. The first returns false for a name with an empty segment, "." or "..", because
 * libcurl or the store would resolve it to another object. */
bool location_put_object(struct buf *out, const struct location *l, const char *name);
void location_put_list(struct buf *out, const struct location *l, const struct bucket_query *query, const char *token);
/* Appends the text in percent-encoding. The characters in keep stay as they are. */
void location_put_encoded(struct buf *out, const char *text, const char *keep);

#endif

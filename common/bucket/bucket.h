/*
 * bucket.h - a blocking client for the objects below one prefix of an S3 bucket.
 *
 * Several threads may use one struct bucket at the same time; each request then has its own connection. All names are
 * relative to the prefix, such as "CLUSTER/log/1.gz". A request is retried after an error that passes by itself
 * (response.c), a broken connection or a stall of 20 s. After a 403, the client reads the credentials again and
 * retries once.
 *
 * The requests have these results. The message names the object, the HTTP status and S3's error code. It is printable
 * and contains no secret.
 *   DB_OK
 *   DB_NOTFOUND     The store says NoSuchKey. Only bucket_get() returns this.
 *   DB_UNAVAILABLE  The store was unreachable, stalled or failing in every attempt. A later call may succeed.
 *   DB_REFUSED      The store refuses the request, its certificate is not trusted, or the response is not S3's. The
 *                   cause may be here or there, and may pass, but not so surely that the request is retried.
 *   DB_INVALID      This host's settings or credentials are unusable, so nothing was sent.
 *   DB_TOO_LARGE    The object or the listing exceeds its limit.
 *   DB_CLOSED       options.cancelled() returned true.
 *   DB_NOMEM
 * After an error, a PUT or a DELETE may have taken effect.
 */
#ifndef GRIZZLY_COMMON_BUCKET_BUCKET_H
#define GRIZZLY_COMMON_BUCKET_BUCKET_H

#include "common/base/buf.h"

#define BUCKET_ATTEMPTS 8 /* the pauses between them double from 0.1 s to 5 s, and add up to 15 s at most */
#define BUCKET_RETRY_MS 180000u
#define BUCKET_LIST_MAX ((size_t)10 * 1000 * 1000)

struct bucket;

/* bucket_open() copies the strings. NULL and "" both select the default. */
struct bucket_options {
	const char *url;              /* "s3://BUCKET" or "s3://BUCKET/PREFIX" */
	const char *endpoint;         /* "http(s)://[{bucket}.]HOST[:PORT]"; default: AWS */
	const char *region;           /* default: AWS_REGION, or else us-east-1 */
	const char *ca_file;          /* default: the system's CAs */
	const char *credentials_file; /* default: the AWS_ variables of the environment */
	unsigned attempts;            /* for each request; 0: BUCKET_ATTEMPTS */
	/* Retries also go on for this long, but only if the store has answered the previous request, so that a wrong
	 * endpoint fails soon. 0: BUCKET_RETRY_MS, unless attempts is set. */
	uint64_t retry_ms;
	/* Every thread that waits in a request calls this at least every 50 ms. May be NULL. */
	bool (*cancelled)(void *arg);
	void *arg;
};

/* Checks the options, and sends nothing. The first request reads the credentials. DB_INVALID, DB_NOMEM. */
enum db_err bucket_open(struct bucket **out, const struct bucket_options *options, struct errmsg *em) MUST_CHECK;
/* DB_INVALID: this process has a variable with which every request would fail. */
enum db_err bucket_check_environment(const struct bucket_options *options, struct errmsg *em) MUST_CHECK;
/* The same for one "NAME=VALUE" of another process. */
enum db_err bucket_check_variable(const struct bucket_options *options, const char *assignment,
				  struct errmsg *em) MUST_CHECK;
void bucket_close(struct bucket *b);            /* NULL is allowed; no request may be running */
const char *bucket_url(const struct bucket *b); /* "s3://BUCKET/PREFIX", without a slash at the end */

enum db_err bucket_put(struct bucket *b, const char *name, const void *bytes, size_t len, struct errmsg *em) MUST_CHECK;
/* Replaces the content of *out, which the caller frees also after an error. */
enum db_err bucket_get(struct bucket *b, const char *name, size_t bytes_max, struct buf *out,
		       struct errmsg *em) MUST_CHECK;
/* Succeeds also if the object does not exist. */
enum db_err bucket_delete(struct bucket *b, const char *name, struct errmsg *em) MUST_CHECK;

/* Use start_after and limit only where no folder is beside an object, because SeaweedFS lists "a/1" before "a.json". */
struct bucket_query {
	const char *prefix;      /* only names that begin with this; NULL: all */
	const char *start_after; /* only names that sort after this one; NULL: all */
	bool folders;            /* names with a slash after the prefix become one entry, which ends with that slash */
	size_t limit;            /* stop after this many entries; 0: return all, or DB_TOO_LARGE past BUCKET_LIST_MAX */
};

struct bucket_entry {
	char *name;                 /* includes query.prefix; others may have written it, so it can be any text */
	uint64_t size, modified_us; /* by the store's clock; 0 for a folder */
};

struct bucket_listing {
	struct bucket_entry *entries; /* sorted by strcmp() of their names, without duplicates */
	size_t count, capacity;
};

/* Reads all pages of a listing, with one request for each 1,000 entries. After an error, *out is empty. */
enum db_err bucket_list(struct bucket *b, const struct bucket_query *query, struct bucket_listing *out,
			struct errmsg *em) MUST_CHECK;
void bucket_listing_fini(struct bucket_listing *listing);

#endif

/*
 * signature.h - the headers that authenticate a request to S3, by AWS's Signature Version 4. Pure.
 *
 * libcurl's own CURLOPT_AWS_SIGV4 cannot be used: version 8.14 signs "%2B" in a query as a space, and the continuation
 * tokens of AWS contain plus signs.
 */
#ifndef GRIZZLY_COMMON_BUCKET_SIGNATURE_H
#define GRIZZLY_COMMON_BUCKET_SIGNATURE_H

#include "common/bucket/credentials.h"
#include "common/bucket/location.h"

struct signature {
	const char *headers[8]; /* "name:value", NULL-terminated; they point into this struct */
	char md5[48], sha256[96], host[544], date[32], token[CREDENTIALS_TOKEN_MAX + 32], authorization[640];
};

/* Must be called first, and only once for all attempts of a request. body is NULL except for a PUT. Both functions
 * return false if OpenSSL fails or memory is short. */
bool signature_hash_body(struct signature *s, const void *body, size_t len);
/* Sets s->headers. path comes from location.h. */
bool signature_sign(struct signature *s, const char *method, const struct location *l, const char *path,
		    const struct credentials *c, uint64_t now_us);

#endif

/* credentials.h - an access key, and the formats in which it arrives. Pure. No message contains a part of the input. */
#ifndef GRIZZLY_COMMON_BUCKET_CREDENTIALS_H
#define GRIZZLY_COMMON_BUCKET_CREDENTIALS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

#define CREDENTIALS_KEY_MAX   256
#define CREDENTIALS_TOKEN_MAX 16384

struct credentials {
	char key_id[CREDENTIALS_KEY_MAX], secret[CREDENTIALS_KEY_MAX];
	char token[CREDENTIALS_TOKEN_MAX]; /* the session token; "": none */
	uint64_t expires_us;               /* 0: never */
};

/* Copies a value without the white space around it. False: it is too long, or has a control character. */
bool credentials_copy(char *out, size_t size, const char *text, size_t len);
/* False: the key id or the secret is empty, or credentials_copy() rejects a value. NULL counts as "". */
bool credentials_set(struct credentials *c, const char *key_id, const char *secret, const char *token);

/* Each parser replaces *c, or returns DB_INVALID. They read the profile [default] of AWS's credentials file, the XML
 * of STS's AssumeRoleWithWebIdentity, and the JSON of a container's credentials endpoint. */
enum db_err credentials_parse_file(struct credentials *c, const char *text, size_t len, struct errmsg *em);
enum db_err credentials_parse_sts(struct credentials *c, const char *text, size_t len, struct errmsg *em);
enum db_err credentials_parse_container(struct credentials *c, const char *text, size_t len, struct errmsg *em);

/* Returns the time at which to replace credentials that were received at now_us, or UINT64_MAX. */
uint64_t credentials_renewal_us(const struct credentials *c, uint64_t now_us);

#endif

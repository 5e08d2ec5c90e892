/*
 * credentials_source.h - obtains credentials from the first source that is configured:
 *
 *   1. options->credentials_file
 *   2. AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN
 *   3. AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, which STS exchanges for temporary credentials
 *   4. AWS_CONTAINER_CREDENTIALS_FULL_URI
 *
 * There is no fallback after an error, and none to an instance metadata address.
 */
#ifndef GRIZZLY_COMMON_BUCKET_CREDENTIALS_SOURCE_H
#define GRIZZLY_COMMON_BUCKET_CREDENTIALS_SOURCE_H

#include "common/bucket/bucket.h"
#include "common/bucket/credentials.h"

/* Sends one request at most. options->region must be set, and the other strings must be NULL or not empty.
 * em must not be NULL. DB_UNAVAILABLE: a later call may succeed. DB_REFUSED: a service gives none.
 * DB_INVALID, DB_CLOSED, DB_NOMEM. */
enum db_err credentials_obtain(struct credentials *c, const struct bucket_options *options,
			       struct errmsg *em) MUST_CHECK;
/* Returns NULL if the variable is unset or empty. */
const char *credentials_variable(const char *name);

#endif

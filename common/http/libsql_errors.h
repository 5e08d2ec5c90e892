/*
 * libsql_errors.h - repeats the "message" of an HTTP error as "error" on libSQL's routes. Pure.
 *
 * Some of libSQL's drivers read only the one key, and some only the other.
 */
#ifndef GRIZZLY_COMMON_HTTP_LIBSQL_ERRORS_H
#define GRIZZLY_COMMON_HTTP_LIBSQL_ERRORS_H

#include "common/base/buf.h"

/* Changes nothing on other routes, or unless the body is a JSON object that has "message" and lacks "error". */
void libsql_error_complete(struct buf *body, const char *path, size_t path_len);
/* The same for a request that was not parsed, of which head is the beginning. head may be NULL. */
void libsql_error_complete_unparsed(struct buf *body, const char *head, size_t len);

#endif

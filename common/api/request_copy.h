/*
 * request_copy.h - deep copies of statements and requests, each in one block of memory.
 */
#ifndef GRIZZLY_COMMON_API_REQUEST_COPY_H
#define GRIZZLY_COMMON_API_REQUEST_COPY_H

#include "common/api/request.h"

/* Copies the bytes to *room, advances that, and returns the copy. */
char *copy_and_advance(char **room, const void *bytes, size_t len);

/* Copies a statement with its text and parameters into memory of statement_copy_size() bytes. */
size_t statement_copy_size(const struct query_statement *s);
struct query_statement statement_copy(struct query_param *memory, const struct query_statement *s);

/* Returns a request for query_request_free() with its own statements and request_id. It shares the other pointers.
 * NULL: memory is short. */
struct query_request *query_request_copy(const struct query_request *r);

#endif

/*
 * libsql_batch.h - the dialect of libSQL's POST /, which its JDBC driver speaks: statements in one transaction. Pure.
 *
 *	{"statements":["SELECT 1",{"q":"SELECT ?","params":[2]}]}
 *	[{"results":{"columns":["1"],"rows":[[1]],"rows_read":1,"rows_written":0}},…]
 */
#ifndef GRIZZLY_GATEWAY_DIALECTS_LIBSQL_BATCH_H
#define GRIZZLY_GATEWAY_DIALECTS_LIBSQL_BATCH_H

#include "gateway/dialects/translation.h"

/* The translation of a malformed request is done already. NULL: out of memory. */
struct translation *libsql_batch_translate(const void *body, size_t len, size_t statements_max);

#endif

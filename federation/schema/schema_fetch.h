/*
 * schema_fetch.h - asks another node for the schema of one of its tables.
 *
 * Used by schema_cache.c. Two requests: the first asks for columns, keys and indexes; the second, which needs to know
 * of them, how many rows there are. Both read the schema's version. Blocks, on the query's thread. What may fail: the
 * other node (*error is for the client, *refused what that node said itself, code OK: nothing), and memory.
 */
#ifndef GRIZZLY_FEDERATION_SCHEMA_SCHEMA_FETCH_H
#define GRIZZLY_FEDERATION_SCHEMA_SCHEMA_FETCH_H

#include "federation/remote/ask.h"
#include "federation/schema/schema.h"

/* Fills a schema that was just created. table: its bare name, NULL for a subquery. *changed: the other node's schema
 * changed between the requests, so it is to be fetched anew. */
enum query_code remote_schema_fetch(struct remote_schema *schema, struct remote_asker *asker,
				    const struct remote_name *name, const char *table, bool *changed,
				    struct query_error *error, struct query_error *refused);
/* Asks for the present version, and for the size, which the schema takes. */
enum query_code remote_schema_fetch_size(struct remote_schema *schema, struct remote_asker *asker,
					 const struct remote_name *name, const char *table, int64_t *version,
					 struct query_error *error, struct query_error *refused);

#endif

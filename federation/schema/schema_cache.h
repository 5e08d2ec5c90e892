/*
 * schema_cache.h - the schemas of other nodes' tables that this process remembers, for all queries.
 *
 * One per process; rewrite.c takes the schemas of a statement from it. A schema is as good as its version: whoever uses
 * one reads REMOTE_VERSION_SQL in the same remote transaction as the rows, and calls remote_schemas_forget() with what
 * it was told.
 *
 * Any thread; getting a schema that is not there, or whose size is old, asks the other node and blocks. What may fail:
 * the other node, and memory.
 */
#ifndef GRIZZLY_FEDERATION_SCHEMA_SCHEMA_CACHE_H
#define GRIZZLY_FEDERATION_SCHEMA_SCHEMA_CACHE_H

#include "federation/remote/ask.h"
#include "federation/schema/schema.h"

struct remote_schemas;

struct remote_schemas *remote_schemas_create(void); /* NULL: no memory */
void remote_schemas_free(struct remote_schemas *s); /* nobody uses it any more; NULL is fine */

/* The schema of source at name->address: remembered (*cached) or fetched. table: the table's bare name, NULL when
 * source is a subquery. QUERY_OK: *out is to be released. Otherwise *error says why; *refused is what the other node
 * said. */
enum query_code remote_schemas_get(struct remote_schemas *s, struct remote_schema **out, struct remote_asker *asker,
				   const struct remote_name *name, const char *source, const char *table, bool *cached,
				   struct query_error *error, struct query_error *refused);
/* Asks for the version and the size. *changed: it is not what the other node has any more, and is forgotten. */
enum query_code remote_schemas_look(struct remote_schemas *s, struct remote_schema *schema, struct remote_asker *asker,
				    const struct remote_name *name, const char *table, bool *changed,
				    struct query_error *error);
/* The node has that version: what is remembered of another one goes. REMOTE_ANY_VERSION: all of that node goes. */
void remote_schemas_forget(struct remote_schemas *s, const char *address, int64_t version);

#endif

/*
 * schema_cache.h - fetches the schemas of other nodes' tables, and remembers them for all queries.
 *
 * One per process; rewrite.c takes the schemas of a statement from it. A schema is as good as its version: whoever uses
 * one reads the version in the same remote transaction as the rows, and calls remote_schemas_forget() with what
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

/* Whom to ask about which table. */
struct remote_lookup {
	struct remote_asker *asker;
	const char *address, *name; /* as for remote_ask_start() */
	const char *table;          /* its bare name; NULL: a subquery */
	struct query_error *error;
	enum query_code refused; /* QUERY_OK at first; set as by remote_ask_next() */
};

/* The schema of source: remembered (*cached) or fetched. QUERY_OK: *out is to be released. */
enum query_code remote_schemas_get(struct remote_schemas *s, struct remote_schema **out, struct remote_lookup *l,
				   const char *source, bool *cached);
/* Asks for the version and the size. *changed: it is not what the other node has any more, and is forgotten. */
enum query_code remote_schemas_look(struct remote_schemas *s, struct remote_schema *schema, struct remote_lookup l,
				    bool *changed);
/* The node has that version: what is remembered of another one goes. REMOTE_ANY_VERSION: all of that node goes. */
void remote_schemas_forget(struct remote_schemas *s, const char *address, int64_t version);

/* ---- parts of statements that are not pushed down for a while, by a hash */

#define REMOTE_AVOID_USE_MS  60000  /* it has failed with these values or rows */
#define REMOTE_AVOID_FORM_MS 600000 /* it fails with any */

void remote_schemas_avoid(struct remote_schemas *s, uint64_t hash, uint64_t for_ms);
bool remote_schemas_avoids(struct remote_schemas *s, uint64_t hash);

/* Whether a remote cluster's error is about the SQL that it got, so that other SQL may succeed. */
static inline bool remote_is_refusal(enum query_code code)
{
	return code == QUERY_SQL_ERROR || code == QUERY_FORBIDDEN || code == QUERY_TOO_LARGE;
}

#endif

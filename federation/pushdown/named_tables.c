/* named_tables.c - see named_tables.h. */
#include "federation/pushdown/named_tables.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

struct named_table *named_tables_add(struct named_tables *all, const struct federated_ref *ref)
{
	const size_t size = strlen(ref->address) + ref->table_len + sizeof("@");
	struct named_table *t;

	SLIST_FOREACH(t, all, link)
	if (strcasecmp(t->ref->table, ref->table) == 0 && strcmp(t->ref->address, ref->address) == 0)
		return t;
	t = calloc(1, sizeof(*t) + size);
	if (t == NULL)
		return NULL;
	t->ref = ref;
	t->error.statement = -1;
	federated_ref_name(t->name, sizeof(t->name), ref);
	snprintf(t->module, size, "%s@%s", ref->address, ref->table);
	SLIST_INSERT_HEAD(all, t, link);
	return t;
}

struct named_table *named_tables_find(const struct named_tables *all, const struct sql_token *name)
{
	struct named_table *t;

	if (name->kind != SQL_TOKEN_QUOTED)
		return NULL;
	SLIST_FOREACH(t, all, link)
	if (sql_token_is_named(name, t->module))
		return t;
	return NULL;
}

void named_tables_free(struct named_tables *all)
{
	while (!SLIST_EMPTY(all)) {
		struct named_table *t = SLIST_FIRST(all);

		SLIST_REMOVE_HEAD(all, link);
		remote_schema_release(t->schema);
		free(t);
	}
}

enum query_code named_table_fetch(struct named_table *t, struct remote_query *q)
{
	struct remote_lookup l = {q->asker, t->ref->address, t->name, t->ref->table, &t->error, QUERY_OK};
	char *source;

	if (t->schema != NULL || t->error.code != QUERY_OK)
		return t->error.code;
	source = sqlite3_mprintf("main.\"%w\"", t->ref->table);
	if (source == NULL)
		return query_error_set_memory(&t->error);
	t->error.code = remote_schemas_get(q->schemas, &t->schema, &l, source, &t->cached);
	t->is_refused = remote_is_refusal(l.refused);
	sqlite3_free(source);
	return t->error.code;
}

struct remote_schema *named_table_describe_query(const struct named_table *t, struct remote_query *q,
						 const char *source, struct query_error *failure)
{
	const uint64_t version = t->schema != NULL ? (uint64_t)t->schema->version : 0;
	const uint64_t hash =
	    XXH3_64bits_withSeed(source, strlen(source), version) ^ XXH3_64bits(t->module, strlen(t->module));
	struct query_error error = {.statement = -1};
	struct remote_lookup l = {q->asker, t->ref->address, t->name, NULL, &error, QUERY_OK};
	struct remote_schema *shared = NULL, *copy = NULL;

	if (remote_schemas_avoids(q->schemas, hash))
		return NULL;
	if (remote_schemas_get(q->schemas, &shared, &l, source, &(bool){false}) == QUERY_OK)
		copy = remote_schema_copy(shared);
	else if (!remote_is_refusal(l.refused))
		*failure = error;
	else if (t->schema != NULL)
		remote_schemas_avoid(q->schemas, hash, REMOTE_AVOID_USE_MS);
	remote_schema_release(shared);
	return copy;
}

struct remote_table *named_table_register(const struct named_table *t, struct remote_query *q, const char *module,
					  struct remote_schema *schema, struct query_error *error)
{
	struct remote_table *table =
	    remote_table_add(q, module, t->ref->address, t->name, schema->is_query ? NULL : t->ref->table);

	if (table == NULL) {
		query_error_set_memory(error);
		return NULL;
	}
	if (table->schema == NULL) {
		table->schema = remote_schema_hold(schema);
		table->cached = t->cached || t->schema == NULL;
		if (!table->cached && remote_table_note_version(table, t->schema->version, error) != QUERY_OK)
			return NULL;
	}
	/* RIGHT and FULL JOIN remember by their rowids which rows have found another. */
	if (q->traits.outer_joins || q->number_rows)
		table->numbered = !remote_schema_is_table(schema) && schema->outer_count == 0;
	return table;
}

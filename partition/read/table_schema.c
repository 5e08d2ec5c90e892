/* table_schema.c - see table_schema.h. */
#include "partition/read/table_schema.h"

static void release_schema(void *schema)
{
	remote_schema_release(schema);
}

int table_schema_read(struct read_cache *cache, sqlite3 *db, const struct catalog *catalog, const char *name,
		      struct remote_schema **out)
{
	const struct read_cache_key key = {CACHED_TABLE, {name, name + strlen(name)}};
	const struct remote_schema *kept = read_cache_find(cache, key);
	const struct catalog_table *table;
	struct remote_schema *copy;
	int rc;

	if (kept != NULL) {
		*out = remote_schema_copy(kept);
		return *out != NULL ? SQLITE_OK : SQLITE_NOMEM;
	}
	table = catalog_find_table(catalog, name);
	rc = local_schema_read(db, name, table != NULL && table->kind == TABLE_PARTITIONED, out);
	copy = rc == SQLITE_OK && *out != NULL ? remote_schema_copy(*out) : NULL;
	if (copy != NULL)
		read_cache_add(cache, key, (struct read_cache_value){copy, remote_schema_bytes(copy), release_schema});
	return rc;
}

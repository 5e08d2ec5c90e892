/* schema.c - see schema.h. */
#include "federation/schema/schema.h"

#include <assert.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/array.h"
#include "common/sql/literal.h"

#define COLUMNS_MAX 32767 /* of a table that SQLite can be built for */

struct remote_schema *remote_schema_create(const char *address, const char *source)
{
	struct remote_schema *schema = calloc(1, sizeof(*schema));

	if (schema == NULL)
		return NULL;
	atomic_init(&schema->refs, 1);
	schema->rowid_column = -1;
	atomic_init(&schema->rows, UINT64_MAX);
	schema->address = strdup(address);
	schema->source = strdup(source);
	if (schema->address != NULL && schema->source != NULL)
		return schema;
	remote_schema_release(schema);
	return NULL;
}

static bool copy_column(struct remote_schema *schema, const struct remote_column *from)
{
	const size_t first = offsetof(struct remote_column, affinity);
	struct remote_column *c = remote_schema_add_column(schema, from->name, from->type);

	assert(from->expression == NULL);
	if (c == NULL)
		return false;
	memcpy((char *)c + first, (const char *)from + first, sizeof(*c) - first);
	atomic_store(&c->rows_per_value, atomic_load(&from->rows_per_value));
	if (from->other_collation != NULL)
		c->collation = c->other_collation = sqlite3_mprintf("%s", from->other_collation);
	return c->collation != NULL;
}

/* Other threads change the links, references and estimates of a cached schema, so those are not copied as bytes. */
struct remote_schema *remote_schema_copy(const struct remote_schema *from)
{
	const size_t first = offsetof(struct remote_schema, is_query);
	struct remote_schema *schema = remote_schema_create(from->address, from->source);
	bool ok;

	assert(from->filter == NULL && from->params.cap == 0 && from->outer_count == 0);
	if (schema == NULL)
		return NULL;
	memcpy((char *)schema + first, (const char *)from + first, sizeof(*schema) - first);
	atomic_store(&schema->rows, atomic_load(&from->rows));
	schema->from = from->from != NULL ? strdup(from->from) : NULL;
	schema->key_columns = calloc(from->key_count + 1, sizeof(*schema->key_columns));
	buf_put(&schema->index_names, from->index_names.data, from->index_names.len);
	ok = (schema->from != NULL) == (from->from != NULL) && schema->key_columns != NULL &&
	     !schema->index_names.failed;
	for (size_t i = 0; ok && i < from->key_count; i++)
		schema->key_columns[i] = from->key_columns[i];
	for (size_t i = 0; ok && i < from->column_count; i++)
		ok = copy_column(schema, &from->columns[i]);
	if (ok)
		return schema;
	remote_schema_release(schema);
	return NULL;
}

size_t remote_schema_bytes(const struct remote_schema *schema)
{
	size_t bytes = sizeof(*schema) + schema->column_room * sizeof(*schema->columns) + strlen(schema->source);

	for (size_t i = 0; i < schema->column_count; i++)
		bytes += strlen(schema->columns[i].name) + strlen(schema->columns[i].type);
	return bytes + (schema->from != NULL ? strlen(schema->from) : 0);
}

struct remote_schema *remote_schema_hold(struct remote_schema *schema)
{
	atomic_fetch_add(&schema->refs, 1);
	return schema;
}

void remote_schema_release(struct remote_schema *schema)
{
	size_t i;

	if (schema == NULL || atomic_fetch_sub(&schema->refs, 1) > 1)
		return;
	for (i = 0; i < schema->column_count; i++) {
		free(schema->columns[i].name);
		free(schema->columns[i].type);
		free(schema->columns[i].expression);
		sqlite3_free(schema->columns[i].other_collation);
	}
	free(schema->columns);
	free(schema->key_columns);
	buf_fini(&schema->index_names);
	buf_fini(&schema->params);
	free(schema->source);
	free(schema->from);
	free(schema->filter);
	free(schema->address);
	free(schema);
}

/* ---- columns */

struct remote_column *remote_schema_add_column(struct remote_schema *schema, const char *name, const char *type)
{
	struct remote_column *c;

	if (schema->column_count == COLUMNS_MAX ||
	    !ARRAY_RESERVE(schema->columns, schema->column_room, schema->column_count + 1))
		return NULL;
	c = &schema->columns[schema->column_count++];
	*c = (struct remote_column){.name = strdup(name), .type = strdup(type), .collation = "BINARY"};
	return c->name != NULL && c->type != NULL ? c : NULL;
}

bool remote_column_set_collation(struct remote_column *c, const char *name)
{
	const char *known = remote_known_collation(name);
	char *other = known == NULL ? sqlite3_mprintf("\"%w\"", name) : NULL;

	if (known == NULL && other == NULL)
		return false;
	sqlite3_free(c->other_collation);
	c->other_collation = other;
	c->collation = known != NULL ? known : other;
	return true;
}

int remote_schema_find_column(const struct remote_schema *schema, const struct query_value *name)
{
	size_t i;

	for (i = 0; name->type == QUERY_TEXT && i < schema->column_count; i++)
		if (strlen(schema->columns[i].name) == name->data.len &&
		    strncasecmp(schema->columns[i].name, name->data.bytes, name->data.len) == 0)
			return (int)i;
	return -1;
}

int remote_schema_column(const struct remote_schema *schema, const char *name)
{
	return remote_schema_find_column(schema, &(struct query_value){QUERY_TEXT, .data = {name, strlen(name)}});
}

const char *remote_schema_free_rowid_name(const struct remote_schema *schema)
{
	static const char *const names[] = {"rowid", "_rowid_", "oid"};
	size_t i;

	for (i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (remote_schema_column(schema, names[i]) < 0)
			return names[i];
	return NULL;
}

/* ---- what SQLite is told */

/* The column's own type when SQLite may be shown it and makes the same of it here; else one with its affinity. The
 * other node may have sent any text as a type, and the result becomes SQL that this node runs. */
const char *remote_column_declared_type(const struct remote_column *c, bool strict)
{
	if (remote_type_is_plain(c->type) && strcmp(remote_plain_type(c->type, strict), c->plain_type) == 0)
		return c->type;
	return c->affinity == REMOTE_NONE || c->affinity == REMOTE_BLOB ? "" : c->plain_type;
}

void remote_schema_put_create(struct buf *out, const struct remote_schema *schema, size_t columns)
{
	bool strict = schema->is_strict;
	size_t i;

	buf_puts(out, "CREATE TABLE x(");
	for (i = 0; i < columns; i++) {
		const struct remote_column *c = &schema->columns[i];

		sql_put_name(out, i > 0 ? "," : "", c->name);
		buf_printf(out, " %s%s", remote_column_declared_type(c, strict), c->hidden ? " HIDDEN" : "");
		if (strcmp(c->collation, "BINARY") != 0)
			buf_printf(out, " COLLATE %s", c->collation);
	}
	if (schema->without_rowid) {
		buf_puts(out, ", PRIMARY KEY(");
		for (i = 0; i < schema->key_count; i++) {
			const struct remote_column *c = &schema->columns[schema->key_columns[i]];

			sql_put_name(out, i > 0 ? "," : "", c->name);
			if (c->key_collation != NULL)
				buf_printf(out, " COLLATE %s", c->key_collation);
		}
		buf_puts(out, strict ? ")) WITHOUT ROWID, STRICT" : ")) WITHOUT ROWID");
	} else {
		buf_puts(out, strict ? ") STRICT" : ")");
	}
	buf_put_u8(out, '\0');
}

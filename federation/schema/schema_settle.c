/* schema_settle.c - see schema_answer.h: what follows for a table when all answers about it have come. */
#include "federation/schema/schema_answer.h"

#include <stdlib.h>
#include <string.h>

#include "federation/schema/schema_shadow.h"
#include "common/sql/literal.h"

/* A name that no column has taken. */
static const char *find_rowid_name(const struct remote_schema *schema)
{
	static const char *const names[] = {"rowid", "_rowid_", "oid"};
	size_t i;

	for (i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (remote_schema_column(schema, names[i]) < 0)
			return names[i];
	return NULL;
}

/* How the columns compare. False: no memory. */
static bool settle_types(struct remote_draft *d)
{
	struct remote_schema *schema = d->schema;
	size_t i;

	if (d->info_count > 0 && d->shadow == NULL) {
		for (i = 0; i < schema->column_count; i++) {
			struct remote_column *c = &schema->columns[i];

			c->plain_type = remote_plain_type(c->type, schema->is_strict);
			c->affinity = remote_type_affinity(c->plain_type);
		}
		return true;
	}
	if (d->shadow == NULL)
		d->shadow = remote_shadow_create();
	if (d->shadow != NULL)
		remote_shadow_judge(d->shadow, schema);
	return d->shadow != NULL;
}

/* SQLite tells columns of one name apart by numbers, from the sixth on by random ones: then they are named anew. */
static bool settle_from(struct remote_schema *schema)
{
	struct buf from = {0};
	bool lasts = schema->rowid_name != NULL || schema->without_rowid;
	size_t i;

	for (i = 0; i < schema->column_count && !lasts; i++)
		if (strchr(schema->columns[i].name, ':') != NULL)
			break;
	if (lasts || i == schema->column_count) {
		schema->from = strdup(schema->source);
		return schema->from != NULL;
	}
	buf_puts(&from, "(WITH named(");
	for (i = 0; i < schema->column_count; i++) {
		if (i > 0)
			buf_put_u8(&from, ',');
		sql_put_identifier(&from, schema->columns[i].name, strlen(schema->columns[i].name));
	}
	buf_printf(&from, ") AS (SELECT * FROM %s) SELECT * FROM named)", schema->source);
	buf_put_u8(&from, '\0');
	schema->from = (char *)buf_take(&from, &(size_t){0});
	return schema->from != NULL;
}

/* Puts the columns of the primary key in its order. False: no memory, or they are not numbered one after the other. */
static bool settle_key(struct remote_schema *schema)
{
	uint64_t place;
	size_t i;

	schema->key_columns = calloc(schema->key_count + 1, sizeof(*schema->key_columns));
	for (i = 0; i < schema->column_count && schema->key_columns != NULL; i++) {
		place = schema->columns[i].key_place;
		if (place > schema->key_count)
			return false;
		if (place > 0)
			schema->key_columns[place - 1] = i;
	}
	return schema->key_columns != NULL;
}

bool remote_draft_settle(struct remote_draft *d)
{
	struct remote_schema *schema = d->schema;
	size_t i;

	if (schema->rowid_name != NULL)
		schema->rowid_name = find_rowid_name(schema);

	if (schema->column_count == 0 || (schema->without_rowid && schema->key_count == 0))
		return false;
	if (!settle_types(d) || !settle_from(schema) || !settle_key(schema))
		return false;
	if (schema->key_count != 1 || schema->rowid_name == NULL)
		schema->rowid_column = -1;
	if (schema->rowid_column >= 0)
		schema->columns[schema->rowid_column].indexed = schema->columns[schema->rowid_column].unique = true;
	if (schema->index_names.failed)
		return false;
	if (schema->key_count == 1)
		schema->columns[schema->key_columns[0]].unique = true;
	/* Two columns of one name no table has. A subquery's are made unique by SQLite. */
	for (i = 0; i < schema->column_count; i++)
		if (remote_schema_column(schema, schema->columns[i].name) != (int)i)
			return false;
	return true;
}

void remote_draft_fini(struct remote_draft *d)
{
	remote_shadow_free(d->shadow);
	free(d->collations);
}

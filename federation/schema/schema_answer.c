/* schema_answer.c - see schema_answer.h. */
#include "federation/schema/schema_answer.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/sql/json_tables.h"
#include "common/sql/lexer.h"
#include "common/sql/literal.h"
#include "common/sql/outline.h"
#include "federation/remote/ask.h"
#include "federation/schema/schema_shadow.h"
#include "federation/schema/schema_types.h"

enum first_result {
	FIRST_VERSION,
	FIRST_COLUMNS,
	FIRST_ENCODING,
	FIRST_USED,
	FIRST_KIND, /* this and what follows: of a table only */
	FIRST_INFO,
	FIRST_INDEXES,
	FIRST_STAT,
};

/* ---- writing */

/* One parameter: the table's name, or a subquery. */
static void put_about(struct buf *out, const char *sql, const char *what)
{
	struct query_param name = {.value = {.type = QUERY_TEXT, .data = {what, strlen(what)}}};

	remote_put_statement(out, &(struct query_statement){sql, strlen(sql), &name, 1});
}

void remote_draft_put_questions(struct buf *out, const struct remote_schema *schema, const char *table)
{
	remote_put_sql(out, "%s", remote_version_sql(REMOTE_VERSION_GENERAL));
	remote_put_sql(out, "SELECT * FROM %s LIMIT 0", schema->source);
	remote_put_sql(out, "PRAGMA encoding");
	put_about(out, remote_shadow_question(table == NULL), table != NULL ? table : schema->source);
	if (table == NULL)
		return;
	put_about(out,
		  "SELECT l.type, l.wr, s.sql FROM pragma_table_list(?) AS l LEFT JOIN sqlite_schema AS s ON s.name = "
		  "l.name AND s.type = 'table' WHERE l.schema = 'main'",
		  table);
	put_about(out, "SELECT name, type, pk, hidden FROM pragma_table_xinfo(?)", table);
	put_about(
	    out,
	    "SELECT l.name, l.\"unique\", l.origin, l.partial, i.seqno, i.name, i.coll FROM pragma_index_list(?) AS l, "
	    "pragma_index_xinfo(l.name) AS i WHERE i.\"key\" ORDER BY l.seq, i.seqno",
	    table);
	remote_put_sql(out, "SELECT count(*) FROM sqlite_schema WHERE name = 'sqlite_stat1'");
}

/* ---- columns */

static bool text_is(const struct query_value *v, const char *text)
{
	return v->type == QUERY_TEXT && v->data.len == strlen(text) &&
	       strncasecmp(v->data.bytes, text, v->data.len) == 0;
}

static bool take_encoding(struct remote_schema *schema, const struct query_value *v, size_t columns)
{
	if (columns != 1 || v[0].type != QUERY_TEXT || v[0].data.len >= sizeof(schema->encoding))
		return false;
	memcpy(schema->encoding, v[0].data.bytes, v[0].data.len);
	schema->encoding[v[0].data.len] = '\0';
	return true;
}

/* Creates it if necessary. False: no memory. */
static bool has_shadow(struct remote_draft *d)
{
	return d->shadow != NULL || (d->shadow = remote_shadow_create()) != NULL;
}

static bool take_collations(struct remote_schema *schema, const struct query_value *sql)
{
	struct sql_lexer definitions = sql_table_definitions(sql->data.bytes, sql->data.bytes + sql->data.len);
	struct sql_token token;
	bool ok = true;

	for (size_t i = 0; ok && i < schema->column_count && remote_ddl_take_collation(&definitions, &token); i++) {
		char *name = sql_token_name(&token);

		ok = name != NULL && remote_column_set_collation(&schema->columns[i], name);
		sqlite3_free(name);
	}
	return ok;
}

/* Its own text tells what no PRAGMA does. */
static bool take_text(struct remote_draft *d, const struct query_value *sql)
{
	struct remote_schema *schema = d->schema;

	if (sql->type != QUERY_TEXT)
		return true; /* sqlite_schema has none */
	if (d->has_text)
		return false; /* a table has one text */
	d->has_text = true;
	d->may_use_json = sql_may_use_json((struct sql_lexer){sql->data.bytes, sql->data.bytes + sql->data.len});
	schema->is_strict = sql_table_is_strict(sql->data.bytes, sql->data.len);
	schema->is_fts5 = schema->is_virtual && sql_has_word(sql->data.bytes, sql->data.bytes + sql->data.len, "fts5");
	return schema->is_virtual || take_collations(schema, sql);
}

static bool take_kind(struct remote_draft *d, const struct query_value *v, size_t columns)
{
	struct remote_schema *schema = d->schema;

	if (columns != 3 || v[1].type != QUERY_INTEGER)
		return false;
	if (text_is(&v[0], "view"))
		return true;
	schema->is_virtual = text_is(&v[0], "virtual");
	schema->without_rowid = v[1].integer != 0;
	if (!schema->without_rowid)
		schema->rowid_name = "rowid";
	return take_text(d, &v[2]);
}

/* Of a virtual table, which * leaves out. */
static bool take_hidden(struct remote_schema *schema, const struct query_value *name)
{
	char *copy = name->type == QUERY_TEXT ? strndup(name->data.bytes, name->data.len) : NULL;
	struct remote_column *c = copy != NULL ? remote_schema_add_column(schema, copy, "") : NULL;

	free(copy);
	if (c != NULL)
		c->hidden = true;
	return c != NULL;
}

/* A column, in the order of the table's text: name, type, place in the primary key, hidden. */
static bool take_info(struct remote_draft *d, const struct query_value *v, size_t columns)
{
	struct remote_schema *schema = d->schema;
	int at;

	d->has_info = true;
	if (columns != 4 || v[2].type != QUERY_INTEGER || v[3].type != QUERY_INTEGER)
		return false;
	at = remote_schema_find_column(schema, &v[0]);
	if (at < 0)
		return v[3].integer != 1 || take_hidden(schema, &v[0]);
	schema->columns[at].may_be_json = v[3].integer == 2 && d->may_use_json; /* 2: it is virtual */
	if (v[2].integer <= 0)
		return true;
	schema->columns[at].key_place = (uint64_t)v[2].integer;
	schema->key_count++;
	if (text_is(&v[1], "INTEGER"))
		schema->rowid_column = at; /* unless there is more to the key: settle_first() */
	return true;
}

/* NULL: SQLite does not have it of itself. */
static const char *find_collation(const struct query_value *name)
{
	return text_is(name, "BINARY")   ? "BINARY"
	       : text_is(name, "NOCASE") ? "NOCASE"
	       : text_is(name, "RTRIM")  ? "RTRIM"
					 : NULL;
}

/* An index's column: index, unique, origin, partial, position, column, collation. */
static bool take_index(struct remote_schema *schema, const struct query_value *v, size_t columns)
{
	struct remote_column *column;
	int at;

	if (columns != 7 || v[1].type != QUERY_INTEGER || v[3].type != QUERY_INTEGER || v[4].type != QUERY_INTEGER)
		return false;
	if (v[4].integer == 0 && v[0].type == QUERY_TEXT) {
		buf_put(&schema->index_names, v[0].data.bytes, v[0].data.len);
		buf_put_u8(&schema->index_names, '\0');
	}
	if (text_is(&v[2], "pk") && !schema->without_rowid)
		schema->rowid_column = -1; /* INTEGER PRIMARY KEY DESC, say: an index of its own */
	at = remote_schema_find_column(schema, &v[5]);
	if (text_is(&v[2], "pk") && at >= 0)
		schema->columns[at].key_collation = find_collation(&v[6]);
	if (v[3].integer != 0 || v[4].integer != 0 || at < 0)
		return true;
	column = &schema->columns[at];
	column->indexed = true;
	column->is_sampled |= text_is(&v[6], column->collation);
	return true;
}

bool remote_draft_take(struct remote_draft *d, size_t result, const struct query_value *v, size_t columns)
{
	struct remote_schema *schema = d->schema;

	switch (result) {
	case FIRST_ENCODING:
		return take_encoding(schema, v, columns);
	case FIRST_USED:
		return has_shadow(d) && remote_shadow_take(d->shadow, v, columns);
	case FIRST_KIND:
		return take_kind(d, v, columns);
	case FIRST_INFO:
		return take_info(d, v, columns);
	case FIRST_INDEXES:
		return take_index(schema, v, columns);
	case FIRST_STAT:
		schema->has_stat = columns == 1 && v[0].type == QUERY_INTEGER && v[0].integer > 0;
		return true;
	default:
		return false;
	}
}

/* ---- when all has come */

/* How the columns compare. False: no memory. */
static bool settle_types(struct remote_draft *d)
{
	struct remote_schema *schema = d->schema;
	size_t i;

	if (d->has_info && d->shadow == NULL) {
		for (i = 0; i < schema->column_count; i++) {
			struct remote_column *c = &schema->columns[i];

			c->plain_type = remote_plain_type(c->type, schema->is_strict);
			c->affinity = remote_type_affinity(c->plain_type);
		}
		return true;
	}
	if (has_shadow(d))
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
	if (lasts || i == schema->column_count)
		return (schema->from = strdup(schema->source)) != NULL;
	for (i = 0; i < schema->column_count; i++)
		sql_put_name(&from, i > 0 ? "," : "(WITH named(", schema->columns[i].name);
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
		schema->rowid_name = remote_schema_free_rowid_name(schema);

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
}

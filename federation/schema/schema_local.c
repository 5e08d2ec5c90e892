/* schema_local.c - see schema_local.h. */
#include "federation/schema/schema_local.h"

#include "common/sql/json_tables.h"
#include "common/sql/outline.h"
#include "common/sql/table.h"
#include "federation/schema/schema_answer.h"
#include "federation/schema/schema_types.h"

#define TEXT_SQL "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = %Q COLLATE NOCASE"
#define INDEXED_SQL                                                                                                    \
	"SELECT cid FROM pragma_index_list(%Q, 'main') AS l, pragma_index_info(l.name, 'main') "                       \
	"WHERE seqno = 0 AND cid >= 0 AND NOT partial"

bool table_schema_add(struct remote_schema *schema, const char *name, const struct remote_column *like)
{
	struct remote_column *c = remote_schema_add_column(schema, name, like != NULL ? like->plain_type : "BLOB");

	if (c == NULL)
		return false;
	c->plain_type = remote_plain_type(c->type, false);
	if (like == NULL)
		return true;
	c->affinity = like->affinity;
	c->lacks_affinity = like->lacks_affinity;
	if ((c->collation = remote_known_collation(like->collation)) == NULL)
		c->collation = c->other_collation = sqlite3_mprintf("%s", like->collation);
	return c->collation != NULL;
}

static bool take_column(struct remote_schema *schema, const struct sql_column *from, const char *collation,
			const char *sql)
{
	bool is_any = strcasecmp(from->type, "ANY") == 0 && sql != NULL && sql_table_is_strict(sql, strlen(sql));
	struct remote_column *c = remote_schema_add_column(schema, from->name, remote_plain_type(from->type, is_any));

	if (c == NULL)
		return false;
	c->hidden = from->is_hidden;
	c->may_be_json =
	    from->is_virtual && sql != NULL && sql_may_use_json((struct sql_lexer){sql, sql + strlen(sql)});
	if (from->key_position > 0)
		c->key_place = ++schema->key_count;
	return remote_column_set_collation(c, collation);
}

static bool settle(struct remote_schema *schema, const struct sql_table *t, bool is_partitioned)
{
	struct remote_draft draft = {.schema = schema, .has_info = schema->column_count > 0};

	for (size_t i = 0; i < t->key.count; i++)
		schema->columns[t->key.columns[i].cid].key_collation =
		    remote_known_collation(t->key.columns[i].collation);
	schema->rowid_column = schema->is_virtual ? -1 : t->rowid_cid;
	schema->without_rowid = !t->has_rowid || (is_partitioned && t->key.count > 0);
	schema->rowid_name = schema->without_rowid ? NULL : t->rowid_name;
	if (!remote_draft_settle(&draft))
		return false;
	for (struct remote_column *c = schema->columns; c < schema->columns + schema->column_count; c++)
		if (c->other_collation != NULL)
			c->affinity = REMOTE_NONE; /* its values cannot be hashed, so no condition on it is sent */
	return true;
}

static int take_columns(struct remote_schema *schema, sqlite3 *db, const struct sql_table *t)
{
	struct sql_cursor indexed = sql_open(db, INDEXED_SQL, t->name);
	char *sql = sql_query_text(db, &indexed.rc, TEXT_SQL, t->name);

	schema->is_virtual = sql == NULL || strncasecmp(sql, "CREATE VIRTUAL", 14) == 0;
	for (size_t i = 0; i < t->all_count && indexed.rc == SQLITE_OK; i++)
		if (!take_column(schema, &t->all[i], sql_column_collation(db, "main", t->name, t->all[i].name), sql))
			indexed.rc = SQLITE_NOMEM;
	sqlite3_free(sql);
	while (sql_next(&indexed))
		if ((size_t)sql_int(&indexed, 0) < schema->column_count)
			schema->columns[sql_int(&indexed, 0)].indexed = true;
	return sql_close(&indexed);
}

int local_schema_read(sqlite3 *db, const char *name, bool is_partitioned, struct remote_schema **out)
{
	char *source = sqlite3_mprintf("main.\"%w\"", name);
	struct sql_table t;
	int rc = sql_table_read_columns(&t, db, "main", name);

	*out = NULL;
	if (rc == SQLITE_OK && t.name != NULL) {
		*out = source != NULL ? remote_schema_create("", source) : NULL;
		rc = *out != NULL ? take_columns(*out, db, &t) : SQLITE_NOMEM;
		if (rc == SQLITE_OK && !settle(*out, &t, is_partitioned))
			rc = SQLITE_NOMEM;
	}
	sql_table_fini(&t);
	sqlite3_free(source);
	return rc;
}

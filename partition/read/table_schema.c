/* table_schema.c - see table_schema.h. */
#include "partition/read/table_schema.h"

#include <strings.h>

#include "common/sql/literal.h"
#include "federation/scan/scan_shape.h"
#include "federation/schema/schema_answer.h"
#include "federation/schema/schema_ddl.h"

#define COLUMNS_SQL                                                                                                    \
	"SELECT name, type, pk, hidden = 1, (SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?1 "        \
	"COLLATE NOCASE) FROM pragma_table_xinfo(?1, 'main')"
#define INDEXES_SQL                                                                                                    \
	"SELECT i.cid, l.origin = 'pk' AND i.\"key\", l.origin = 'pk', i.seqno = 0 AND NOT l.partial, i.coll "         \
	"FROM pragma_index_list(?1, 'main') AS l, pragma_index_xinfo(l.name, 'main') AS i"

struct reading {
	struct remote_schema *schema;
	const char *name;
	bool has_key_index, key_index_has_rowid;
};

static const char *text_of(sqlite3_stmt *row, int column)
{
	const char *text = (const char *)sqlite3_column_text(row, column);

	return text != NULL ? text : "";
}

bool table_schema_add(struct remote_schema *schema, const char *name, const struct remote_column *like)
{
	struct remote_column *c = remote_schema_add_column(schema, name, like != NULL ? like->plain_type : "BLOB");

	if (c == NULL)
		return false;
	c->plain_type = remote_plain_type(c->type, false);
	c->collation = like != NULL ? like->collation : "BINARY";
	return true;
}

static bool take_column(struct reading *r, sqlite3_stmt *row)
{
	const char *sql = text_of(row, 4), *collation = NULL;
	struct remote_schema *schema = r->schema;
	bool is_any = strcasecmp(text_of(row, 1), "ANY") == 0 && remote_ddl_is_strict(sql, strlen(sql));
	struct remote_column *c =
	    remote_schema_add_column(schema, text_of(row, 0), remote_plain_type(text_of(row, 1), is_any));

	if (c == NULL)
		return false;
	schema->is_virtual = sql[0] == '\0' || strncasecmp(sql, "CREATE VIRTUAL", 14) == 0;
	c->hidden = sqlite3_column_int(row, 3) != 0;
	if (sqlite3_column_int(row, 2) > 0) {
		c->key_place = ++schema->key_count;
		schema->rowid_column = (int)schema->column_count - 1;
	}
	/* This fails for a table-valued function, whose columns are BINARY. */
	sqlite3_table_column_metadata(sqlite3_db_handle(row), "main", r->name, c->name, NULL, &collation, NULL, NULL,
				      NULL);
	c->collation = collation != NULL ? remote_known_collation(collation) : "BINARY";
	if (c->collation == NULL)
		c->collation = c->other_collation = sqlite3_mprintf("\"%w\"", collation);
	return c->collation != NULL;
}

static bool take_index_column(struct reading *r, sqlite3_stmt *row)
{
	int cid = sqlite3_column_int(row, 0);

	if (sqlite3_column_int(row, 2) != 0) {
		r->has_key_index = true;
		r->key_index_has_rowid = r->key_index_has_rowid || cid == REMOTE_ROWID;
	}
	if (cid < 0 || (size_t)cid >= r->schema->column_count)
		return true;
	if (sqlite3_column_int(row, 1) != 0)
		r->schema->columns[cid].key_collation = remote_known_collation(text_of(row, 4));
	if (sqlite3_column_int(row, 3) != 0)
		r->schema->columns[cid].indexed = true;
	return true;
}

static int take_rows(struct reading *r, sqlite3 *db, const char *sql, bool (*take)(struct reading *, sqlite3_stmt *))
{
	sqlite3_stmt *row;
	int rc = sqlite3_prepare_v2(db, sql, -1, &row, NULL);

	if (rc == SQLITE_OK)
		rc = sqlite3_bind_text(row, 1, r->name, -1, SQLITE_STATIC);
	while (rc == SQLITE_OK && (rc = sqlite3_step(row)) == SQLITE_ROW)
		rc = take(r, row) ? SQLITE_OK : SQLITE_NOMEM;
	sqlite3_finalize(row); /* returns a failed step's error again */
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static bool settle(struct reading *r, bool is_partitioned)
{
	struct remote_draft draft = {.schema = r->schema, .info_count = r->schema->column_count};
	struct remote_schema *schema = r->schema;

	if (r->has_key_index || schema->is_virtual)
		schema->rowid_column = -1;
	schema->without_rowid = r->has_key_index && (is_partitioned || !r->key_index_has_rowid);
	schema->rowid_name = schema->without_rowid ? NULL : "rowid";
	if (!remote_draft_settle(&draft))
		return false;
	for (struct remote_column *c = schema->columns; c < schema->columns + schema->column_count; c++)
		if (c->other_collation != NULL)
			c->affinity = REMOTE_NONE; /* its values cannot be hashed, so no condition on it is sent */
	return true;
}

int table_schema_read(sqlite3 *db, const struct catalog *catalog, const char *name, struct remote_schema **out)
{
	const struct catalog_table *table = catalog_find_table(catalog, name);
	char *source = sqlite3_mprintf("main.\"%w\"", name);
	struct reading r = {.schema = source != NULL ? remote_schema_create("", source) : NULL, .name = name};
	int rc = r.schema != NULL ? take_rows(&r, db, COLUMNS_SQL, take_column) : SQLITE_NOMEM;

	sqlite3_free(source);
	*out = r.schema;
	if (rc == SQLITE_OK && r.schema->column_count == 0) {
		remote_schema_release(r.schema);
		*out = NULL;
		return SQLITE_OK;
	}
	if (rc == SQLITE_OK)
		rc = take_rows(&r, db, INDEXES_SQL, take_index_column);
	if (rc != SQLITE_OK)
		return rc;
	return settle(&r, table != NULL && table->kind == TABLE_PARTITIONED) ? SQLITE_OK : SQLITE_NOMEM;
}

bool table_put_owned(struct buf *out, const struct catalog *catalog, const struct catalog_table *table,
		     const char *alias, size_t alias_len)
{
	if (!catalog_is_moving(catalog))
		return false;
	buf_printf(out, "grizzly_owns(%.*s.", (int)alias_len, alias);
	sql_put_identifier(out, table->key, strlen(table->key));
	buf_put_u8(out, ')');
	return true;
}

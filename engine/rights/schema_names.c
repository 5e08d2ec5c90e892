/* schema_names.c - see schema_names.h. */
#include "engine/rights/schema_names.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/array.h"
#include "common/sql/table.h"

enum name_space { SPACE_TABLE, SPACE_INDEX, SPACE_MODULE };

struct schema_name {
	enum name_space space;
	enum table_type type;         /* of a table */
	char *name;                   /* After its NUL comes the name of an index's table, or a view's definition. */
	struct view_columns *columns; /* of a view, once they were needed */
};

static const char names_sql[] =
    "SELECT iif(type = 'index', %d, %d), CASE WHEN type = 'table' AND ifnull(rootpage, 0) = 0 THEN %d "
    "WHEN name COLLATE NOCASE IN (%s) THEN %d ELSE %d END, name, "
    "CASE type WHEN 'index' THEN tbl_name WHEN 'view' THEN sql ELSE '' END FROM main.sqlite_schema "
    "WHERE type <> 'trigger' UNION ALL SELECT %d, 0, name, '' FROM pragma_module_list()";

static int compare(const void *left, const void *right)
{
	const struct schema_name *a = left, *b = right;

	return a->space != b->space ? (int)a->space - (int)b->space : strcasecmp(a->name, b->name);
}

static void clear(struct schema_names *names)
{
	for (; names->count > 0; names->count--) {
		free(names->at[names->count - 1].name);
		view_columns_free(names->at[names->count - 1].columns);
	}
	names->is_loaded = false;
}

static int add_row(struct schema_names *names, struct sql_cursor *q)
{
	const char *name = sql_text(q, 2), *table = sql_text(q, 3);
	char *texts = malloc(strlen(name) + strlen(table) + 2);

	if (texts == NULL || !ARRAY_RESERVE(names->at, names->capacity, names->count + 1)) {
		free(texts);
		return SQLITE_NOMEM;
	}
	strcpy(stpcpy(texts, name) + 1, table);
	names->at[names->count] =
	    (struct schema_name){.space = (enum name_space)sql_int(q, 0), .type = (enum table_type)sql_int(q, 1)};
	names->at[names->count++].name = texts;
	return SQLITE_OK;
}

static enum query_code load(struct schema_names *names, struct query_conn *c, struct query_error *error)
{
	struct sql_cursor q = conn_open_cursor(c, names_sql, SPACE_INDEX, SPACE_TABLE, TYPE_VIRTUAL, SQL_SHADOW_TABLES,
					       TYPE_SHADOW, TYPE_ORDINARY, SPACE_MODULE);

	while (sql_next(&q))
		sql_check(&q, add_row(names, &q));
	if (conn_close_cursor(c, &q, error) != QUERY_OK) {
		clear(names);
		return error->code;
	}
	if (names->count > 0)
		qsort(names->at, names->count, sizeof(*names->at), compare);
	names->is_loaded = true;
	names->version++;
	return QUERY_OK;
}

/* SQLite prepares the probe again whenever the schema has changed. A change between the probe and the load only makes
 * the next call load the names again. */
enum query_code schema_names_refresh(struct schema_names *names, struct query_conn *c, struct query_error *error)
{
	struct sql_cursor q;
	int preparations;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	q = sql_open_cached(c->db, &names->probe, "SELECT 1 FROM main.sqlite_schema LIMIT 1");
	sql_next(&q);
	preparations = q.stmt != NULL ? sqlite3_stmt_status(q.stmt, SQLITE_STMTSTATUS_REPREPARE, 0) : 0;
	if (conn_close_cursor(c, &q, error) != QUERY_OK) {
		clear(names);
		return error->code;
	}
	if (names->is_loaded && preparations == names->preparations)
		return QUERY_OK;
	clear(names);
	names->preparations = preparations;
	return load(names, c, error);
}

void schema_names_fini(struct schema_names *names)
{
	clear(names);
	free(names->at);
	sqlite3_finalize(names->probe);
	*names = (struct schema_names){0};
}

static struct schema_name *find(const struct schema_names *names, enum name_space space, const char *name)
{
	const struct schema_name key = {.space = space, .name = (char *)(uintptr_t)name};

	return names->count > 0 ? bsearch(&key, names->at, names->count, sizeof(key), compare) : NULL;
}

enum table_type schema_names_find_table(const struct schema_names *names, const char *name)
{
	const struct schema_name *table = find(names, SPACE_TABLE, name);

	return table != NULL ? table->type : TYPE_MISSING;
}

const char *schema_names_find_index(const struct schema_names *names, const char *name)
{
	const struct schema_name *index = find(names, SPACE_INDEX, name);

	return index != NULL ? index->name + strlen(index->name) + 1 : NULL;
}

const char *schema_names_find_view(const struct schema_names *names, const char *name)
{
	const struct schema_name *table = find(names, SPACE_TABLE, name);
	const char *sql = table != NULL ? table->name + strlen(table->name) + 1 : "";

	return *sql != '\0' ? sql : NULL;
}

const struct view_columns *schema_names_get_columns(struct schema_names *names, struct query_conn *c, const char *view)
{
	struct schema_name *table = find(names, SPACE_TABLE, view);

	if (table->columns == NULL)
		table->columns = view_columns_create(c, view);
	return table->columns;
}

bool schema_names_has_module(const struct schema_names *names, const char *name)
{
	return find(names, SPACE_MODULE, name) != NULL;
}

/* schema_copy.c - see schema_copy.h: the connection and its tables. */
#include "engine/rights/schema_copy_priv.h"

#include <stdlib.h>

#include "common/sql/lexer.h"
#include "engine/probe/stand_ins.h"

#define MODULE_COLUMN_BYTES 256 /* an estimate, because SQLite does not count the memory of a stand-in */

struct copied_module {
	sqlite3_vtab base;
	struct copied_module *next;
	struct schema_copy *copy;
	struct sql_table table;
};

/* ---- life */

/* Whatever a node may accept must be valid here. A writable schema allows names such as sqlite_sequence. */
static int configure(sqlite3 *db, sqlite3 *source)
{
	static const struct {
		int option, value;
	} settings[] = {
	    {SQLITE_DBCONFIG_ENABLE_FKEY, 0}, {SQLITE_DBCONFIG_DQS_DDL, 1},         {SQLITE_DBCONFIG_DQS_DML, 1},
	    {SQLITE_DBCONFIG_DEFENSIVE, 0},   {SQLITE_DBCONFIG_WRITABLE_SCHEMA, 1}, {SQLITE_DBCONFIG_TRUSTED_SCHEMA, 1},
	};
	int rc = SQLITE_OK;

	/* SQLite needs quadratic time for named parameters, which a count of allocations does not bound. */
	sqlite3_limit(db, SQLITE_LIMIT_VARIABLE_NUMBER, sqlite3_limit(source, SQLITE_LIMIT_VARIABLE_NUMBER, -1));
	for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]) && rc == SQLITE_OK; i++)
		rc = sqlite3_db_config(db, settings[i].option, settings[i].value, (int *)NULL);
	return rc == SQLITE_OK ? sql_exec(db, "PRAGMA page_size = 512; PRAGMA temp_store = memory") : rc;
}

int schema_copy_create(struct schema_copy **out, sqlite3 *source)
{
	struct schema_copy *copy = *out = calloc(1, sizeof(*copy));
	int rc;

	if (copy == NULL)
		return SQLITE_NOMEM;
	copy->source = source;
	rc = sqlite3_open_v2(":memory:", &copy->db, SQLITE_OPEN_READWRITE, NULL);
	if (rc == SQLITE_OK)
		rc = configure(copy->db, source);
	if (rc == SQLITE_OK)
		rc = stand_ins_add_functions(copy->db, source, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_overload_function(copy->db, VIEW_MARKER, 0);
	if (rc == SQLITE_OK)
		rc = sqlite3_drop_modules(copy->db, NULL);
	return rc == SQLITE_OK ? schema_copy_install_authorizer(copy) : rc;
}

void schema_copy_free(void *object)
{
	struct schema_copy *copy = object;

	if (copy == NULL)
		return;
	sqlite3_finalize(copy->find_root); /* repeats an old step's error */
	sqlite3_close(copy->db);           /* No statement is left, so it succeeds. */
	for (struct copied_module *m; (m = copy->modules) != NULL; free(m)) {
		copy->modules = m->next;
		sql_table_fini(&m->table);
	}
	free(copy);
}

size_t schema_copy_bytes(const struct schema_copy *copy)
{
	return copy->table_bytes + copy->module_bytes;
}

/* ---- virtual tables and table-valued functions */

static int connect_module(sqlite3 *db, void *arg, int, const char *const *, sqlite3_vtab **out, char **)
{
	struct copied_module *m = arg;

	*out = &m->base;
	return stand_in_declare(db, m->copy->source, &m->table,
				(struct stand_in_options){.schema = "main", .key_cid = -1});
}

static int plan_read(sqlite3_vtab *table, sqlite3_index_info *plan)
{
	const struct copied_module *m = (struct copied_module *)table;
	const struct copy_policy *policy = &m->copy->policy;

	plan->estimatedCost = 1;
	return policy->require(policy->arg, RIGHT_SELECT, m->table.name) ? SQLITE_OK : SQLITE_AUTH;
}

/* SQLite prepares a write only if the module has this method. */
static int refuse_update(sqlite3_vtab *, int, sqlite3_value **, sqlite3_int64 *)
{
	return SQLITE_READONLY;
}

/* Takes the contents of t. */
static int add_module(struct schema_copy *copy, struct sql_table *t)
{
	static const sqlite3_module methods = {.xConnect = connect_module,
					       .xBestIndex = plan_read,
					       .xDisconnect = stand_in_disconnect,
					       .xUpdate = refuse_update};
	struct copied_module *m = malloc(sizeof(*m));

	if (m == NULL)
		return SQLITE_NOMEM;
	*m = (struct copied_module){.next = copy->modules, .copy = copy, .table = *t};
	*t = (struct sql_table){0};
	copy->modules = m;
	copy->module_bytes += sizeof(*m) + m->table.all_count * MODULE_COLUMN_BYTES;
	return sqlite3_create_module(copy->db, m->table.name, &methods, m);
}

bool schema_copy_has_module(const struct schema_copy *copy, const char *name)
{
	for (const struct copied_module *m = copy->modules; m != NULL; m = m->next)
		if (sqlite3_stricmp(m->table.name, name) == 0)
			return true;
	return false;
}

/* ---- views and tables */

/* The triggers let SQLite prepare writes. */
static int add_view(struct schema_copy *copy, const struct sql_table *t)
{
	sqlite3_str *text = sqlite3_str_new(NULL);
	char *sql;
	int rc;

	sqlite3_str_appendf(text, "CREATE VIEW \"%w\" AS SELECT ", t->name);
	for (size_t i = 0; i < t->all_count; i++)
		sqlite3_str_appendf(text, "%s AS \"%w\"", i == 0 ? VIEW_MARKER "()" : ", NULL", t->all[i].name);
	for (enum table_right right = RIGHT_INSERT; right < RIGHT_COUNT; right++)
		sqlite3_str_appendf(text, "; CREATE TRIGGER \"%s %w\" INSTEAD OF %s ON \"%w\" BEGIN SELECT 1; END",
				    table_right_name(right), t->name, table_right_name(right), t->name);
	sql = sqlite3_str_finish(text);
	rc = sql != NULL ? sql_exec(copy->db, "%s", sql) : SQLITE_NOMEM;
	sqlite3_free(sql);
	return rc;
}

static int add_columns(struct schema_copy *copy, const char *name, bool is_view)
{
	struct sql_table t;
	int rc = sql_table_read_columns(&t, copy->source, "main", name);

	if (rc == SQLITE_OK && t.name == NULL)
		rc = SQLITE_NOTFOUND;
	if (rc == SQLITE_OK)
		rc = is_view ? add_view(copy, &t) : add_module(copy, &t);
	sql_table_fini(&t);
	return rc;
}

/* AUTOINCREMENT would create sqlite_sequence, which needs a right of its own. */
static int run_definition(struct schema_copy *copy, char *sql)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	struct sql_cursor q;

	for (struct sql_token t; sql_token_next(&l, &t);)
		if (sql_token_is_word(&t, "AUTOINCREMENT"))
			memset(sql + (t.start - sql), ' ', (size_t)(t.end - t.start));
	q = sql_open(copy->db, "%s", sql);
	return sql_run(&q);
}

/* The row's second column is a table's name. An extension's NOCASE may have matched it with another name. */
static bool is_of_table(struct sql_cursor *row, const char *name)
{
	return sqlite3_stricmp(sql_text(row, 1), name) == 0;
}

/* Upserts and INDEXED BY need the indexes, but not the node's unfinished ones. */
static int add_table(struct schema_copy *copy, const char *name)
{
	struct sql_cursor q =
	    sql_open(copy->source,
		     "SELECT sql, tbl_name FROM main.sqlite_schema WHERE tbl_name = %Q COLLATE NOCASE AND sql NOT NULL "
		     "AND (type = 'table' OR type = 'index' AND name NOT GLOB '_grizzly_*') ORDER BY type DESC",
		     name);

	for (char *sql; (sql = sql_next_text(&q)) != NULL; sqlite3_free(sql))
		if (is_of_table(&q, name))
			sql_check(&q, run_definition(copy, sql));
	return sql_close(&q);
}

enum stored_kind { STORED_NOTHING, STORED_TABLE, STORED_VIEW }; /* A virtual table counts as nothing. */

static enum stored_kind find_stored(sqlite3 *db, int *rc, const char *name)
{
	struct sql_cursor q =
	    sql_open(db,
		     "SELECT type = 'view', name FROM main.sqlite_schema WHERE name = %Q COLLATE NOCASE "
		     "AND (type = 'view' OR type = 'table' AND rootpage)",
		     name);
	enum stored_kind kind = STORED_NOTHING;

	sql_check(&q, *rc);
	while (kind == STORED_NOTHING && sql_next(&q))
		if (is_of_table(&q, name))
			kind = sql_int(&q, 0) ? STORED_VIEW : STORED_TABLE;
	*rc = sql_close(&q);
	return kind;
}

int schema_copy_add(struct schema_copy *copy, const char *name, bool is_readable)
{
	enum stored_kind kind;
	int rc = SQLITE_OK;

	if (schema_copy_has_module(copy, name) || find_stored(copy->db, &rc, name) != STORED_NOTHING)
		return SQLITE_NOTFOUND;
	kind = find_stored(copy->source, &rc, name);
	if (rc != SQLITE_OK)
		return rc;
	copy->has_unreadable_table |= kind == STORED_TABLE && !is_readable;
	rc = kind == STORED_TABLE ? add_table(copy, name) : add_columns(copy, name, kind == STORED_VIEW);
	copy->table_bytes =
	    sql_status(copy->db, SQLITE_DBSTATUS_SCHEMA_USED) + sql_status(copy->db, SQLITE_DBSTATUS_CACHE_USED);
	return rc;
}

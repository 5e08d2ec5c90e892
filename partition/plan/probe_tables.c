/*
 * probe_tables.c - see probe_tables.h.
 *
 * Each stand-in is an eponymous virtual table: a module of the table's own name. So it needs no CREATE statement, and
 * its columns are read from the source only when a statement first names it.
 */
#include "partition/plan/probe_tables.h"

#include <stdlib.h>

#include "common/sql/table.h"
#include "partition/plan/probe.h"
#include "partition/plan/probe_text.h"

struct stand_in {
	sqlite3_vtab base; /* a module has one table, so they share this struct */
	sqlite3 *source;
	char kind;                         /* enum probe_scan_kind, or 0 */
	const struct catalog_table *table; /* NULL unless it is partitioned */
	int index;
	const char *schema; /* NULL for a table-valued function */
	char name[];
};

/* ---- the virtual table */

/* A column named ROWID is declared in lower case, so that the authorizer's "ROWID" always means the rowid. */
static int declare_columns(const struct stand_in *s, sqlite3_str *out)
{
	const char *schema = s->schema != NULL ? s->schema : "main";
	struct sql_table t;
	int rc = sql_table_read_columns(&t, s->source, schema, s->name);

	for (size_t i = 0; rc == SQLITE_OK && i < t.all_count; i++) {
		const struct sql_column *c = &t.all[i];
		bool is_key = s->table != NULL && c->cid == s->table->key_cid;

		sqlite3_str_appendf(out, "%s\"%w\" %s%s COLLATE \"%w\"", i > 0 ? "," : "",
				    strcmp(c->name, "ROWID") == 0 ? "rowid" : c->name,
				    sql_affinity_type(is_key ? s->table->affinity : sql_affinity(c->type)),
				    c->is_hidden ? " HIDDEN" : "",
				    sql_column_collation(s->source, schema, s->name, c->name));
	}
	sqlite3_str_appendall(
	    out, t.has_rowid || s->schema == NULL ? ")" : ", \"grizzly key\" HIDDEN PRIMARY KEY) WITHOUT ROWID");
	sql_table_fini(&t);
	return rc;
}

static int connect_table(sqlite3 *db, void *arg, int argc, const char *const *argv, sqlite3_vtab **out, char **message)
{
	struct stand_in *s = arg;
	sqlite3_str *text = sqlite3_str_new(NULL);
	char *declaration;
	int rc;

	(void)argc, (void)argv, (void)message;
	sqlite3_str_appendall(text, "CREATE TABLE x(");
	rc = declare_columns(s, text);
	declaration = sqlite3_str_finish(text);
	if (rc == SQLITE_OK)
		rc = declaration != NULL ? sqlite3_declare_vtab(db, declaration) : SQLITE_NOMEM;
	sqlite3_free(declaration);
	*out = &s->base;
	return rc == SQLITE_OK ? sqlite3_vtab_config(db, SQLITE_VTAB_INNOCUOUS) : rc;
}

/* The hash unites only the values that SQLite's own collations treat as equal. */
static bool compares_key(const struct catalog_table *table, sqlite3_index_info *info, int i)
{
	const struct sqlite3_index_constraint *c = &info->aConstraint[i];
	const char *collation = sqlite3_vtab_collation(info, i);

	return c->usable && c->op == SQLITE_INDEX_CONSTRAINT_EQ && !sqlite3_vtab_in(info, i, -1) &&
	       (table == NULL ? c->iColumn == 0 : (c->iColumn < 0 ? table->id_cid : c->iColumn) == table->key_cid) &&
	       (sqlite3_stricmp(collation, "BINARY") == 0 || sqlite3_stricmp(collation, "NOCASE") == 0 ||
		sqlite3_stricmp(collation, "RTRIM") == 0);
}

/* More comparisons cost less, so that a scan comes after all the tables that it might follow. */
static int choose_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
	const struct stand_in *s = (const struct stand_in *)table;
	bool reads_all;
	int count = 0;

	for (int i = 0; (s->kind == PROBE_SCAN_PARTITIONED || s->kind == PROBE_SCAN_VECTORS) && i < info->nConstraint;
	     i++)
		if (compares_key(s->table, info, i))
			info->aConstraintUsage[i].argvIndex = ++count;
	reads_all = s->kind == PROBE_SCAN_PARTITIONED && count == 0;
	info->estimatedCost = reads_all ? 1e12 : count > 0 ? 1000.0 / count : 1;
	info->estimatedRows = reads_all ? 1000000 : 1;
	if (s->kind == 0)
		return SQLITE_OK;
	info->idxStr = sqlite3_mprintf(PROBE_SCAN_FORMAT, s->kind, s->index, count);
	info->needToFreeIdxStr = 1;
	return info->idxStr != NULL ? SQLITE_OK : SQLITE_NOMEM;
}

static int disconnect_table(sqlite3_vtab *table)
{
	(void)table;
	return SQLITE_OK;
}

/* ---- the schema */

struct installer {
	sqlite3 *db, *source;
	const struct catalog *catalog;
};

static int add_module(const struct installer *in, const char *prefix, const char *schema, const char *name, char kind)
{
	/* Nothing is ever executed, so the module has no cursors. */
	static const sqlite3_module module = {.xCreate = connect_table,
					      .xConnect = connect_table,
					      .xBestIndex = choose_index,
					      .xDisconnect = disconnect_table,
					      .xDestroy = disconnect_table};
	struct stand_in *s = calloc(1, sizeof(*s) + strlen(name) + 1);
	char *full_name = sqlite3_mprintf("%s%s", prefix, name);
	int rc = SQLITE_NOMEM;

	if (s != NULL && full_name != NULL) {
		*s = (struct stand_in){.source = in->source, .kind = kind, .schema = schema};
		memcpy(s->name, name, strlen(name) + 1);
		if (kind == PROBE_SCAN_PARTITIONED || kind == PROBE_SCAN_ROOT) {
			s->table = catalog_find_table(in->catalog, name);
			s->index = (int)(s->table - in->catalog->tables);
		}
		rc = sqlite3_create_module_v2(in->db, full_name, &module, s, free); /* takes s in any case */
	} else {
		free(s);
	}
	sqlite3_free(full_name);
	return rc;
}

static int add_table_function(const struct installer *in, sqlite3_stmt *row, const char *name)
{
	(void)row;
	return add_module(in, "", NULL, name, strcmp(name, "vector_top_k") == 0 ? PROBE_SCAN_VECTORS : 0);
}

static int add_view(const struct installer *in, const char *sql, bool is_temporary)
{
	const size_t skip = strlen("CREATE");
	struct probe_text t = {0};
	int rc = SQLITE_NOMEM;

	probe_text_make(&t, PROBE_TEXT_VIEW, sql, strlen(sql), NULL);
	if (!t.text.failed && t.text.len > skip)
		rc = sql_exec(in->db, "CREATE%s%.*s", is_temporary ? " TEMP" : "", (int)(t.text.len - skip),
			      t.text.data + skip);
	probe_text_fini(&t);
	return rc;
}

/* The row has the name, the text of a view, and whether the object is temporary. */
static int add_table(const struct installer *in, sqlite3_stmt *row, const char *name)
{
	const struct catalog_table *table = catalog_find_table(in->catalog, name);
	const char *view = (const char *)sqlite3_column_text(row, 1);
	bool is_temporary = sqlite3_column_int(row, 2) != 0;
	int rc;

	if (sqlite3_column_type(row, 1) != SQLITE_NULL)
		return view != NULL ? add_view(in, view, is_temporary) : SQLITE_NOMEM;
	if (is_temporary) {
		rc = add_module(in, "grizzly temp ", "temp", name, PROBE_SCAN_ORDINARY);
		return rc != SQLITE_OK
			   ? rc
			   : sql_exec(in->db, "CREATE VIRTUAL TABLE temp.\"%w\" USING \"grizzly temp %w\"", name, name);
	}
	if (table == NULL)
		return add_module(in, "", "main", name,
				  sqlite3_strnicmp(name, "_grizzly_", 9) == 0 ? 0 : PROBE_SCAN_ORDINARY);
	if (table->kind == TABLE_COPIED)
		return add_module(in, "", "main", name, 0);
	rc = add_module(in, "", "main", name, PROBE_SCAN_PARTITIONED);
	return rc == SQLITE_OK ? add_module(in, PROBE_ROOT, "main", name, PROBE_SCAN_ROOT) : rc;
}

/* ---- functions and collations, of which SQLite only needs to know that they exist */

static void call_nothing(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)context, (void)argc, (void)argv;
}

static void finish_nothing(sqlite3_context *context)
{
	(void)context;
}

static int add_function(const struct installer *in, sqlite3_stmt *row, const char *name)
{
	int arguments = sqlite3_column_int(row, 1);
	int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS | (sqlite3_column_int(row, 2) & SQLITE_DETERMINISTIC);

	if (sqlite3_column_int(row, 3))
		return sqlite3_create_function(in->db, name, arguments, flags, NULL, call_nothing, NULL, NULL);
	return sqlite3_create_window_function(in->db, name, arguments, flags, NULL, call_nothing, finish_nothing,
					      finish_nothing, call_nothing, NULL);
}

static int compare_nothing(void *arg, int a_len, const void *a, int b_len, const void *b)
{
	(void)arg, (void)a_len, (void)a, (void)b_len, (void)b;
	return 0;
}

static int add_collation(const struct installer *in, sqlite3_stmt *row, const char *name)
{
	(void)row;
	return sqlite3_create_collation(in->db, name, SQLITE_UTF8, NULL, compare_nothing);
}

int probe_tables_install(sqlite3 *db, sqlite3 *source, const struct catalog *catalog)
{
	/* A table replaces a module of the same name. The temporary schema comes last, because it is often skipped. */
	static const struct {
		const char *sql;
		int (*add)(const struct installer *in, sqlite3_stmt *row, const char *name);
	} lists[] = {
	    {"SELECT name, narg, flags, type = 's' FROM pragma_function_list WHERE NOT builtin", add_function},
	    {"SELECT name FROM pragma_collation_list WHERE name NOT IN ('BINARY', 'NOCASE', 'RTRIM')", add_collation},
	    {"SELECT name FROM pragma_module_list WHERE substr(name, 1, 7) <> 'pragma_'", add_table_function},
	    {"SELECT name, iif(type = 'view', sql, NULL), 0 FROM main.sqlite_schema WHERE type IN ('table', 'view')",
	     add_table},
	    {"SELECT name, iif(type = 'view', sql, NULL), 1 FROM temp.sqlite_schema WHERE type IN ('table', 'view') "
	     "AND name <> 'sqlite_sequence'",
	     add_table},
	};
	const struct installer in = {db, source, catalog};
	size_t count = sizeof(lists) / sizeof(lists[0]) - (sqlite3_txn_state(source, "temp") != SQLITE_TXN_WRITE);
	int rc = SQLITE_OK;

	for (size_t i = 0; i < count && rc == SQLITE_OK; i++) {
		struct sql_cursor q = sql_open(source, "%s", lists[i].sql);

		while (sql_next(&q))
			sql_check(&q, lists[i].add(&in, q.stmt, sql_text(&q, 0)));
		rc = sql_close(&q);
	}
	return rc;
}

/* probe_tables.c - see probe_tables.h. */
#include "partition/plan/probe_tables.h"

#include <stdlib.h>

#include "engine/probe/stand_ins.h"
#include "partition/plan/probe.h"

struct stand_in {
	sqlite3_vtab base; /* a module has one table, so they share this struct */
	sqlite3 *source;
	const struct extensions *extensions;
	char kind;                         /* enum probe_scan_kind, or 0 */
	const struct catalog_table *table; /* NULL unless it is partitioned */
	int index;
	const char *schema; /* NULL for a table-valued function */
	char name[];
};

/* ---- the virtual table */

static int connect_table(sqlite3 *db, void *arg, int, const char *const *, sqlite3_vtab **out, char **)
{
	struct stand_in *s = arg;
	struct stand_in_options options = {.schema = s->schema, .key_cid = -1};
	struct sql_table t;
	int rc = sql_table_read_columns(&t, s->source, s->schema != NULL ? s->schema : "main", s->name);

	if (s->table != NULL) {
		options.key_cid = s->table->key_cid;
		options.key_affinity = s->table->affinity;
	}
	if (rc == SQLITE_OK)
		rc = stand_in_declare(db, s->source, &t, options);
	sql_table_fini(&t);
	*out = &s->base;
	return rc;
}

/* The hash unites only the values that SQLite's own collations treat as equal. */
static bool compares_key(const struct stand_in *s, sqlite3_index_info *info, int i)
{
	const struct catalog_table *table = s->table;
	const struct sqlite3_index_constraint *c = &info->aConstraint[i];
	const char *collation = sqlite3_vtab_collation(info, i);

	return c->usable && c->op == SQLITE_INDEX_CONSTRAINT_EQ && !sqlite3_vtab_in(info, i, -1) &&
	       (table == NULL ? c->iColumn == 0 : (c->iColumn < 0 ? table->id_cid : c->iColumn) == table->key_cid) &&
	       !extensions_replace_collation(s->extensions, collation) && sql_name_is_any(collation, SQL_COLLATIONS);
}

/* More comparisons cost less, so that a scan comes after all the tables that it might follow. */
static int choose_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
	const struct stand_in *s = (const struct stand_in *)table;
	bool reads_all;
	int count = 0;

	for (int i = 0; (s->kind == PROBE_SCAN_PARTITIONED || s->kind == PROBE_SCAN_VECTORS) && i < info->nConstraint;
	     i++)
		if (compares_key(s, info, i))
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

/* ---- the schema */

struct installer {
	sqlite3 *db, *source;
	const struct extensions *extensions;
	const struct catalog *catalog;
};

static int add_module(const struct installer *in, const char *prefix, const char *schema, const char *name, char kind)
{
	/* Nothing is ever executed, so the module has no cursors. */
	static const sqlite3_module module = {.xCreate = connect_table,
					      .xConnect = connect_table,
					      .xBestIndex = choose_index,
					      .xDisconnect = stand_in_disconnect,
					      .xDestroy = stand_in_disconnect};
	struct stand_in *s = calloc(1, sizeof(*s) + strlen(name) + 1);
	char *full_name = sqlite3_mprintf("%s%s", prefix, name);
	int rc = SQLITE_NOMEM;

	if (s != NULL && full_name != NULL) {
		*s = (struct stand_in){
		    .source = in->source, .extensions = in->extensions, .kind = kind, .schema = schema};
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

static int add_table_function(const struct installer *in, sqlite3_stmt *, const char *name)
{
	return add_module(in, "", NULL, name, strcmp(name, "vector_top_k") == 0 ? PROBE_SCAN_VECTORS : 0);
}

/* The row has the name, the text of a view, and whether the object is temporary. */
static int add_table(const struct installer *in, sqlite3_stmt *row, const char *name)
{
	const struct catalog_table *table = catalog_find_table(in->catalog, name);
	const char *view = (const char *)sqlite3_column_text(row, 1);
	bool is_temporary = sqlite3_column_int(row, 2) != 0;
	int rc;

	if (sqlite3_column_type(row, 1) != SQLITE_NULL)
		return view != NULL ? stand_ins_add_view(in->db, view, is_temporary) : SQLITE_NOMEM;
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

int probe_tables_install(sqlite3 *db, sqlite3 *source, const struct extensions *extensions,
			 const struct catalog *catalog)
{
	/* A table replaces a module of the same name. The temporary schema comes last, because it is often skipped. */
	static const struct {
		const char *sql;
		int (*add)(const struct installer *in, sqlite3_stmt *row, const char *name);
	} lists[] = {
	    {"SELECT name FROM pragma_module_list WHERE substr(name, 1, 7) <> 'pragma_'", add_table_function},
	    {"SELECT name, iif(type = 'view', sql, NULL), 0 FROM main.sqlite_schema WHERE type IN ('table', 'view')",
	     add_table},
	    {"SELECT name, iif(type = 'view', sql, NULL), 1 FROM temp.sqlite_schema WHERE type IN ('table', 'view') "
	     "AND name <> 'sqlite_sequence'",
	     add_table},
	};
	const struct installer in = {db, source, extensions, catalog};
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

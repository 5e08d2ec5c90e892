/* stand_ins.c - see stand_ins.h. */
#include "engine/probe/stand_ins.h"

#include "engine/probe/probe_text.h"

/* A column named ROWID is declared in lower case, so that the authorizer's "ROWID" always means the rowid. */
int stand_in_declare(sqlite3 *db, sqlite3 *source, const struct sql_table *t, struct stand_in_options options)
{
	const char *schema = options.schema != NULL ? options.schema : "main";
	sqlite3_str *text = sqlite3_str_new(NULL);
	char *declaration;
	int rc;

	sqlite3_str_appendall(text, "CREATE TABLE x(");
	for (size_t i = 0; i < t->all_count; i++) {
		const struct sql_column *c = &t->all[i];
		const enum sql_affinity affinity =
		    c->cid == options.key_cid ? options.key_affinity : sql_column_affinity(c->type, t->is_strict);

		sqlite3_str_appendf(text, "%s\"%w\" %s%s COLLATE \"%w\"", i > 0 ? "," : "",
				    strcmp(c->name, "ROWID") == 0 ? "rowid" : c->name, sql_affinity_type(affinity),
				    c->is_hidden ? " HIDDEN" : "",
				    sql_column_collation(source, schema, t->name, c->name));
		if (options.keeps_not_null && (c->is_not_null || c->cid == t->rowid_cid))
			sqlite3_str_appendall(text, " NOT NULL");
	}
	sqlite3_str_appendall(
	    text, t->has_rowid || options.schema == NULL ? ")" : ", \"grizzly key\" HIDDEN PRIMARY KEY) WITHOUT ROWID");
	declaration = sqlite3_str_finish(text);
	rc = declaration != NULL ? sqlite3_declare_vtab(db, declaration) : SQLITE_NOMEM;
	sqlite3_free(declaration);
	return rc == SQLITE_OK ? sqlite3_vtab_config(db, SQLITE_VTAB_INNOCUOUS) : rc;
}

int stand_in_disconnect(sqlite3_vtab *table)
{
	(void)table;
	return SQLITE_OK;
}

static int create_view(sqlite3 *db, const char *sql, size_t len, bool is_temporary)
{
	const size_t skip = strlen("CREATE");

	if (len <= skip)
		return SQLITE_CORRUPT;
	return sql_exec(db, "CREATE%s%.*s", is_temporary ? " TEMP" : "", (int)(len - skip), sql + skip);
}

/* Only a hint forces a rewrite. That renames a column without an alias if its text has comments or line breaks. */
int stand_ins_add_view(sqlite3 *db, const char *sql, bool is_temporary)
{
	const size_t len = strlen(sql);
	struct probe_text t = {0};
	int rc = SQLITE_NOMEM;

	if (!sql_has_token(sql, sql + len, "INDEXED"))
		return create_view(db, sql, len, is_temporary);
	probe_text_make(&t, PROBE_TEXT_VIEW, sql, len, NULL);
	if (!t.text.failed)
		rc = create_view(db, (const char *)t.text.data, t.text.len, is_temporary);
	probe_text_fini(&t);
	return rc;
}

/* ---- functions and collations */

static void finish_nothing(sqlite3_context *context)
{
	sqlite3_result_error(context, "the probe lacks this function", -1);
}

static void call_nothing(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc, (void)argv;
	finish_nothing(context);
}

static int compare_nothing(void *guesses, int a_len, const void *a, int b_len, const void *b)
{
	(void)a_len, (void)a, (void)b_len, (void)b;
	if (guesses != NULL)
		++*(uint64_t *)guesses;
	return 0;
}

int stand_ins_add_collation(sqlite3 *db, const char *name, uint64_t *guesses)
{
	return sqlite3_create_collation(db, name, SQLITE_UTF8, guesses, compare_nothing);
}

static int add_function(sqlite3 *db, struct sql_cursor *row)
{
	const char *name = sql_text(row, 0);
	const int arguments = (int)sql_int(row, 1);
	const int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS | (int)(sql_int(row, 2) & SQLITE_DETERMINISTIC);

	if (sql_int(row, 3))
		return sqlite3_create_function(db, name, arguments, flags, NULL, call_nothing, NULL, NULL);
	return sqlite3_create_window_function(db, name, arguments, flags, NULL, call_nothing, finish_nothing,
					      finish_nothing, call_nothing, NULL);
}

int stand_ins_add_functions(sqlite3 *db, sqlite3 *source, uint64_t *guesses)
{
	int rc = SQLITE_OK;
	char *present = sql_query_text(
	    db, &rc, "SELECT json_group_array(name || '/' || narg) FROM pragma_function_list WHERE NOT builtin");
	struct sql_cursor q =
	    sql_open(source,
		     "SELECT name, narg, flags, type = 's' FROM pragma_function_list WHERE NOT builtin "
		     "AND NOT instr(%Q, json_quote(name || '/' || narg))",
		     present);

	sqlite3_free(present);
	sql_check(&q, rc);
	while (sql_next(&q))
		sql_check(&q, add_function(db, &q));
	if (sql_close(&q) != SQLITE_OK)
		return q.rc;
	q = sql_open(source, "SELECT name FROM pragma_collation_list WHERE name NOT IN ('BINARY', 'NOCASE', 'RTRIM')");
	while (sql_next(&q))
		sql_check(&q, stand_ins_add_collation(db, sql_text(&q, 0), guesses));
	return sql_close(&q);
}

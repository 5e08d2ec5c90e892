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

int stand_in_disconnect(sqlite3_vtab *)
{
	return SQLITE_OK;
}

/* Drops INDEXED BY. The rest of the text stays as it is, because it names the columns that have no alias. */
int stand_ins_add_view(sqlite3 *db, const char *sql, bool is_temporary)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	const char *copied;
	sqlite3_str *text;
	char *statement;
	int rc;

	if (!sql_take_keyword(&l, "CREATE"))
		return SQLITE_CORRUPT;
	copied = l.p;
	text = sqlite3_str_new(NULL);
	sqlite3_str_appendall(text, is_temporary ? "CREATE TEMP " : "CREATE ");
	for (struct sql_token t, previous = {0}; sql_token_next(&l, &t); previous = t) {
		if (token_begins_hint(&previous, &t, &l)) {
			sqlite3_str_append(text, copied, (int)(t.start - copied));
			copied = l.p;
		}
	}
	sqlite3_str_appendall(text, copied);
	statement = sqlite3_str_finish(text);
	rc = statement != NULL ? sqlite3_exec(db, statement, NULL, NULL, NULL) : SQLITE_NOMEM;
	sqlite3_free(statement);
	return rc;
}

/* ---- functions and collations */

#define SOURCE_FUNCTIONS "SELECT name, narg, flags, type = 's' FROM pragma_function_list WHERE NOT builtin"

static void finish_nothing(sqlite3_context *context)
{
	sqlite3_result_error(context, "the probe lacks this function", -1);
}

static void call_nothing(sqlite3_context *context, int, sqlite3_value **)
{
	finish_nothing(context);
}

static int compare_nothing(void *guesses, int, const void *, int, const void *)
{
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

int stand_ins_replace_functions(sqlite3 *db, sqlite3 *source, bool (*is_replaced)(const void *arg, const char *name),
				const void *arg)
{
	struct sql_cursor q = sql_open(source, SOURCE_FUNCTIONS);

	while (sql_next(&q))
		if (is_replaced(arg, sql_text(&q, 0)))
			sql_check(&q, add_function(db, &q));
	return sql_close(&q);
}

int stand_ins_add_functions(sqlite3 *db, sqlite3 *source, uint64_t *guesses)
{
	int rc = SQLITE_OK;
	char *present = sql_query_text(
	    db, &rc, "SELECT json_group_array(name || '/' || narg) FROM pragma_function_list WHERE NOT builtin");
	struct sql_cursor q =
	    sql_open(source, SOURCE_FUNCTIONS " AND NOT instr(%Q, json_quote(name || '/' || narg))", present);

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

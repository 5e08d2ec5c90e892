/* full_text_repair.c - see full_text_repair.h. */
#include "engine/query/stale_indexes/full_text_repair.h"

#include "common/base/log.h"
#include "common/sql/affinity.h"
#include "common/sql/module.h"
#include "common/sql/outline.h"
#include "engine/query/conn.h"

struct repair {
	sqlite3 *db;
	const char *table;
	struct sql_module module;
	bool is_mixed;
	int rc;
};

/* ---- finding the values */

/* Continues a condition with: this column has a value whose tokens have changed. */
static void put_test(const struct repair *r, sqlite3_str *condition, const char *column)
{
	const struct sql_lexer arguments = r->module.arguments;

	sqlite3_str_appendf(condition,
			    " OR typeof(\"%w\") = 'real' AND CAST(\"%w\" AS TEXT) <> printf('%%!.15g', \"%w\")", column,
			    column, column);
	if (sql_has_word(arguments.p, arguments.end, "trigram"))
		sqlite3_str_appendf(condition, " OR instr(\"%w\", char(0))", column);
}

/* Frees the condition. */
static bool has_row(struct repair *r, const char *table, sqlite3_str *condition)
{
	bool found = false;

	if (r->rc == SQLITE_OK && (r->rc = sqlite3_str_errcode(condition)) == SQLITE_OK &&
	    sqlite3_str_length(condition) > 0)
		found = sql_query_int(r->db, &r->rc, "SELECT 1 FROM main.\"%w\" WHERE 0%s", table,
				      sqlite3_str_value(condition));
	sqlite3_free(sqlite3_str_finish(condition));
	return found;
}

/* FTS5 has `column UNINDEXED`, and FTS4 has `notindexed=column`. */
static bool is_indexed(const struct sql_module *m, const char *column)
{
	for (struct sql_lexer list = m->arguments, item; sql_take_item(&list, &item);)
		if (sql_take_name(&item, column)
			? sql_take(&item, "UNINDEXED")
			: sql_take(&item, "notindexed") && sql_take_mark(&item, '=') && sql_take_name(&item, column))
			return false;
	return true;
}

/* content: the table or view that has the external content; NULL: the full-text table stores its own. */
static bool indexes_changed_values(struct repair *r, const char *content)
{
	struct sql_cursor columns =
	    sql_open(r->db,
		     "SELECT f.name, c.type FROM pragma_table_info(%Q, 'main') f "
		     "LEFT JOIN pragma_table_xinfo(%Q, 'main') c ON c.name = f.name COLLATE NOCASE",
		     r->table, content);
	sqlite3_str *condition = sqlite3_str_new(r->db);
	bool is_declared = false;

	while (sql_next(&columns)) {
		if (!is_indexed(&r->module, sql_text(&columns, 0)))
			continue;
		put_test(r, condition, sql_text(&columns, 0));
		is_declared |= sql_affinity(sql_text(&columns, 1)) == SQL_AFFINITY_REAL;
	}
	r->rc = sql_close(&columns);
	return has_row(r, r->table, condition) || (r->is_mixed && is_declared);
}

/* A contentless table does not tell what it has indexed. Only the columns that its triggers name are known. */
static bool triggers_pass_changed_values(struct repair *r)
{
	struct sql_cursor q = sql_open(r->db,
				       "SELECT t.sql, t.tbl_name, c.name FROM main.sqlite_schema t, "
				       "pragma_table_xinfo(t.tbl_name, 'main') c WHERE t.type = 'trigger' "
				       "AND instr(lower(t.sql), lower(%Q))",
				       r->table);
	bool found = false;

	while (!found && sql_next(&q)) {
		sqlite3_str *condition = sqlite3_str_new(r->db);

		if (sql_has_name(sql_text(&q, 0), r->table) && sql_has_name(sql_text(&q, 0), sql_text(&q, 2)))
			put_test(r, condition, sql_text(&q, 2));
		found = has_row(r, sql_text(&q, 1), condition);
	}
	sql_check(&q, r->rc);
	r->rc = sql_close(&q);
	return found;
}

/* ---- the three kinds of tables */

static int run_command(const struct repair *r, const char *command)
{
	return sql_exec(r->db, "INSERT INTO main.\"%w\"(\"%w\") VALUES (%Q)", r->table, r->table, command);
}

static int rebuild(const struct repair *r)
{
	log_info("rebuilding full-text table \"%s\" for SQLite %s", r->table, sqlite3_libversion());
	return run_command(r, "rebuild");
}

static void repair_own_content(struct repair *r)
{
	if (!r->is_mixed && !indexes_changed_values(r, NULL))
		return;
	r->rc = run_command(r, "integrity-check");
	if ((r->rc & 0xFF) == SQLITE_CORRUPT)
		r->rc = rebuild(r);
}

/* An application may index only some rows of its content, so the others are taken out again after the rebuild. */
static const char *repair_external_content(struct repair *r, const char *content)
{
	struct sql_cursor q;
	char *others;

	if (!indexes_changed_values(r, content))
		return NULL;
	if (!sql_query_int(r->db, &r->rc, "SELECT 1 FROM main.sqlite_schema WHERE name = '%q_docsize'", r->table))
		return "an older SQLite has indexed its values, and it does not record which rows";
	if (sql_query_int(r->db, &r->rc,
			  "SELECT 1 FROM main.\"%w_docsize\" WHERE rowid NOT IN (SELECT +rowid FROM main.\"%w\")",
			  r->table, r->table))
		return "an older SQLite has indexed its values, and its content lacks rows";
	others = sql_query_text(r->db, &r->rc,
				"SELECT json_group_array(rowid) FROM main.\"%w\" "
				"WHERE +rowid NOT IN (SELECT rowid FROM main.\"%w_docsize\")",
				r->table, r->table);
	if (r->rc == SQLITE_OK && (r->rc = rebuild(r)) == SQLITE_OK) {
		q = sql_open(r->db, "DELETE FROM main.\"%w\" WHERE rowid IN (SELECT value FROM json_each(?))",
			     r->table);
		sql_bind_text(&q, others);
		r->rc = sql_run(&q);
	}
	sqlite3_free(others);
	return NULL;
}

static const char *repair(struct repair *r)
{
	const char *obstacle = NULL;
	char *content = NULL;

	/* Nobody can write a table that lacks its tokenizer or its content. */
	if (!sql_module_is_full_text(&r->module) ||
	    sql_exec(r->db, "SELECT * FROM main.\"%w\" LIMIT 0", r->table) == SQLITE_ERROR)
		return NULL;
	if (!r->module.has_content_option)
		repair_own_content(r);
	else if (r->module.content.kind != SQL_TOKEN_END && (content = sql_token_name(&r->module.content)) == NULL)
		r->rc = SQLITE_NOMEM;
	else if (content == NULL || content[0] == '\0')
		obstacle = triggers_pass_changed_values(r)
			       ? "an older SQLite has indexed its values, and it has no content"
			       : NULL;
	else if (sql_exec(r->db, "SELECT * FROM main.\"%w\" LIMIT 1", r->table) != SQLITE_ERROR)
		obstacle = repair_external_content(r, content);
	sqlite3_free(content);
	return obstacle;
}

const char *full_text_repair(struct query_conn *c, const char *table, bool is_mixed, struct query_error *error)
{
	const enum authorizer_phase phase = c->authorizer.phase;
	struct repair r = {.db = c->db, .table = table, .is_mixed = is_mixed};
	const char *obstacle = NULL;
	char *create;

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	create = sql_query_text(c->db, &r.rc, "SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND name = %Q",
				table);
	if (create != NULL) {
		r.module = sql_module_of(create);
		obstacle = repair(&r);
	}
	error->code = r.rc == SQLITE_OK ? QUERY_OK : conn_error(c, r.rc, error);
	sqlite3_free(create);
	c->authorizer.phase = phase;
	return r.rc == SQLITE_OK ? obstacle : NULL;
}

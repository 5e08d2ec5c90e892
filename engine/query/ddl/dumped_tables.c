/* dumped_tables.c - see dumped_tables.h. On the writer's thread, inside the request's savepoint. */
#include "engine/query/ddl/dumped_tables.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/log.h"
#include "common/sql/splitter.h"
#include "engine/query/ddl/built_index.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/feed/capture.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/query/stale_indexes/full_text_repair.h"

struct dumped_table {
	struct dumped_table *next;
	char name[];
};

/* ---- the texts */

/* The list is optional: sqlite3's .recover writes none. */
static void take_columns(struct sql_lexer *l)
{
	static const char *const columns[] = {"type", "name", "tbl_name", "rootpage", "sql"};
	struct sql_lexer ahead = *l;

	for (size_t i = 0; i < sizeof(columns) / sizeof(columns[0]); i++)
		if (!sql_take_mark(&ahead, i == 0 ? '(' : ',') || !sql_take(&ahead, columns[i]))
			return;
	if (sql_take_mark(&ahead, ')'))
		*l = ahead;
}

const char *dumped_table_values(const char *sql, const char *end)
{
	struct sql_lexer l = {sql, end};

	if (!sql_take(&l, "INSERT INTO") || !(sql_take(&l, "sqlite_schema") || sql_take(&l, "sqlite_master")))
		return NULL;
	take_columns(&l);
	sql = sql_skip_space(l.p, end);
	return sql_take(&l, "VALUES") ? sql : NULL;
}

/* This text names each table that a backup of any release may have. */
static const char own_tables[] = CATALOG_TABLES_SQL CATALOG_ADDITIONS_SQL
    "_grizzly_changes _grizzly_feed _grizzly_former_copies _grizzly_full_text _grizzly_keys _grizzly_libraries "
    "_grizzly_members _grizzly_merge _grizzly_merged _grizzly_rebuilds _grizzly_receipts _grizzly_sink_filters "
    "_grizzly_sink_topics _grizzly_sinks _grizzly_statistics _grizzly_statistics_runs _grizzly_statistics_state "
    "_grizzly_tokens";

static bool take_own_name(struct sql_lexer *l)
{
	struct sql_lexer ahead = *l;
	const struct sql_token t = sql_token_take(&ahead);

	if (!sql_has_word(t.start, t.end, RECEIPTS_PREFIX))
		return false;
	for (const char *p = own_tables; (p = strstr(p, RECEIPTS_PREFIX)) != NULL; p++) {
		char name[32];

		if (sql_take(l, sqlite3_snprintf(sizeof(name), name, "%.*s", (int)strcspn(p, "( "), p)))
			return true;
	}
	return false;
}

const char *dumped_own_table(const char *sql, const char *end)
{
	struct sql_lexer l = {sql, end};
	bool is_own;

	if (sql_take(&l, "INSERT INTO"))
		is_own = take_own_name(&l) && sql_take(&l, "VALUES");
	else if (sql_take(&l, "CREATE TABLE"))
		is_own = take_own_name(&l) && sql_take_mark(&l, '(');
	else
		is_own = sql_take(&l, "CREATE INDEX " BUILT_INDEX_UNFINISHED);
	return is_own ? sql_statement_end(sql, end) : NULL;
}

/* ---- one row */

static enum query_code refuse(struct query_error *error)
{
	return query_error_set(error, QUERY_FORBIDDEN,
			       "sqlite_schema takes only what a dump writes for a virtual table: "
			       "('table', name, name, 0, 'CREATE VIRTUAL TABLE name USING ...')");
}

/* The text must be as SQLite itself stores it, because SQLite reads nothing else back. */
static enum query_code check_name(const char *sql, const char *name, struct query_error *error)
{
	static const char begin[] = "CREATE VIRTUAL TABLE ";
	struct sql_lexer l = {sql + strnlen(sql, strlen(begin)), sql + strlen(sql)};
	const struct sql_token t = sql_token_take(&l);
	char *created = sql_token_name(&t);
	bool is_same;

	if (created == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	is_same =
	    strncmp(sql, begin, strlen(begin)) == 0 && t.start == sql + strlen(begin) && strcmp(created, name) == 0;
	sqlite3_free(created);
	return is_same && sql_take(&l, "USING") ? QUERY_OK : refuse(error);
}

/* Whether the client might send this CREATE as a statement, and SQLite would take it. */
static enum query_code check_create(struct query_conn *c, const char *sql, struct query_error *error)
{
	const char *end = sql + strlen(sql), *tail = end;
	sqlite3_stmt *create = NULL;
	int rc;

	if (sql_has_word(sql, end, RECEIPTS_PREFIX))
		return query_error_set(error, QUERY_FORBIDDEN, "%s", AUTHORIZER_OURS);
	authorizer_enter(&c->authorizer, AUTHORIZER_PREPARE);
	rc = sqlite3_prepare_v2(c->db, sql, -1, &create, &tail);
	c->authorizer.phase = AUTHORIZER_STEP;
	sqlite3_finalize(create);
	if (rc != SQLITE_OK)
		return conn_error(c, rc, error);
	return sql_skip_space(tail, end) == end ? QUERY_OK : refuse(error);
}

static enum query_code add_row(struct query_conn *c, sqlite3_stmt *row, struct query_error *error)
{
	const char *type = (const char *)sqlite3_column_text(row, 0);
	const char *name = (const char *)sqlite3_column_text(row, 1);
	const char *table = (const char *)sqlite3_column_text(row, 2);
	const char *sql = (const char *)sqlite3_column_text(row, 4);
	struct dumped_table *added;

	if (type == NULL || name == NULL || table == NULL || sql == NULL || strcmp(type, "table") != 0 ||
	    strcmp(name, table) != 0 || sqlite3_column_int64(row, 3) != 0)
		return refuse(error);
	if (check_name(sql, name, error) != QUERY_OK || check_create(c, sql, error) != QUERY_OK)
		return error->code;
	added = malloc(sizeof(*added) + strlen(name) + 1);
	if (added == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	memcpy(added->name, name, strlen(name) + 1);
	added->next = c->scope.dumped;
	c->scope.dumped = added;
	if (c->capture != NULL && capture_edited_schema(c, sql, error) != QUERY_OK)
		return error->code;
	return schema_edit(c, error, "INSERT INTO sqlite_schema VALUES('table', %Q, %Q, 0, %Q)", name, name, sql);
}

enum query_code dumped_table_add(struct query_conn *c, sqlite3_stmt *values, struct query_error *error)
{
	enum query_code code = QUERY_OK;
	int rc;

	if (!c->scope.switched[SWITCH_WRITABLE_SCHEMA])
		return query_error_set(error, QUERY_SQL_ERROR, "table sqlite_master may not be modified");
	if (sqlite3_column_count(values) != 5)
		return refuse(error);
	while ((rc = sqlite3_step(values)) == SQLITE_ROW && code == QUERY_OK)
		code = add_row(c, values, error);
	if (rc != SQLITE_DONE && code == QUERY_OK)
		code = conn_error(c, rc, error);
	sqlite3_reset(values); /* returns rc again */
	return code;
}

/* ---- all of them */

/* Connects the table to its module, by preparing a statement that names it. */
static enum query_code open_table(struct query_conn *c, const char *name, struct query_error *error)
{
	struct sql_cursor q = conn_open_cursor(c, "SELECT * FROM \"%w\" LIMIT 0", name);
	enum query_code code;

	sql_next(&q);
	code = conn_close_cursor(c, &q, error);
	if ((q.rc & 0xFF) == SQLITE_CORRUPT) /* the dump is, not the database */
		code = query_error_set(error, QUERY_SQL_ERROR, "the dump's virtual table \"%s\" cannot be opened: %s",
				       name, sqlite3_errmsg(c->db));
	return code;
}

/* In a group the dump's rows go to partition 1 only, and a module cannot open its tables while they are empty. So
 * everywhere else the table is created anew. */
static enum query_code recreate_if_empty(struct query_conn *c, const char *name, struct query_error *error)
{
#define SHADOWS "FROM pragma_table_list WHERE type = 'shadow' AND rtrim(name, replace(name, '_', '')) = %Q || '_'"
	char *any_row, *script = NULL;
	int rc;

	error->code = QUERY_OK;
	any_row = schema_ask(
	    c, error, "SELECT group_concat(format('SELECT 1 FROM \"%%w\"', name), ' UNION ALL ') " SHADOWS, name);
	if (any_row != NULL && !schema_has(c, error, "%s", any_row))
		script = schema_ask(c, error,
				    "SELECT group_concat(format('DROP TABLE \"%%w\";', name), '') || "
				    "(SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = %Q) " SHADOWS,
				    name, name);
	if (script != NULL &&
	    schema_edit(c, error, "DELETE FROM sqlite_schema WHERE type = 'table' AND name = %Q", name) == QUERY_OK &&
	    schema_renew(c, error) == QUERY_OK &&
	    ((rc = statement_cache_forget_old_schema(c->cache)) != SQLITE_OK ||
	     (rc = conn_run(c, script)) != SQLITE_OK))
		conn_error(c, rc, error);
	sqlite3_free(any_row);
	sqlite3_free(script);
	return error->code;
}

static void forget_first(struct query_conn *c)
{
	struct dumped_table *first = c->scope.dumped;

	c->scope.dumped = first->next;
	free(first);
}

/* The dump may come from an older SQLite. */
static enum query_code repair_table(struct query_conn *c, const char *name, struct query_error *error)
{
	const char *obstacle;

	error->code = QUERY_OK;
	obstacle = full_text_repair(c, name, FULL_TEXT_REPAIR, error);
	if (obstacle != NULL)
		log_warn("the dump's full-text table \"%s\" may be stale: %s", name, obstacle);
	return error->code;
}

enum query_code dumped_tables_open(struct query_conn *c, struct query_error *error)
{
	enum query_code code;

	if (c->scope.dumped == NULL)
		return QUERY_OK;
	code = schema_renew(c, error);
	if (code == QUERY_OK && c->group->is_checking && group_has_catalog(c)) {
		error->code = QUERY_OK;
		group_note_old_refusals(c, error);
		code = error->code == QUERY_OK ? group_follow_ddl(c, "", error) : error->code;
	}
	while (code == QUERY_OK && c->scope.dumped != NULL) {
		if (group_has_catalog(c))
			code = recreate_if_empty(c, c->scope.dumped->name, error);
		if (code == QUERY_OK)
			code = open_table(c, c->scope.dumped->name, error);
		if (code == QUERY_OK)
			code = repair_table(c, c->scope.dumped->name, error);
		if (code == QUERY_OK)
			forget_first(c);
	}
	return code;
}

void dumped_tables_forget(struct query_conn *c)
{
	if (c->scope.dumped == NULL)
		return;
	while (c->scope.dumped != NULL)
		forget_first(c);
	/* They were rolled back, but may still be in the schema as this connection knows it. */
	conn_run(c, "PRAGMA writable_schema=RESET"); /* cannot fail */
}

/* group_ddl.c - executes the two ALTERs, and makes the catalog follow all other DDL (see group_priv.h). */
#include "engine/query/partition_rules/group_priv.h"

#include "common/sql/copy_steps.h"
#include "common/sql/partition_alter.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/step.h"

/* ---- the two ALTERs */

static void check_table(struct query_conn *c, const struct partition_alter *a, const char *table,
			struct query_error *error)
{
	schema_refuse(
	    c, error,
	    "SELECT format('\"%%s\" is %%s, so it cannot be partitioned or copied to all partitions; use a plain "
	    "table', name, CASE WHEN schema <> 'main' THEN 'temporary' WHEN type = 'view' THEN 'a view' "
	    "WHEN type = 'virtual' THEN 'a virtual table' ELSE 'an internal table' END) FROM pragma_table_list(%Q) "
	    "WHERE type <> 'table' OR schema <> 'main' OR lower(name) GLOB 'sqlite_*' OR name = '" BOOKMARK_TABLE "'",
	    table);
	if ((!schema_has(c, error, "SELECT 1 FROM pragma_table_list(%Q)", table) ||
	     (a->schema.kind != SQL_TOKEN_END && !sql_token_is_named(&a->schema, "main"))) &&
	    error->code == QUERY_OK)
		query_error_set(error, QUERY_SQL_ERROR, "no such table: %s", table);
}

static void check_key(struct query_conn *c, const char *table, const char *key, struct query_error *error)
{
	const char *type = NULL, *collation = NULL;

	if (error->code != QUERY_OK)
		return;
	if (sqlite3_table_column_metadata(c->db, "main", table, key, &type, &collation, NULL, NULL, NULL) !=
	    SQLITE_OK) {
		query_error_set(error, QUERY_SQL_ERROR, "no such column: %s", key);
		return;
	}
	schema_refuse(c, error,
		      "SELECT format('\"%%s\" cannot be the partition key of \"%%s\", because ', %Q, t.name) || CASE "
		      "WHEN c.name IS NULL THEN 'it is not a declared column; choose one that is' "
		      "WHEN hidden THEN 'it is a generated column; choose one that INSERT fills' "
		      "WHEN %d AND NOT (strict AND c.type = 'ANY' COLLATE NOCASE) THEN 'its type ' || c.type || "
		      "' has REAL or NUMERIC affinity; make it INTEGER, TEXT or BLOB with ALTER COLUMN' "
		      "WHEN upper(%Q) NOT IN " GROUP_COLLATIONS " THEN 'a key cannot have its collation; "
		      "use BINARY, NOCASE or RTRIM' END FROM pragma_table_list(%Q) t "
		      "LEFT JOIN pragma_table_xinfo(t.name, 'main') c ON c.name = %Q COLLATE NOCASE",
		      key, type != NULL && sql_affinity(type) >= SQL_AFFINITY_REAL, collation, table, key);
}

static bool has_rows_in_group(struct query_conn *c, const char *table, struct query_error *error)
{
	return schema_has(c, error,
			  "SELECT 1 FROM _grizzly_partitions WHERE number <> (SELECT self FROM _grizzly_group) "
			  "AND EXISTS (SELECT 1 FROM main.\"%w\")",
			  table);
}

/* Each partition checks its own rows. */
static void check_rows(struct query_conn *c, const char *table, bool has_key, struct query_error *error)
{
	char *nulls;

	if (has_rows_in_group(c, table, error))
		query_error_set(error, QUERY_FORBIDDEN,
				"\"%s\" has rows, and only an empty table can be partitioned or copied in a group of "
				"several partitions; create a new table, ALTER it, and fill it with INSERT ... SELECT",
				table);
	nulls = schema_ask(c, error,
			   "SELECT group_concat(format('\"%%w\" IS NULL', name), ' OR ') FROM pragma_table_info(%Q) "
			   "WHERE %d AND pk AND NOT \"notnull\" AND 'pk' IN (SELECT origin FROM pragma_index_list(%Q))",
			   table, has_key, table);
	if (nulls != NULL)
		schema_refuse(
		    c, error,
		    "SELECT format('\"%%s\" cannot be partitioned, because a row has NULL in its primary key; "
		    "UPDATE or DELETE the rows WHERE %%s', %Q, %Q) FROM main.\"%w\" WHERE %s",
		    table, nulls, table, nulls);
	sqlite3_free(nulls);
}

/* The catalog compares names by NOCASE, which an extension may replace. */
static void check_name(struct query_conn *c, const char *table, struct query_error *error)
{
	char *stored = schema_ask(c, error, "SELECT name FROM _grizzly_tables WHERE name = %Q", table);

	if (stored != NULL && sqlite3_stricmp(stored, table) != 0)
		query_error_set(
		    error, QUERY_FORBIDDEN,
		    "\"%.100s\" cannot be partitioned or copied, because an extension's NOCASE takes it for "
		    "\"%.100s\"; give it another name",
		    table, stored);
	sqlite3_free(stored);
}

void group_store_table(struct query_conn *c, const char *table, const char *key, struct query_error *error)
{
	if (key != NULL)
		check_key(c, table, key, error);
	if (error->code != QUERY_OK || (!group_has_catalog(c) && group_create(c, error) != QUERY_OK))
		return;
	check_name(c, table, error);
	if (error->code != QUERY_OK ||
	    schema_has(c, error, "SELECT 1 FROM _grizzly_tables WHERE name = %Q AND key IS %Q COLLATE NOCASE", table,
		       key))
		return;
	check_rows(c, table, key != NULL, error);
	group_note_comeback(c, table, error);
	schema_run(
	    c, error,
	    "REPLACE INTO _grizzly_tables(name, kind, key) SELECT t.name, %Q, c.name FROM pragma_table_list(%Q) t "
	    "LEFT JOIN pragma_table_info(t.name) c ON c.name = %Q COLLATE NOCASE",
	    key != NULL ? "partitioned" : "copied", table, key);
	if (error->code == QUERY_OK)
		schema_renew(c, error); /* for live queries and dumps, which watch the schema's version */
	group_forget_catalog(c);
}

bool group_may_autoincrement(struct query_conn *c, const char *table, struct query_error *error)
{
	return sql_table_exists(c->db, "main", "sqlite_sequence") &&
	       schema_has(c, error,
			  "SELECT 1 FROM main.sqlite_schema WHERE type = 'table' AND name = %Q COLLATE NOCASE "
			  "AND sql LIKE '%%autoincrement%%'",
			  table);
}

/* The router empties a table that has come back, and then gives its rows to partition 1 (rewrite_alter.c). */
static void accept_ordinary(struct query_conn *c, const char *table, struct query_error *error)
{
	if (!sql_table_exists(c->db, "main", FORMER_TABLES))
		return;
	if (group_has_come_back(c, table, error) && !has_rows_in_group(c, table, error)) {
		schema_run(c, error, "DELETE FROM _grizzly_tables WHERE name = %Q", table);
		if (error->code == QUERY_OK)
			schema_renew(c, error);
	}
	schema_refuse(c, error,
		      "SELECT format('\"%%s\" is %%s, and cannot become ordinary; copy its rows into a new table, "
		      "drop it, and run this statement on the copy', name, "
		      "iif(key IS NULL, 'a reference table', 'partitioned')) FROM _grizzly_tables WHERE name = %Q",
		      table);
	schema_run(c, error, "DELETE FROM " FORMER_TABLES " WHERE name = %Q", table);
	group_forget_copies(c, table, error);
}

enum query_code group_alter(struct query_conn *c, const char *sql, struct query_error *error)
{
	const struct counter_values counters = counters_get(&c->counters);
	struct partition_alter a;
	char *table, *key;

	partition_alter_parse(&a, sql, sql + strlen(sql));
	if (!a.is_valid)
		return query_error_set(error, QUERY_SQL_ERROR,
				       "syntax error: write ALTER TABLE t PARTITION BY (column), with one column, or "
				       "ALTER TABLE t COPY TO ALL PARTITIONS");
	error->code = QUERY_OK;
	table = sql_token_name(&a.table);
	key = a.copies || a.is_none ? NULL : sql_token_name(&a.key);
	if (table == NULL || (key == NULL && !a.copies && !a.is_none))
		query_error_set(error, QUERY_INTERNAL, "out of memory");
	check_table(c, &a, table, error);
	if (a.is_none)
		accept_ordinary(c, table, error);
	else
		group_store_table(c, table, key, error);
	sqlite3_free(table);
	sqlite3_free(key);
	counters_set(&c->counters, &counters);
	group_forget_catalog(c);
	c->group->has_ddl = true;
	return error->code == QUERY_OK && !c->group->is_checking ? group_resume(c, error) : error->code;
}

/* A program that supplies its own ids would otherwise learn of the rule only at its first INSERT. */
static void warn_of_id(const struct catalog_table *t, struct buf *warning)
{
	static const char advice[] =
	    "an INSERT that supplies an id which is not the partition key will be refused; omit "
	    "these columns, or partition by them: ";

	if (t->id == NULL || t->id_cid == t->key_cid)
		return;
	buf_printf(warning, "%s%s.%s", warning->len > 0 ? ", " : advice, t->name, t->id);
}

enum query_code group_warn_of_keys(struct query_conn *c, const struct query_statement *text, struct buf *warning,
				   struct query_error *error)
{
	const char *end = text->sql + text->sql_len;

	if (strcasestr(text->sql, "PARTITION") == NULL) /* This is much faster than finding the statements. */
		return QUERY_OK;
	for (const char *p = text->sql; (p = sql_skip_blank(p, end)) < end; p = sql_statement_end(p, end)) {
		const struct catalog_table *t;
		const struct catalog *catalog;
		struct partition_alter a;
		char *name;

		if (partition_alter_parse(&a, p, end) == NULL)
			continue;
		if (group_catalog(c, &catalog, error) != QUERY_OK)
			return error->code;
		if ((name = sql_token_name(&a.table)) == NULL)
			return query_error_set_memory(error);
		t = catalog != NULL ? catalog_find_table(catalog, name) : NULL;
		if (t != NULL)
			warn_of_id(t, warning);
		sqlite3_free(name);
	}
	return QUERY_OK;
}

/* ---- other DDL */

#define IS_GONE "name NOT IN (SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'table')"
#define KEY_IS_GONE                                                                                                    \
	"kind = 'partitioned' AND key COLLATE NOCASE NOT IN (SELECT c.name FROM pragma_table_info(t.name, 'main') c)"

/* l is after RENAME. The new name is the statement's last token. */
static void follow_rename(struct query_conn *c, struct sql_lexer l, struct query_error *error)
{
	const bool is_table = sql_take_keyword(&l, "TO");
	struct sql_token t, last = {0};
	char *name;

	while (sql_token_next(&l, &t) && !sql_token_is_mark(&t, ';'))
		last = t;
	if ((name = sql_token_name(&last)) == NULL)
		query_error_set(error, QUERY_INTERNAL, "out of memory");
	schema_run(c, error,
		   is_table ? "UPDATE _grizzly_tables SET name = %Q WHERE " IS_GONE
			    : "UPDATE _grizzly_tables AS t SET key = %Q WHERE " KEY_IS_GONE,
		   name);
	sqlite3_free(name);
}

static void follow_tables(struct query_conn *c, const char *sql, struct query_error *error)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	struct sql_token schema, table;

	if (!sql_take_alter_table(&l, &schema, &table)) {
		if (!sql_take(&l, "CREATE"))
			schema_run(c, error, "DELETE FROM _grizzly_tables WHERE " IS_GONE);
	} else if (sql_take(&l, "RENAME")) {
		follow_rename(c, l, error);
	} else if (sql_take(&l, "DROP")) {
		schema_refuse(c, error,
			      "SELECT format('\"%%s\" cannot be dropped, because it is the partition key of \"%%s\"; "
			      "create a new table instead', key, name) FROM _grizzly_tables t WHERE " KEY_IS_GONE);
	}
}

enum query_code group_follow_ddl(struct query_conn *c, const char *sql, struct query_error *error)
{
	const struct counter_values counters = counters_get(&c->counters);

	error->code = QUERY_OK;
	if (c->group->claim != NULL && !c->group->claim->all)
		return query_error_set(error, QUERY_INTERNAL, "DDL in a partition needs a lock on all partitions");
	if (catalog_is_moving(c->group->catalog))
		return query_error_set(error, QUERY_FORBIDDEN,
				       "the schema cannot change while rows move between partitions; try again "
				       "when SHOW PARTITIONS no longer shows \"moving\"");
	if (schema_has(c, error, "SELECT 1 FROM _grizzly_indexes")) {
		query_error_set(error, QUERY_CONFLICT, "a partition is still building an index; try again later");
		error->reason = QUERY_REASON_STALE_CATALOG; /* so the router tries again */
		return QUERY_CONFLICT;
	}
	follow_tables(c, sql, error);
	schema_run(c, error, "UPDATE _grizzly_group SET version = version + 1");
	counters_set(&c->counters, &counters);
	group_forget_catalog(c);
	c->group->has_ddl = true;
	return error->code;
}

/* ---- steps */

static const char *text_of(const struct statement *s)
{
	const char *sql = s->alters != NULL ? s->alters : sqlite3_sql(s->stmt);

	return sql_skip_blank(sql, sql + strlen(sql));
}

/* Whether DDL names a temporary object. */
static bool names_temporary(struct query_conn *c, const char *sql, struct query_error *error)
{
	const struct sql_outline head = sql_outline_head(sql, sql + strlen(sql));
	bool found;
	char *text;

	if (head.verb <= VERB_DELETE || head.schema != NULL)
		return head.verb > VERB_DELETE && strcmp(head.schema, "temp") == 0;
	if ((text = sql_token_name(&head.name)) == NULL)
		query_error_set(error, QUERY_INTERNAL, "out of memory");
	found = schema_has(c, error, "SELECT 1 FROM temp.sqlite_schema WHERE name = %Q COLLATE NOCASE", text);
	sqlite3_free(text);
	return found;
}

bool group_is_temporary_ddl(struct query_conn *c, const struct statement *s, struct query_error *error)
{
	return s->makes_temporary || (c->scope.temporary && names_temporary(c, text_of(s), error));
}

static int64_t schema_version(struct query_conn *c, struct query_error *error)
{
	int64_t version = 0;

	conn_ask(c, "PRAGMA main.schema_version", NULL, &version, error);
	return version;
}

/* Whether the DDL that has run raises the catalog's version. A name that is in both schemas can mislead the planner,
 * and the partitions would then get different schemas. */
static bool raises_version(struct query_conn *c, struct query_error *error)
{
	const struct conn_group *g = c->group;

	if (g->schema_before < 0)
		return true;
	if (schema_version(c, error) == g->schema_before)
		return !g->is_temporary_ddl && catalog_has_others(g->catalog);
	if (g->is_temporary_ddl && catalog_has_others(g->catalog) && !c->commits_prepared && error->code == QUERY_OK)
		query_error_set(error, QUERY_FORBIDDEN,
				"a temporary object has the same name; in a group, write main. before the name");
	return true;
}

/* A temporary table ends with its transaction, and the program's next DELETE would then empty the stored one. */
static void refuse_hidden_table(struct query_conn *c, struct query_error *error)
{
	if (c->group->schema_before >= 0 && !c->commits_prepared)
		schema_refuse(c, error,
			      "SELECT format('in a group, a temporary and a stored table or view cannot both have the "
			      "name \"%%s\"', t.name) FROM temp.sqlite_schema t, main.sqlite_schema m "
			      "WHERE t.name = m.name COLLATE NOCASE AND t.name NOT GLOB 'sqlite_*' "
			      "AND t.type IN ('table', 'view') AND m.type IN ('table', 'view')");
}

/* A trigger may act although no row of its table or view changes. */
static void note_target(struct query_conn *c, const char *sql, const char *end)
{
	const struct sql_outline head = sql_outline_head(sql, end);
	char *name = sql_token_is_name(&head.name) ? sql_token_name(&head.name) : sqlite3_mprintf("");

	if (name != NULL)
		group_note_write(c, name);
	c->group->written.failed |= name == NULL;
	sqlite3_free(name);
}

static enum query_code prepare_step(struct query_conn *c, const struct statement *s, struct query_error *error)
{
	struct conn_group *g = c->group;
	const char *sql = text_of(s), *end = sql + strlen(sql);
	const enum sql_kind kind = s->dml ? SQL_DML : sql_kind_of(sql, end);
	/* These change no row of a table in the catalog, so a series of them reads the catalog only once. */
	const bool only_creates = sql_take(&(struct sql_lexer){sql, end}, "CREATE") ||
				  (s->alters != NULL && partition_alter_parse(NULL, sql, end) != NULL);
	const bool may_stay_unknown = !g->is_known && only_creates && group_has_catalog(c);

	/* The change that c has made to the catalog may have been rolled back since. */
	if (g->is_own && !may_stay_unknown && group_resume(c, error) != QUERY_OK)
		return error->code;
	if (!g->is_checking)
		return QUERY_OK;
	if (g->hooks.is_async && partition_set_count(g->catalog->members) > 1)
		return query_error_set(error, QUERY_FORBIDDEN, "%s", GROUP_NOT_ASYNC);
	if (kind >= SQL_DDL && kind <= SQL_ALTER)
		group_note_ddl(c, sql, error);
	else if (s->dml && g->has_ddl)
		note_target(c, sql, end);
	g->is_ddl = kind >= SQL_DDL && kind <= SQL_ALTER;
	g->is_stepping = g->is_known;
	g->is_temporary_ddl = g->is_ddl && group_is_temporary_ddl(c, s, error);
	g->schema_before = g->is_ddl && (c->scope.temporary || s->makes_temporary) ? schema_version(c, error) : -1;
	return error->code;
}

static int refused(struct query_conn *c)
{
	c->group->is_stepping = false;
	return c->guard.stop != GUARD_GO ? SQLITE_INTERRUPT : STEP_REFUSED;
}

int group_before_step(struct query_conn *c, const struct statement *s)
{
	const bool pragma_writes = c->authorizer.pragma_writes_allowed;
	struct conn_group *g = c->group;

	g->is_ddl = false;
	g->error.code = QUERY_OK;
	if (sqlite3_stmt_busy(s->stmt) || !s->writes)
		return SQLITE_OK;
	c->refusal.code = QUERY_OK;
	if (prepare_step(c, s, &c->refusal) != QUERY_OK)
		return refused(c);
	c->authorizer.pragma_writes_allowed = pragma_writes;
	return SQLITE_OK;
}

/* A function of an extension would change the table in one partition alone. */
void group_check_nested_ddl(struct query_conn *c, const char *sql)
{
	struct conn_group *g = c->group;
	struct sql_lexer l = {sql, sql + strlen(sql)};
	struct sql_token t;
	char *name;

	if (!g->is_checking || g->is_ddl || partition_set_count(g->catalog->members) < 2)
		return;
	while (sql_token_next(&l, &t) && !sql_token_is_any(&t, "TABLE ON"))
		continue;
	sql_take(&l, "IF EXISTS");
	t = sql_take_qualified(&l, &(struct sql_token){0});
	if (!sql_token_is_name(&t))
		return;
	if ((name = sql_token_name(&t)) == NULL)
		query_error_set(&g->error, QUERY_INTERNAL, "out of memory");
	else if (catalog_find_table(g->catalog, name) != NULL)
		query_error_set(&g->error, QUERY_FORBIDDEN,
				"a function of an extension cannot alter \"%s\", because it runs in one partition; "
				"use ALTER TABLE, or an ordinary table",
				name);
	sqlite3_free(name);
}

int group_after_step(struct query_conn *c, const struct statement *s, int rc)
{
	struct conn_group *g = c->group;

	g->is_stepping = false;
	group_end_rows(g);
	if (g->error.code != QUERY_OK) {
		c->refusal = g->error;
		return refused(c);
	}
	if (!g->is_ddl || rc != SQLITE_DONE)
		return rc;
	pace_relax(&c->pace);
	refuse_hidden_table(c, &c->refusal);
	if (!raises_version(c, &c->refusal) && c->refusal.code == QUERY_OK)
		return rc;
	return c->refusal.code == QUERY_OK && group_follow_ddl(c, text_of(s), &c->refusal) == QUERY_OK ? rc
												       : refused(c);
}

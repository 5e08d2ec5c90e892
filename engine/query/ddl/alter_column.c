/*
 * alter_column.c - see alter_column.h.
 *
 * A text with other keys than the table has would make the schema unreadable. So the new text first makes a temporary
 * table, which is compared with the real one and then rolled back.
 */
#include "engine/query/ddl/alter_column.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/sql/affinity.h"
#include "common/sql/outline.h"
#include "common/sql/partition_alter.h"
#include "common/sql/splitter.h"
#include "engine/query/conn.h"
#include "engine/query/ddl/child_tables.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/partition_rules/group_priv.h"

#define CREATE "CREATE TABLE " /* as every table's text begins in sqlite_schema */

/* ---- the texts */

struct parsed {
	struct sql_token schema, table, column, new_name;
	const char *end;
};

static bool parse(struct parsed *p, const char *sql, const char *end)
{
	struct sql_lexer l = {sql, end};
	struct sql_token t;

	*p = (struct parsed){0};
	if (!sql_take_alter_table(&l, &p->schema, &p->table) || !sql_take_keyword(&l, "ALTER"))
		return false;
	sql_take_keyword(&l, "COLUMN");
	p->column = sql_token_take(&l);
	t = sql_token_take(&l);
	p->new_name = sql_token_take(&l);
	p->end = sql_statement_end(sql, end);
	return sql_token_is_name(&p->column) && sql_token_is_word(&t, "TO") && sql_token_is_name(&p->new_name);
}

const char *alter_column_end(const char *sql, const char *end)
{
	struct parsed p;

	return parse(&p, sql, end) ? p.end : NULL;
}

/* The table's text with the new definition; NULL: that is more than one, or there is no memory. */
static char *edit_text(const char *old, const struct parsed *p)
{
	struct sql_lexer list = sql_table_definitions(old, old + strlen(old)), given = {p->new_name.start, p->end},
			 item;
	const char *start = p->new_name.end, *end = sql_take_until(&given, STOP_AT_COMMA).end;
	/* The old name may have other quotes than the given one, and must not merge with the type. */
	const char *gap = start < end && sql_skip_space(start, end) == start ? " " : "";
	struct sql_token name;

	if (sql_skip_space(given.p, given.end) != given.end)
		return NULL;
	while (sql_take_item(&list, &item) && sql_token_next(&item, &name)) /* columns precede the constraints */
		if (sql_token_same_name(&name, &p->column))
			return sqlite3_mprintf("%.*s%s%.*s%s", (int)(name.end - old), old, gap, (int)(end - start),
					       start, item.end);
	return NULL;
}

/* ---- the database */

/* The column's properties that are compared before and after the change. Each is a text, or NULL. */
enum fact { KEYS, TYPE, COLLATION, DEFAULT_VALUE, REFERENCES, FACT_COUNT };

struct change {
	struct query_conn *c;
	struct query_error *error; /* after the first, schema_ask() does nothing */
	char *table, *column, *old_text, *new_text;
	char *old[FACT_COUNT], *new[FACT_COUNT];
	char *mismatched; /* the tables that are not checked, as a list of literals; or NULL */
};

static void refuse_if(struct change *x, bool condition, const char *why)
{
	if (condition && x->error->code == QUERY_OK)
		query_error_set(x->error, QUERY_SQL_ERROR, "cannot alter column %s.%s: %s", x->table, x->column, why);
}

/* why: from schema_ask(). */
static void refuse_with(struct change *x, char *why)
{
	refuse_if(x, why != NULL, why);
	sqlite3_free(why);
}

static bool differs(const struct change *x, enum fact fact)
{
	return x->old[fact] == NULL || x->new[fact] == NULL ? x->old[fact] != x->new[fact]
							    : strcmp(x->old[fact], x->new[fact]) != 0;
}

/* Keys can follow a new type or collation, except the primary key of a table WITHOUT ROWID. */
static void get_facts(struct change *x, const char *schema, char **facts)
{
	const char *collation = NULL;
	int counts = 0;

	facts[TYPE] = schema_ask(
	    x->c, x->error,
	    "SELECT upper(type) FROM pragma_table_xinfo(%Q, %Q) WHERE name = %Q COLLATE NOCASE AND NOT hidden",
	    x->table, schema, x->column);
	refuse_if(x, facts[TYPE] == NULL, "it is or would become GENERATED");
	sqlite3_table_column_metadata(x->c->db, schema, x->table, x->column, NULL, &collation, NULL, NULL, &counts);
	facts[COLLATION] = schema_ask(x->c, x->error, "SELECT upper(%Q)", collation);
	facts[KEYS] = schema_ask(x->c, x->error,
				 "SELECT json_array(%d, (SELECT group_concat(pk || iif(wr AND pk, upper(c.type), '')) "
				 "FROM pragma_table_xinfo(%Q, %Q) c), "
				 "(SELECT group_concat(l.name || origin || cid || \"desc\" || "
				 "iif(wr AND origin = 'pk', upper(coll), '')) "
				 "FROM pragma_index_list(%Q, %Q) l CROSS JOIN pragma_index_xinfo(l.name, %Q) "
				 "WHERE origin <> 'c' AND key)) FROM pragma_table_list(%Q) t WHERE t.schema = %Q",
				 counts, x->table, schema, x->table, schema, schema, x->table, schema);
	facts[DEFAULT_VALUE] = schema_ask(
	    x->c, x->error, "SELECT dflt_value FROM pragma_table_xinfo(%Q, %Q) WHERE name = %Q COLLATE NOCASE",
	    x->table, schema, x->column);
	facts[REFERENCES] =
	    schema_ask(x->c, x->error,
		       "SELECT group_concat(quote(\"table\") || quote(\"to\")) FROM pragma_foreign_key_list(%Q, %Q) "
		       "WHERE \"from\" = %Q COLLATE NOCASE",
		       x->table, schema, x->column);
}

static void find_column(struct change *x, const struct parsed *p)
{
	refuse_if(x, !sql_token_same_name(&p->column, &p->new_name),
		  "TO must repeat its name; RENAME COLUMN gives it another");
	refuse_if(x, p->schema.kind != SQL_TOKEN_END && !sql_token_is_named(&p->schema, "main"),
		  "only tables of the schema main can be altered");
	refuse_with(
	    x,
	    schema_ask(
		x->c, x->error,
		"SELECT iif(schema = 'main', 'views, virtual tables and the tables of SQLite', 'temporary tables') || "
		"' cannot be altered' FROM pragma_table_list(%Q) "
		"WHERE type <> 'table' OR schema <> 'main' OR lower(substr(name, 1, 7)) = 'sqlite_'",
		x->table));
	x->old_text = schema_ask(x->c, x->error,
				 "SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND name = %Q COLLATE NOCASE",
				 x->table);
	if (!schema_has(x->c, x->error, "SELECT 1 FROM pragma_table_xinfo(%Q) WHERE name = %Q COLLATE NOCASE", x->table,
			x->column) &&
	    x->error->code == QUERY_OK)
		query_error_set(x->error, QUERY_SQL_ERROR,
				x->old_text == NULL ? "no such table: %s" : "no such column: %s",
				x->old_text == NULL ? x->table : x->column);
	get_facts(x, "main", x->old);
}

static void try_new_text(struct change *x)
{
	struct query_error ignored; /* the connection is out of its transaction then, which the caller sees */

	if (x->error->code != QUERY_OK || query_savepoint_open(x->c, x->error) != QUERY_OK)
		return;
	schema_run_checked(x->c, x->error, CREATE "temp.%s", x->new_text + strlen(CREATE));
	get_facts(x, "temp", x->new);
	if (conn_in_transaction(x->c))
		query_savepoint_close(x->c, false, x->error->code == QUERY_OK ? x->error : &ignored);
	refuse_if(x, differs(x, KEYS), "its PRIMARY KEY or UNIQUE constraint would change");
}

/* Whether an UPDATE of the column has a subprogram. SQLite cannot turn temporary triggers off. */
static bool fires_trigger(struct change *x)
{
	enum { OPCODE = 1 };
	struct sql_cursor q;
	bool fires = false;

	if (x->error->code != QUERY_OK)
		return false;
	q = conn_open_cursor(x->c, "EXPLAIN UPDATE main.\"%w\" SET \"%w\" = NULL", x->table, x->column);
	while (!fires && sql_next(&q))
		fires = strcmp(sql_text(&q, OPCODE), "Program") == 0;
	conn_close_cursor(x->c, &q, x->error);
	return fires;
}

/* Stores the column's value in every row anew, by the definition that holds now. No trigger or foreign key acts. A
 * REAL column has stored its whole numbers as integers. */
static void store_again(struct change *x)
{
	sqlite3 *db = x->c->db;
	int enforces;

	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &enforces);
	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, 0, (int *)NULL);
	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, (int *)NULL);
	refuse_if(x, fires_trigger(x), "it would fire a temporary trigger; DROP that first");
	schema_ask(x->c, x->error,
		   "UPDATE OR ABORT main.\"%w\" SET \"%w\" = iif(typeof(\"%w\") = 'integer' AND "
		   "typeof(CAST('1' AS \"%w\")) = 'real', \"%w\" + 0.0, \"%w\")",
		   x->table, x->column, x->column, x->old[TYPE], x->column, x->column);
	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 1, (int *)NULL);
	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, enforces, (int *)NULL);
}

/* A value may change its type, but not what it says: '007' does not become 7. The CAST tells the new type's
 * affinity. */
static void check_conversion(struct change *x)
{
	static const char changed[] =
	    "SELECT 'the new type would change the value ' || quote(v) || '; UPDATE such values first' "
	    "FROM (SELECT +\"%w\" AS v, typeof(CAST('1' AS \"%w\")) AS goal FROM main.\"%w\") "
	    "WHERE %Q NOT IN ('', (SELECT 'ANY' FROM pragma_table_list(%Q) WHERE strict UNION ALL SELECT '')) "
	    "AND CASE typeof(v) WHEN 'text' THEN goal IN ('integer', 'real') AND CAST(v AS NUMERIC) = v AND "
	    "(v NOT IN (CAST(v AS NUMERIC) || '', CAST(v AS REAL) || '') "
	    "OR goal = 'real' AND CAST(v AS REAL) <> CAST(v AS NUMERIC)) "
	    "WHEN 'integer' THEN goal = 'real' AND CAST(v AS REAL) <> v "
	    "WHEN 'real' THEN goal = 'text' AND CAST(v || '' AS REAL) <> v END";

	refuse_with(x, schema_ask(x->c, x->error, changed, x->column, x->new[TYPE], x->table, x->new[TYPE], x->table));
}

/* Counts the violations of the foreign keys that a new affinity or collation can break: those to the table, and those
 * from it, because a generated column may depend on the column. -1: they are not checked. */
static int64_t count_orphans(struct change *x)
{
	static const char orphans[] =
	    "SELECT count(*) FROM (SELECT DISTINCT s.name, s.name = %Q COLLATE NOCASE AS is_own "
	    "FROM main.sqlite_schema s CROSS JOIN pragma_foreign_key_list(s.name, 'main') k "
	    "WHERE s.type = 'table' AND (is_own OR k.\"table\" = %Q COLLATE NOCASE) AND s.name COLLATE NOCASE NOT IN "
	    "(%s)) "
	    "CROSS JOIN pragma_foreign_key_check(name, 'main') WHERE is_own OR parent = %Q COLLATE NOCASE";
	char *text;
	int64_t count;

	if (x->error->code != QUERY_OK || x->c->scope.switched[SWITCH_FOREIGN_KEYS] ||
	    (sql_affinity(x->old[TYPE]) == sql_affinity(x->new[TYPE]) && !differs(x, COLLATION) &&
	     strcmp(x->old[TYPE], "ANY") != 0 && strcmp(x->new[TYPE], "ANY") != 0))
		return -1;
	if (x->mismatched == NULL && !differs(x, COLLATION)) /* A new collation may mend a mismatch. */
		x->mismatched = children_list_mismatched(x->c, x->table, x->error);
	text = schema_ask(x->c, x->error, orphans, x->table, x->table, x->mismatched, x->table);
	count = text != NULL ? strtoll(text, NULL, 10) : -1;
	sqlite3_free(text);
	return count;
}

/* orphans: the count from before the change, or -1. A new REFERENCES must hold for all rows. */
static void check_foreign_keys(struct change *x, int64_t orphans)
{
	static const char own_orphan[] =
	    "SELECT 1 FROM pragma_foreign_key_list(%Q, 'main') k CROSS JOIN pragma_foreign_key_check(%Q, 'main') "
	    "WHERE fkid = k.id AND k.\"from\" = %Q COLLATE NOCASE";
	bool is_broken = orphans >= 0 && count_orphans(x) > orphans;

	if (!x->c->scope.switched[SWITCH_FOREIGN_KEYS] && differs(x, REFERENCES))
		is_broken |= schema_has(x->c, x->error, own_orphan, x->table, x->table, x->column);
	refuse_if(x, is_broken, "FOREIGN KEY constraint failed");
}

/* A table with a "foreign key mismatch" cannot be checked, and the change may be what mends that. */
static int64_t count_old_orphans(struct change *x)
{
	const bool had_failed = x->error->code != QUERY_OK;
	const int64_t count = count_orphans(x);

	if (had_failed || x->error->code != QUERY_SQL_ERROR)
		return count;
	x->error->code = QUERY_OK;
	if (x->mismatched == NULL) /* It has a new collation. */
		return 0;
	x->mismatched = sqlite3_mprintf("%z%s%Q", x->mismatched, x->mismatched[0] != '\0' ? "," : "", x->table);
	if (x->mismatched == NULL)
		query_error_set_memory(x->error);
	return count_orphans(x);
}

static void replace_text(struct change *x)
{
	static const char update[] =
	    "UPDATE main.sqlite_schema SET sql = %Q WHERE type = 'table' AND name = %Q COLLATE NOCASE";
	bool is_reordered = differs(x, TYPE) || differs(x, COLLATION);
	const int64_t orphans = count_old_orphans(x);

	if (differs(x, TYPE))
		check_conversion(x);
	/* A row from before ADD COLUMN does not hold the column, and shows whatever default the text has. */
	if (differs(x, DEFAULT_VALUE) || (differs(x, TYPE) && x->old[DEFAULT_VALUE] != NULL))
		store_again(x);
	if (x->error->code != QUERY_OK || schema_edit(x->c, x->error, update, x->new_text, x->table) != QUERY_OK ||
	    schema_renew(x->c, x->error) != QUERY_OK)
		return;
	if (is_reordered) {
		schema_ask(x->c, x->error, "REINDEX main.\"%w\"", x->table);
		store_again(x);
	}
	refuse_with(x, schema_ask(x->c, x->error,
				  "SELECT * FROM pragma_quick_check(%Q, 'main') WHERE quick_check <> 'ok'", x->table));
	check_foreign_keys(x, orphans);
}

enum query_code alter_column(struct query_conn *c, const char *sql, struct query_error *error)
{
	const struct counter_values counters = counters_get(&c->counters);
	struct change x = {.c = c, .error = error};
	struct parsed p;
	bool is_parsed = parse(&p, sql, sql + strlen(sql));

	assert(is_parsed);
	error->code = QUERY_OK;
	x.table = sql_token_name(&p.table);
	x.column = sql_token_name(&p.column);
	if (x.table == NULL || x.column == NULL)
		query_error_set(error, QUERY_INTERNAL, "out of memory");
	if (group_has_catalog(c))
		schema_refuse(c, error,
			      "SELECT format('\"%%s\" cannot be altered, because it is the partition key of \"%%s\"; "
			      "create a new table, and fill it with INSERT ... SELECT', key, name) "
			      "FROM _grizzly_tables WHERE name = %Q AND key = %Q COLLATE NOCASE",
			      x.table, x.column);
	find_column(&x, &p);
	x.new_text = error->code == QUERY_OK ? edit_text(x.old_text, &p) : NULL;
	refuse_if(&x, x.new_text == NULL, "TO takes the definition of one column");
	try_new_text(&x);
	if (error->code == QUERY_OK)
		replace_text(&x);
	counters_set(&c->counters, &counters);
	for (int i = 0; i < FACT_COUNT; i++) {
		sqlite3_free(x.old[i]);
		sqlite3_free(x.new[i]);
	}
	sqlite3_free(x.mismatched);
	sqlite3_free(x.table);
	sqlite3_free(x.column);
	sqlite3_free(x.old_text);
	sqlite3_free(x.new_text);
	return error->code;
}

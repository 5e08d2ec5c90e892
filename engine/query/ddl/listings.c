/* listings.c - see listings.h. */
#include "engine/query/ddl/listings.h"

#include <string.h>
#include <strings.h>

#include "common/sql/copy_steps.h"
#include "common/sql/cursor.h"
#include "common/sql/outline.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table.h"
#include "common/sql/table_walk.h"
#include "engine/query/ddl/built_index.h"
#include "engine/query/functions/table_function.h"
#include "engine/query/statistics/statistics.h"

#define PREFIX     "grizzly_listed_"
#define PREFIX_LEN (sizeof(PREFIX) - 1)

/* Whether the name in a column is that of a table or index of ours. */
#define OURS(column)                                                                                                   \
	"(substr(replace(lower(" column "), 'sqlite_autoindex_', ''), 1, 9) = '" RECEIPTS_PREFIX "' OR lower(" column  \
	") IN ('" BOOKMARK_TABLE "', 'sqlite_autoindex_" BOOKMARK_TABLE "_1'))"

#define PAGES "SELECT rowid, *, schema, aggregate FROM dbstat(ifnull(?11, 'main'), ifnull(?12, 0))"

static bool is_given(sqlite3_value *value)
{
	return value != NULL && sqlite3_value_type(value) != SQLITE_NULL;
}

static char *message_of(int rc)
{
	return rc == SQLITE_OK ? NULL : sqlite3_mprintf("%s", sqlite3_errstr(rc));
}

/* Continues the condition for rows that are not looked up by name. */
static char *complete_visible(void *, sqlite3 *db, sqlite3_value *const *, sqlite3_str *select)
{
	bool are_hidden;
	const int rc = statistics_are_hidden(db, &are_hidden);

	if (are_hidden)
		sqlite3_str_appendall(select, " AND name NOT IN ('sqlite_stat1', 'sqlite_stat4')");
	return message_of(rc);
}

/* A join looks a name up for each row, so each case has its own short condition. */
static char *complete_schema(void *, sqlite3 *db, sqlite3_value *const *values, sqlite3_str *select)
{
	if (values[1] != NULL)
		sqlite3_str_appendall(select, "name = ?2 COLLATE NOCASE");
	else if (values[2] != NULL)
		sqlite3_str_appendall(select, "tbl_name = ?3 COLLATE NOCASE AND name <> '" BUILT_INDEX_UNFINISHED "'");
	else
		sqlite3_str_appendall(select, "NOT " OURS("name") " AND NOT " OURS("tbl_name"));
	return values[1] == NULL && values[2] == NULL ? complete_visible(NULL, db, values, select) : NULL;
}

static char *complete_tables(void *, sqlite3 *db, sqlite3_value *const *values, sqlite3_str *select)
{
	return is_given(values[1]) || is_given(values[6]) ? NULL : complete_visible(NULL, db, values, select);
}

static char *complete_version(void *, sqlite3 *db, sqlite3_value *const *, sqlite3_str *select)
{
	int64_t count;
	const int rc = statistics_hidden_versions(db, &count);

	sqlite3_str_appendf(select, "%lld FROM pragma_schema_version", (long long)count);
	return message_of(rc);
}

/* The argument is a table's name, or the most faults to report. */
static char *complete_check(void *, sqlite3 *, sqlite3_value *const *values, sqlite3_str *select)
{
	const int limit = is_given(values[1]) ? sqlite3_value_int(values[1]) : 0;

	sqlite3_str_appendf(select,
			    "%s) WHERE integrity_check NOT GLOB '* index " BUILT_INDEX_UNFINISHED "' LIMIT %d) "
			    "SELECT row_number() OVER (), ifnull(fault, 'ok'), ?2, ?3 FROM (SELECT 1) LEFT JOIN faults",
			    limit != 0 ? "NULL, ?3" : "?2, ?3", limit > 0 ? limit : -1);
	return NULL;
}

/* Each has the name of the listing that it replaces, behind PREFIX. */
static const struct table_function listings[] = {
    {PREFIX "sqlite_master", "(type text, name text, tbl_name text, rootpage int, sql text)", 0, 0x6,
     "SELECT rowid, * FROM main.sqlite_schema WHERE ", complete_schema},
    {PREFIX "pragma_table_list",
     "(schema, name, type, ncol, wr, strict, arg HIDDEN, PRIMARY KEY (schema, name)) WITHOUT ROWID", 0x40, 0x2,
     /* As an argument, SQLite knows only the old names of sqlite_schema and sqlite_temp_schema. */
     "SELECT 0, *, ?7 FROM pragma_table_list(ifnull(?7, iif(?2 LIKE 'sqlite%schema', NULL, ?2))) "
     "WHERE ifnull(?7, ?2) NOT NULL OR NOT " OURS("name"),
     complete_tables},
    {PREFIX "pragma_index_list", "(seq, name, \"unique\", origin, partial, arg HIDDEN, schema HIDDEN)", 0x60, 0,
     "SELECT seq, row_number() OVER () - 1, name, \"unique\", origin, partial, ?6, ?7 FROM pragma_index_list(?6, ?7) "
     "WHERE name <> '" BUILT_INDEX_UNFINISHED "'",
     NULL},
    {PREFIX "dbstat",
     "(name TEXT, path TEXT, pageno INTEGER, pagetype TEXT, ncell INTEGER, payload INTEGER, unused INTEGER, "
     "mx_payload INTEGER, pgoffset INTEGER, pgsize INTEGER, schema TEXT HIDDEN, aggregate BOOLEAN HIDDEN)",
     0xC00, 0x1, PAGES " WHERE ?1 NOT NULL AND name = ?1 UNION ALL " PAGES " WHERE ?1 IS NULL AND NOT " OURS("name"),
     complete_visible},
    {PREFIX "pragma_schema_version", "(schema_version)", 0, 0, "SELECT 1, schema_version - ", complete_version},
    {PREFIX "pragma_integrity_check", "(integrity_check, arg HIDDEN, schema HIDDEN)", 0x6, 0,
     "WITH faults(fault) AS (SELECT * FROM pragma_integrity_check(", complete_check},
};
#define LISTINGS_END (listings + sizeof(listings) / sizeof(listings[0]))
#define CHECK_BIT    (1u << (LISTINGS_END - listings - 1)) /* it is replaced only while there is an unfinished index */

bool listings_hide(const char *table)
{
	return strncasecmp(table, RECEIPTS_PREFIX, strlen(RECEIPTS_PREFIX)) == 0 ||
	       strcasecmp(table, BOOKMARK_TABLE) == 0;
}

static unsigned bit_of(const char *name, bool is_pragma)
{
	for (const struct table_function *f = listings; f < LISTINGS_END; f++) {
		const char *own = f->name + PREFIX_LEN;

		if (is_pragma ? own[0] == 'p' && strcasecmp(name, own + strlen("pragma_")) == 0
			      : strcasecmp(name, own) == 0)
			return 1u << (f - listings);
	}
	return strcasecmp(name, "sqlite_schema") == 0;
}

unsigned listings_named(const char *name, bool is_pragma)
{
	return bit_of(name, is_pragma) & ~CHECK_BIT;
}

int listings_install(sqlite3 *db)
{
	int rc = SQLITE_OK;

	for (const struct table_function *f = listings; f < LISTINGS_END && rc == SQLITE_OK; f++)
		rc = table_function_install(db, f, NULL);
	return rc;
}

/* ---- the text */

/* The function for the listing that t names; NULL: it names none. A user's own table may be called dbstat. */
static const char *function_for(sqlite3 *db, unsigned read, const struct sql_token *t)
{
	char *name = sql_token_is_name(t) ? sql_token_name(t) : NULL;
	unsigned bit = name != NULL ? bit_of(name, false) & read : 0;

	if (bit > 1 && sql_table_exists(db, NULL, name))
		bit = 0;
	sqlite3_free(name);
	return bit != 0 ? listings[__builtin_ctz(bit)].name : NULL;
}

/* In single or double quotes it is mostly a string. temp.sqlite_schema has nothing of ours. */
static bool may_be_table(struct table_walk *tables, const struct sql_token *t, const struct sql_token before[2],
			 const struct sql_token *next)
{
	if (sql_token_is_mark(&before[0], '.'))
		return !sql_token_is_named(&before[1], "temp") || !sql_has_word(t->start, t->end, "sqlite_");
	return (*t->start != '\'' && *t->start != '"') || (table_walk_to(tables, t) & USE_READ) != 0 ||
	       sql_token_is_word(&before[0], "AS") || sql_token_is_mark(next, '.');
}

/* False: the statement names no listing itself. */
static bool put_replaced(sqlite3_str *out, sqlite3 *db, unsigned read, struct sql_lexer l)
{
	struct table_walk tables = {.lexer = l};
	struct sql_token before[2] = {0}, t = sql_token_take(&l), next;
	const char *copied = t.start, *function;
	bool replaced = false;

	for (; t.kind != SQL_TOKEN_END && !sql_token_is_mark(&t, ';'); before[1] = before[0], before[0] = t, t = next) {
		next = sql_token_take(&l);
		if ((function = function_for(db, read, &t)) != NULL && may_be_table(&tables, &t, before, &next)) {
			sqlite3_str_appendf(out, "%.*s\"%s\"", (int)(t.start - copied), copied, function);
			if (next.start == t.end && *t.end == '"') /* Two quotes in a row would join the two names. */
				sqlite3_str_appendall(out, " ");
			copied = t.end;
			replaced = true;
		}
	}
	sqlite3_str_appendf(out, "%.*s", (int)(t.start - copied), copied);
	if (tables.outer.failed)
		sqlite3_str_reset(out); /* filter() reports a missing text as a lack of memory. */
	replaced |= !table_walk_end(&tables);
	return replaced;
}

static void put_string(sqlite3_str *out, const struct sql_token *t)
{
	char *name = t->kind != SQL_TOKEN_END ? sql_token_name(t) : NULL;

	sqlite3_str_appendf(out, "%Q", name);
	sqlite3_free(name);
}

/* PRAGMA [schema.]name[(argument)] as a SELECT. */
static bool put_pragma(sqlite3_str *out, struct sql_lexer l)
{
	struct sql_token schema, name, argument = {0};
	bool of_tables;

	sql_token_take(&l);
	name = sql_take_qualified(&l, &schema);
	if (sql_take_mark(&l, '(') || sql_take_mark(&l, '='))
		argument = sql_token_take(&l);
	if (sql_token_is_named(&name, "schema_version")) {
		sqlite3_str_appendall(out, "SELECT * FROM " PREFIX "pragma_schema_version");
		return !sql_token_is_named(&schema, "temp");
	}
	of_tables = sql_token_is_named(&name, "table_list");
	if (sql_token_is_named(&name, "integrity_check"))
		sqlite3_str_appendall(out, "SELECT * FROM " PREFIX "pragma_integrity_check(");
	else if (of_tables || sql_token_is_named(&name, "index_list"))
		sqlite3_str_appendf(out, "SELECT * FROM " PREFIX "pragma_%s_list(", of_tables ? "table" : "index");
	else
		return false;
	put_string(out, &argument);
	sqlite3_str_appendall(out, of_tables ? ") WHERE ifnull(schema = lower(" : ", ");
	put_string(out, &schema);
	sqlite3_str_appendall(out, of_tables ? "), 1)" : ")");
	return true;
}

/* Of DDL only CREATE TABLE … AS has a SELECT that is run, and not stored. */
static bool put_filtered(sqlite3_str *out, sqlite3 *db, unsigned read, const char *sql)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	enum sql_kind kind = sql_kind_of(l.p, l.end);
	struct sql_outline head;

	if (kind == SQL_PRAGMA)
		return put_pragma(out, l);
	if (!sql_may_change_schema(kind))
		return put_replaced(out, db, read, l);
	head = sql_outline_head(l.p, l.end);
	if (!head.selects)
		return false;
	sqlite3_str_appendf(out, "%.*s ", (int)(head.source.p - sql), sql);
	return put_replaced(out, db, read, head.source);
}

/* ---- the statement */

/* A column without an alias is named by its text, which has changed. Returns the SELECT that gives the old names; NULL:
 * they are the same. */
static char *with_names_of(sqlite3_stmt *original, sqlite3_stmt *filtered)
{
	sqlite3_str *sql = sqlite3_str_new(NULL);
	int count = sqlite3_column_count(original);
	bool differ = false;

	sqlite3_str_appendall(sql, "WITH " PREFIX "rows(");
	for (int i = 0; i < count; i++)
		sqlite3_str_appendf(sql, "%sc%d", i > 0 ? "," : "", i);
	sqlite3_str_appendf(sql, ") AS (%s\n) SELECT ", sqlite3_sql(filtered));
	for (int i = 0; i < count; i++) {
		const char *name = sqlite3_column_name(original, i);

		sqlite3_str_appendf(sql, "%sc%d AS \"%w\"", i > 0 ? "," : "", i, name);
		differ = differ || sqlite3_stricmp(name, sqlite3_column_name(filtered, i)) != 0;
	}
	sqlite3_str_appendall(sql, " FROM " PREFIX "rows");
	if (!differ)
		sqlite3_str_reset(sql);
	return sqlite3_str_finish(sql);
}

static int filter(sqlite3 *db, unsigned read, sqlite3_stmt **stmt)
{
	sqlite3_str *text = sqlite3_str_new(NULL);
	bool is_changed = put_filtered(text, db, read, sqlite3_sql(*stmt));
	char *sql = sqlite3_str_finish(text), *renaming = NULL;
	sqlite3_stmt *filtered = NULL;
	int rc = !is_changed   ? SQLITE_OK
		 : sql == NULL ? SQLITE_NOMEM
			       : sqlite3_prepare_v2(db, sql, -1, &filtered, NULL);

	if (filtered != NULL && sqlite3_stmt_readonly(filtered) &&
	    (renaming = with_names_of(*stmt, filtered)) != NULL) {
		sqlite3_finalize(filtered);
		rc = sqlite3_prepare_v2(db, renaming, -1, &filtered, NULL);
	}
	if (filtered != NULL) {
		sqlite3_finalize(*stmt);
		*stmt = filtered;
	}
	sqlite3_free(sql);
	sqlite3_free(renaming);
	/* The name stood for something else, such as a column: the statement stays as it is. */
	return rc == SQLITE_ERROR ? SQLITE_OK : rc;
}

int listings_filter(sqlite3 *db, unsigned read, bool checks_integrity, sqlite3_stmt **stmt)
{
	int rc = SQLITE_OK;

	if (checks_integrity &&
	    sql_query_int(db, &rc, "SELECT 1 FROM main.sqlite_schema WHERE name = %Q", BUILT_INDEX_UNFINISHED))
		read |= CHECK_BIT;
	return rc == SQLITE_OK && read != 0 ? filter(db, read, stmt) : rc;
}

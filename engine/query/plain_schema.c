/* plain_schema.c - see plain_schema.h. */
#include "engine/query/plain_schema.h"

#include "common/sql/affinity.h"
#include "common/sql/cursor.h"
#include "common/sql/json_tables.h"
#include "common/sql/table.h"
#include "engine/query/functions/sql_functions.h"

#define TEXT_SQL "SELECT sql FROM %s.sqlite_schema WHERE type = %Q AND name = %Q COLLATE NOCASE"

/* The functions with those prefixes tell of one node. */
enum plain_function sql_function_classify(const void *extensions, const char *name)
{
	const unsigned kind = sql_function_kind(name);

	if (!sql_function_allowed(name) || extensions_provide(extensions, name) || (kind & CALLS_COUNTER) ||
	    strncasecmp(name, "sqlite_", 7) == 0 || strncasecmp(name, "grizzly_", 8) == 0)
		return PLAIN_UNLISTED;
	return kind == CALLS_RANDOM ? PLAIN_RANDOM : PLAIN_DETERMINISTIC;
}

unsigned plain_collation_traits(const void *extensions, const char *collation)
{
	if (sqlite3_stricmp(collation, "BINARY") == 0)
		return 0;
	return sql_name_is_any(collation, SQL_COLLATIONS) && !extensions_replace_collation(extensions, collation)
		   ? PLAIN_COLLATED
		   : PLAIN_OPAQUE;
}

static bool is_numeric(enum sql_affinity affinity)
{
	return affinity != SQL_AFFINITY_TEXT && affinity != SQL_AFFINITY_BLOB;
}

/* The answer is yes if the lookup fails. */
static bool may_use_json(sqlite3 *db, const char *database, const char *table)
{
	char *sql = sql_query_text(db, NULL, TEXT_SQL, database, "table", table);
	const bool may = sql == NULL || sql_may_use_json((struct sql_lexer){sql, sql + strlen(sql)});

	sqlite3_free(sql);
	return may;
}

static bool add_columns(sqlite3 *db, const struct extensions *x, struct plain_check *check, const char *database,
			const char *name, unsigned traits)
{
	struct sql_table t;
	const bool exists = sql_table_read_columns(&t, db, database, name) == SQLITE_OK && t.name != NULL;
	const bool has_json = t.virtual_columns > 0 && (traits & PLAIN_DISTANT) && may_use_json(db, database, name);

	for (size_t i = 0; exists && i < t.all_count; i++) {
		const struct sql_column *column = &t.all[i];
		unsigned own = plain_collation_traits(x, sql_column_collation(db, database, name, column->name));

		own |= column->is_hidden ? PLAIN_HIDDEN : 0;
		own |= is_numeric(sql_affinity(column->type)) ? PLAIN_NUMERIC : 0;
		own |= has_json && column->is_virtual ? PLAIN_JSON : 0;
		if (traits & PLAIN_DISTANT) /* The type ANY is not numeric if the table is STRICT. */
			own |= (column->cid == t.rowid_cid ? PLAIN_ROWID : 0) |
			       (is_numeric(sql_column_affinity(column->type, true)) ? 0 : PLAIN_TEXTUAL);
		plain_add_column(check, column->name, traits | own);
	}
	sql_table_fini(&t);
	return exists;
}

bool plain_describe_stored(sqlite3 *db, const struct extensions *x, struct plain_check *check,
			   const struct plain_table *table, unsigned traits)
{
	const char *database = sql_token_is_named(&table->schema, "temp") ? "temp" : "main";
	char *name = sql_token_is_name(&table->name) ? sql_token_name(&table->name) : NULL, *view = NULL;
	bool is_known = false;
	int rc = SQLITE_OK;

	if (name != NULL && !table->has_arguments && !sql_table_exists(db, database, name))
		view = sql_query_text(db, &rc, TEXT_SQL, database, "view", name);
	if (view != NULL)
		plain_add_view(check, view);
	if (name != NULL && rc == SQLITE_OK)
		is_known = view != NULL || add_columns(db, x, check, database, name, traits);
	sqlite3_free(view);
	sqlite3_free(name);
	return is_known;
}

enum query_code plain_refusal(const struct plain_verdict *verdict, struct query_error *error)
{
	if (verdict->has_random_lookup)
		return query_error_set(error, QUERY_SQL_ERROR,
				       "a column of a remote or partitioned table cannot be compared with a random "
				       "value; draw the values first, in WITH drawn AS MATERIALIZED (SELECT …)");
	if (verdict->loses_collation)
		return query_error_set(error, QUERY_SQL_ERROR,
				       "the INTEGER PRIMARY KEY of a remote or partitioned table cannot take the "
				       "collation of another operand; add a COLLATE to that key");
	return QUERY_OK;
}

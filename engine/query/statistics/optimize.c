/* optimize.c - see optimize.h. */
#include "engine/query/statistics/optimize.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/thread.h"
#include "common/sql/outline.h"
#include "engine/query/conn.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/functions/table_function.h"
#include "engine/query/statistics/statistics.h"

#define ANALYSIS_LIMIT 10000  /* entries of an index, which take about a millisecond */
#define COVER_US       200000 /* writes wait for an automatic run */
#define DUE_TABLES     "grizzly_due_tables"

enum { MASK_ONLY_LISTS = 1, MASK_ANALYZES = 2 }; /* in the argument of PRAGMA optimize */

/* As statistics_next_table(). */
static int next_due_table(sqlite3 *db, char **table)
{
	bool is_due = false;
	int rc = SQLITE_OK;

	while (rc == SQLITE_OK && !is_due && (rc = statistics_next_table(db, table)) == SQLITE_OK && *table != NULL)
		rc = statistics_are_due(db, *table, STATISTICS_REQUESTED, &is_due);
	return rc;
}

/* ---- the answer of PRAGMA optimize */

static char *complete_due_tables(void *, sqlite3 *db, sqlite3_value *const *, sqlite3_str *select)
{
	char *table = NULL;
	int rc;

	for (int row = 1; (rc = next_due_table(db, &table)) == SQLITE_OK && table != NULL; row++)
		sqlite3_str_appendf(select, ", (%d, %Q)", row, table);
	sqlite3_str_appendall(select, ") WHERE column1 > 0");
	sqlite3_free(table);
	return rc == SQLITE_OK ? NULL : sqlite3_mprintf("%s", sqlite3_errstr(rc));
}

int optimize_install(sqlite3 *db)
{
	static const struct table_function due_tables = {.name = DUE_TABLES,
							 .columns = "(name)",
							 .select = "SELECT * FROM (VALUES (0, '')",
							 .complete = complete_due_tables};

	return table_function_install(db, &due_tables, NULL);
}

static unsigned long take_mask(struct sql_lexer *l)
{
	struct sql_token number;
	unsigned long mask;
	bool is_negative;

	if (!sql_take_mark(l, '(') && !sql_take_mark(l, '='))
		return MASK_ANALYZES;
	is_negative = sql_take_mark(l, '-');
	sql_take_mark(l, '+');
	number = sql_token_take(l);
	mask = strtoul(number.start + sql_is_quote(*number.start), NULL, 0);
	return is_negative ? -mask : mask;
}

const char *optimize_stand_in(const char *sql, const char *end, bool *gathers)
{
	struct sql_lexer l = {sql, end};
	struct sql_token schema, name;
	unsigned long mask;

	sql_token_take(&l);
	name = sql_take_qualified(&l, &schema);
	if (!sql_token_is_named(&name, "optimize"))
		return NULL;
	mask = sql_token_is_named(&schema, "temp") ? 0 : take_mask(&l) & (MASK_ONLY_LISTS | MASK_ANALYZES);
	*gathers = mask == MASK_ANALYZES;
	if (mask == (MASK_ONLY_LISTS | MASK_ANALYZES))
		return "SELECT format('ANALYZE \"main\".\"%w\"', name) AS optimize FROM " DUE_TABLES;
	return "PRAGMA optimize(0)";
}

/* ---- writing */

/* finish() restores these values of the client's connection. */
struct saved {
	struct counter_values counters;
	int analysis_limit;
};

static struct saved begin(struct query_conn *c)
{
	pace_relax(&c->pace);
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	return (struct saved){counters_get(&c->counters), c->scope.analysis_limit};
}

static enum query_code finish(struct query_conn *c, const struct saved *saved, int rc, struct query_error *error)
{
	const enum query_code code = rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);

	c->authorizer.phase = AUTHORIZER_STEP;
	counters_set(&c->counters, &saved->counters);
	rc = scope_limit_analysis(c, saved->analysis_limit);
	return code == QUERY_OK && rc != SQLITE_OK ? conn_error(c, rc, error) : code;
}

/* Gathers for *table, and for the due tables after it. */
static int write_requested(sqlite3 *db, char **table)
{
	int rc = SQLITE_OK;

	while (rc == SQLITE_OK && *table != NULL &&
	       (rc = statistics_gather(db, *table, STATISTICS_REQUESTED)) == SQLITE_OK)
		rc = next_due_table(db, table);
	return rc;
}

/* As optimize_quietly(). */
static int write_automatic(sqlite3 *db, const char *table)
{
	const uint64_t until_us = thread_cpu_us() + COVER_US;
	int rc;

	if (table == NULL)
		return statistics_remove_automatic(db);
	rc = statistics_gather(db, table, STATISTICS_AUTOMATIC);
	return rc == SQLITE_OK ? statistics_cover_tables(db, until_us) : rc;
}

/* The first renewal makes SQLite forget what it has loaded if an error causes a rollback. The second one makes it load
 * the corrected rows. */
static enum query_code update(struct query_conn *c, char **table, enum statistics_run run, struct query_error *error)
{
	struct saved saved;
	int rc;

	if (schema_renew(c, error) != QUERY_OK)
		return error->code;
	saved = begin(c);
	rc = scope_limit_analysis(c, saved.analysis_limit != 0 ? saved.analysis_limit : ANALYSIS_LIMIT);
	if (rc == SQLITE_OK)
		rc = run == STATISTICS_REQUESTED ? write_requested(c->db, table) : write_automatic(c->db, *table);
	return finish(c, &saved, rc, error) == QUERY_OK ? schema_renew(c, error) : error->code;
}

enum query_code optimize_all(struct query_conn *c, struct query_error *error)
{
	const struct saved saved = begin(c);
	char *table = NULL;
	enum query_code code = finish(c, &saved, next_due_table(c->db, &table), error);

	if (code == QUERY_OK && table != NULL)
		code = update(c, &table, STATISTICS_REQUESTED, error);
	sqlite3_free(table);
	return code;
}

/* l is behind the word ANALYZE. */
static int adopt(sqlite3 *db, struct sql_lexer l)
{
	struct sql_token schema;
	const struct sql_token name = sql_take_qualified(&l, &schema);
	const bool is_qualified = schema.kind != SQL_TOKEN_END;
	int rc = SQLITE_OK;
	char *target;

	if (!sql_token_is_name(&name) || (!is_qualified && sql_token_is_named(&name, "main")))
		return statistics_adopt(db, NULL);
	if (sql_token_is_named(is_qualified ? &schema : &name, "temp"))
		return SQLITE_OK;
	if ((target = sql_token_name(&name)) == NULL)
		return SQLITE_NOMEM;
	if (is_qualified || !sql_table_exists(db, "temp", target))
		rc = statistics_adopt(db, target);
	sqlite3_free(target);
	return rc;
}

/* SQLite would go on using the dropped statistics on this connection. */
static bool drops_statistics(struct sql_lexer l)
{
	const struct sql_outline head = sql_outline_head(l.p, l.end);

	return head.verb == VERB_DROP_TABLE && sql_token_is_named(&head.name, "sqlite_stat1");
}

enum query_code optimize_follow_ddl(struct query_conn *c, const char *sql, struct query_error *error)
{
	struct sql_lexer l = {sql_skip_blank(sql, sql + strlen(sql)), sql + strlen(sql)};
	struct saved saved;

	if (!sql_take(&l, "ANALYZE"))
		return drops_statistics(l) ? schema_renew(c, error) : QUERY_OK;
	if (schema_renew(c, error) != QUERY_OK)
		return error->code;
	saved = begin(c);
	return finish(c, &saved, adopt(c->db, l), error);
}

enum query_code optimize_temporaries(struct query_conn *c, struct query_error *error)
{
	const struct saved saved = begin(c);

	return finish(c, &saved, statistics_cover_temporaries(c->db), error);
}

enum query_code optimize_quietly(struct query_conn *c, char *table, struct query_error *error)
{
	static const char version[] = "PRAGMA main.schema_version";
	int64_t before, after;
	struct saved saved;

	if (conn_ask(c, version, NULL, &before, error) != QUERY_OK ||
	    update(c, &table, STATISTICS_AUTOMATIC, error) != QUERY_OK ||
	    conn_ask(c, version, NULL, &after, error) != QUERY_OK)
		return error->code;
	saved = begin(c);
	return finish(c, &saved, statistics_hide_versions(c->db, after - before), error);
}

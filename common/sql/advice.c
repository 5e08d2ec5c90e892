/* advice.c - see advice.h. */
#include "common/sql/advice.h"

#include <sqlite3.h>
#include <stddef.h>

#include "common/sql/lexer.h"

#define USE_QUERIES    "use SHOW QUERIES"
#define USE_STATEMENTS "use SHOW STATEMENTS"
#define USE_CANCEL     "use CANCEL QUERY 'id', with an id from SHOW QUERIES"
#define USE_RESET      "use RESET STATEMENTS, alone in its request"
#define USE_ALTER      "create the table first, and then use ALTER TABLE t PARTITION BY (column)"
#define USE_FOR_UPDATE "there are no shared row locks; use FOR UPDATE"
#define USE_SHOW       "there are SHOW QUERIES, STATEMENTS, REPLICAS, PARTITIONS, FEED and SINKS, each alone in its request"
#define USE_TOKENS     "clients have tokens with roles, which grizzly-supervisor token add creates (see security.md)"
#define NO_ROW_LOCKS                                                                                                   \
	"FOR UPDATE [OF table] [NOWAIT | SKIP LOCKED] ends a SELECT, and cannot be used in the schema "                \
	"or with tables of other clusters"
#define NO_REMOTE_TABLES "views, triggers, live queries and a group's transactions cannot use tables of other clusters"

static const struct {
	const char *message, *sql; /* LIKE patterns */
	const char *advice;
} rules[] = {
    {"near \"SHOW\"%", "%PROCESSLIST%", USE_QUERIES},
    {"near \"SHOW\"%", "%PARTITION%", "use SHOW PARTITIONS, alone in its request"},
    {"near \"SHOW\"%", "%", USE_SHOW},
    {"near \"KILL\"%", "%", USE_CANCEL},
    {"near \"CANCEL\"%", "%", USE_CANCEL},
    {"near \"RESET\"%", "%STAT%", USE_RESET},
    {"near \"START\"%", "%FEED%", "use START FEED, alone in its request"},
    {"near \"STOP\"%", "%", "use STOP FEED, STOP REBALANCE or CANCEL QUERY 'id', alone in its request"},
    {"near \"REBALANCE\"%", "%", "use REBALANCE PARTITIONS, alone in its request"},
    {"near \"REMOVE\"%", "%", "use REMOVE REPLICA, REMOVE PARTITION or REMOVE SINK, alone in its request"},
    {"near \"FOR\"%", "%FOR UPDATE%", NO_ROW_LOCKS},
    {"near \"UPDATE\"%", "%FOR UPDATE%", NO_ROW_LOCKS},
    {"near \"FOR\"%", "%FOR SHARE%", USE_FOR_UPDATE},
    {"near \"SHARE\"%", "%FOR SHARE%", USE_FOR_UPDATE},
    {"no such table: %pg_stat_activity", "%", USE_QUERIES},
    {"no such table: %pg_locks", "%", USE_QUERIES},
    {"no such table: %.processlist", "%", USE_QUERIES},
    {"no such table: crdb_internal.%queries", "%", USE_QUERIES},
    {"no such table: %pg_stat_statements", "%", USE_STATEMENTS},
    {"no such table: performance_schema.%statement%", "%", USE_STATEMENTS},
    {"no such table: crdb_internal.%statement%", "%", USE_STATEMENTS},
    {"no such table: %:%@%", "%", NO_REMOTE_TABLES},
    {"no such function: pg_%_backend", "%", USE_CANCEL},
    {"no such function: pg_stat_statements_reset", "%", USE_RESET},
    {"near \"BY\"%", "CREATE%TABLE%PARTITION%", USE_ALTER},
    {"near \"PARTITION\"%", "CREATE%TABLE%PARTITION%", USE_ALTER},
    {"unknown table option: PARTITION", "%", USE_ALTER},
};

/* The message alone would not do for these, because a missing comma before a column "role" fails near that word too. */
static const struct {
	const char *first_words;
	const char *advice;
} statements[] = {
    {"CREATE DATABASE", ADVICE_ONE_DATABASE},
    {"ALTER DATABASE", ADVICE_ONE_DATABASE},
    {"DROP DATABASE", ADVICE_ONE_DATABASE},
    {"CREATE SCHEMA", ADVICE_ONE_DATABASE},
    {"DROP SCHEMA", ADVICE_ONE_DATABASE},
    {"USE", ADVICE_ONE_DATABASE},
    {"SHOW DATABASES", USE_SHOW "; " ADVICE_ONE_DATABASE},
    {"SHOW SCHEMAS", USE_SHOW "; " ADVICE_ONE_DATABASE},
    {"GRANT", USE_TOKENS},
    {"REVOKE", USE_TOKENS},
    {"CREATE USER", USE_TOKENS},
    {"ALTER USER", USE_TOKENS},
    {"DROP USER", USE_TOKENS},
    {"CREATE ROLE", USE_TOKENS},
    {"ALTER ROLE", USE_TOKENS},
    {"DROP ROLE", USE_TOKENS},
};

const char *sql_statement_advice(const char *sql, const char *end)
{
	const struct sql_lexer start = {sql_skip_blank(sql, end), end};

	for (size_t i = 0; i < sizeof(statements) / sizeof(statements[0]); i++)
		if (sql_comes_next(start, statements[i].first_words))
			return statements[i].advice;
	return NULL;
}

const char *sql_advice(const char *message, const char *sql)
{
	const char *advice = sql_statement_advice(sql, sql + strlen(sql));

	if (advice != NULL)
		return advice;
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
		if (sqlite3_strlike(rules[i].message, message, 0) == 0 && sqlite3_strlike(rules[i].sql, sql, 0) == 0)
			return rules[i].advice;
	return NULL;
}

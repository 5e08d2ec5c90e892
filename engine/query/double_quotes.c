/* double_quotes.c - see double_quotes.h. */
#include "engine/query/double_quotes.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/api/known_messages.h"
#include "common/sql/backticks.h"

#define WARNING "double-quoted string literal"
#define ADVICE  "if it is a string, write it in single quotes, or set sql.double_quoted_strings"

#define STRINGS_KEPT 32

/* SQLite's log does not name the connection, but it is called on the connection's thread. */
static _Thread_local struct {
	struct double_quotes *node;
	uint64_t count;
	char strings[STRINGS_KEPT][32]; /* the beginnings of the last ones, with their quotes */
} warnings;

static void on_log(void *arg, int rc, const char *message)
{
	const struct double_quotes *q = arg;

	if (q->on_log != NULL)
		q->on_log(q->arg, rc);
	if (rc != SQLITE_WARNING || strncmp(message, WARNING, strlen(WARNING)) != 0)
		return;
	warnings.node = arg;
	snprintf(warnings.strings[warnings.count % STRINGS_KEPT], sizeof(warnings.strings[0]), "%s",
		 strchrnul(message, '"'));
	warnings.count++;
}

int double_quotes_watch(struct double_quotes *q, bool are_allowed)
{
	*q = (struct double_quotes){.are_allowed = are_allowed};
	return sqlite3_config(SQLITE_CONFIG_LOG, on_log, q);
}

uint64_t double_quotes_warnings(void)
{
	return warnings.count;
}

uint64_t double_quotes_count_own(const char *sql, uint64_t before)
{
	uint64_t count = warnings.count - before;

	for (uint64_t i = warnings.count - MIN(count, STRINGS_KEPT); i < warnings.count; i++)
		count -= strstr(sql, warnings.strings[i % STRINGS_KEPT]) == NULL;
	return count;
}

/* A dump and a rebuild turn foreign keys off, and must be able to repeat any stored definition. */
static bool trusts_schema(sqlite3 *db)
{
	int enforces = 1;

	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &enforces);
	return !enforces;
}

static int prepare_with_backticks(sqlite3 *db, const char *sql, struct authorizer *a)
{
	const struct authorizer saved = *a;
	sqlite3_stmt *stmt = NULL;
	struct buf text = {0};
	int rc;

	if (!sql_put_with_backticks(&text, sql, trusts_schema(db)))
		return SQLITE_OK;
	authorizer_enter(a, AUTHORIZER_PREPARE);
	rc = text.failed ? SQLITE_NOMEM : sqlite3_prepare_v2(db, (const char *)text.data, -1, &stmt, NULL);
	*a = saved;
	sqlite3_finalize(stmt);
	buf_fini(&text);
	return rc;
}

int double_quotes_check(sqlite3_stmt *stmt, struct authorizer *a)
{
	sqlite3 *db = sqlite3_db_handle(stmt);
	char *message;
	int rc;

	assert(warnings.node != NULL);
	if (a->allows_quoted_strings || warnings.node->are_allowed)
		return SQLITE_OK;
	rc = prepare_with_backticks(db, sqlite3_sql(stmt), a);
	if (rc != SQLITE_ERROR)
		return rc;
	if (!message_is(sqlite3_errmsg(db), MESSAGE_NO_SUCH_COLUMN))
		return SQLITE_OK; /* Any other error in the SQL is for the statement itself to report. */
	if ((message = sqlite3_mprintf("%s; " ADVICE, sqlite3_errmsg(db))) != NULL)
		sqlite3_set_errmsg(db, rc, message);
	sqlite3_free(message);
	return rc;
}

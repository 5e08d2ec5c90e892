/* double_quotes.c - see double_quotes.h. */
#include "engine/query/double_quotes.h"

#include <assert.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/sql/form.h"
#include "common/sql/outline.h"

#define WARNING   "double-quoted string literal"
#define NO_COLUMN "no such column: "

#define LOG_INTERVAL_MS 60000 /* so that a program with such strings does not prepare each statement twice */
#define STRINGS_KEPT    32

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

static bool was_logged_recently(const struct double_quotes *q)
{
	const uint64_t logged_ms = atomic_load(&q->logged_ms);

	return logged_ms != 0 && clock_mono_ms() - logged_ms < LOG_INTERVAL_MS;
}

/* The log must not contain values, so the text ends before the first quotes that may hold one. */
static void log_statement(struct double_quotes *q, const char *sql)
{
	const struct sql_outline head = sql_outline_head(sql, sql + strlen(sql));
	const char *from = head.verb != VERB_OTHER && clause_is_empty(head.with) ? head.name.end : sql;
	struct sql_form form;

	atomic_store(&q->logged_ms, clock_mono_ms());
	sql_form_of(&form, sql, (size_t)(strchrnul(from, '"') - sql));
	log_event(LOG_LEVEL_WARN, "double-quoted string", &(const struct log_field){"sql_start", form.text}, 1);
}

static void put_name(struct buf *out, const struct sql_token *t)
{
	buf_put_u8(out, '`');
	for (const char *p = t->start + 1; p < t->end - 1; p += *p == '"' ? 2 : 1) {
		if (*p == '`')
			buf_put_u8(out, '`');
		buf_put(out, p, 1);
	}
	buf_put_u8(out, '`');
}

static int prepare_with_backticks(sqlite3 *db, const char *sql, struct authorizer *a)
{
	const struct authorizer saved = *a;
	struct sql_lexer l = {sql, sql + strlen(sql)};
	sqlite3_stmt *stmt = NULL;
	struct buf text = {0};
	struct sql_token t;
	int rc;

	while (sql_token_next(&l, &t)) {
		if (*t.start != '"')
			continue;
		buf_put(&text, sql, (size_t)(t.start - sql));
		put_name(&text, &t);
		sql = t.end;
	}
	buf_put(&text, sql, strlen(sql) + 1);
	authorizer_enter(a, AUTHORIZER_PREPARE);
	rc = text.failed ? SQLITE_NOMEM : sqlite3_prepare_v2(db, (const char *)text.data, -1, &stmt, NULL);
	*a = saved;
	sqlite3_finalize(stmt);
	buf_fini(&text);
	return rc;
}

int double_quotes_check(sqlite3_stmt *stmt, struct authorizer *a)
{
	struct double_quotes *q = warnings.node;
	sqlite3 *db = sqlite3_db_handle(stmt);
	bool has_string;
	int rc;

	assert(q != NULL);
	if (a->allows_quoted_strings || strchr(sqlite3_sql(stmt), '"') == NULL || was_logged_recently(q))
		return SQLITE_OK;
	rc = prepare_with_backticks(db, sqlite3_sql(stmt), a);
	has_string = rc == SQLITE_ERROR && strncmp(sqlite3_errmsg(db), NO_COLUMN, strlen(NO_COLUMN)) == 0;
	if (has_string && q->are_allowed)
		log_statement(q, sqlite3_sql(stmt));
	/* Any other error in the SQL is for the statement itself to report. */
	return q->are_allowed || (rc == SQLITE_ERROR && !has_string) ? SQLITE_OK : rc;
}

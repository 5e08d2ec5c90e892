/* session.c - see session.h. */
#include "shell/session/session.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/sql/lexer.h"
#include "common/sql/statement_kind.h"
#include "shell/base/screen_text.h"
#include "shell/session/hints.h"

enum shell_status session_report(const struct session *s, enum shell_status status, const char *fmt, ...)
{
	char message[2 * ERRMSG_TEXT_MAX];
	va_list args;

	va_start(args, fmt);
	vsnprintf(message, sizeof(message), fmt, args);
	va_end(args);
	if (s->place.file == NULL)
		return shell_report(status, "%s", message);
	return shell_report(status, "%s, line %lu: %s", s->place.file, s->place.line, message);
}

static bool add_name(void *names, const struct query_value *values, size_t count)
{
	if (count > 0 && values[0].type == QUERY_TEXT)
		buf_put(names, values[0].data.bytes, values[0].data.len);
	buf_put_u8(names, '\0');
	return true;
}

/* Rows from the past are meant to go back into their table, which accepts no values for its generated columns. */
static enum shell_status find_generated_columns(struct client *c, const char *table, struct buf *names,
						struct query_error *error)
{
	char *sql = sqlite3_mprintf("SELECT name FROM pragma_table_xinfo(%Q) WHERE hidden > 1", table);
	const char *as_of = c->as_of;
	enum shell_status status = SHELL_OK;

	c->as_of = NULL;
	if (sql != NULL)
		status = client_sql(c, sql, strlen(sql), &(struct result_sink){.row = add_name, .arg = names}, error);
	c->as_of = as_of;
	if (sql == NULL || names->failed) {
		query_error_set(error, QUERY_INTERNAL, "out of memory");
		status = SHELL_FAILED;
	}
	sqlite3_free(sql);
	return status;
}

enum shell_status session_submit(struct session *s, struct submission *what)
{
	struct output_style style = what->style != NULL ? *what->style : s->display.style;
	const bool had_transaction = shell_stream_has_transaction(&s->stream);
	uint64_t begun_us, elapsed_us;
	enum shell_status status = SHELL_OK, shown;
	struct buf generated = {0};
	struct result_sink sink;

	if (s->client->as_of != NULL && style.mode == OUTPUT_INSERT && style.table != NULL)
		status = find_generated_columns(s->client, style.table, &generated, &what->error);
	style.omitted = &generated;
	style.plans = sql_has_word(what->sql, what->sql + what->len, "EXPLAIN");
	sink = display_begin(&s->display, &style);
	s->stream.outlasts_reader = s->at_prompt;
	begun_us = clock_mono_us();
	if (status == SHELL_OK)
		status = shell_stream_run(&s->stream, what->sql, what->len, what->may_commit, &sink, &what->error);
	what->has_ended_transaction = had_transaction && !shell_stream_has_transaction(&s->stream);
	elapsed_us = clock_mono_us() - begun_us;
	shown = display_end(&s->display);
	buf_fini(&generated);
	if (status == SHELL_OK && s->client->notice[0] != '\0')
		session_report(s, status, "%s", s->client->notice);
	if (status == SHELL_OK && what->may_commit && interrupt_pending())
		shell_report(status, "the write was done: it is committed");
	else if (status == SHELL_OK && interrupt_pending())
		shown = session_report(s, SHELL_INTERRUPTED, "%s",
				       !s->batch.open && sql_main_kind_of(what->sql, what->sql + what->len) == SQL_DML
					   ? "the write was done: it stays in the transaction"
					   : "interrupted");
	if (s->timer)
		fprintf(stderr, "Time: %.3f ms\n", (double)elapsed_us / 1000);
	if (status != SHELL_OK && what->error.code != QUERY_OK)
		return status;
	what->error.code = QUERY_OK;
	return shown;
}

/* Reports the server's message with the line of the fault, a mark under its place, and advice. */
static void report_error(struct session *s, const struct submission *what)
{
	const char *sql = what->sql + what->start;
	size_t len = what->len - what->start, at = (size_t)what->error.position - 1 - what->start;
	bool is_refused = what->error.code == QUERY_SQL_ERROR || what->error.code == QUERY_BAD_REQUEST;
	const char *advice = is_refused ? hint_for(sql, len) : NULL;
	struct buf marked = {0};

	for (size_t i = 0; at < len && i < at; i++)
		s->place.line += sql[i] == '\n';
	session_report(s, SHELL_FAILED, "%s", what->error.message);
	if (advice != NULL)
		shell_report(SHELL_FAILED, "hint: %s", advice);
	else if (at < len)
		screen_put_marked(&marked, sql, len, at);
	if (marked.len > 0)
		fwrite(marked.data, 1, marked.len, stderr);
	buf_fini(&marked);
}

enum shell_status session_explain(struct session *s, const struct submission *what, enum shell_status status)
{
	if (status == SHELL_OK || what->error.code == QUERY_OK)
		return status;
	if (status == SHELL_INTERRUPTED)
		session_report(s, status, "interrupted");
	else
		report_error(s, what);
	if (what->may_commit && s->client->outcome_unknown)
		shell_report(status,
			     "it is not known whether the write was done: look at the data before you repeat it");
	else if (what->has_ended_transaction)
		shell_report(status, "the transaction is rolled back");
	else if (what->may_commit && status == SHELL_INTERRUPTED)
		shell_report(status, "the write was not done");
	if (s->stream.has_lost_temporaries) { /* The rest of a script would use stored tables of the same names. */
		shell_report(status, "all temporary tables, views and triggers are gone");
		s->quit |= s->keep_going && !s->at_prompt;
	}
	return status;
}

enum shell_status session_fini(struct session *s)
{
	enum shell_status status = display_restore(&s->display);

	if ((s->batch.open && !s->batch.failed) || shell_stream_has_transaction(&s->stream))
		status = shell_report(SHELL_FAILED, "the transaction did not reach its COMMIT and is rolled back");
	shell_stream_fini(&s->stream);
	buf_fini(&s->batch.sql);
	buf_fini(&s->batch.entries);
	buf_fini(&s->batch.savepoints);
	buf_fini(&s->last_statement);
	free(s->null_text);
	free(s->table);
	return status;
}

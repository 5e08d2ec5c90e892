/* statements.c - see statements.h. */
#include "shell/session/statements.h"

#include <inttypes.h>

#include "common/sql/outline.h"
#include "shell/base/screen_text.h"

#define BATCH_BYTES_MAX ((size_t)7 << 20) /* with JSON's usual escapes it fits the default http.body_bytes_max */

struct batch_entry {
	size_t end; /* in batch.sql */
	unsigned long line;
	enum step_kind step;
};

static enum shell_status submit(struct session *s, struct submission *what)
{
	return session_explain(s, what, session_submit(s, what));
}

static bool begins_transaction(const struct statement_facts *facts)
{
	return facts->kind == SQL_BEGIN || facts->kind == SQL_SAVEPOINT;
}

/* ---- a script's transaction */

static void clear_batch(struct batch *b)
{
	buf_clear(&b->sql);
	buf_clear(&b->entries);
}

static void add_entry(struct session *s, enum step_kind step)
{
	struct batch_entry entry = {s->batch.sql.len, s->place.line, step};

	buf_put(&s->batch.entries, &entry, sizeof(entry));
}

/* Follows the stack of savepoints. True: the statement releases the outermost one. */
static bool track_savepoints(struct buf *stack, const struct statement_facts *facts)
{
	if (facts->kind == SQL_SAVEPOINT) {
		buf_put_u8(stack, 0);
		buf_put(stack, facts->name.start, (size_t)(facts->name.end - facts->name.start));
	}
	if (facts->kind != SQL_RELEASE && facts->kind != SQL_ROLLBACK_TO)
		return false;
	for (size_t end = stack->len, start; end > 0; end = start) {
		const char *names = (const char *)stack->data, *nul = memrchr(names, 0, end);
		struct sql_token name = sql_token_take(&(struct sql_lexer){nul + 1, names + end});

		start = (size_t)(nul - names);
		if (sql_token_same_name(&name, &facts->name)) {
			stack->len = facts->kind == SQL_RELEASE ? start : end;
			return stack->len == 0;
		}
	}
	return false;
}

void statements_abort(struct session *s)
{
	if (!s->batch.open)
		return;
	transaction_close(&s->transaction);
	clear_batch(&s->batch);
	s->batch.failed = true;
}

/* what->sql begins with the batch's entry `first`. Points s->place and what->start to the statement that has failed.
 * False: the error does not tell which one it is. */
static bool find_failed_entry(struct session *s, struct submission *what, size_t first)
{
	const struct batch_entry *entries = (const struct batch_entry *)s->batch.entries.data;
	size_t count = s->batch.entries.len / sizeof(*entries), from = first > 0 ? entries[first - 1].end : 0;
	size_t i = what->error.statement >= 0 ? first + (size_t)what->error.statement : count;

	if (what->error.position > 0)
		for (i = first; i < count && entries[i].end < from + what->error.position;)
			i++;
	if (i >= count || entries[i].end > from + what->len)
		return false;
	s->place.line = entries[i].line;
	what->start = i > first ? entries[i - 1].end - from : 0;
	return true;
}

enum shell_status statements_flush(struct session *s)
{
	const struct batch_entry *entries = (const struct batch_entry *)s->batch.entries.data;
	size_t count = s->batch.entries.len / sizeof(*entries);
	enum shell_status status = SHELL_OK;

	for (size_t first = 0, last, from = 0; first < count && status == SHELL_OK; first = last + 1) {
		struct submission what = {.sql = (const char *)s->batch.sql.data + from,
					  .in_transaction = true,
					  .step = entries[first].step,
					  .writes = true};
		bool is_vague;

		for (last = first;
		     what.step == STEP_SCRIPT && last + 1 < count && entries[last + 1].step == STEP_SCRIPT;)
			last++;
		what.len = entries[last].end - from;
		from = entries[last].end;
		s->place.line = entries[first].line;
		status = session_submit(s, &what);
		is_vague = status == SHELL_FAILED && !find_failed_entry(s, &what, first);
		session_explain(s, &what, status);
		if (is_vague && entries[last].line > entries[first].line)
			session_report(s, status, "the statement that failed is between here and line %lu",
				       entries[last].line);
	}
	clear_batch(&s->batch);
	if (status != SHELL_OK)
		statements_abort(s);
	return status;
}

static enum shell_status send_whole_batch(struct session *s)
{
	const struct batch_entry *entries = (const struct batch_entry *)s->batch.entries.data;
	size_t skipped = s->batch.idle_pragmas, from = skipped > 0 ? entries[skipped - 1].end : 0;
	struct submission what = {
	    .sql = (const char *)s->batch.sql.data + from, .len = s->batch.sql.len - from, .writes = true};
	enum shell_status status = session_submit(s, &what);

	if (status != SHELL_OK)
		find_failed_entry(s, &what, skipped);
	clear_batch(&s->batch);
	return session_explain(s, &what, status);
}

static void open_batch(struct session *s)
{
	s->batch.open = true;
	s->batch.failed = false;
	buf_clear(&s->batch.savepoints);
	s->batch.idle_pragmas = kept_pragmas_put(&s->pragmas, &s->batch.sql);
	for (size_t i = 0; i < s->batch.idle_pragmas; i++)
		add_entry(s, STEP_SCRIPT);
}

static enum shell_status collect(struct session *s, const struct statement_facts *facts, const char *sql, size_t len)
{
	struct batch *b = &s->batch;
	bool is_first = !b->open, is_last = facts->kind == SQL_COMMIT || facts->kind == SQL_ROLLBACK;
	enum shell_status status = SHELL_OK;

	if (is_first)
		open_batch(s);
	if (is_first || b->savepoints.len > 0)
		is_last |= track_savepoints(&b->savepoints, facts);
	if (facts->kind == SQL_DML || facts->kind == SQL_DDL)
		b->idle_pragmas = 0;
	if (!b->failed) {
		buf_put(&b->sql, sql, len);
		buf_puts(&b->sql, "\n;"); /* an argument may end in a comment, and without a semicolon */
		add_entry(s, is_last ? STEP_COMMIT : facts->returns_rows ? STEP_STATEMENT : STEP_SCRIPT);
	}
	if (b->sql.failed || b->entries.failed || b->savepoints.failed) {
		statements_abort(s);
		status = session_report(s, SHELL_FAILED, "out of memory");
	} else if (is_last && !b->failed && !transaction_is_open(&s->transaction)) {
		status = send_whole_batch(s);
	} else if (is_last || b->sql.len > BATCH_BYTES_MAX ||
		   (is_first && statement_text_read(sql, len).begin >= BEGIN_CONCURRENT)) { /* /query lacks these */
		status = statements_flush(s);
	}
	b->open = !is_last;
	return status;
}

/* ---- single statements */

static enum shell_status run_step(struct session *s, const struct statement_facts *facts, const char *sql, size_t len)
{
	struct submission what = {.sql = sql, .len = len, .in_transaction = true, .writes = facts->kind != SQL_READ};

	if (facts->kind == SQL_COMMIT || facts->kind == SQL_RELEASE)
		what.step = STEP_COMMIT;
	if (facts->kind != SQL_ROLLBACK)
		return submit(s, &what);
	transaction_close(&s->transaction);
	return SHELL_OK;
}

/* Outside a transaction; it may begin one. */
static enum shell_status run_alone(struct session *s, const struct statement_facts *facts, const char *sql, size_t len)
{
	struct submission what = {
	    .in_transaction = begins_transaction(facts), .step = STEP_SCRIPT, .writes = facts->kind != SQL_READ};
	struct buf text = {0};
	enum shell_status status;

	if (facts->kind == SQL_COMMIT || facts->kind == SQL_ROLLBACK)
		return session_report(s, SHELL_FAILED, "no transaction is open");
	if (kept_pragmas_set(&s->pragmas, facts))
		return SHELL_OK;
	if (what.in_transaction || facts->kind == SQL_DML || facts->kind == SQL_DDL)
		kept_pragmas_put(&s->pragmas, &text);
	what.start = text.len;
	if (!kept_pragmas_put_query(&s->pragmas, facts, &text))
		buf_put(&text, sql, len);
	what.sql = (const char *)text.data;
	what.len = text.len;
	status = text.failed ? session_report(s, SHELL_FAILED, "out of memory") : submit(s, &what);
	if (status == SHELL_OK) /* Without a write, the server accepts only spellings of the default, such as +1. */
		kept_pragmas_reset(&s->pragmas, facts);
	buf_fini(&text);
	return status;
}

static bool is_in_transaction(const struct session *s)
{
	return s->batch.open || transaction_is_open(&s->transaction);
}

static enum shell_status route(struct session *s, const struct statement_facts *facts, const char *sql, size_t len)
{
	bool is_open = transaction_is_open(&s->transaction);

	if (s->changes == CHANGES_UNKNOWN && !is_in_transaction(s))
		s->changes = CHANGES_LOST;
	if (s->batch.open || (begins_transaction(facts) && !s->at_prompt && !is_open))
		return collect(s, facts, sql, len);
	return is_open ? run_step(s, facts, sql, len) : run_alone(s, facts, sql, len);
}

static enum shell_status route_with_counters(struct session *s, const struct statement_facts *facts, const char *sql,
					     size_t len)
{
	const bool is_skipped = s->batch.open && s->batch.failed;
	struct buf text = {0};
	enum shell_status status;

	if (!kept_counters_put(s->client->last_rowid, s->changes, is_in_transaction(s), sql, len, &text) &&
	    !is_skipped) {
		statements_abort(s);
		status = session_report(
		    s, SHELL_FAILED,
		    "this count of changes is known only inside its transaction: ask for it between BEGIN and COMMIT");
	} else if (text.failed) {
		statements_abort(s);
		status = session_report(s, SHELL_FAILED, "out of memory");
	} else {
		status = route(s, facts, (const char *)text.data, text.len);
		if (facts->kind == SQL_DML)
			s->changes = s->batch.open ? CHANGES_UNKNOWN : s->display.output.rows_affected;
	}
	buf_fini(&text);
	return status;
}

/* Reads byte by byte, so that the lines typed ahead stay for the prompt. */
static bool user_confirms(const char *danger)
{
	char first = '\0', c = '\0';

	fprintf(stderr, "%s Are you sure? [y/N] ", danger);
	while (c != '\n' && c != '\r' && interrupt_read_byte(&c))
		if (first == '\0')
			first = c;
	return (first == 'y' || first == 'Y') && !interrupt_pending();
}

static void tell_rows(const struct output *o, enum sql_kind kind)
{
	if (kind == SQL_DML)
		fprintf(stderr, "%" PRId64 " row%s changed\n", o->rows_affected, o->rows_affected == 1 ? "" : "s");
	else if (kind == SQL_READ && o->rows != 1 && !o->is_tree && o->failure == 0)
		fprintf(stderr, "%" PRIu64 " rows\n", o->rows);
}

enum shell_status statements_run(struct session *s, const char *sql, size_t len)
{
	struct statement_facts facts = statement_examine(sql, len);
	enum shell_status status;

	if (!screen_is_text(sql, len)) {
		statements_abort(s);
		return session_report(
		    s, SHELL_FAILED,
		    "the statement is not UTF-8 text; convert it first, for example with iconv -f cp1252");
	}
	if (s->at_prompt && facts.danger != NULL && !user_confirms(facts.danger))
		return shell_report(SHELL_FAILED, "not executed");
	if (facts.kind == SQL_READ || facts.kind == SQL_DML ||
	    (facts.kind == SQL_DDL && sql_outline_head(sql, sql + len).selects))
		status = route_with_counters(s, &facts, sql, len);
	else
		status = route(s, &facts, sql, len);
	if (status == SHELL_OK && kept_pragmas_outlive_transaction(&facts))
		kept_pragmas_set(&s->pragmas, &facts);
	if (facts.kind == SQL_COMMIT || facts.kind == SQL_ROLLBACK)
		s->pragmas.changed[KEPT_DEFER_FOREIGN_KEYS] = false;
	if (status == SHELL_OK && s->at_prompt)
		tell_rows(&s->display.output, facts.kind);
	return status;
}

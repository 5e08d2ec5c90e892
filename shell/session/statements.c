/* statements.c - see statements.h. */
#include "shell/session/statements.h"

#include <inttypes.h>

#include "shell/base/screen_text.h"
#include "shell/session/statement_facts.h"

#define BATCH_BYTES_MAX      ((size_t)7 << 20) /* with JSON's usual escapes it fits the default http.body_bytes_max */
#define BATCH_STATEMENTS_MAX 5000              /* Their results fit an idempotency record. */

struct batch_entry {
	size_t end; /* in batch.sql */
	unsigned long line;
};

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

static void add_entry(struct session *s, const char *sql, size_t len)
{
	struct batch_entry entry = {.line = s->place.line};

	buf_put(&s->batch.sql, sql, len);
	buf_puts(&s->batch.sql, "\n;"); /* an argument may end in a comment, and without a semicolon */
	entry.end = s->batch.sql.len;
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
	shell_stream_roll_back(&s->stream);
	clear_batch(&s->batch);
	s->batch.failed = true;
}

/* Sends the entries from `first` on. After an error, s->place is that of the statement which has failed. */
static enum shell_status send_batch(struct session *s, size_t first, bool is_last)
{
	const struct batch_entry *entries = (const struct batch_entry *)s->batch.entries.data;
	const size_t count = s->batch.entries.len / sizeof(*entries), from = first > 0 ? entries[first - 1].end : 0;
	struct submission what = {
	    .sql = (const char *)s->batch.sql.data + from, .len = s->batch.sql.len - from, .may_commit = is_last};
	const enum shell_status status = session_submit(s, &what);
	const size_t failed = what.error.statement >= 0 ? first + (size_t)what.error.statement : count;

	if (status != SHELL_OK && failed < count) {
		s->place.line = entries[failed].line;
		what.start = failed > first ? entries[failed - 1].end - from : 0;
	}
	session_explain(s, &what, status);
	clear_batch(&s->batch);
	if (status != SHELL_OK)
		statements_abort(s);
	return status;
}

/* Only a batch from BEGIN to COMMIT gets an idempotency key, so those words enclose one that SAVEPOINT begins. */
static bool has_added_begin(const struct session *s)
{
	return s->batch.began_with_savepoint && !shell_stream_has_transaction(&s->stream);
}

enum shell_status statements_flush(struct session *s)
{
	return s->batch.entries.len > 0 ? send_batch(s, has_added_begin(s) ? 1 : 0, false) : SHELL_OK;
}

static enum shell_status collect(struct session *s, const struct statement_facts *facts, const char *sql, size_t len)
{
	struct batch *b = &s->batch;
	const bool is_first = !b->open;
	bool is_last = facts->kind == SQL_COMMIT || facts->kind == SQL_ROLLBACK;
	enum shell_status status = SHELL_OK;

	if (is_first) {
		b->open = true;
		b->failed = false;
		b->began_with_savepoint = facts->kind == SQL_SAVEPOINT;
		buf_clear(&b->savepoints);
	}
	if (b->began_with_savepoint)
		is_last |= track_savepoints(&b->savepoints, facts);
	if (is_first && has_added_begin(s))
		add_entry(s, "BEGIN", strlen("BEGIN"));
	if (!b->failed)
		add_entry(s, sql, len);
	if (!b->failed && is_last && facts->kind == SQL_RELEASE && has_added_begin(s))
		add_entry(s, "COMMIT", strlen("COMMIT"));
	if (b->sql.failed || b->entries.failed || b->savepoints.failed) {
		statements_abort(s);
		status = session_report(s, SHELL_FAILED, "out of memory");
	} else if (is_last && !b->failed) {
		status = send_batch(s, 0, true);
	} else if (b->sql.len > BATCH_BYTES_MAX ||
		   b->entries.len >= BATCH_STATEMENTS_MAX * sizeof(struct batch_entry)) {
		status = statements_flush(s);
	}
	b->open = !is_last;
	return status;
}

/* ---- single statements */

static enum shell_status route(struct session *s, const struct statement_facts *facts, const char *sql, size_t len)
{
	const bool is_open = shell_stream_has_transaction(&s->stream);
	struct submission what = {.sql = sql, .len = len};

	if (s->batch.open || (begins_transaction(facts) && !s->at_prompt && !is_open))
		return collect(s, facts, sql, len);
	what.may_commit =
	    is_open ? facts->kind == SQL_COMMIT || facts->kind == SQL_RELEASE : sql_may_write(facts->kind);
	return session_explain(s, &what, session_submit(s, &what));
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
	status = route(s, &facts, sql, len);
	if (status == SHELL_OK && s->at_prompt)
		tell_rows(&s->display.output, facts.kind);
	return status;
}

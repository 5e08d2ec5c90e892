/*
 * import_script.c - imports an SQL file; see job.h.
 *
 * A small file is one request, and so one transaction. A larger one goes in batches without its BEGIN and COMMIT, which
 * cannot be undone, so SQLite parses all of it here first. A dump's virtual tables are then registered after the tables
 * with their data are full: once registered, those tables cannot be written.
 */
#include "common/query/sql_text.h"
#include "shell/import/job.h"
#include "shell/import/read/statements.h"

#define ONE_REQUEST_STATEMENTS_MAX 5000
#define ONE_REQUEST_BYTES_MAX      ((size_t)4 << 20)
#define PARSED_BYTES_MAX           ((size_t)128 << 10) /* the parse tree of a longer statement would need too much memory */

struct script {
	struct job *job;
	sqlite3 *parser;
	uint64_t count, bytes, transaction_marks;
	uint64_t open_begin_line;
	bool creates_tables, inserts_rows, has_removals, removes_own_rows;
	struct errmsg against_batches; /* the first reason why the file cannot go in batches */
	struct tally vacuums, unended;
	struct batch virtual_tables; /* not yet registered */
	char last_table[STATEMENT_TABLE_SIZE];
};

static bool is_left_out(const struct file_statement *st)
{
	return st->kind == STATEMENT_VACUUM || st->kind == STATEMENT_BOOKKEEPING;
}

/* The parser's database is empty, so only errors of syntax count. */
static void check_syntax(sqlite3 *parser, const struct file_statement *st, struct errmsg *em)
{
	sqlite3_stmt *stmt = NULL;
	const char *message;

	if (st->kind == STATEMENT_PRAGMA || st->len > PARSED_BYTES_MAX) /* preparing a PRAGMA executes it */
		return;
	sqlite3_prepare_v2(parser, st->sql, (int)st->len, &stmt, NULL);
	message = sqlite3_errmsg(parser);
	if (strstr(message, "incomplete input") != NULL || strstr(message, "unrecognized token") != NULL)
		stop_at_line(em, st->line, "%.80s; is the file cut off, or a quote left open?", message);
	else if (strstr(message, "syntax error") != NULL)
		stop_at_line(em, st->line, "%s", message);
	sqlite3_finalize(stmt);
}

static void check_for_batches(struct script *s, const struct file_statement *st)
{
	struct errmsg *em = &s->against_batches;

	if (st->kind == STATEMENT_STATEFUL || st->kind == STATEMENT_ROLLBACK)
		stop_at_line(em, st->line,
			     "a file of this size goes in several requests, which cannot share ROLLBACK, savepoints, "
			     "temporary tables or last_insert_rowid(); split it, or run it with grizzly -f");
	else if (st->kind == STATEMENT_CREATE_TABLE && !s->has_removals && !loader_is_replaying(&s->job->loader) &&
		 remote_exists(s->job->client, st->table, em))
		job_fail_exists(s->job, st->table, em);
	else
		check_syntax(s->parser, st, em);
}

static void check_statement(struct script *s, const struct file_statement *st, struct errmsg *em)
{
	if (s->count++ < DRY_RUN_ROWS || st->kind == STATEMENT_CREATE_TABLE)
		job_preview(s->job, "", st->sql, st->len, "");
	s->bytes += st->len;
	s->creates_tables |= st->kind == STATEMENT_CREATE_TABLE;
	s->inserts_rows |= st->kind == STATEMENT_INSERT;
	s->has_removals |= st->kind == STATEMENT_REMOVAL;
	s->removes_own_rows |= s->inserts_rows && (st->kind == STATEMENT_REMOVAL || st->kind == STATEMENT_ROLLBACK);
	if (st->kind == STATEMENT_BEGIN || st->kind == STATEMENT_COMMIT || st->kind == STATEMENT_ROLLBACK) {
		s->open_begin_line = st->kind == STATEMENT_BEGIN ? st->line : 0;
		s->transaction_marks++;
	}
	if (!st->has_semicolon) {
		tally_add(&s->unended, st->line, st->sql, st->len);
		check_syntax(s->parser, st, em);
	}
	if (s->against_batches.err == DB_OK)
		check_for_batches(s, st);
}

static enum db_err check_script(struct script *s, struct errmsg *em)
{
	struct job *job = s->job;
	struct file_statement st = {0};

	text_stream_rewind(&job->input.text, em);
	while (statements_next(&job->input.text, &st, em) && job_checked(job, s->count, em) == DB_OK) {
		if (st.kind == STATEMENT_VACUUM)
			tally_add(&s->vacuums, st.line, "", 0);
		if (!is_left_out(&st))
			check_statement(s, &st, em);
	}
	progress_clear(&job->checking);
	if (em->err != DB_OK)
		return em->err;
	if (s->count == 0)
		return errmsg_set(em, DB_INVALID, "the file is empty: it has no statements");
	if (s->open_begin_line != 0)
		return stop_at_line(em, s->open_begin_line, "this BEGIN has no COMMIT; is the file cut off?");
	if (st.kind == STATEMENT_ROLLBACK)
		return stop_at_line(em, st.line,
				    "the file ends with ROLLBACK, as a dump that failed does; make it again");
	notes_add(&job->notes, NULL, &s->vacuums, "VACUUM is left out; run it by itself");
	notes_add(&job->notes, NULL, &s->unended, "the last statement has no semicolon");
	job->loader.is_one_request = s->count <= ONE_REQUEST_STATEMENTS_MAX && s->bytes <= ONE_REQUEST_BYTES_MAX;
	job->loader.total = s->count - (job->loader.is_one_request ? 0 : s->transaction_marks);
	if (!job->loader.is_one_request)
		*em = s->against_batches;
	return em->err;
}

static void register_virtual_tables(struct script *s, struct errmsg *em)
{
	struct batch *held = &s->virtual_tables;

	if (held->text.failed || held->items.failed)
		errmsg_set(em, DB_NOMEM, "out of memory");
	for (size_t i = 0; i < held->count && em->err == DB_OK; i++) {
		const struct batch_item *item = batch_item(held, i);

		loader_statement(&s->job->loader, (const char *)held->text.data + item->from, item->len, item->line,
				 em);
	}
	batch_clear(held);
}

static void load_statement(struct script *s, const struct file_statement *st, struct errmsg *em)
{
	struct loader *loader = &s->job->loader;

	if (is_left_out(st) ||
	    (!loader->is_one_request && (st->kind == STATEMENT_BEGIN || st->kind == STATEMENT_COMMIT)))
		return;
	if (!loader->is_one_request && st->kind == STATEMENT_VIRTUAL_TABLE) {
		batch_add_statement(&s->virtual_tables, st->sql, st->len, st->line);
		return;
	}
	if (st->kind == STATEMENT_PRAGMA && sql_has_word(st->sql, st->sql + st->len, "writable_schema"))
		register_virtual_tables(s, em);
	if (st->kind == STATEMENT_CREATE_TABLE && !s->has_removals && st->table[0] != '\0')
		loader_expect(loader, st->table, false, em);
	if (st->kind == STATEMENT_INSERT && !s->removes_own_rows && st->table[0] != '\0' &&
	    strcmp(st->table, s->last_table) != 0)
		loader_expect(loader, strcpy(s->last_table, st->table), true, em);
	loader_statement(loader, st->sql, st->len, st->line, em);
}

static void load_script(struct script *s, struct errmsg *em)
{
	struct job *job = s->job;
	struct file_statement st;

	text_stream_rewind(&job->input.text, em);
	/* Python's dumps count on SQLite's default, and may fill a table many batches before its parent. */
	if (!job->loader.is_one_request && s->creates_tables && !s->removes_own_rows)
		loader_ignore_foreign_keys(&job->loader, em);
	while (statements_next(&job->input.text, &st, em))
		load_statement(s, &st, em);
	register_virtual_tables(s, em);
}

enum db_err import_script(struct job *job, struct errmsg *em)
{
	struct script s = {.job = job};

	job->loader.counts_statements = true;
	if (sqlite3_open(":memory:", &s.parser) != SQLITE_OK)
		errmsg_set(em, DB_NOMEM, "out of memory");
	else if (check_script(&s, em) == DB_OK && job_may_write(job, em))
		load_script(&s, em);
	sqlite3_close(s.parser);
	batch_fini(&s.virtual_tables);
	return em->err;
}

/*
 * import_script.c - imports an SQL file; see job.h.
 *
 * A small file is one request, and so one transaction. A larger one goes in batches without its BEGIN and COMMIT, which
 * cannot be undone, so SQLite parses all of it here first. A dump's virtual tables are then registered after the tables
 * with their data are full: once registered, those tables cannot be written.
 */
#include "common/sql/lexer.h"
#include "shell/import/job.h"
#include "shell/import/read/foreign.h"
#include "shell/import/read/script_tables.h"

#define ONE_REQUEST_STATEMENTS_MAX 5000
#define ONE_REQUEST_BYTES_MAX      ((size_t)4 << 20)

struct script {
	struct job *job;
	sqlite3 *parser;
	uint64_t count, bytes, request_bytes, transaction_marks;
	uint64_t open_begin_line;
	bool creates_tables, inserts_rows, has_removals, removes_own_rows;
	bool is_no_dump;                    /* it may count on foreign key actions, or on existing tables */
	bool has_new_write, has_new_insert; /* behind the statements of an earlier run */
	bool is_for_sqlite;                 /* beyond doubt */
	struct errmsg against_batches;      /* the first reason why the file cannot go in batches */
	struct errmsg fault;                /* the first one; in a single request the server reports it */
	struct tally vacuums, unended, mysql_values, auto_increments;
	struct batch virtual_tables; /* not yet registered */
	struct script_tables tables;
	bool has_listed_tables; /* before the check, which otherwise lists them */
	char last_table[STATEMENT_TABLE_SIZE];
};

static bool is_left_out(const struct file_statement *st)
{
	return st->kind == SQL_VACUUM || st->effect == EFFECT_BOOKKEEPING;
}

static void check_syntax(sqlite3 *parser, const struct file_statement *st, struct errmsg *em)
{
	const char *message = statements_syntax_error(parser, st->sql, st->len);

	if (message != NULL && strstr(message, "syntax error") != NULL)
		stop_at_line(em, st->line, "%s", message);
	else if (message != NULL)
		stop_at_line(em, st->line, "%.80s; is the file cut off, or a quote left open?", message);
}

/* Counts what SQLite accepts from MySQL and PostgreSQL, but with another meaning. */
static void check_dialect(struct script *s, const struct file_statement *st)
{
	s->is_for_sqlite = s->is_for_sqlite || !statements_count_mysql_values(st, &s->mysql_values);
	if (st->effect == EFFECT_CREATE_TABLE && !s->is_for_sqlite &&
	    foreign_matches("\\bAUTO_INCREMENT\\b|[a-z\"] +(big|small)?serial +(PRIMARY|NOT)", st->sql,
			    st->sql + st->len))
		tally_add(&s->auto_increments, st->line, "", 0);
}

static void check_for_batches(struct script *s, const struct file_statement *st)
{
	struct errmsg *em = &s->fault;

	if ((st->effect == EFFECT_STATEFUL || st->kind == SQL_ROLLBACK) && s->against_batches.err == DB_OK)
		stop_at_line(&s->against_batches, st->line,
			     "a file of this size goes in several requests, which cannot share ROLLBACK, savepoints, "
			     "temporary tables or last_insert_rowid(); split it, or run it with grizzly -f");
	else if (st->effect == EFFECT_CREATE_TABLE && !s->has_removals && !loader_is_replaying(&s->job->loader) &&
		 remote_exists(s->job->client, st->table, em))
		job_fail_exists(s->job, st->table, em);
	else
		check_syntax(s->parser, st, em);
}

/* The counters begin anew with each request, so they know nothing of the statements that an earlier run has sent. */
static void check_counters(struct script *s, const struct file_statement *st, struct errmsg *em)
{
	const struct sql_lexer l = {st->sql, st->sql + st->len};
	const uint64_t earlier = s->job->loader.start.count;

	if (earlier == 0 || s->count < earlier || (st->kind != SQL_DML && st->kind != SQL_WITH))
		return;
	if (st->effect == EFFECT_STATEFUL &&
	    !(sql_has_token(l.p, l.end, "last_insert_rowid") ? s->has_new_insert : s->has_new_write))
		stop_at_line(em, st->line,
			     "last_insert_rowid() and changes() cannot refer to a statement that was imported before; "
			     "write the value instead");
	s->has_new_write = true;
	s->has_new_insert |= !sql_comes_next(l, "UPDATE") && !sql_comes_next(l, "DELETE");
}

static void check_statement(struct script *s, const struct file_statement *st, struct errmsg *em)
{
	/* The sum matters only while the file may still be one request. */
	size_t request_bytes = s->count < ONE_REQUEST_STATEMENTS_MAX || st->len > PLAIN_ROW_BYTES_MAX
				   ? batch_statement_bytes(st->sql, st->len)
				   : 0;

	if (request_bytes > BATCH_ITEM_BYTES_MAX)
		stop_at_line(em, st->line, "the statement is too long for a request; import the SQLite file instead");
	check_dialect(s, st);
	check_counters(s, st, em);
	if (!s->has_listed_tables)
		script_tables_add(&s->tables, st, false);
	if (s->count++ < DRY_RUN_ROWS || st->effect == EFFECT_CREATE_TABLE)
		job_preview(s->job, "", st->sql, st->len, "");
	s->bytes += st->len;
	s->request_bytes += request_bytes;
	s->is_no_dump |= st->effect == EFFECT_CHANGE || st->effect == EFFECT_STATEFUL ||
			 (st->effect == EFFECT_REMOVAL && st->kind == SQL_DML) ||
			 (st->effect == EFFECT_CREATE_TABLE && st->table[0] == '\0');
	s->creates_tables |= st->effect == EFFECT_CREATE_TABLE;
	s->inserts_rows |= st->effect == EFFECT_INSERT;
	s->has_removals |= st->effect == EFFECT_REMOVAL;
	s->removes_own_rows |= s->inserts_rows && (st->effect == EFFECT_REMOVAL || st->kind == SQL_ROLLBACK);
	if (st->kind == SQL_BEGIN || st->kind == SQL_COMMIT || st->kind == SQL_ROLLBACK) {
		s->open_begin_line = st->kind == SQL_BEGIN ? st->line : 0;
		s->transaction_marks++;
	}
	if (!st->has_semicolon) {
		tally_add(&s->unended, st->line, st->sql, st->len);
		check_syntax(s->parser, st, em);
	}
	if (s->fault.err == DB_OK)
		check_for_batches(s, st);
}

/* Lists the tables for a file that was imported before. False: it also changes what has no known name. */
static bool list_tables(struct script *s, struct errmsg *em)
{
	struct job *job = s->job;
	struct file_statement st = {0};
	bool knows_all = true;
	uint64_t count = 0;

	text_stream_rewind(&job->input.text, em);
	while (statements_next(&job->input.text, &st, em)) {
		if (st.table[0] == '\0')
			knows_all &= st.effect != EFFECT_INSERT && st.effect != EFFECT_CHANGE &&
				     st.effect != EFFECT_REMOVAL && st.effect != EFFECT_STATEFUL;
		if (!is_left_out(&st))
			script_tables_add(&s->tables, &st, count++ < job->loader.start.count);
	}
	s->has_listed_tables = true;
	return knows_all && !s->tables.list.failed;
}

/* Whether nothing is left of what the file has done to the table. */
static bool is_undone(struct loader *loader, const struct script_table *t, struct errmsg *em)
{
	if (loader_finds_no_table(loader, t->name, em))
		return true;
	/* Tombstones say that inserted rows have gone, but not that an UPDATE should be repeated on the new ones. */
	if (t->is_created ||
	    (t->is_filled ? !t->begins_with_rows && t->gets_other_rows
			  : !t->begins_with_rows || !remote_is_empty(loader->sender.client, t->name, em)))
		return false;
	return loader_may_refill(loader, t->name, loader_find_fate(loader, t->name, em), em);
}

/* Begins anew if all that an earlier import of the file created has been dropped, and all that it changed was emptied. */
static enum db_err restart_if_dropped(struct script *s, struct errmsg *em)
{
	struct loader *loader = &s->job->loader;
	bool is_dropped = loader_is_replaying(loader) && list_tables(s, em) && s->tables.count > 0;

	for (size_t i = 0; is_dropped && i < s->tables.count; i++)
		is_dropped = is_undone(loader, script_tables_get(&s->tables, i), em);
	if (is_dropped)
		loader->start = (struct place){0};
	return em->err;
}

static enum db_err note_missing_rows(struct script *s, struct errmsg *em)
{
	struct job *job = s->job;
	const bool has_no_more =
	    job->loader.bookmark.state != IMPORT_UNFINISHED && job->loader.start.count >= job->loader.total;

	for (size_t i = 0; loader_is_replaying(&job->loader) && i < s->tables.count; i++) {
		const struct script_table *t = script_tables_get(&s->tables, i);

		if (!t->is_filled || t->gets_other_rows || loader_finds_no_table(&job->loader, t->name, em))
			continue;
		if (has_no_more && bookmark_read_fate(&job->loader.bookmark, job->client, t->name, em) != TABLE_KEPT &&
		    (s->removes_own_rows || t->rows == 0)) /* else the load fails */
			notes_add(&job->notes, NULL, NULL,
				  "\"%.100s\" was found empty after this file was imported; --restart imports it again",
				  t->name);
		else if (t->rows > 0 && !s->removes_own_rows)
			job_note_missing_rows(job, t->name, t->rows, em);
	}
	return em->err;
}

/* A table that gets the rows of another one may get back those of other files. */
static enum db_err claim_tables(struct script *s, struct errmsg *em)
{
	if (s->tables.list.failed)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	for (size_t i = 0; i < s->tables.count && em->err == DB_OK; i++) {
		const struct script_table *t = script_tables_get(&s->tables, i);

		if ((t->is_created || t->is_filled) && !t->gets_other_rows)
			loader_claim_table(&s->job->loader, t->name, em);
	}
	return em->err;
}

static enum db_err check_script(struct script *s, struct errmsg *em)
{
	struct job *job = s->job;
	struct file_statement st = {0};

	text_stream_rewind(&job->input.text, em);
	while (statements_next(&job->input.text, &st, em) && job_checked(job, s->count, em) == DB_OK) {
		if (st.kind == SQL_VACUUM)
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
	if (st.kind == SQL_ROLLBACK)
		return stop_at_line(em, st.line,
				    "the file ends with ROLLBACK, as a dump that failed does; make it again");
	notes_add(&job->notes, NULL, &st.comments_with_cr, "a -- comment continues after CR, up to the next LF");
	notes_add(&job->notes, NULL, &s->vacuums, "VACUUM is left out; run it by itself");
	notes_add(&job->notes, NULL, &s->unended, "the last statement has no semicolon");
	if (!s->is_for_sqlite)
		notes_add(&job->notes, NULL, &s->mysql_values,
			  "backslashes stay as they are, and 0x is an integer; if the file is for MySQL, "
			  "see " FOREIGN_SQL_PAGE);
	notes_add(&job->notes, NULL, &s->auto_increments,
		  "MySQL's AUTO_INCREMENT and PostgreSQL's serial number no rows here; write INTEGER PRIMARY KEY");
	job->loader.is_one_request = s->count <= ONE_REQUEST_STATEMENTS_MAX && s->bytes <= ONE_REQUEST_BYTES_MAX &&
				     s->request_bytes <= BATCH_ITEM_BYTES_MAX;
	job->loader.total = s->count - (job->loader.is_one_request ? 0 : s->transaction_marks);
	if (!job->loader.is_one_request)
		*em = s->against_batches;
	if (em->err == DB_OK && (!job->loader.is_one_request || job->options.dry_run))
		*em = s->fault;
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

	if (is_left_out(st) || (!loader->is_one_request && (st->kind == SQL_BEGIN || st->kind == SQL_COMMIT)))
		return;
	if (!loader->is_one_request && st->effect == EFFECT_VIRTUAL_TABLE) {
		batch_add_statement(&s->virtual_tables, st->sql, st->len, st->line);
		return;
	}
	if (st->kind == SQL_PRAGMA && sql_has_word(st->sql, st->sql + st->len, "writable_schema"))
		register_virtual_tables(s, em);
	if (st->effect == EFFECT_CREATE_TABLE && !s->has_removals && st->table[0] != '\0')
		loader_expect(loader, st->table, false, em);
	if (st->effect == EFFECT_INSERT && !s->removes_own_rows && st->table[0] != '\0' &&
	    strcmp(st->table, s->last_table) != 0)
		loader_expect(loader, strcpy(s->last_table, st->table), true, em);
	loader_statement(loader, st->sql, st->len, st->line, em);
}

static void load_script(struct script *s, struct errmsg *em)
{
	struct job *job = s->job;
	struct file_statement st = {0};
	const bool is_small = job->loader.is_one_request;

	text_stream_rewind(&job->input.text, em);
	/* Python's dumps count on SQLite's default, and may fill a table before its parent. */
	if (job->options.no_foreign_keys || (!is_small && s->creates_tables && !s->removes_own_rows))
		loader_ignore_foreign_keys(&job->loader, em);
	else if (is_small && s->creates_tables && s->inserts_rows && !s->is_no_dump)
		loader_allow_late_parents(&job->loader);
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
	else if (restart_if_dropped(&s, em) == DB_OK && check_script(&s, em) == DB_OK &&
		 note_missing_rows(&s, em) == DB_OK && job_may_write(job, em) && claim_tables(&s, em) == DB_OK)
		load_script(&s, em);
	sqlite3_close(s.parser);
	batch_fini(&s.virtual_tables);
	buf_fini(&s.tables.list);
	return em->err;
}

/*
 * import_script.c - imports an SQL file; see job.h.
 *
 * A small file is one request, and so one transaction. A larger one goes in batches without its BEGIN and COMMIT, which
 * cannot be undone, so SQLite parses all of it here first. A transaction that changes stored tables stays in one batch.
 * A dump's virtual tables are registered after the tables with their data are full: once registered, those tables
 * cannot be written.
 */
#include "common/sql/lexer.h"
#include "common/sql/literal.h"
#include "shell/import/job.h"
#include "shell/import/read/foreign.h"
#include "shell/import/read/script_tables.h"

#define ONE_REQUEST_BYTES_MAX ((size_t)4 << 20)
#define TRANSACTION_MIB_MAX   8 /* as JSON, it still fits into a request */

/* From a BEGIN of the file to its COMMIT. */
struct transaction {
	uint64_t line, bytes; /* line 0: none is open */
	bool changes_stored_tables;
	bool is_resumed; /* an earlier run has committed a part of it */
};

struct script {
	struct job *job;
	sqlite3 *parser;
	uint64_t count, bytes, request_bytes, transaction_marks;
	struct transaction open;
	struct buf kept_whole; /* a bool for each transaction */
	size_t loaded_transactions;
	bool is_one_batch; /* although it is not small, so that it can be undone if it leaves orphans */
	bool creates_tables, inserts_rows, has_removals, removes_own_rows, has_references, turns_foreign_keys_off;
	bool is_no_dump;                    /* it may count on foreign key actions, or on existing tables */
	bool has_new_write, has_new_insert; /* behind the statements of an earlier run */
	bool is_for_sqlite;                 /* beyond doubt */
	bool begins_as_dump;                /* of SQLite, which must come back as it was */
	bool is_sqlite_dump;                /* it has both first lines of such a dump */
	struct errmsg against_batches;      /* the first reason why the file cannot go in batches */
	struct errmsg fault;                /* the first one; in a single request the server reports it */
	struct tally vacuums, unended, cut_off, mysql_values, serials;
	struct batch virtual_tables; /* not yet registered */
	struct script_tables tables;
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

static bool is_spelled(const struct file_statement *st, const char *sql)
{
	return st->len == strlen(sql) && memcmp(st->sql, sql, st->len) == 0;
}

/* Counts what SQLite accepts from other systems, but with another meaning. */
static void check_dialect(struct script *s, const struct file_statement *st)
{
	struct sql_token column;

	if (s->count == 0)
		s->begins_as_dump = is_spelled(st, "PRAGMA foreign_keys=OFF;") || is_spelled(st, "BEGIN TRANSACTION;");
	if (s->count == 1)
		s->is_sqlite_dump = s->begins_as_dump && is_spelled(st, "BEGIN TRANSACTION;");
	s->is_for_sqlite = s->is_for_sqlite || !statements_count_mysql_values(st, &s->mysql_values);
	if (!s->is_sqlite_dump && statements_find_serial(st, &column))
		tally_add(&s->serials, st->line, column.start, column.end - column.start);
}

/* In a file that goes in batches: whether an earlier run has sent the current statement. */
static bool was_sent(const struct script *s)
{
	return s->count - s->transaction_marks < s->job->loader.start.count;
}

/* Lists the statement's table, too. */
static bool is_new_table(struct script *s, const struct file_statement *st, struct errmsg *em)
{
	struct script_table *t = script_tables_add(&s->tables, st);

	if (t == NULL)
		return false;
	if (st->effect == EFFECT_CREATE_TABLE && (!st->may_exist || was_sent(s)))
		t->is_new = true;
	else if (!t->is_looked_up)
		t->is_new = loader_finds_no_table(&s->job->loader, t->name, em);
	t->is_looked_up = true;
	return t->is_new;
}

static void check_transaction(struct script *s, const struct file_statement *st, bool is_new)
{
	struct transaction *open = &s->open;

	if (st->kind != SQL_BEGIN && st->kind != SQL_COMMIT && st->kind != SQL_ROLLBACK) {
		open->bytes += st->len;
		open->is_resumed |= was_sent(s);
		open->changes_stored_tables |= !is_new && st->effect != EFFECT_NONE &&
					       st->effect != EFFECT_VIRTUAL_TABLE && st->effect != EFFECT_CREATE_TABLE;
		return;
	}
	if (open->line != 0) {
		const bool is_kept_whole = open->changes_stored_tables && !open->is_resumed;

		buf_put_u8(&s->kept_whole, is_kept_whole);
		if (s->against_batches.err == DB_OK && st->kind == SQL_BEGIN)
			stop_at_line(&s->against_batches, open->line, "this BEGIN has no COMMIT before the next one");
		if (s->against_batches.err == DB_OK && is_kept_whole && open->bytes > (size_t)TRANSACTION_MIB_MAX << 20)
			stop_at_line(
			    &s->against_batches, open->line,
			    "this transaction changes existing tables, and is larger than %d MiB; run the file "
			    "with grizzly -f, or remove BEGIN and COMMIT to import it in batches",
			    TRANSACTION_MIB_MAX);
	}
	*open = (struct transaction){.line = st->kind == SQL_BEGIN ? st->line : 0};
	s->transaction_marks++;
}

static void check_for_batches(struct script *s, const struct file_statement *st)
{
	struct errmsg *em = &s->fault;

	if ((st->effect == EFFECT_STATEFUL || st->kind == SQL_ROLLBACK) && s->against_batches.err == DB_OK)
		stop_at_line(&s->against_batches, st->line,
			     "a file of this size goes in several requests, which cannot share ROLLBACK, savepoints, "
			     "temporary tables or last_insert_rowid(); split it, or run it with grizzly -f");
	else if (st->effect == EFFECT_CREATE_TABLE && !st->may_exist && !s->has_removals &&
		 !loader_is_replaying(&s->job->loader) && remote_exists(s->job->client, st->table, em))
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
	size_t request_bytes = s->count < BATCH_STATEMENTS_MAX || st->len > PLAIN_ROW_BYTES_MAX
				   ? batch_statement_bytes(st->sql, st->len)
				   : 0;
	const bool is_new = is_new_table(s, st, em);

	if (request_bytes > BATCH_ITEM_BYTES_MAX)
		stop_at_line(em, st->line, "the statement is too long for a request; import the SQLite file instead");
	check_dialect(s, st);
	check_counters(s, st, em);
	check_transaction(s, st, is_new);
	if (s->count++ < DRY_RUN_ROWS || st->effect == EFFECT_CREATE_TABLE)
		job_preview(s->job, "", st->sql, st->len, "");
	s->bytes += st->len;
	s->request_bytes += request_bytes;
	s->is_no_dump |= st->effect == EFFECT_CHANGE || st->effect == EFFECT_STATEFUL ||
			 (st->effect == EFFECT_REMOVAL && st->kind == SQL_DML) ||
			 (st->effect == EFFECT_CREATE_TABLE && !is_new);
	s->creates_tables |= st->effect == EFFECT_CREATE_TABLE;
	s->inserts_rows |= st->effect == EFFECT_INSERT;
	s->has_removals |= st->effect == EFFECT_REMOVAL;
	s->removes_own_rows |= s->inserts_rows && (st->effect == EFFECT_REMOVAL || st->kind == SQL_ROLLBACK);
	s->has_references |=
	    st->effect == EFFECT_CREATE_TABLE && sql_has_token(st->sql, st->sql + st->len, "REFERENCES");
	s->turns_foreign_keys_off |= st->kind == SQL_PRAGMA && statements_turns_foreign_keys_off(st);
	if (!st->has_semicolon) {
		tally_add(statements_seems_cut_off(st) ? &s->cut_off : &s->unended, st->line, st->sql, st->len);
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

	text_stream_rewind(&job->input.text, em);
	while (statements_next(&job->input.text, &st, em)) {
		if (st.table[0] == '\0')
			knows_all &= st.effect != EFFECT_INSERT && st.effect != EFFECT_CHANGE &&
				     st.effect != EFFECT_REMOVAL && st.effect != EFFECT_STATEFUL;
		if (!is_left_out(&st) && !st.may_exist)
			script_tables_add(&s->tables, &st);
	}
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

/* A table that gets the rows of another one may get back those of other files. */
static enum db_err claim_tables(struct script *s, struct errmsg *em)
{
	if (s->tables.list.failed || s->kept_whole.failed)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	for (size_t i = 0; i < s->tables.count && em->err == DB_OK; i++) {
		const struct script_table *t = script_tables_get(&s->tables, i);

		if ((t->is_created || t->is_filled) && !t->gets_other_rows)
			loader_claim_table(&s->job->loader, t->name, em);
	}
	return em->err;
}

/* comments_with_cr: see struct file_statement. */
static void report_findings(struct script *s, const struct tally *comments_with_cr)
{
	struct notes *notes = &s->job->notes;

	notes_add(notes, NULL, &s->vacuums, "VACUUM is left out; run it by itself");
	notes_add(notes, NULL, &s->unended, "the last statement has no semicolon");
	notes_doubt(notes, NULL, &s->cut_off, NULL,
		    "the file seems cut off within its last statement; if it is whole, add a semicolon");
	if (!s->job->options.read.accepts[ACCEPT_SERIAL])
		notes_doubt(notes, NULL, &s->serials, NULL,
			    "serial, AUTO_INCREMENT and IDENTITY number no rows in SQLite; declare the column as "
			    "INTEGER PRIMARY KEY, or use --accept serial if each INSERT has its value");
	if (s->job->options.format == FILE_SQL)
		return;
	if (!s->begins_as_dump)
		notes_doubt(notes, NULL, comments_with_cr, "--format sql",
			    "a -- comment continues after CR, up to the next LF; use LF as line ends, or confirm that "
			    "with --format sql");
	if (!s->is_for_sqlite)
		notes_doubt(notes, NULL, &s->mysql_values, "--format sql",
			    "MySQL reads backslashes and 0x differently; if the file is for MySQL, "
			    "see " FOREIGN_SQL_PAGE ", else use --format sql");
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
	if (s->open.line != 0)
		return stop_at_line(em, s->open.line, "this BEGIN has no COMMIT; is the file cut off?");
	if (st.kind == SQL_ROLLBACK)
		return stop_at_line(em, st.line,
				    "the file ends with ROLLBACK, as a dump that failed does; make it again");
	report_findings(s, &st.comments_with_cr);
	job->loader.is_one_request = s->count <= BATCH_STATEMENTS_MAX && s->bytes <= ONE_REQUEST_BYTES_MAX &&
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

	if (is_left_out(st))
		return;
	if (!loader->is_one_request && (st->kind == SQL_BEGIN || st->kind == SQL_COMMIT)) {
		if (s->is_one_batch)
			return;
		if (st->kind == SQL_COMMIT)
			loader_end_transaction(loader);
		else if (s->loaded_transactions < s->kept_whole.len && s->kept_whole.data[s->loaded_transactions++])
			loader_begin_transaction(loader, em);
		return;
	}
	if (!loader->is_one_request && st->effect == EFFECT_VIRTUAL_TABLE) {
		batch_add_statement(&s->virtual_tables, st->sql, st->len, st->line);
		return;
	}
	if (st->kind == SQL_PRAGMA && sql_has_word(st->sql, st->sql + st->len, "writable_schema"))
		register_virtual_tables(s, em);
	if (st->effect == EFFECT_CREATE_TABLE && !st->may_exist && !s->has_removals && st->table[0] != '\0')
		loader_expect(loader, st->table, false, em);
	if (st->effect == EFFECT_INSERT && !s->removes_own_rows && st->table[0] != '\0' &&
	    strcmp(st->table, s->last_table) != 0)
		loader_expect(loader, strcpy(s->last_table, st->table), true, em);
	loader_statement(loader, st->sql, st->len, st->line, em);
}

/* Selects the orphans that these tables have or cause. */
static void put_orphan_filter(struct buf *out, const struct script_tables *tables)
{
	buf_puts(out, " WHERE EXISTS (SELECT 1 FROM (VALUES (NULL");
	for (size_t i = 0; i < tables->count; i++) {
		const char *name = script_tables_get(tables, i)->name;

		buf_puts(out, "),(");
		sql_put_quoted(out, name, strlen(name), '\'');
	}
	buf_printf(out, ")) WHERE column1 COLLATE NOCASE IN (\"table\", parent))%c", '\0');
}

/* Python's dumps count on SQLite's default, and may fill a table before its parent. */
static void choose_foreign_keys(struct script *s, struct errmsg *em)
{
	struct loader *loader = &s->job->loader;
	const bool is_dump =
	    s->creates_tables && (loader->is_one_request ? s->inserts_rows && !s->is_no_dump : !s->removes_own_rows);

	if (s->job->options.no_foreign_keys || (is_dump && !loader->is_one_request && s->turns_foreign_keys_off)) {
		loader_ignore_foreign_keys(loader, em);
	} else if (is_dump && loader->is_one_request) {
		loader_allow_late_parents(loader);
	} else if (is_dump && s->has_references && s->bytes <= (size_t)TRANSACTION_MIB_MAX << 20 &&
		   loader->start.count == 0) {
		s->is_one_batch = true;
		loader_allow_late_parents(loader);
		loader_begin_transaction(loader, em);
	} else if (is_dump && s->has_references) {
		loader_ignore_foreign_keys(loader, em);
		put_orphan_filter(&loader->orphan_filter, &s->tables);
		if (loader->orphan_filter.failed)
			errmsg_set(em, DB_NOMEM, "out of memory");
	}
}

static void load_script(struct script *s, struct errmsg *em)
{
	struct job *job = s->job;
	struct file_statement st = {0};

	text_stream_rewind(&job->input.text, em);
	choose_foreign_keys(s, em);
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
	else if (restart_if_dropped(&s, em) == DB_OK && check_script(&s, em) == DB_OK && job_may_write(job, em) &&
		 claim_tables(&s, em) == DB_OK)
		load_script(&s, em);
	sqlite3_close(s.parser);
	batch_fini(&s.virtual_tables);
	buf_fini(&s.tables.list);
	buf_fini(&s.kept_whole);
	return em->err;
}

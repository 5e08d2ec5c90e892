/* loader.c - see loader.h. */
#include "shell/import/load/loader.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/sql/partition_alter.h"
#include "common/sql/statement_kind.h"
#include "common/sql/trigger.h"

/* A batch should take the writer less than its first turn (master/writer/time_slice.h). A row without indexes costs 1. */
#define BATCH_COST_MAX  4000
#define BATCH_BYTES_MAX ((size_t)640 << 10)
#define INDEX_COST      3
#define STATEMENT_COST  10

#define FOREIGN_KEYS_OFF "PRAGMA foreign_keys=OFF"
#define COUNT_ORPHANS    "SELECT count(*) FROM pragma_foreign_key_check"
#define FAIL_IF_MORE     "SELECT abs(-9223372036854775807 - ((" COUNT_ORPHANS "%s) > %lld))" /* by an overflow */

/* ---- the batch that is under way */

static bool add_rows_affected(void *arg, int64_t rows_affected)
{
	struct sender *s = arg;

	if (s->uncounted > 0)
		s->uncounted--;
	else
		s->rows_affected += rows_affected;
	return true;
}

static void put_script(struct sender *s)
{
	struct buf script = {0};

	batch_put_script(&s->opening, &script);
	batch_put_script(&s->batch, &script);
	batch_put_script(&s->closing, &script);
	buf_puts(&s->request, "\"sql\":");
	json_put_string(&s->request, (const char *)script.data, script.len);
	s->request.failed |= script.failed;
	buf_fini(&script);
}

static void put_statements(struct sender *s, bool one_by_one)
{
	buf_puts(&s->request, "\"statements\":[");
	batch_put_statements(&s->opening, &s->request, true);
	batch_put_statements(&s->batch, &s->request, one_by_one);
	batch_put_statements(&s->closing, &s->request, true);
	if (!s->request.failed)
		s->request.data[s->request.len - 1] = ']';
}

static void send_request(struct sender *s, bool one_by_one)
{
	buf_clear(&s->request);
	if (s->batch.row_count == 0 && s->batch.count > BATCH_STATEMENTS_MAX)
		put_script(s);
	else
		put_statements(s, one_by_one);
	if (one_by_one && !s->allows_late_parents)
		buf_fini(&s->batch.text); /* not needed again, and a huge row has enough copies */
	s->rows_affected = 0;
	s->uncounted = s->opening.count;
	s->status = client_query_large(s->client, &s->request, REPEAT_BY_ID,
				       &(struct result_sink){.end = add_rows_affected, .arg = s}, &s->error);
	if (s->closing.count > 0 && s->status == SHELL_FAILED &&
	    s->error.statement == (int)(s->opening.count + s->batch.count) &&
	    strstr(s->error.message, "integer overflow") != NULL)
		query_error_set(
		    &s->error, QUERY_CONSTRAINT,
		    "FOREIGN KEY constraint failed: the file would leave rows without their parents%s; add the "
		    "parents, or use --no-foreign-keys",
		    s->allows_late_parents
			? ""
			: "; the earlier batches stay, and PRAGMA foreign_key_check lists such rows in them");
}

static bool has_failed_in_batch(const struct sender *s)
{
	return s->status == SHELL_FAILED && s->error.statement >= (int)s->opening.count;
}

/* filter: a WHERE clause for the orphans that count, or "". */
static void close_with_orphan_check(struct sender *s, const char *filter, int64_t allowed)
{
	char *sql = sqlite3_mprintf(FAIL_IF_MORE, filter, (long long)allowed);

	if (sql != NULL)
		batch_add_statement(&s->closing, sql, strlen(sql), 0);
	s->closing.text.failed |= sql == NULL;
	sqlite3_free(sql);
}

/* Python's dumps count on SQLite's default, and may have a row before its parent. So one check at the end replaces
 * those of each statement. It reads the whole database, which may have had orphans before. */
static void send_with_late_check(struct sender *s)
{
	int64_t before = 0;

	if ((s->status = remote_read_integer(s->client, COUNT_ORPHANS, &before, &s->error)) != SHELL_OK) {
		s->error.statement = -1;
		return;
	}
	batch_add_statement(&s->opening, FOREIGN_KEYS_OFF, strlen(FOREIGN_KEYS_OFF), 0);
	close_with_orphan_check(s, "", before);
	send_request(s, true);
}

static void send_batch(void *arg)
{
	struct sender *s = arg;
	bool has_many_rows = s->batch.row_count > 1;

	send_request(s, !has_many_rows);
	/* The server names the statement that failed: with one for each row, it names the row. */
	if (has_failed_in_batch(s) && has_many_rows)
		send_request(s, true);
	if (s->allows_late_parents && s->status == SHELL_FAILED && strcasestr(s->error.message, "foreign") != NULL)
		send_with_late_check(s);
}

static const char *remedy_for_row(const struct sender *s)
{
	if (s->batch.update.len > 0 && s->error.reason != QUERY_REASON_ROLE)
		return "; mend the row, or first delete the old rows with its keys, which REPLACE would do without "
		       "regard for their child rows and DELETE triggers";
	return strstr(s->error.message, "UNIQUE") != NULL ? "; mend the row, or use --on-conflict skip or replace" : "";
}

static enum db_err explain_refusal(const struct sender *s, struct errmsg *em)
{
	const struct query_error *error = &s->error;
	size_t index = error->statement - s->opening.count;
	const struct batch_item *item;

	if (error->statement >= 0 && error->statement < (int)s->opening.count && error->code == QUERY_CONSTRAINT)
		return errmsg_set(em, DB_BUSY, "another import of this file is running");
	if (error->statement == 0 && s->opening.count > 1 && error->code == QUERY_FORBIDDEN)
		return errmsg_set(em, DB_INVALID, "%s. Import once as an admin, or let one run: " BOOKMARK_CREATE,
				  error->message);
	if (error->statement < 0 && error->code != QUERY_INTERNAL && s->batch.count > 0)
		return errmsg_set(em, DB_INVALID, "in the batch that ends with %s %" PRIu64 ": %s", s->line_word,
				  batch_item(&s->batch, s->batch.count - 1)->line, error->message);
	if (index >= s->batch.count || batch_item(&s->batch, index)->line == 0)
		return errmsg_set(em, DB_INVALID, "%s", error->message);
	item = batch_item(&s->batch, index);
	return errmsg_set(em, DB_INVALID, "%s %" PRIu64 ": %s%s", s->line_word, item->line, error->message,
			  item->is_row ? remedy_for_row(s) : "");
}

static void sender_fini(struct sender *s)
{
	batch_fini(&s->opening);
	batch_fini(&s->batch);
	batch_fini(&s->closing);
	buf_fini(&s->request);
}

/* ---- the loader */

static bool is_pipe(const struct loader *l)
{
	return l->bookmark.source[0] != '/';
}

enum db_err loader_open(struct loader *l, struct client *c, const char *source, const char *target, bool restart,
			struct errmsg *em)
{
	*l = (struct loader){.sender = {.client = c, .line_word = "line"}, .began_us = clock_mono_us()};
	if (bookmark_read(&l->bookmark, c, source, target, em) == DB_OK && !restart &&
	    !(l->bookmark.state == IMPORT_FINISHED && is_pipe(l)))
		l->start = l->bookmark.place;
	return em->err;
}

void loader_close(struct loader *l)
{
	batch_fini(&l->batch);
	sender_fini(&l->sender);
	buf_fini(&l->orphan_filter);
	for (size_t i = 0; i < LOADER_SWITCHES; i++)
		buf_fini(&l->switches[i]);
}

static const char *unit_of(const struct loader *l)
{
	return l->counts_statements ? "statement" : "row";
}

/* ---- what an earlier run has written */

bool loader_is_replaying(const struct loader *l)
{
	return l->place.count < l->start.count;
}

bool loader_finds_no_table(struct loader *l, const char *table, struct errmsg *em)
{
	return (strncasecmp(table, "sqlite_", strlen("sqlite_")) == 0 || !remote_exists(l->sender.client, table, em)) &&
	       em->err == DB_OK;
}

enum table_fate loader_find_fate(struct loader *l, const char *table, struct errmsg *em)
{
	struct client *c = l->sender.client;
	enum table_fate fate =
	    remote_exists(c, table, em) ? bookmark_read_fate(&l->bookmark, c, table, em) : TABLE_DROPPED;

	if (fate == TABLE_KEPT && remote_integer(c, em, "SELECT 1 FROM \"%w\" LIMIT 1", table) == 0)
		fate = TABLE_EMPTIED;
	return em->err == DB_OK ? fate : TABLE_KEPT;
}

/* Notes a trigger that fires at an INSERT or a DELETE. */
static bool note_trigger(void *has_trigger, const struct query_value *values, size_t count)
{
	char *sql =
	    count == 1 && values[0].type == QUERY_TEXT ? strndup(values[0].data.bytes, values[0].data.len) : NULL;

	if (sql == NULL)
		return false;
	*(bool *)has_trigger |= sql_trigger_read(sql).event != VERB_UPDATE;
	free(sql);
	return true;
}

bool loader_may_refill(struct loader *l, const char *table, enum table_fate fate, struct errmsg *em)
{
	bool has_trigger = false;

	if (fate != TABLE_EMPTIED)
		return fate == TABLE_DROPPED;
	remote_query(l->sender.client, &(struct result_sink){.row = note_trigger, .arg = &has_trigger}, em,
		     "SELECT sql FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = %Q COLLATE NOCASE", table);
	return em->err == DB_OK && !has_trigger;
}

enum db_err loader_expect(struct loader *l, const char *table, bool has_rows, struct errmsg *em)
{
	enum table_fate fate;

	if (!loader_is_replaying(l))
		return DB_OK;
	if (has_rows)
		fate = loader_find_fate(l, table, em);
	else
		fate = remote_exists(l->sender.client, table, em) ? TABLE_KEPT : TABLE_DROPPED;
	if (fate == TABLE_KEPT || em->err != DB_OK)
		return em->err;
	return errmsg_set(em, DB_INVALID, "\"%s\" was %s after this file was imported; " OFFER_RESTART, table,
			  fate == TABLE_EMPTIED ? "emptied" : "dropped");
}

enum db_err loader_claim_table(struct loader *l, const char *table, struct errmsg *em)
{
	assert(l->place.count == 0);
	return bookmark_bury_others(&l->bookmark, l->sender.client, table, em);
}

static enum db_err fail_changed(struct errmsg *em)
{
	return errmsg_set(
	    em, DB_INVALID,
	    "the part of the file that was imported before has changed, or is read differently now; " OFFER_RESTART);
}

/* ---- batches */

static enum db_err await_batch(struct loader *l, struct errmsg *em)
{
	struct sender *s = &l->sender;

	if (!s->thread.started)
		return em->err;
	thread_join(&s->thread);
	if ((s->status == SHELL_FAILED ? explain_refusal(s, em) : remote_error(s->status, &s->error, em)) != DB_OK)
		return em->err;
	if (l->counts_skipped)
		l->skipped += l->sent - l->committed - l->sender.rows_affected;
	l->committed = l->sent;
	if (l->total > 0)
		progress_show(&l->progress, l->committed, unit_of(l), "committed",
			      (double)l->committed / (double)l->total);
	return DB_OK;
}

static enum db_err flush(struct loader *l, enum import_state state, struct errmsg *em)
{
	bool is_large = l->batch.text.len > 2 * BATCH_BYTES_MAX;
	struct sender *s = &l->sender;
	struct batch full = l->batch;

	if (await_batch(l, em) != DB_OK)
		return em->err;
	l->batch = s->batch;
	s->batch = full;
	batch_clear(&l->batch);
	batch_clear(&s->opening);
	batch_clear(&s->closing);
	if (state != IMPORT_UNFINISHED && l->orphan_filter.len > 0) {
		close_with_orphan_check(s, (const char *)l->orphan_filter.data, 0);
		buf_clear(&l->orphan_filter);
	}
	if (!bookmark_move(&l->bookmark, l->place, state, &s->opening))
		return errmsg_set(em, DB_NOMEM, "out of memory");
	if (thread_start(&s->thread, "import-send", 0, send_batch, s, em) != DB_OK)
		return em->err;
	l->sent = l->taken;
	l->batch_cost = 0;
	if (is_large) { /* hold the copies of only one huge row at a time */
		await_batch(l, em);
		sender_fini(&l->sender);
	}
	return em->err;
}

/* Moves the place over an item. True: the item is new, and the batch has room for it. */
static bool admit(struct loader *l, const void *text, size_t len, bool is_row, struct errmsg *em)
{
	bool is_new = !loader_is_replaying(l);
	bool is_full =
	    l->batch_cost >= BATCH_COST_MAX || (l->batch_cost > 0 && l->batch.text.len + len > BATCH_BYTES_MAX);

	/* Without its ALTER, a new table may break the rules for foreign keys between partitions. */
	is_full = is_full && (is_row || partition_alter_parse(NULL, text, (const char *)text + len) == NULL);
	if (interrupt_pending())
		errmsg_set(em, DB_CLOSED, "interrupted");
	is_full = is_full && !l->is_one_request && !l->is_in_transaction;
	if (em->err != DB_OK || (is_full && flush(l, IMPORT_UNFINISHED, em) != DB_OK))
		return false;
	l->place = (struct place){l->place.count + 1, XXH3_64bits_withSeed(text, len, l->place.checksum)};
	l->taken += is_row ? strcmp(l->target.table, "sqlite_sequence") != 0 : l->counts_statements;
	if (!is_new) {
		l->earlier = l->sent = l->committed = l->taken;
		if (l->place.count == l->start.count && l->place.checksum != l->start.checksum)
			fail_changed(em);
		return false;
	}
	for (size_t i = 0; l->batch_cost == 0 && i < LOADER_SWITCHES; i++)
		if (l->switches[i].len > 0)
			loader_prepare(l, (const char *)l->switches[i].data, l->switches[i].len);
	l->batch_cost += is_row ? l->row_cost : STATEMENT_COST;
	return true;
}

void loader_prepare(struct loader *l, const char *sql, size_t len)
{
	batch_add_statement(&l->batch, sql, len, 0);
}

static enum db_err keep_switch(struct loader *l, const char *sql, size_t len, struct errmsg *em)
{
	static const char *const names[LOADER_SWITCHES] = {"foreign_keys",       "defer_foreign_keys",
							   "legacy_alter_table", "recursive_triggers",
							   "writable_schema",    "ignore_check_constraints"};

	if (sql_kind_of(sql, sql + len) != SQL_PRAGMA ||
	    (memchr(sql, '=', len) == NULL && memchr(sql, '(', len) == NULL))
		return em->err;
	for (size_t i = 0; i < LOADER_SWITCHES; i++) {
		if (!sql_has_word(sql, sql + len, names[i]))
			continue;
		buf_clear(&l->switches[i]);
		buf_put(&l->switches[i], sql, len);
		if (l->switches[i].failed)
			return errmsg_set(em, DB_NOMEM, "out of memory");
	}
	return em->err;
}

enum db_err loader_ignore_foreign_keys(struct loader *l, struct errmsg *em)
{
	return keep_switch(l, FOREIGN_KEYS_OFF, strlen(FOREIGN_KEYS_OFF), em);
}

void loader_allow_late_parents(struct loader *l)
{
	l->sender.allows_late_parents = true;
}

enum db_err loader_begin_transaction(struct loader *l, struct errmsg *em)
{
	l->is_in_transaction = true;
	if (em->err != DB_OK || (l->batch_cost < BATCH_COST_MAX && l->batch.text.len <= BATCH_BYTES_MAX))
		return em->err;
	return flush(l, IMPORT_UNFINISHED, em);
}

void loader_end_transaction(struct loader *l)
{
	l->is_in_transaction = false;
}

enum db_err loader_statement(struct loader *l, const char *sql, size_t len, uint64_t line, struct errmsg *em)
{
	if (admit(l, sql, len, false, em))
		batch_add_statement(&l->batch, sql, len, line);
	return keep_switch(l, sql, len, em);
}

enum db_err loader_begin_rows(struct loader *l, const struct row_target *target, size_t index_count, struct errmsg *em)
{
	if (l->batch.row_count > 0 && flush(l, IMPORT_UNFINISHED, em) != DB_OK)
		return em->err;
	l->target = *target;
	l->row_cost = 1 + INDEX_COST * index_count;
	return loader_expect(l, target->table, true, em);
}

enum db_err loader_row(struct loader *l, const struct buf *values, uint64_t line, struct errmsg *em)
{
	if (values->failed)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	if (admit(l, values->data, values->len, true, em))
		batch_add_row(&l->batch, &l->target, values, line);
	return em->err;
}

enum db_err loader_row_as_sql(struct loader *l, const struct buf *sql, uint64_t line, struct errmsg *em)
{
	if (sql->failed)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	if (admit(l, sql->data, sql->len, true, em))
		batch_add_statement(&l->batch, (const char *)sql->data, sql->len, line);
	return em->err;
}

/* A finished pipe is imported again, so it must not count as finished while its last batch is in doubt. A failure here
 * does not fail the import, because the user would repeat it. */
static void confirm_end(struct loader *l)
{
	struct errmsg why = {0};

	if (flush(l, IMPORT_FINISHED, &why) == DB_OK && await_batch(l, &why) == DB_OK)
		return;
	progress_clear(&l->progress);
	notes_add(&(struct notes){.to = stderr}, NULL, NULL,
		  "the import is complete, but importing the same input again may need --restart: %.200s", why.text);
}

enum db_err loader_finish(struct loader *l, struct errmsg *em)
{
	struct errmsg last = {0};

	if (em->err == DB_OK && loader_is_replaying(l))
		fail_changed(em);
	if (em->err == DB_OK && l->counts_statements && l->bookmark.state == IMPORT_FINISHED && l->start.count > 0 &&
	    l->place.count == l->start.count)
		errmsg_set(em, DB_INVALID, "this script has already run to its end; --restart runs it again");
	if (em->err == DB_OK &&
	    (l->batch.count > 0 || l->bookmark.state == IMPORT_UNFINISHED || l->bookmark.place.count != l->place.count))
		flush(l, is_pipe(l) ? IMPORT_UNCONFIRMED : IMPORT_FINISHED, em);
	if (await_batch(l, &last) != DB_OK)
		*em = last;
	if (em->err == DB_OK && l->bookmark.state == IMPORT_UNCONFIRMED)
		confirm_end(l);
	progress_clear(&l->progress);
	return em->err;
}

void loader_print_summary(const struct loader *l, bool succeeded, bool is_restart)
{
	uint64_t count = l->committed - l->earlier - l->skipped;
	double took_s = (double)(clock_mono_us() - l->began_us) / 1e6;
	bool in_doubt = l->sent > l->committed && l->sender.client->outcome_unknown;
	const char *target = l->bookmark.target;

	/* A resumed import whose first batch fails still says what is stored. */
	if (!succeeded && l->committed == l->earlier && !in_doubt && (l->earlier == 0 || l->sent == l->earlier)) {
		fputs("nothing was written\n", stderr);
	} else if (!succeeded) {
		fprintf(stderr,
			"%s%" PRIu64 " of %" PRIu64 " %ss are committed; the same command%s continues from there\n",
			in_doubt ? "at least " : "", l->committed, l->total, unit_of(l),
			is_restart ? " without --restart" : "");
	} else {
		fprintf(stderr, "imported %" PRIu64 " %s%s%s%s in %.1f s", count, unit_of(l), count == 1 ? "" : "s",
			target[0] != '\0' ? " into " : "", target, took_s);
		if (count >= BATCH_COST_MAX)
			fprintf(stderr, " (%.0f %ss/s)", (double)count / took_s, unit_of(l));
		if (l->skipped > 0)
			fprintf(stderr, "; %" PRIu64 " skipped for a conflict", l->skipped);
		if (l->earlier > 0)
			fprintf(stderr, "; %" PRIu64 " already imported%s", l->earlier,
				l->earlier == l->committed ? " (--restart imports them again)" : "");
		fputc('\n', stderr);
	}
}

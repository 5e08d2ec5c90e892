/*
 * import_database.c - imports a SQLite file, by the steps of copy_steps.h; see job.h.
 *
 * The steps are walked twice in one read transaction. The first walk reads every row and builds the schema in an empty
 * database in memory, which finds damage, and collations or functions that only the file's own program has.
 */
#include <inttypes.h>

#include "common/api/sql_value.h"
#include "common/api/typed_value.h"
#include "common/base/text.h"
#include "common/sql/cursor.h"
#include "common/sql/literal.h"
#include "shell/import/job.h"
#include "shell/import/load/kept_rows.h"
#include "shell/transfer/local_schema.h"

#define OFFER_DROP "drop the file's tables to import it again; --restart deletes nothing"

struct database_job {
	struct job *job;
	sqlite3 *file, *trial;
	sqlite3_stmt *steps;
	bool is_checking;
	uint64_t step_count;
	uint64_t item_count;                        /* of the rows and statements that are checked */
	struct query_value values[COLUMNS_MAX + 1]; /* of the current row, with its rowid */
	struct buf row;
	bool is_sql; /* row is an INSERT, because JSON cannot carry text that is not UTF-8 */
};

static enum db_err fail_reading(const struct database_job *d, struct errmsg *em)
{
	return errmsg_set(em, DB_CORRUPT, "SQLite cannot read it: %s", sqlite3_errmsg(d->file));
}

static void put_insert(struct database_job *d, const struct row_target *target)
{
	sql_put_name(&d->row, "INSERT INTO ", target->table);
	buf_printf(&d->row, "(%s) VALUES", target->columns);
	for (size_t i = 0; i < target->column_count; i++) {
		buf_puts(&d->row, i > 0 ? "," : "(");
		if (d->values[i].type == QUERY_REAL)
			sql_put_exact_real(&d->row, d->values[i].real);
		else
			sql_put_value(&d->row, &d->values[i], 'x', NULL);
	}
	buf_put_u8(&d->row, ')');
}

/* False: a request cannot carry the row. */
static bool encode_row(struct database_job *d, sqlite3_stmt *row, const struct row_target *target)
{
	buf_clear(&d->row);
	d->is_sql = false;
	for (size_t i = 0; i < target->column_count; i++) {
		struct query_value *v = &d->values[i];

		if (!query_value_from_sqlite(v, sqlite3_column_value(row, (int)i)) ||
		    (v->type >= QUERY_TEXT && v->data.len > 2 * ROW_BYTES_MAX))
			return false;
		d->is_sql |= v->type == QUERY_TEXT && text_utf8_valid_len(v->data.bytes, v->data.len) != v->data.len;
		buf_puts(&d->row, i > 0 ? "," : "");
		json_put_value(&d->row, v);
	}
	if (!d->is_sql)
		return !d->is_checking || batch_has_room_for_row(&d->row);
	buf_clear(&d->row);
	put_insert(d, target);
	return batch_statement_bytes((const char *)d->row.data, d->row.len) <= BATCH_ITEM_BYTES_MAX;
}

static void copy_rows(struct database_job *d, const char *table, const char *select, const char *columns,
		      struct errmsg *em)
{
	struct loader *loader = &d->job->loader;
	struct sql_cursor rows = sql_open(d->file, "%s", select);
	struct row_target target = {table, columns, sqlite3_column_count(rows.stmt), CONFLICT_STOP, NULL};
	int indexes = (int)sql_query_int(d->file, &rows.rc, "SELECT count(*) FROM pragma_index_list(%Q)", table);
	const bool is_data = strcmp(table, "sqlite_sequence") != 0;
	const bool is_repeated =
	    d->is_checking && is_data && loader_is_replaying(loader) && loader->bookmark.state == IMPORT_FINISHED;
	struct kept_rows earlier = {0};

	for (size_t i = 0; is_repeated && i < target.column_count; i++)
		kept_rows_add_column(&earlier, SQL_AFFINITY_BLOB, true);
	for (uint64_t number = 1; em->err == DB_OK && sql_next(&rows); number++) {
		if (!encode_row(d, rows.stmt, &target)) {
			errmsg_set(em, DB_INVALID,
				   "table \"%s\", row %" PRIu64 " is too large for an import; "
				   "`grizzly-supervisor restore` takes the file as it is",
				   table, number);
		} else if (d->is_checking) {
			if (is_repeated && d->item_count < loader->start.count)
				kept_rows_add(&earlier, d->values);
			d->item_count++;
			loader->total += is_data;
			job_checked(d->job, loader->total, em);
		} else if (number > 1 || loader_begin_rows(loader, &target, indexes, em) == DB_OK) {
			(d->is_sql ? loader_row_as_sql : loader_row)(loader, &d->row, number, em);
		}
	}
	if (sql_close(&rows) != SQLITE_OK)
		fail_reading(d, em);
	kept_rows_check(&earlier, d->job->client, table, columns, OFFER_DROP, em);
}

/* Executes the first statement alone: SQLite ignores what follows it in a schema, and the server will refuse it. */
static void try_statement(struct database_job *d, const char *sql, struct errmsg *em)
{
	while (em->err == DB_OK && !local_schema_run(d->trial, sql)) {
		char function[LOCAL_SCHEMA_NAME_SIZE];

		if ((!local_schema_lacks_function(d->trial, function) ||
		     remote_integer(d->job->client, em, "SELECT 1 FROM pragma_function_list WHERE name = lower(%Q)",
				    function) == 0 ||
		     !local_schema_set_stub(d->trial, function, true)) &&
		    em->err == DB_OK)
			errmsg_set(em, DB_INVALID,
				   "%s, in: %.100s; `grizzly-supervisor restore` takes the file as it is",
				   sqlite3_errmsg(d->trial), sql);
	}
}

/* sql may set user_version or application_id, which the programs of the database's other tables rely on. */
static void check_header_number(struct job *job, const char *sql, struct errmsg *em)
{
	char name[sizeof("application_id")];
	int number;

	if (sscanf(sql, "PRAGMA %14[a-z_]=%d", name, &number) == 2 &&
	    remote_integer(job->client, em, "SELECT %s NOT IN (0, %d) FROM pragma_%s", name, number, name) != 0 &&
	    remote_integer(job->client, em,
			   "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' "
			   "AND name NOT GLOB '_grizzly_*' AND name <> '" BOOKMARK_TABLE "'") != 0)
		notes_doubt(&job->notes, NULL, NULL, NULL,
			    "the file's %s would replace that of the database, which has other tables; import the "
			    "file's tables one by one, or first run %s",
			    name, sql);
}

static void check_statement(struct database_job *d, const char *name, const char *sql, struct errmsg *em)
{
	struct job *job = d->job;

	job_preview(job, "", sql, strlen(sql), ";");
	try_statement(d, sql, em);
	d->item_count++;
	if (loader_is_replaying(&job->loader))
		return;
	if (name[0] != '\0' && remote_exists(job->client, name, em))
		job_fail_exists(job, name, em);
	check_header_number(job, sql, em);
}

static enum db_err walk(struct database_job *d, struct errmsg *em)
{
	int rc = SQLITE_DONE;

	for (d->step_count = 0; em->err == DB_OK && (rc = sqlite3_step(d->steps)) == SQLITE_ROW; d->step_count++) {
		const char *name = (const char *)sqlite3_column_text(d->steps, STEP_NAME);
		const char *sql = (const char *)sqlite3_column_text(d->steps, STEP_SQL);
		const char *columns = (const char *)sqlite3_column_text(d->steps, STEP_COLUMNS);

		if (name == NULL || sql == NULL || columns == NULL)
			errmsg_set(em, DB_CORRUPT, "its schema is damaged");
		else if (columns[0] != '\0')
			copy_rows(d, name, sql, columns, em);
		else if (d->is_checking && copy_step_warning(sql) != NULL)
			notes_add(&d->job->notes, NULL, NULL, "%s", copy_step_warning(sql));
		else if (d->is_checking)
			check_statement(d, name, sql, em);
		else if (copy_step_warning(sql) == NULL &&
			 (name[0] == '\0' || loader_expect(&d->job->loader, name, false, em) == DB_OK))
			loader_statement(&d->job->loader, sql, strlen(sql), 0, em);
	}
	if (em->err == DB_OK && rc != SQLITE_DONE)
		fail_reading(d, em);
	sqlite3_reset(d->steps);
	return em->err;
}

/* Begins anew if all that an earlier import of the file created has been dropped. */
static enum db_err restart_if_dropped(struct database_job *d, struct errmsg *em)
{
	struct loader *loader = &d->job->loader;
	bool is_dropped = loader_is_replaying(loader);

	while (is_dropped && sqlite3_step(d->steps) == SQLITE_ROW) {
		const char *name = (const char *)sqlite3_column_text(d->steps, STEP_NAME);

		is_dropped = name != NULL && loader_finds_no_table(loader, name, em);
	}
	sqlite3_reset(d->steps); /* the walk meets an error again */
	if (is_dropped)
		loader->start = (struct place){0};
	return em->err;
}

static enum db_err claim_tables(struct database_job *d, struct errmsg *em)
{
	while (em->err == DB_OK && sqlite3_step(d->steps) == SQLITE_ROW) {
		const char *name = (const char *)sqlite3_column_text(d->steps, STEP_NAME);

		if (name != NULL && sqlite3_column_bytes(d->steps, STEP_COLUMNS) > 0)
			loader_claim_table(&d->job->loader, name, em);
	}
	sqlite3_reset(d->steps); /* the walk meets an error again */
	return em->err;
}

/* A name with % is a pattern only if the file has no such table. The steps meet an error of this query again. */
static unsigned options_for(sqlite3 *file, const char *table)
{
	int rc = SQLITE_OK;
	const bool exists =
	    sql_query_int(file, &rc, "SELECT 1 FROM sqlite_schema WHERE name = %Q COLLATE NOCASE", table) != 0;

	return COPY_ROWIDS | (exists ? COPY_NO_PATTERNS : 0);
}

enum db_err import_database(struct job *job, struct errmsg *em)
{
	struct database_job d = {.job = job, .file = job->input.db, .is_checking = true};
	char *table = job->options.table, *query = copy_steps_query(&table, table != NULL, options_for(d.file, table));

	job->loader.sender.line_word = "row";
	if (query == NULL || sqlite3_open(":memory:", &d.trial) != SQLITE_OK)
		errmsg_set(em, DB_NOMEM, "out of memory");
	else if (sql_open_cached(d.file, &d.steps, query).rc != SQLITE_OK)
		fail_reading(&d, em);
	else if (restart_if_dropped(&d, em) == DB_OK && walk(&d, em) == DB_OK && d.step_count == 0)
		errmsg_set(em, DB_NOTFOUND, "the file has no table %s", table != NULL ? table : "at all");
	d.is_checking = false;
	if (job_may_write(job, em) && claim_tables(&d, em) == DB_OK &&
	    loader_ignore_foreign_keys(&job->loader, em) == DB_OK)
		walk(&d, em);
	sqlite3_finalize(d.steps);
	sqlite3_close(d.trial);
	sqlite3_free(query);
	buf_fini(&d.row);
	return em->err;
}

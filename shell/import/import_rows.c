/* import_rows.c - imports CSV or JSON into one table: survey, plan, check, load. See job.h. */
#include <stdlib.h>

#include "common/sql/literal.h"
#include "shell/base/screen_text.h"
#include "shell/import/job.h"
#include "shell/import/load/dependents.h"
#include "shell/import/types/row_check.h"

struct rows_job {
	struct job *job;
	struct records *records;
	struct table table;
	struct survey survey;
	struct plan plan;
	struct notes repeated_notes; /* of a file that is opened again; they are not printed */
	struct buf row, sql, update;
};

static bool take_column(void *arg, const struct query_value *values, size_t count)
{
	struct table *t = arg;
	struct table_column *c;

	if (count != 6 || values[0].type != QUERY_TEXT || values[1].type != QUERY_TEXT ||
	    t->column_count == COLUMNS_MAX)
		return false;
	c = &t->columns[t->column_count++];
	*c = (struct table_column){strndup(values[0].data.bytes, values[0].data.len),
				   strndup(values[1].data.bytes, values[1].data.len),
				   values[2].integer != 0,
				   values[3].integer != 0,
				   values[4].integer != 0,
				   values[5].integer != 0};
	return c->name != NULL && c->type != NULL;
}

static enum db_err read_table(struct rows_job *r, struct errmsg *em)
{
	const char *name = r->job->options.table;

	r->table.may_ignore_rows =
	    remote_integer(
		r->job->client, em,
		"SELECT max(rootpage) AND max(sql LIKE '%%CONFLICT%%IGNORE%%' OR sql LIKE '%%RAISE%%IGNORE%%') "
		"FROM sqlite_schema WHERE tbl_name = %Q COLLATE NOCASE",
		name) != 0;
	r->job->loader.counts_skipped = r->table.may_ignore_rows || r->job->options.on_conflict == CONFLICT_SKIP;
	/* Outside a STRICT table, ANY has numeric affinity like any unknown type. */
	return remote_query(
	    r->job->client, &(struct result_sink){.row = take_column, .arg = &r->table}, em,
	    "SELECT name, iif(type LIKE 'ANY' AND NOT (SELECT strict FROM pragma_table_list(%Q)), 'ANY, not STRICT', "
	    "type), \"notnull\", pk AND 'pk' NOT IN (SELECT origin FROM pragma_index_list(%Q)), hidden, "
	    "\"notnull\" AND dflt_value IS NULL AND NOT pk FROM pragma_table_xinfo(%Q) WHERE hidden <> 1",
	    name, name, name);
}

static enum db_err survey_rows(struct rows_job *r, const struct read_options *o, struct notes *notes, struct errmsg *em)
{
	struct job *job = r->job;
	struct input *in = &job->input;

	if (text_stream_rewind(&in->text, em) != DB_OK)
		return em->err;
	if (in->format == FILE_JSON || in->format == FILE_JSONL)
		r->records = json_records_open(&in->text, o, notes, em);
	else
		r->records = csv_records_open(&in->text, o, notes, em);
	if (r->records == NULL || r->records->rewind(r->records, em) != DB_OK)
		return em->err;
	while (r->records->next(r->records, em) && job_checked(job, r->survey.rows, em) == DB_OK)
		survey_add_row(&r->survey, r->records);
	progress_clear(&job->checking);
	return em->err;
}

static enum db_err survey_file(struct rows_job *r, struct errmsg *em)
{
	struct job *job = r->job;
	struct read_options o = job->options.read;

	o.is_lines = job->input.format == FILE_JSONL;
	o.is_row_sure = o.json_path != NULL || job->options.format == FILE_JSONL || job->options.plan.choice_count > 0;
	survey_rows(r, &o, &job->notes, em);
	while (em->err == DB_OK && row_check(&o, r->records, &r->survey, &r->table, &job->notes, em)) {
		records_free(r->records);
		r->records = NULL;
		memset(&r->survey, 0, sizeof(r->survey));
		survey_rows(r, &o, &r->repeated_notes, em);
	}
	return em->err;
}

static void begin_statement(struct rows_job *r, const char *verb)
{
	r->sql.len = 0;
	sql_put_name(&r->sql, verb, r->job->options.table);
}

static void put_definition(struct buf *sql, const char *before, const struct planned_column *c)
{
	sql_put_name(sql, before, c->name);
	if (c->type[0] != '\0')
		buf_printf(sql, " %s", c->type);
}

static void end_statement(struct rows_job *r)
{
	job_preview(r->job, "", r->sql.data, r->sql.len, ";");
	loader_prepare(&r->job->loader, (const char *)r->sql.data, r->sql.len);
}

/* CREATE TABLE, or ALTER TABLE for each new column. */
static void prepare_table(struct rows_job *r)
{
	const struct planned_column *columns = r->plan.columns;

	if (r->table.column_count == 0) {
		begin_statement(r, "CREATE TABLE ");
		for (size_t i = 0; i < r->plan.column_count; i++)
			put_definition(&r->sql, i == 0 ? "(" : ", ", &columns[i]);
		buf_put_u8(&r->sql, ')');
		end_statement(r);
		return;
	}
	for (size_t i = 0; i < r->plan.column_count; i++) {
		if (columns[i].target == NULL && !columns[i].is_left_out) {
			begin_statement(r, "ALTER TABLE ");
			put_definition(&r->sql, " ADD COLUMN ", &columns[i]);
			end_statement(r);
		}
	}
}

/* ---- --on-conflict replace */

static bool file_has_values(const struct rows_job *r, const struct table_column *c)
{
	for (size_t i = 0; i < r->plan.column_count; i++)
		if (r->plan.columns[i].target == c)
			return r->survey.columns[i].values > 0;
	return false;
}

static void put_assignment(struct buf *out, const char *name)
{
	sql_put_name(out, out->len > 0 ? ", " : "", name);
	sql_put_name(out, " = excluded.", name);
}

/* Sets each stored column as REPLACE would, except a rowid or a trigger's timestamp for which the file has no values. */
static void put_update(const struct rows_job *r, const struct dependents *d, struct buf *out, bool with_new_columns)
{
	for (const struct table_column *c = r->table.columns; c < r->table.columns + r->table.column_count; c++)
		if (!c->is_generated && (!(c->is_rowid || dependents_is_stamped(d, c->name)) || file_has_values(r, c)))
			put_assignment(out, c->name);
	for (size_t i = 0; with_new_columns && i < r->plan.column_count; i++)
		if (r->plan.columns[i].target == NULL && !r->plan.columns[i].is_left_out)
			put_assignment(out, r->plan.columns[i].name);
	if (out->len == 0)
		put_assignment(out, r->table.columns[0].name);
	buf_put_u8(out, '\0');
}

/* Why no row can be updated, or NULL. */
static const char *find_obstacle(struct rows_job *r, const struct dependents *d, struct errmsg *em)
{
	struct buf probe = {0}, update = {0};
	bool is_allowed;

	if (d->is_view)
		return "a view takes no upsert";
	if (d->update_differs)
		return "the table's triggers could give other rows after an update";
	for (const struct table_column *c = r->table.columns; c < r->table.columns + r->table.column_count; c++)
		if (dependents_is_stamped(d, c->name) && file_has_values(r, c))
			return "the file has a column that a trigger sets to the current time";
	put_update(r, d, &update, false);
	sql_put_name(&probe, "EXPLAIN REPLACE INTO ", r->job->options.table);
	for (size_t i = 0, count = 0; count == 0 && i < r->table.column_count; i++)
		if (!r->table.columns[i].is_generated)
			sql_put_name(&probe, count++ == 0 ? "(" : ", ", r->table.columns[i].name);
	buf_puts(&probe, ") VALUES (1) ON CONFLICT DO UPDATE SET ");
	buf_put(&probe, update.data, update.len);
	is_allowed =
	    remote_is_allowed(r->job->client, probe.failed || update.failed ? NULL : (const char *)probe.data, em);
	buf_fini(&probe);
	buf_fini(&update);
	return is_allowed ? NULL
			  : "an update is refused (it needs the rights select and update, and working UPDATE triggers)";
}

/* The names of tables may have control characters. */
static void print_harm(const struct buf *harm)
{
	struct buf shown = {0};

	screen_put_escaped(&shown, (const char *)harm->data, harm->len);
	buf_put_u8(&shown, '\0');
	fprintf(stderr, "if a row cannot be updated, %s\n",
		shown.failed ? "(out of memory)" : (const char *)shown.data);
	buf_fini(&shown);
}

/* Where REPLACE would harm other tables, gives the target an update, or else warns. */
static void choose_update(struct rows_job *r, struct row_target *target, const struct dependents *d, struct errmsg *em)
{
	struct job *job = r->job;
	struct buf *harm = &job->loader.replace_harm;
	const char *obstacle;

	if (d->children.len == 0 && !d->has_delete_trigger)
		return;
	obstacle = find_obstacle(r, d, em);
	dependents_put_harm(harm, d);
	if (obstacle == NULL)
		put_update(r, d, &r->update, true);
	if (harm->failed || r->update.failed)
		errmsg_set(em, DB_NOMEM, "out of memory");
	if (em->err != DB_OK)
		return;
	if (obstacle != NULL) {
		notes_add(&job->notes, NULL, NULL, "%s, so %.*s", obstacle, (int)harm->len, (const char *)harm->data);
		return;
	}
	target->update = (const char *)r->update.data;
	job_preview(job, "-- on a conflict, set ", target->update, strlen(target->update), "");
	if (job->options.dry_run)
		print_harm(harm);
	if (d->unupdated.len > 0)
		notes_add(&job->notes, NULL, NULL, "old rows are updated, but only INSERT triggers write %.*s",
			  (int)d->unupdated.len, (const char *)d->unupdated.data);
}

static void plan_replace(struct rows_job *r, struct row_target *target, struct errmsg *em)
{
	struct dependents d;

	if (dependents_read(&d, r->job->client, target->table, em) == DB_OK)
		choose_update(r, target, &d, em);
	dependents_fini(&d);
}

/* ---- the rows */

static enum db_err begin_rows(struct rows_job *r, struct errmsg *em)
{
	struct job *job = r->job;
	struct row_target target = {.table = job->options.table, .on_conflict = job->options.on_conflict};
	int64_t index_count = remote_integer(job->client, em,
					     "SELECT count(*) FROM sqlite_schema WHERE tbl_name = %Q COLLATE NOCASE "
					     "AND (type = 'index' OR rootpage = 0)",
					     target.table);

	r->sql.len = 0;
	for (const struct planned_column *c = r->plan.columns; c < r->plan.columns + r->plan.column_count; c++) {
		const char *name = c->target != NULL ? c->target->name : c->name;

		if (c->is_left_out)
			continue;
		sql_put_name(&r->sql, target.column_count++ > 0 ? ", " : "", name);
	}
	if (r->table.column_count > 0)
		job_preview(job, "-- into the columns ", r->sql.data, r->sql.len, "");
	buf_put_u8(&r->sql, '\0');
	if (r->sql.failed)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	target.columns = (const char *)r->sql.data;
	if (target.on_conflict == CONFLICT_REPLACE && r->table.column_count > 0 &&
	    job->loader.start.count < r->survey.rows)
		plan_replace(r, &target, em);
	job->loader.total = r->survey.rows;
	job->loader.is_strict = job->options.strict;
	return em->err != DB_OK ? em->err : loader_begin_rows(&job->loader, &target, index_count, em);
}

static bool next_row(struct rows_job *r, struct errmsg *em)
{
	buf_clear(&r->row);
	return em->err == DB_OK && r->records->next(r->records, em) && plan_put_row(&r->plan, &r->row, em) == DB_OK;
}

/* Types that were chosen from the values fit them all; other types are tried on every row, and so are large rows. */
static void check_rows(struct rows_job *r, struct errmsg *em)
{
	bool all_fit = r->table.column_count == 0 && r->job->options.plan.choice_count == 0 &&
		       r->survey.row_bytes_max <= PLAIN_ROW_BYTES_MAX;

	r->records->rewind(r->records, em);
	for (uint64_t count = 0; (!all_fit || count < DRY_RUN_ROWS) && next_row(r, em); count++) {
		if (count < DRY_RUN_ROWS)
			job_preview(r->job, "-- ", r->row.data, r->row.len, "");
		if (!batch_has_room_for_row(&r->row))
			stop_at_line(em, r->records->line, "the row is larger than %d MiB", ROW_MIB_MAX);
		job_checked(r->job, count, em);
	}
}

/* Begins anew if the rows of an earlier run have gone, and notes if some may have. */
static void check_earlier_run(struct rows_job *r, struct errmsg *em)
{
	struct loader *loader = &r->job->loader;
	const char *table = r->job->options.table;
	enum table_fate fate = loader_find_fate(loader, table, em);

	if (loader_may_refill(loader, table, fate, em))
		loader->start = (struct place){0};
	else if (fate == TABLE_KEPT)
		job_note_missing_rows(r->job, table, loader->start.count, em);
}

static void run(struct rows_job *r, struct errmsg *em)
{
	if (read_table(r, em) != DB_OK || survey_file(r, em) != DB_OK)
		return;
	if (loader_is_replaying(&r->job->loader))
		check_earlier_run(r, em);
	r->plan.records = r->records;
	r->plan.survey = &r->survey;
	r->plan.table = &r->table;
	r->plan.options = &r->job->options.plan;
	r->plan.notes = &r->job->notes;
	if (em->err != DB_OK || plan_make(&r->plan, em) != DB_OK)
		return;
	prepare_table(r);
	if (begin_rows(r, em) == DB_OK)
		check_rows(r, em);
	if (r->job->options.no_foreign_keys)
		loader_ignore_foreign_keys(&r->job->loader, em);
	if (em->err == DB_OK && r->job->options.dry_run && r->table.column_count > 0)
		fputs("a dry run does not check keys, CHECK constraints or triggers\n", stderr);
	if (!job_may_write(r->job, em) || loader_claim_table(&r->job->loader, r->job->options.table, em) != DB_OK)
		return;
	r->records->rewind(r->records, em);
	for (uint64_t count = 0; count < r->survey.rows && next_row(r, em); count++)
		loader_row(&r->job->loader, &r->row, r->records->line, em);
}

enum db_err import_rows(struct job *job, struct errmsg *em)
{
	struct rows_job *r = calloc(1, sizeof(*r));

	if (r == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	r->job = job;
	run(r, em);
	plan_fini(&r->plan);
	records_free(r->records);
	for (size_t i = 0; i < r->table.column_count; i++) {
		free(r->table.columns[i].name);
		free(r->table.columns[i].type);
	}
	buf_fini(&r->repeated_notes.options);
	buf_fini(&r->row);
	buf_fini(&r->sql);
	buf_fini(&r->update);
	free(r);
	return em->err;
}

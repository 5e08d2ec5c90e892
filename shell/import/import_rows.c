/* import_rows.c - imports CSV or JSON into one table: survey, plan, check, load. See job.h. */
#include <stdlib.h>

#include "common/sql/literal.h"
#include "shell/import/job.h"
#include "shell/import/load/dependents.h"
#include "shell/import/load/kept_rows.h"
#include "shell/import/types/row_check.h"

struct rows_job {
	struct job *job;
	struct records *records;
	struct table table;
	struct survey survey;
	struct plan plan;
	struct notes repeated_notes; /* of a file that is opened again; they are not printed */
	struct buf row, sql, update;
	struct kept_rows earlier; /* it has columns if no row is left to import */
};

static bool take_column(void *arg, const struct query_value *values, size_t count)
{
	struct table *t = arg;
	struct table_column *c;

	if (count != 8 || values[0].type != QUERY_TEXT || values[1].type != QUERY_TEXT ||
	    t->column_count == COLUMNS_MAX)
		return false;
	t->is_view = values[6].integer != 0;
	t->is_strict = values[7].integer != 0;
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
	    "SELECT name, iif(type LIKE 'ANY' AND NOT strict, 'ANY, not STRICT', type), \"notnull\", "
	    "pk AND 'pk' NOT IN (SELECT origin FROM pragma_index_list(%Q)), hidden, "
	    "\"notnull\" AND dflt_value IS NULL AND NOT pk, is_view, strict FROM pragma_table_xinfo(%Q) LEFT JOIN "
	    "(SELECT type = 'view' AS is_view, strict FROM pragma_table_list(%Q) LIMIT 1) WHERE hidden <> 1",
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
static void put_update(const struct rows_job *r, const struct dependents *d, struct buf *out)
{
	for (const struct table_column *c = r->table.columns; c < r->table.columns + r->table.column_count; c++)
		if (!c->is_generated && (!(c->is_rowid || dependents_is_stamped(d, c->name)) || file_has_values(r, c)))
			put_assignment(out, c->name);
	for (size_t i = 0; i < r->plan.column_count; i++)
		if (r->plan.columns[i].target == NULL && !r->plan.columns[i].is_left_out)
			put_assignment(out, r->plan.columns[i].name);
	if (out->len == 0)
		put_assignment(out, r->table.columns[0].name);
	buf_put_u8(out, '\0');
}

/* Why no row can be updated, or NULL. */
static const char *find_obstacle(const struct rows_job *r, const struct dependents *d)
{
	if (d->is_view)
		return "a view takes no upsert";
	if (d->update_differs)
		return "the table's triggers could give other rows after an update";
	for (const struct table_column *c = r->table.columns; c < r->table.columns + r->table.column_count; c++)
		if (dependents_is_stamped(d, c->name) && file_has_values(r, c))
			return "the file has a column that a trigger sets to the current time";
	return NULL;
}

static void check_replace(struct rows_job *r, struct row_target *target, const struct dependents *d,
			  const char *obstacle, struct errmsg *em)
{
	struct job *job = r->job;

	if (!d->has_delete_trigger && (!d->has_child_rows || job->options.no_foreign_keys))
		return;
	if (remote_is_empty(job->client, target->table, em)) {
		target->on_conflict = CONFLICT_STOP; /* or a row of the file could replace an earlier one */
		notes_add(&job->notes, NULL, NULL, "%s, so no row is replaced: a key that the file repeats is an error",
			  obstacle);
	} else if (d->has_delete_trigger) {
		notes_doubt(&job->notes, NULL, NULL, NULL,
			    "%s, and REPLACE would fire no DELETE trigger; delete the old rows first", obstacle);
	} else {
		notes_doubt(&job->notes, NULL, NULL, "--no-foreign-keys",
			    "%s, and REPLACE would delete or change the child rows in %.*s; --no-foreign-keys leaves "
			    "them as they are, but checks no foreign key",
			    obstacle, (int)d->children.len, (const char *)d->children.data);
	}
}

static void plan_update(struct rows_job *r, struct row_target *target, const struct dependents *d, struct errmsg *em)
{
	put_update(r, d, &r->update);
	if (r->update.failed) {
		errmsg_set(em, DB_NOMEM, "out of memory");
		return;
	}
	target->update = (const char *)r->update.data;
	job_preview(r->job, "-- on a conflict, set ", target->update, strlen(target->update), "");
	if (d->unupdated.len > 0)
		notes_add(&r->job->notes, NULL, NULL, "old rows are updated, but only INSERT triggers write %.*s",
			  (int)d->unupdated.len, (const char *)d->unupdated.data);
}

/* Where REPLACE would harm other tables, gives the target an update. */
static void plan_replace(struct rows_job *r, struct row_target *target, struct errmsg *em)
{
	struct dependents d;

	if (dependents_read(&d, r->job->client, target->table, em) == DB_OK &&
	    (d.children.len > 0 || d.has_delete_trigger)) {
		const char *obstacle = find_obstacle(r, &d);

		if (obstacle == NULL)
			plan_update(r, target, &d, em);
		else
			check_replace(r, target, &d, obstacle, em);
	}
	dependents_fini(&d);
}

/* ---- a file that was imported before */

/* Whether each row has a whole key, so that --on-conflict finds it again. */
static bool rows_have_key(struct rows_job *r, struct errmsg *em)
{
	struct buf filled = {0};
	bool has_key = false;

	for (size_t i = 0; i < r->plan.column_count; i++) {
		const struct table_column *c = r->plan.columns[i].target;

		if (c != NULL && r->survey.columns[i].values == r->survey.rows) {
			has_key |= c->is_rowid;
			sql_put_name(&filled, ",", c->name);
		}
	}
	if (buf_text(&filled) == NULL)
		errmsg_set(em, DB_NOMEM, "out of memory");
	has_key =
	    has_key ||
	    remote_integer(r->job->client, em,
			   "SELECT 1 FROM pragma_index_list(%Q) i WHERE \"unique\" AND NOT partial AND NOT EXISTS ("
			   "SELECT 1 FROM pragma_index_info(i.name) c "
			   "WHERE NOT instr(%Q, printf(',\"%%w\"', c.name)))",
			   r->job->options.table, filled.failed ? "" : (const char *)filled.data) != 0;
	buf_fini(&filled);
	return has_key;
}

/* Begins anew where that cannot double a row. Else, if no row is left to import, the table must still have them all. */
static void check_earlier_run(struct rows_job *r, struct errmsg *em)
{
	struct loader *loader = &r->job->loader;
	const struct import_options *o = &r->job->options;

	if ((o->on_conflict != CONFLICT_STOP && loader->bookmark.state == IMPORT_FINISHED && rows_have_key(r, em)) ||
	    loader_may_refill(loader, o->table, loader_find_fate(loader, o->table, em), em))
		loader->start = (struct place){0};
	for (size_t i = 0; loader->start.count == r->survey.rows && i < r->plan.column_count; i++) {
		const struct table_column *c = r->plan.columns[i].target;
		const bool gets_numbers = c != NULL && c->is_rowid && r->survey.columns[i].values < r->survey.rows;

		if (!r->plan.columns[i].is_left_out)
			kept_rows_add_column(&r->earlier, sql_column_affinity(c != NULL ? c->type : "", true),
					     !gets_numbers);
	}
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
		if (r->earlier.column_count > 0 && r->job->notes.doubts == 0)
			kept_rows_add_json(&r->earlier, &r->row);
		job_checked(r->job, count, em);
	}
}

/* The export of an empty table may have no names. */
static bool is_empty_export(struct rows_job *r, struct errmsg *em)
{
	struct text_stream *text = &r->job->input.text;

	return r->job->options.read.exact && r->table.column_count > 0 && text_stream_rewind(text, em) == DB_OK &&
	       (text->p == text->end || (text->end - text->p == 3 && memcmp(text->p, "[]\n", 3) == 0));
}

static void run(struct rows_job *r, struct errmsg *em)
{
	if (read_table(r, em) != DB_OK || is_empty_export(r, em) || survey_file(r, em) != DB_OK)
		return;
	r->plan.records = r->records;
	r->plan.survey = &r->survey;
	r->plan.table = &r->table;
	r->plan.options = &r->job->options.plan;
	r->plan.notes = &r->job->notes;
	if (plan_make(&r->plan, em) != DB_OK)
		return;
	if (loader_is_replaying(&r->job->loader))
		check_earlier_run(r, em);
	prepare_table(r);
	if (begin_rows(r, em) == DB_OK)
		check_rows(r, em);
	kept_rows_check(&r->earlier, r->job->client, r->job->options.table, (const char *)r->sql.data, OFFER_RESTART,
			em);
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

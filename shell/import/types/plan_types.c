/* plan_types.c - chooses each column's type and conversion, and reports what they do to values; see plan.h. */
#include "engine/query/functions/vector.h"
#include "shell/import/read/foreign.h"
#include "shell/import/types/plan_column.h"

void column_note(const struct evidence *e, const struct tally *seen, const char *text)
{
	notes_add(e->plan->notes, e->column->name, seen, "%s", text);
}

void column_doubt(const struct evidence *e, const struct tally *seen, const char *option, const char *value,
		  const char *text)
{
	const char *name = e->column->name;
	struct buf words = {0};

	notes_doubt(e->plan->notes, name, seen, notes_option(&words, option, name, value), "%s", text);
	buf_fini(&words);
}

void column_doubt_spelling(const struct evidence *e, const struct tally *seen, const char *text)
{
	column_doubt(e, seen, "--type", e->column->target != NULL || e->seen->literals > 0 ? "ANY" : "TEXT", text);
}

static const char *new_type(const struct evidence *e)
{
	const struct column_survey *seen = e->seen;
	const char *real = e->reading->has_wide_integers ? "NUMERIC" : "REAL";

	if (seen->missing.count == seen->values && seen->strings == 0)
		return "";
	if (seen->values > 0 && seen->booleans == seen->values)
		return "INTEGER";
	if (seen->values > 0 && seen->non_blobs.count == 0)
		return "BLOB";
	if (plan_finds_numbers(e))
		return e->reading->reals + seen->infinities > 0 ? real : "INTEGER";
	/* JSON values of several types keep them. */
	return seen->literals > 0 && seen->strings + seen->blobs + seen->booleans > 0 ? "" : "TEXT";
}

/* may_lack_type: SQLite reports a view's column as BLOB also if it has no type. */
static void check_blobs(const struct evidence *e, bool may_lack_type)
{
	const struct column_survey *seen = e->seen;
	const char *first = seen->non_blobs.example;

	e->column->conversion.is_base64 = seen->base64 == seen->values && seen->has_base64_symbol;
	if (may_lack_type && !e->column->conversion.is_base64)
		plan_check_numbers(e);
	else if (may_lack_type)
		column_doubt(e, &seen->non_blobs, "--type", "TEXT",
			     "this may be text; if it is base64, use --type BLOB");
	else if (e->column->conversion.is_base64)
		column_note(e, &seen->non_blobs, "read as base64");
	else if (foreign_matches("^(([a-z0-9+/=]{4})+|([a-f0-9]{2})+)(\\.{3})?$", first, strchr(first, '\0')))
		column_doubt_spelling(
		    e, &seen->non_blobs,
		    "this may be text or an encoded blob; write a blob as x'00ff' or \\x00ff, or keep it");
	else
		column_note(e, &seen->non_blobs, "stored as it is, not as a blob");
}

/* Among numbers, \N is NULL like n/a. A file that has it there means the same in its other columns. */
static void check_nulls(const struct evidence *e)
{
	const struct column_survey *seen = e->seen;
	struct conversion *how = &e->column->conversion;

	if (column_kind_is_number(how->kind) || how->has_numbers || how->nulls_missing || how->date.form != DATE_NONE ||
	    how->vector_shape != 0 || (seen->literals > 0 && seen->strings == 0)) {
		column_note(e, &seen->missing, "stored as NULL");
	} else if (!how->is_forced && e->file.backslash_nulls) {
		how->nulls_backslash = true;
		column_note(e, &seen->backslash_nulls, "stored as NULL");
	} else if (!how->is_forced && e->column->target != NULL && how->kind == KIND_TEXT) {
		column_note(e, &seen->backslash_nulls, "kept, because the column is TEXT");
	} else if (!how->is_forced) {
		notes_doubt(e->plan->notes, e->column->name, &seen->backslash_nulls, "--null '\\N'",
			    "this may be NULL; --backslash also undoes escapes such as \\n, and --type TEXT keeps it");
	}
}

/* Reports what the declaration of the column does to its values. */
static void check_target(const struct evidence *e)
{
	const struct conversion *how = &e->column->conversion;
	const enum column_kind kind = column_kind_of(e->column->target->type);

	if (e->column->target->is_rowid && e->seen->values < e->plan->survey->rows)
		column_note(e, NULL, "rows without a value get new numbers");
	if (kind == KIND_TEXT || kind == KIND_ANY || column_kind_is_number(how->kind) || how->has_numbers ||
	    how->date.form != DATE_NONE)
		return;
	column_note(e, &e->seen->quoted_numbers, "the column's type turns this string into a number");
	if (how->is_forced && how->kind == KIND_TEXT)
		column_doubt(e, &e->seen->point.codes, "--type", "NUMERIC",
			     "the column's type turns this text into a number; use a TEXT column, or accept that");
}

static void describe_type(struct conversion *how, const char *type)
{
	how->kind = column_kind_of(type);
	if (how->exact && !how->is_forced) {
		how->kind = column_kind_is_number(how->kind) ? KIND_MIXED : how->kind;
		return;
	}
	how->vector_shape = vector_type_shape(type);
	how->is_boolean = strcasestr(type, "BOOL") != NULL;
	how->is_binary =
	    how->vector_shape == 0 &&
	    (strcasestr(type, "BLOB") != NULL || strcasestr(type, "BINARY") != NULL || strcasecmp(type, "BYTEA") == 0);
}

/* Whether a column of this type may get dates in another spelling than the file's. */
static bool takes_dates(const char *type)
{
	return type == NULL || type[0] == '\0' || strcasestr(type, "DATE") != NULL || strcasestr(type, "TIME") != NULL;
}

static void plan_type(struct evidence *e)
{
	struct planned_column *c = e->column;
	struct conversion *how = &c->conversion;
	const struct table *table = e->plan->table;
	const char *date_type = how->date.form == DATE_NONE   ? NULL
				: how->date.form == DATE_TIME ? TIME_TYPE
							      : DATE_TYPE;

	how->is_forced = c->type != NULL;
	how->not_null = c->target != NULL && c->target->not_null && !c->target->is_rowid;
	if (c->type == NULL && c->target != NULL)
		c->type = c->target->type;
	how->exact = e->plan->records->options.exact;
	how->all_quoted = e->plan->records->all_quoted;
	plan_choose_mark(e);
	how->is_mark_named = e->plan->options->decimal == how->mark;
	if (date_type == NULL && !how->exact && !how->is_forced && takes_dates(c->type))
		date_type = plan_dates(e);
	if (c->type == NULL)
		c->type = date_type != NULL ? (table->is_strict ? "TEXT" : date_type) : how->exact ? "" : new_type(e);
	describe_type(how, c->type);
	column_note(e, &e->seen->blanks_cut, "blanks around a value are cut; --keep-blanks keeps them");
	if (how->exact && !how->is_forced) {
		plan_check_exact_numbers(e);
		return;
	}
	if (how->is_binary && e->seen->values > 0)
		check_blobs(e, table->is_view && !how->is_forced && strcmp(c->type, "BLOB") == 0);
	else if (how->kind != KIND_TEXT && how->vector_shape == 0 && date_type == NULL && how->date.form == DATE_NONE)
		plan_check_numbers(e);
	check_nulls(e);
	if (c->target != NULL)
		check_target(e);
}

static bool proves(const struct reading *r)
{
	return r->proofs > 0 && r->words.count == 0;
}

static void add_habits(struct habits *file, const struct column_survey *c)
{
	const struct date_order *orders = c->dates.orders;

	file->point |= proves(&c->point);
	file->comma |= proves(&c->comma);
	file->groups |= (proves(&c->point) && c->point.grouped > 0) || (proves(&c->comma) && c->comma.grouped > 0);
	file->backslash_nulls |=
	    c->backslash_nulls.count > 0 && c->point.numbers.count > 0 && c->point.words.count == 0;
	/* 5 Jan 2024 says nothing about 5/1/2024. */
	if (c->dates.has_sure_date && c->dates.obstacles.count == 0 &&
	    strspn(c->dates.dates.example, "0123456789./-") >= strlen("1/2/24")) {
		file->day_first |= !orders[DATE_DMY].is_wrong && orders[DATE_MDY].is_wrong;
		file->month_first |= !orders[DATE_MDY].is_wrong && orders[DATE_DMY].is_wrong;
	}
}

void plan_types(struct plan *p)
{
	struct habits file = {0};

	for (size_t i = 0; i < p->column_count; i++)
		add_habits(&file, &p->survey->columns[i]);
	for (size_t i = 0; i < p->column_count; i++)
		if (!p->columns[i].is_left_out)
			plan_type(&(struct evidence){p, &p->columns[i], &p->survey->columns[i], .file = file});
}

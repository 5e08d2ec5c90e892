/* plan_types.c - chooses each column's decimal mark and type, and notes what the choice does to values; see plan.h. */
#include <ctype.h>
#include <inttypes.h>

#include "engine/query/functions/vector.h"
#include "shell/import/read/foreign.h"
#include "shell/import/types/plan.h"

#define WORDS_PER_NUMBER_MAX     9  /* with more words it is a column of texts, and a number among them needs no note */
#define EMBEDDING_DIMENSIONS_MIN 32 /* shorter arrays are more often coordinates or series */

/* One column and what is known of it. */
struct evidence {
	struct plan *plan;
	struct planned_column *column;
	const struct column_survey *seen;
	const struct reading *reading; /* by the column's mark */
};

/* Which decimal marks the columns of a file prove. */
struct marks {
	bool point, comma;
	bool groups; /* such a column also separates thousands */
};

static void note(const struct evidence *e, const struct tally *seen, const char *text)
{
	notes_add(e->plan->notes, e->column->name, seen, "%s", text);
}

/* The quote that an option with this text needs in a shell. */
static const char *quote_for(const char *text)
{
	return strpbrk(text, " \t!\"#$&()*;<>?[\\]`{|}~") != NULL ? "'" : strchr(text, '\'') != NULL ? "\"" : "";
}

void plan_note_type(const struct plan *p, const struct planned_column *c, const struct tally *seen, const char *text,
		    const char *type)
{
	const char *quote = *quote_for(c->name) != '\0' ? quote_for(c->name) : quote_for(type);
	const enum column_kind kind = c->target != NULL ? column_kind_of(c->target->type) : KIND_ANY;

	if (strcmp(type, "TEXT") == 0 && kind != KIND_TEXT && kind != KIND_ANY) /* Its affinity would undo --type. */
		notes_add(p->notes, c->name, seen, "%s a TEXT column", text);
	else
		notes_add(p->notes, c->name, seen, "%s --type %s%.100s=%s%s", text, quote, c->name, type, quote);
}

static void note_type(const struct evidence *e, const struct tally *seen, const char *text, const char *type)
{
	plan_note_type(e->plan, e->column, seen, text, type);
}

static bool has_one_unit(const struct column_survey *seen)
{
	return seen->unit[0] != '\0' && seen->plain_words == 0;
}

static void advise(const struct evidence *e, const struct tally *seen, const char *fact, const char *purpose,
		   const char *type)
{
	struct type_advice a = {.column = (size_t)(e->column - e->plan->columns),
				.seen = seen,
				.fact = fact,
				.purpose = purpose,
				.conversion = e->column->conversion};

	if (seen != NULL && seen->count == 0)
		return;
	snprintf(a.type, sizeof(a.type), "%s", type);
	a.conversion.kind = column_kind_of(type);
	a.conversion.vector_shape = vector_type_shape(type);
	a.conversion.is_forced = true;
	a.conversion.cuts_unit = has_one_unit(e->seen);
	buf_put(&e->plan->advice, &a, sizeof(a));
}

/* Whether most of the column's words are numbers with a unit. */
static bool note_units(const struct evidence *e)
{
	if (e->seen->units.count <= e->seen->plain_words)
		return false;
	if (has_one_unit(e->seen))
		advise(e, &e->seen->units, "numbers with a unit stay TEXT", "to store the numbers alone, use", "REAL");
	else
		note(e, &e->seen->units, "numbers with units stay TEXT, which SQL cannot sum or compare as numbers");
	return true;
}

static bool proves(const struct reading *r)
{
	return r->proofs.count > 0 && r->words.count == 0;
}

/* The mark that the other columns show, for a column of numbers like 1,200; else 0. Files with decimal commas often
 * have coordinates or versions with points, so those need more evidence. */
static char mark_of_file(const struct evidence *e, struct marks file)
{
	const struct column_survey *seen = e->seen;

	if (file.point == file.comma || seen->two_readings.count == 0 ||
	    seen->point.proofs.count + seen->comma.proofs.count > 0)
		return 0;
	if (file.point)
		return file.groups || e->plan->records->separator != ';' ? '.' : 0;
	return file.groups || seen->comma.grouped.count == 0 ? ',' : 0;
}

static void choose_mark(struct evidence *e, struct marks file)
{
	const struct column_survey *seen = e->seen;
	struct conversion *how = &e->column->conversion;
	bool is_json = e->plan->records->separator == 0;
	char named = e->plan->options->decimal != 0 ? e->plan->options->decimal : mark_of_file(e, file);

	how->mark = named != 0 ? named : seen->comma.proofs.count > seen->point.proofs.count ? ',' : '.';
	e->reading = e->column->reading = how->mark == ',' && !is_json ? &seen->comma : &seen->point;
	if (named == 0 && is_json)
		how->mark_in_doubt = true; /* for numbers in strings */
	else if (named == 0 && e->reading->proofs.count == 0)
		how->mark_in_doubt = e->reading->grouped.count > 0 || (file.comma && seen->two_readings.count > 0);
}

/* A column of numbers whose only word is in the first or last row. (7.75) and $5 are values, not words. */
static enum db_err check_units_and_totals(const struct evidence *e, struct errmsg *em)
{
	const struct tally *word = &e->reading->words;
	const struct survey *s = e->plan->survey;
	bool is_value = e->seen->units.count > 0 || (strpbrk(word->example, "0123456789") != NULL &&
						     !isalpha((uint8_t)word->example[word->example[0] == '(']));

	if (word->count != 1 || is_value || e->reading->numbers.count < 2 || e->reading->codes.count > 0 ||
	    (word->line != s->first_line && word->line != s->last_line))
		return DB_OK;
	return stop_at_line(
	    em, word->line,
	    "\"%s\" is the only word among the numbers of column \"%.100s\"; if this is a row of %s, use "
	    "--skip-row %" PRIu64 ", else --type '%.100s=TEXT'",
	    word->example, e->column->name, word->line == s->first_line ? "units" : "totals", word->line,
	    e->column->name);
}

/* For a column of nothing but numbers. fallback: the type that keeps values as they are. */
static const char *number_type(const struct evidence *e, const char *fallback)
{
	const struct reading *r = e->reading;

	if (r->reals.count + e->seen->infinities.count == 0)
		return "INTEGER";
	note(e, &r->wide, "REAL would round this integer; the column keeps its values as they are");
	if (r->wide.count > 0)
		return fallback;
	if (r->fractions.count == 0 && e->plan->records->separator != 0)
		advise(e, &r->reals, "whole numbers with a decimal mark make the column REAL", "else use", "INTEGER");
	return "REAL";
}

static const char *csv_type(const struct evidence *e)
{
	const struct column_survey *seen = e->seen;
	const struct reading *r = e->reading;
	const struct tally *words = r->words.count > 0 ? &r->words : &seen->booleans;

	if (seen->missing.count == seen->values)
		return "";
	if (seen->booleans.count == seen->values)
		return "INTEGER";
	if (seen->blobs.count == seen->values)
		return "BLOB";
	if (r->zero_codes > 0 || note_units(e))
		return "TEXT";
	if (words->count > 0) {
		if (words->count <= r->numbers.count * WORDS_PER_NUMBER_MAX)
			note(e, words, "a word among numbers; the column is TEXT, as typed");
		return "TEXT";
	}
	if (r->numbers.count + r->real_codes > 0)
		advise(e, &r->codes, "a number would lose this spelling, so the column is TEXT", "for numbers, use",
		       "NUMERIC");
	if (r->numbers.count == 0 || r->codes.count > 0)
		return "TEXT";
	if (e->column->conversion.mark_in_doubt) {
		note(e, r->grouped.count > 0 ? &r->grouped : &seen->two_readings,
		     "the column does not show its decimal mark and stays TEXT; name it with --decimal . or --decimal "
		     ",");
		return "TEXT";
	}
	return number_type(e, "TEXT");
}

static const char *json_type(const struct evidence *e)
{
	const struct column_survey *seen = e->seen;
	const struct tally *codes = &e->reading->codes;
	bool has_numbers = e->reading->numbers.count + seen->infinities.count + codes->count > 0;
	const struct tally *other = seen->strings.count > 0 ? &seen->strings
				    : seen->blobs.count > 0 ? &seen->blobs
							    : &seen->booleans;

	note(e, codes, "an integer beyond 64 bits is kept as TEXT");
	if (has_numbers + (seen->strings.count > 0) + (seen->blobs.count > 0) + (seen->booleans.count > 0) > 1) {
		note(e, other, "values of several types; the column has no type and keeps them as they are");
		return "";
	}
	if (has_numbers)
		return codes->count > 0 ? "TEXT" : number_type(e, "");
	if (other->count == 0)
		return "";
	note_units(e);
	if (seen->strings.count <= seen->quoted_numbers.count * WORDS_PER_NUMBER_MAX)
		advise(e, &seen->quoted_numbers, "numbers in quotes stay TEXT", "to convert them, use", "NUMERIC");
	return seen->blobs.count > 0 ? "BLOB" : seen->booleans.count > 0 ? "INTEGER" : "TEXT";
}

/* Notes the texts that are stored unchanged, although they stand for something else. */
static void note_kept_texts(const struct evidence *e)
{
	const struct planned_column *c = e->column;
	const struct column_survey *seen = e->seen;

	date_survey_note(&seen->dates, e->plan->notes, c->name, quote_for(c->name));
	time_survey_note(&seen->times, e->plan->notes, c->name, quote_for(c->name));
	if (c->target != NULL && c->conversion.kind == KIND_TEXT)
		return;
	if (seen->dimensions >= EMBEDDING_DIMENSIONS_MIN && strcasestr(c->type, "JSON") == NULL) {
		char type[ADVISED_TYPE_SIZE];

		snprintf(type, sizeof(type), "F32_BLOB(%zu)", seen->dimensions);
		advise(e, NULL, "arrays of numbers stay text", "to store vectors, use", type);
	}
	if (c->conversion.kind == KIND_TEXT && seen->values > 0 && seen->non_blobs.count == 0)
		note_type(e, NULL, "hexadecimal values stay text; to store blobs, use", "BLOB");
}

/* Notes what the declaration of the column does to its values. */
static void note_target(const struct evidence *e)
{
	const struct table_column *target = e->column->target;
	const struct conversion *how = &e->column->conversion;
	const enum column_kind kind = target != NULL ? column_kind_of(target->type) : KIND_ANY;
	const struct column_survey *seen = e->seen;

	if (how->is_binary)
		note(e, &seen->non_blobs, "stored as it is, not as a blob; write a blob as x'00ff' or \\x00ff");
	if (how->is_binary && seen->non_blobs.count == 0 && !how->is_forced &&
	    seen->strings.count > seen->missing_strings.count)
		note_type(e, &seen->strings, "a string is read as a blob; to confirm that, use", "BLOB");
	if (target != NULL && target->is_rowid && seen->values < e->plan->survey->rows)
		note(e, NULL, "rows without a value get new numbers");
	if (kind != KIND_TEXT && kind != KIND_ANY && !column_kind_is_number(how->kind) && how->date.form == DATE_NONE) {
		note(e, &seen->quoted_numbers, "the column's type turns this string into a number");
		if (how->is_forced)
			note(e, &seen->point.codes, "the column's type turns this text into a number");
	}
}

/* A spreadsheet stores a date as a day number; those from 20000 to 59999 are the years 1954 to 2064. */
static void note_day_numbers(const struct evidence *e)
{
	const char *name = e->column->name, *first = e->reading->numbers.example;

	if (e->column->target == NULL && !e->column->conversion.is_forced &&
	    foreign_matches("\\`[2-5][0-9]{4}([.,]|\\')", first, strchr(first, 0)) &&
	    foreign_matches("(\\`|[ _])(date|born|birthday|birthdate|dob|due|created|updated)([ _]|\\')|_(at|on)\\'",
			    name, strchr(name, 0)))
		notes_add(&(struct notes){.to = e->plan->notes->to}, name, &e->reading->numbers,
			  "if these are a spreadsheet's day numbers, use --date %s%.100s=serial%s (advice only)",
			  quote_for(name), name, quote_for(name));
}

static void note_changes(const struct evidence *e, struct marks file)
{
	const struct conversion *how = &e->column->conversion;
	const struct column_survey *seen = e->seen;
	bool is_number = column_kind_is_number(how->kind);
	bool is_parsed = how->date.form != DATE_NONE || how->vector_shape != 0;
	char separator = e->plan->records->separator;

	note(e, &seen->blanks_cut, "blanks around a value are cut; --keep-blanks keeps them");
	note(e, &seen->nul_cut, "a NUL at the end of a value is cut");
	if (is_parsed)
		note(e, &seen->missing_strings, "stored as NULL");
	else if (!is_number && !how->is_forced && !how->exact)
		note_kept_texts(e);
	if (is_number || separator == 0 || is_parsed)
		note(e, &seen->missing, "stored as NULL");
	else if (!how->exact)
		note(e, &seen->backslash_nulls,
		     "stored as text; --null '\\N' makes it NULL, and --backslash also undoes escapes such as \\n");
	if (how->kind != KIND_TEXT && how->kind != KIND_INTEGER && !how->is_forced)
		note(e, &e->reading->rounded, "REAL rounds this number; a TEXT column would keep its digits");
	if (!is_number || is_parsed)
		return;
	note_day_numbers(e);
	if (!how->is_forced || seen->quoted_numbers.count + seen->units.count < seen->strings.count)
		note(e, &seen->strings, "a string is read as a number, or as NULL if it is a word like n/a");
	if (e->plan->options->decimal != 0 || how->mark_in_doubt)
		return;
	note_type(e, &e->reading->restyled,
		  how->mark == ',' ? "read as a number with a decimal comma; to keep it as it is, use"
				   : "read as a number with a decimal point; to keep it as it is, use",
		  "TEXT");
	if (separator == ';' && how->mark == '.' && !file.point && e->reading->proofs.count == 0)
		note(e, &seen->two_readings, "read with a decimal point; use --decimal , if points separate thousands");
}

static enum db_err plan_type(struct evidence *e, struct marks file, struct errmsg *em)
{
	struct planned_column *c = e->column;
	struct conversion *how = &c->conversion;

	choose_mark(e, file);
	how->exact = e->plan->records->options.exact;
	how->is_forced = c->type != NULL;
	how->cuts_unit = how->is_forced && has_one_unit(e->seen);
	how->is_mark_named = e->plan->options->decimal != 0;
	how->separator = e->plan->records->separator;
	how->all_quoted = e->plan->records->all_quoted;
	how->not_null = c->target != NULL && c->target->not_null && !c->target->is_rowid;
	if (c->type == NULL && c->target != NULL)
		c->type = c->target->type;
	if (c->type == NULL && how->date.form != DATE_NONE)
		c->type = "TEXT";
	if (c->type == NULL && how->exact)
		c->type = "";
	if (c->type == NULL) {
		if (check_units_and_totals(e, em) != DB_OK)
			return em->err;
		c->type = e->plan->records->separator != 0 ? csv_type(e) : json_type(e);
	}
	how->kind = column_kind_of(c->type);
	if (how->exact && !how->is_forced && column_kind_is_number(how->kind))
		how->kind = KIND_MIXED;
	if (!how->exact || how->is_forced) {
		how->vector_shape = vector_type_shape(c->type);
		how->is_boolean = strcasestr(c->type, "BOOL") != NULL;
		how->is_binary = how->vector_shape == 0 &&
				 (strcasestr(c->type, "BLOB") != NULL || strcasestr(c->type, "BINARY") != NULL ||
				  strcasecmp(c->type, "BYTEA") == 0);
		note_target(e);
	}
	note_changes(e, file);
	return DB_OK;
}

static bool may_note_numbers(const struct planned_column *c)
{
	const struct conversion *how = &c->conversion;

	return !c->is_left_out && (how->kind == KIND_MIXED || how->kind == KIND_ANY) && how->date.form == DATE_NONE &&
	       how->vector_shape == 0 && c->target != NULL && !how->exact && !how->is_forced && !how->is_binary;
}

void plan_count_kept_numbers(struct plan *p)
{
	for (size_t i = 0; i < p->column_count; i++) {
		struct planned_column *c = &p->columns[i];
		const struct cell *cell = &p->records->cells[i];

		if (may_note_numbers(c) && cell_stays_formatted_number(cell, &c->conversion))
			tally_add(&c->kept_numbers, p->records->line, cell->text, cell->len);
		if (!c->is_left_out && c->conversion.date.form != DATE_NONE &&
		    date_is_rounded(cell->text, cell->len, c->conversion.date.form))
			tally_add(&c->rounded_dates, p->records->line, cell->text, cell->len);
	}
}

static void note_kept_numbers(const struct plan *p, const struct planned_column *c, const struct column_survey *seen)
{
	const bool is_time = strcasestr(c->type, "DATE") != NULL || strcasestr(c->type, "TIME") != NULL;
	const struct tally *words = c->reading->words.count > 0 ? &c->reading->words : &seen->missing;
	struct notes uncounted = {.to = p->notes->to};
	const char *quote = quote_for(c->name);

	/* Without a type, mostly words make it a column of texts. */
	if (c->conversion.kind == KIND_MIXED || seen->plain_words <= c->kept_numbers.count)
		notes_add(&uncounted, c->name, &c->kept_numbers,
			  "a formatted number stays text, which SQL sums wrongly; to convert it, use "
			  "--type %s%.100s=NUMERIC%s (advice only)",
			  quote, c->name, quote);
	if (has_one_unit(seen) && !is_time)
		notes_add(&uncounted, c->name, &seen->units,
			  "a number with a unit stays text; to store the number alone, use "
			  "--type %s%.100s=NUMERIC%s (advice only)",
			  quote, c->name, quote);
	if (is_time && strcasecmp(c->type, "TIME") != 0)
		notes_add(&uncounted, c->name, &c->reading->numbers,
			  "a date stays a number; --date with serial or epoch converts it (advice only)");
	else if (uncounted.count == 0 && p->records->separator != 0 && words->count <= c->reading->numbers.count)
		notes_add(&uncounted, c->name, words, "a word among numbers stays text (advice only)");
}

void plan_note_kept_numbers(const struct plan *p)
{
	for (size_t i = 0; i < p->column_count; i++) {
		if (may_note_numbers(&p->columns[i]))
			note_kept_numbers(p, &p->columns[i], &p->survey->columns[i]);
		notes_add(p->notes, p->columns[i].name, &p->columns[i].rounded_dates,
			  "--date keeps only milliseconds; without it, the column keeps the number");
	}
}

enum db_err plan_types(struct plan *p, struct errmsg *em)
{
	struct marks file = {0};

	for (size_t i = 0; i < p->column_count; i++) {
		const struct reading *point = &p->survey->columns[i].point, *comma = &p->survey->columns[i].comma;

		file.point |= proves(point);
		file.comma |= proves(comma);
		file.groups |=
		    (proves(point) && point->grouped.count > 0) || (proves(comma) && comma->grouped.count > 0);
	}
	for (size_t i = 0; i < p->column_count; i++) {
		struct evidence e = {.plan = p, .column = &p->columns[i], .seen = &p->survey->columns[i]};

		if (!e.column->is_left_out && plan_type(&e, file, em) != DB_OK)
			return em->err;
	}
	return DB_OK;
}

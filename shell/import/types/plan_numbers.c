/* plan_numbers.c - decides whether a column has numbers, and how they are spelled; see plan_column.h. */
#include <inttypes.h>
#include <sys/param.h>

#include "shell/import/types/plan_column.h"

#define WORDS_PER_NUMBER_MAX 9  /* with more words it is a column of texts, and a number among them needs no note */
#define THOUSANDS_SURE       8  /* so many values like 1,234 and none like 1,23 are no fractions */
#define INTEGERS_SURE        32 /* nor is one among so many integers */

/* The mark of a column whose only separators are like those of 1.200 or 1,200; 0 if both marks fit. Files with decimal
 * commas often have coordinates or versions with points, so those need more evidence. */
static char infer_mark(const struct evidence *e)
{
	const struct column_survey *seen = e->seen;
	const struct habits *file = &e->file;
	const bool is_semicolon = e->plan->records->separator == ';';
	const bool has_commas = seen->point.grouped > seen->comma.grouped;
	const bool is_integer = e->column->type != NULL && column_kind_of(e->column->type) == KIND_INTEGER;
	const bool is_large = seen->two_readings.count >= THOUSANDS_SURE || seen->point.numbers.count >= INTEGERS_SURE;
	const bool has_integers = seen->point.reals < seen->point.numbers.count;

	if (file->point != file->comma && file->groups)
		return file->point ? '.' : ',';
	if (has_commas &&
	    (is_integer || strcmp(seen->first_unit.unit, "$") == 0 || strcmp(seen->first_unit.unit, "£") == 0))
		return '.';
	if (file->comma)
		return has_commas && !file->point ? ',' : 0;
	if (has_commas)
		return !is_semicolon && (file->point || is_large) ? '.' : 0;
	/* Who writes 12.500 with its zeros would also write 950.000. */
	return file->point || !(is_semicolon || is_integer || (has_integers && seen->point.has_end_zeros)) ? '.' : 0;
}

void plan_choose_mark(struct evidence *e)
{
	const struct reading *point = &e->seen->point, *comma = &e->seen->comma;
	char mark = e->plan->options->decimal;

	if (point->proofs + comma->proofs > 0 && (mark == 0 || point->proofs == 0 || comma->proofs == 0))
		mark = comma->proofs > point->proofs ? ',' : '.';
	else if (mark == 0 && e->seen->two_readings.count > 0)
		e->is_mark_in_doubt = (mark = infer_mark(e)) == 0;
	e->column->conversion.mark = mark != 0 ? mark : '.';
	e->reading = mark == ',' ? comma : point;
}

/* Whether the numbers mean the same without their units. $5 beside 3 does; 5% beside 0.05 may not. */
static bool has_one_unit(const struct evidence *e)
{
	const struct column_survey *seen = e->seen;

	return !seen->has_other_units && (seen->first_unit.is_money || e->column->conversion.is_forced ||
					  seen->units.count >= e->reading->numbers.count);
}

/* The first of the values that are no numbers; *count is that of all. */
static const struct tally *find_words(const struct evidence *e, uint64_t *count)
{
	const struct column_survey *seen = e->seen;
	const uint64_t units = has_one_unit(e) ? 0 : seen->units.count;

	*count = e->reading->words.count + seen->booleans.count + units + (e->is_json ? seen->blobs.count : 0);
	return e->reading->words.count > 0 ? &e->reading->words
	       : units > 0                 ? &seen->units
	       : seen->booleans.count > 0  ? &seen->booleans
					   : &seen->blobs;
}

/* Whether the only word is where a row of units or of totals would have it. */
static bool has_word_at_edge(const struct evidence *e, uint64_t words)
{
	const struct tally *word = &e->reading->words;
	const struct survey *s = e->plan->survey;

	return words == 1 && word->count == 1 && !e->is_json && strpbrk(word->example, "0123456789") == NULL &&
	       (word->line == s->first_line || (word->line == s->last_line && e->column == e->plan->columns));
}

/* Whether the column is one of numbers with flaws, rather than one of labels some of which look like numbers. */
static bool has_flawed_numbers(const struct evidence *e, uint64_t words)
{
	const struct reading *r = e->reading;
	const uint64_t numbers = r->numbers.count - MIN(r->numbers.count, has_one_unit(e) ? 0 : e->seen->units.count);
	const bool has_placeholder = words == r->words.count && !r->has_other_words;
	const bool has_codes = r->codes.count > 0 || (2 * r->code_words >= words && !(r->has_amounts && r->reals > 0));

	if (has_codes || (e->is_json && e->seen->literals == 0))
		return false;
	return (numbers > words || (has_placeholder && words <= numbers * WORDS_PER_NUMBER_MAX)) &&
	       (has_word_at_edge(e, words) || !column_is_named_as_code(e));
}

static void doubt_words(const struct evidence *e, const struct tally *word, uint64_t count)
{
	char option[sizeof("--skip-row 18446744073709551615")];

	snprintf(option, sizeof(option), "--skip-row %" PRIu64, word->line);
	if (has_word_at_edge(e, count))
		notes_doubt(e->plan->notes, e->column->name, word, option,
			    "the only word among numbers; leave out a row of units or totals, or use --type TEXT");
	else
		column_doubt(e, word, "--type", column_literal_type(e),
			     "not a number like the others; correct it, make it NULL with --null, or keep it");
}

/* Whether the column's spellings mean more than its numbers: 007, +49, a version 1.10, or an id in a JSON string. */
static bool has_labels(const struct evidence *e)
{
	const struct reading *r = e->reading;
	const bool is_quoted = e->is_json && e->seen->literals == 0;
	const bool is_literal = e->is_json && e->seen->quoted_numbers.count == 0;

	if (r->zero_codes > 0 || r->codes.count > (r->reals > 0 ? r->real_codes : 0))
		return true;
	if (r->pluses == r->numbers.count && r->reals + e->seen->units.count == 0)
		return true;
	if (is_quoted)
		return e->seen->respelled.count > 0 || column_is_named_as_code(e);
	return r->has_end_zeros && !is_literal && column_is_named(e, "version|release|section|chapter");
}

const char *plan_number_type(const struct evidence *e)
{
	const struct reading *r = e->reading;
	uint64_t words;
	const struct tally *word = find_words(e, &words);

	if (e->seen->literals > 0 && e->seen->strings.count == 0 && r->codes.count > 0) {
		column_note(e, &r->codes, "an integer beyond 64 bits is kept as text");
		return NULL;
	}
	if (r->zero_codes > 0 && words == 0 && r->has_amounts && r->grouped == 0 && !column_is_named_as_code(e))
		column_doubt(e, &r->codes, "--type", "NUMERIC", "a leading zero among amounts; --type TEXT keeps it");
	if (r->numbers.count + e->seen->infinities.count == 0 || r->zero_codes > 0)
		return NULL;
	if (words > 0) {
		if (has_flawed_numbers(e, words))
			doubt_words(e, word, words);
		else if (words <= r->numbers.count * WORDS_PER_NUMBER_MAX)
			column_note(e, word, "not all values are numbers of one kind, so they are kept as they are");
		return NULL;
	}
	if (r->numbers.count > 0 && has_labels(e)) {
		column_note(e, r->codes.count > 0 ? &r->codes : &e->seen->quoted_numbers,
			    "its spelling or the column's name shows a label, so the column keeps text");
		return NULL;
	}
	if (r->reals + e->seen->infinities.count == 0)
		return r->codes.count == 0 ? "INTEGER" : NULL;
	return r->wide.count > 0 ? "NUMERIC" : "REAL";
}

/* A column that takes every type is read like a new one if its values are mostly numbers. */
static void check_untyped(const struct evidence *e)
{
	const struct column_survey *seen = e->seen;
	const struct reading *r = e->reading;
	struct conversion *how = &e->column->conversion;
	const uint64_t formatted = r->restyled.count + seen->dressed.count + r->pluses;
	uint64_t words;
	const struct tally *word = find_words(e, &words);

	if (r->numbers.count == 0 || has_labels(e))
		return;
	if (words > 0) {
		if (seen->blobs.count == 0 && has_flawed_numbers(e, words))
			doubt_words(e, word, words);
	} else if (formatted == 0 && seen->quoted_numbers.count > 0 && how->kind == KIND_ANY) {
		if (seen->quoted_numbers.count < r->numbers.count)
			column_doubt(e, &seen->quoted_numbers, "--type", "NUMERIC",
				     "a string among numbers; convert it, or use --exact");
	} else {
		how->has_numbers = formatted + seen->missing.count + seen->infinities.count + seen->strings.count > 0;
	}
}

static void check_losses(const struct evidence *e)
{
	const struct planned_column *c = e->column;
	const bool is_declared = c->target != NULL && column_kind_of(c->target->type) != KIND_ANY;
	/* Versions that reach 1.20 and 1.30 would also have 1.25. */
	const bool has_padded_tenths = __builtin_popcount(e->seen->padded_tenths) > 2 && !e->seen->has_hundredths;

	if (c->conversion.kind != KIND_INTEGER)
		column_doubt(
		    e, &e->reading->rounded, "--type", is_declared ? "NUMERIC" : "TEXT",
		    "a REAL would round this number; TEXT keeps its digits, and --type NUMERIC accepts the loss");
	if (e->seen->respelled.count > 0 && !e->reading->has_amounts && !has_padded_tenths &&
	    e->seen->units.count == 0 && !is_declared &&
	    !column_is_named(e, "price|amount|cost|total|fee|rate|weight|kg"))
		column_doubt(e, &e->seen->respelled, "--type", "TEXT",
			     "values that differ only by zeros at their end would become one number; if they are, use "
			     "--type REAL");
}

void plan_check_numbers(const struct evidence *e)
{
	const struct column_survey *seen = e->seen;
	struct conversion *how = &e->column->conversion;
	const bool is_typed = column_kind_is_number(how->kind);
	const bool prefers_comma =
	    e->file.comma ||
	    (!e->file.point && (e->plan->records->separator == ';' || seen->comma.grouped > seen->point.grouped));
	const bool keeps_quoted = how->kind == KIND_ANY && seen->has_quoted_numbers && !how->all_quoted;

	if (!is_typed && !how->is_forced && e->column->target != NULL)
		check_untyped(e);
	if (!how->is_forced && (how->has_numbers || !keeps_quoted))
		check_losses(e);
	if (!is_typed && !how->has_numbers)
		return;
	how->cuts_unit = has_one_unit(e);
	if (e->is_mark_in_doubt)
		notes_doubt(
		    e->plan->notes, e->column->name, &seen->two_readings, prefers_comma ? "--decimal ," : "--decimal .",
		    "this may be a fraction or thousands; name the decimal mark with --decimal . or --decimal ,");
	if (how->is_forced || e->is_mark_in_doubt)
		return;
	if (!how->is_mark_named)
		notes_add(e->plan->notes, e->column->name, &e->reading->restyled, "read as a number with a decimal %s",
			  how->mark == ',' ? "comma" : "point");
	if (seen->units.count > 0 && how->cuts_unit)
		notes_add(e->plan->notes, e->column->name, &seen->units, "stored as the number alone, without \"%s\"",
			  seen->first_unit.unit);
	else if (seen->units.count == 0)
		column_note(e, seen->dressed.count > 0 ? &seen->dressed : &seen->quoted_numbers, "read as a number");
}

/* plan_numbers.c - decides whether a column has numbers, and how they are spelled; see plan_column.h. */
#include <ctype.h>
#include <inttypes.h>
#include <sys/param.h>

#include "shell/import/types/plan_column.h"

#define WORDS_PER_NUMBER_MAX 9  /* with more words it is a column of texts, whatever they are */
#define THOUSANDS_SURE       8  /* so many values like 1,234 and none like 1,23 are no fractions */
#define INTEGERS_SURE        32 /* nor is one among so many integers */
#define MISPRINTS_RARE       10 /* some programs print a few doubles, at most one of so many, with another last digit */

#define ROUNDING "a REAL would round this number; TEXT keeps its digits, and --type NUMERIC accepts the loss"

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
	/* A file that pads decimals, as in 12.500, would write 950 as 950.000. So a bare 950 puts the point in doubt. */
	return file->point || !(is_semicolon || is_integer || (has_integers && seen->has_end_zeros)) ? '.' : 0;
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

/* Whether the numbers mean the same without their units. $5 beside 3 does; 5% beside 0.05 may not, and neither does
 * 3 days in a column of a type such as INTERVAL or STRING. */
static bool has_one_unit(const struct evidence *e)
{
	const struct column_survey *seen = e->seen;
	const struct conversion *how = &e->column->conversion;

	return !seen->has_other_units && (seen->first_unit.is_money || how->is_forced ||
					  (seen->units.count >= e->reading->numbers.count && how->kind != KIND_MIXED));
}

/* A row of units or of totals has its word in the first row, or in the first column of the last. */
static void doubt_words(const struct evidence *e, const struct tally *word)
{
	const struct survey *s = e->plan->survey;
	const bool is_unit = word->line == s->first_line && strpbrk(word->example, "0123456789") == NULL;
	const bool is_label = word->line == s->last_line && e->column == e->plan->columns && e->plan->column_count > 1;
	char option[sizeof("--skip-row 18446744073709551615")];

	snprintf(option, sizeof(option), "--skip-row %" PRIu64, word->line);
	if (word->count == 1 && e->seen->literals == 0 && (is_unit || is_label))
		notes_doubt(e->plan->notes, e->column->name, word, option,
			    "the only word among numbers; leave out a row of units or totals, or use --type TEXT");
	else
		column_doubt_spelling(e, word,
				      "not a number like the others; correct it, make it NULL with --null, or keep it");
}

static bool has_only_strings(const struct column_survey *seen)
{
	return seen->strings > 0 && seen->literals == 0;
}

/* Whether the values that are no numbers are flaws. Otherwise the column has labels, and some look like numbers. */
static bool are_flaws(const struct evidence *e, uint64_t words, uint64_t numbers)
{
	const struct reading *r = e->reading;
	const bool is_placeholder = words == r->words.count && !e->seen->has_other_words;
	const bool are_codes = 2 * e->seen->code_words >= words && !(r->has_amounts && r->reals > 0);

	return r->codes.count + e->seen->blobs == 0 && !are_codes && !has_only_strings(e->seen) &&
	       words <= numbers * (is_placeholder ? WORDS_PER_NUMBER_MAX : 1);
}

/* Whether the spellings mean more than the numbers: 007, 1e5 among integers, only integers like +49, or "1.10". */
static bool has_codes(const struct evidence *e)
{
	const struct reading *r = e->reading;

	return r->zero_codes > 0 || r->codes.count > (r->reals > 0 ? r->real_codes : 0) ||
	       (r->pluses > 0 && r->pluses == r->numbers.count && r->reals + e->seen->units.count == 0) ||
	       (has_only_strings(e->seen) && e->seen->versions.count > 0 && !r->has_amounts);
}

bool plan_finds_numbers(const struct evidence *e)
{
	const struct reading *r = e->reading;
	const uint64_t units = has_one_unit(e) ? 0 : e->seen->units.count, words = r->words.count + units;
	const struct tally *odd = r->words.count > 0 ? &r->words : units > 0 ? &e->seen->units : &r->codes;

	if (words == 0 && !has_codes(e))
		return r->numbers.count + e->seen->infinities > 0;
	if (words > 0 && are_flaws(e, words, r->numbers.count - MIN(units, r->numbers.count)))
		doubt_words(e, odd);
	else if (e->column->target != NULL)
		return false;
	else if (words == 0 && r->zero_codes > 0 && r->has_amounts && r->grouped == 0)
		column_doubt(e, odd, "--type", "NUMERIC", "a leading zero among amounts; --type TEXT keeps it");
	else if (words <= r->numbers.count && r->numbers.count + e->seen->literals > 0 && r->zero_codes == 0)
		column_note(e, odd,
			    words > 0 ? "not all values are numbers of one kind, so each keeps its spelling"
				      : "a code, or an integer beyond 64 bits, so the column keeps its spellings");
	return false;
}

/* A column that takes every type is read like a new one if it has only numbers. Plain ones in quotes may be texts. */
static void check_untyped(const struct evidence *e)
{
	const struct column_survey *seen = e->seen;
	const struct reading *r = e->reading;
	struct conversion *how = &e->column->conversion;
	const uint64_t formatted = r->restyled.count + r->pluses + seen->units.count;

	if (r->numbers.count == 0 || !plan_finds_numbers(e))
		return;
	if (formatted > 0 || seen->quoted_numbers.count == 0 || how->kind != KIND_ANY)
		how->has_numbers = formatted + seen->missing.count + seen->infinities + seen->strings > 0;
	else if (seen->quoted_numbers.count < r->numbers.count)
		column_doubt(e, &seen->quoted_numbers, "--type", "NUMERIC",
			     "a string among numbers; convert it, or use --exact");
}

static void check_losses(const struct evidence *e)
{
	const struct planned_column *c = e->column;
	const struct reading *r = e->reading;
	const bool is_declared = c->target != NULL && column_kind_of(c->target->type) != KIND_ANY;
	const bool has_misprints = r->misprinted.count * MISPRINTS_RARE > r->long_fractions;
	const bool has_moved_minus = r->restyled.example[0] == '(' || isdigit((uint8_t)r->restyled.example[0]);

	if (c->conversion.kind != KIND_INTEGER)
		column_doubt(e, has_misprints ? &r->misprinted : &r->rounded, "--type",
			     is_declared ? "NUMERIC" : "TEXT", ROUNDING);
	if (!r->has_amounts && e->seen->units.count == 0 && !is_declared)
		column_doubt(e, &e->seen->versions, "--type", "TEXT",
			     "these may be versions, and 1.1 and 1.10 would be one number; if not, use --type REAL");
	if (has_moved_minus && r->restyled.count == r->numbers.count && !is_declared &&
	    r->reals + r->grouped + e->seen->units.count == 0)
		column_doubt(e, &r->restyled, "--type", "TEXT",
			     "these may be years or codes; if they are all negative numbers, use --type INTEGER");
}

/* Grizzly exports no such number, but the scripts that migrate from other servers do. Without a numeric type, a number
 * in quotes stays a text, and so does one with a comma unless the user has named that mark. */
void plan_check_exact_numbers(const struct evidence *e)
{
	const struct planned_column *c = e->column;
	const enum column_kind kind = column_kind_of(c->type);
	const struct reading *r = e->plan->options->decimal == ',' ? &e->seen->comma : &e->seen->point;

	if (column_kind_is_number(kind)) /* Except in a REAL column, a whole double becomes its exact integer. */
		column_doubt(e, kind == KIND_REAL ? &r->respelled : &r->shortened, "--type", "NUMERIC", ROUNDING);
	else if (kind == KIND_ANY && !e->seen->has_quoted_numbers)
		column_doubt(e, &r->respelled, "--type", "TEXT", ROUNDING);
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
	if (how->cuts_unit)
		notes_add(e->plan->notes, e->column->name, &seen->units, "stored as the number alone, without \"%s\"",
			  seen->first_unit.unit);
	column_note(e, &seen->quoted_numbers, "read as a number");
}

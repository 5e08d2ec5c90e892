/* plan_dates.c - converts a column's dates and times if only one form fits them all; see plan_column.h. */
#include "shell/import/read/foreign.h"
#include "shell/import/types/plan_column.h"

#define SURE_YEAR_MIN 1969 /* as in strptime(); an earlier year of two digits may be in the future instead */
#define MONTHS        12
#define SERIAL_DIGITS 5
#define JULIAN_DIGITS 7

#define DATE_NAME "date$|datum$|^(born|birthday|dob)$" /* only the name tells 46053 from an amount */
#define LIKE_DATE                                                                                                      \
	"^([a-z]+,? )?([0-9]{1,2}(\\.? [^0-9 ]+ |[./-][0-9]+[./-])[12][0-9]{3}|"                                       \
	"[12][0-9]{3}([./-][0-9]{1,2}){2})([ T][0-9]+:|$)"

static bool is_declared(const struct evidence *e, const char *word)
{
	return e->column->type != NULL && strcasestr(e->column->type, word) != NULL;
}

/* 1/1/2020, 2/1/2020 and so on over several years are months, not the first days of each January. */
static bool is_monthly(const struct date_survey *s, const struct date_order *o)
{
	return !o->has_later_days && s->dates.count > MONTHS && o->year_max > o->year_min;
}

/* Whether the file speaks against an order that converts the column's dates, as `other` does. */
static bool is_outweighed(const struct evidence *e, enum date_form form, enum date_form other)
{
	const struct date_survey *s = &e->seen->dates;
	const struct date_order *o = &s->orders[form], *rival = &s->orders[other];
	const int more_years = (o->year_max - o->year_min) - (rival->year_max - rival->year_min);

	if (form == DATE_YMD) /* The days of 31.01.24 and 01.02.24 would be years far apart. */
		return more_years > 0 || (more_years == 0 && strchr(s->dates.example, '/') != NULL);
	if (other == DATE_YMD)
		return false;
	if (e->file.day_first != e->file.month_first)
		return e->file.day_first == (other == DATE_DMY);
	return is_monthly(s, rival) && !is_monthly(s, o);
}

/* Returns the likeliest order; *rival is another that fits as well, or DATE_NONE. */
static enum date_form choose_order(const struct evidence *e, enum date_form *rival)
{
	const struct date_survey *s = &e->seen->dates;
	enum date_form best = DATE_NONE;

	*rival = DATE_NONE;
	if (s->two_days.count == 0 && !s->orders[DATE_YMD].is_wrong)
		return DATE_YMD;
	for (enum date_form form = DATE_DMY; form <= DATE_YMD; form++) {
		if (s->orders[form].is_wrong)
			continue;
		if (best == DATE_NONE || is_outweighed(e, best, form))
			best = form;
		else if (*rival == DATE_NONE && s->two_days.count > 0 && !is_outweighed(e, form, best))
			*rival = form;
	}
	return best;
}

static const char *convert_dates(const struct evidence *e)
{
	const struct date_survey *s = &e->seen->dates;
	enum date_form rival, form = choose_order(e, &rival);
	const struct date_order *o = &s->orders[form];
	char value[sizeof("dmy:1940")], text[ERRMSG_TEXT_MAX];

	snprintf(value, sizeof(value), o->has_short_years ? "%s:%d" : "%s", date_form_name(form), DATE_FIRST_YEAR);
	if (s->obstacles.count > 0) {
		column_doubt_spelling(
		    e, &s->obstacles,
		    "not a date like the others; correct it, or keep all as typed, which SQL cannot sort");
	} else if (rival != DATE_NONE) {
		snprintf(text, sizeof(text), "the dates can be read as %s or as %s; name their form with --date",
			 date_form_name(form), date_form_name(rival));
		column_doubt(e, &s->two_days, "--date", value, text);
	} else if (o->has_short_years && o->year_min < SURE_YEAR_MIN) {
		column_doubt(e, &s->dates, "--date", value,
			     "the years lack their century; name the earliest year with --date");
	} else {
		notes_add(e->plan->notes, e->column->name, &s->dates, "read as %s, and stored as ISO dates", value);
		e->column->conversion.date = (struct date_format){form, DATE_FIRST_YEAR};
	}
	return DATE_TYPE;
}

static const char *convert_times(const struct evidence *e)
{
	const struct date_survey *s = &e->seen->dates;
	const bool is_sure = is_declared(e, "TIME") || s->other_times.count > 0;

	if (s->non_times.count > 0) {
		if (is_sure)
			column_doubt_spelling(
			    e, &s->non_times,
			    "not a time like the others; correct it, or keep all as typed, which SQL cannot sort");
		return NULL;
	}
	if (!is_sure && s->iso_times == 0 && strlen(s->short_times.example) < strlen("9:05:00")) /* as the scale 1:50 */
		return NULL;
	if (s->other_times.count > 0)
		e->column->conversion.date.form = DATE_TIME;
	e->column->conversion.pads_hour = s->other_times.count == 0;
	column_note(e, s->other_times.count > 0 ? &s->other_times : &s->short_times, "stored as ISO times");
	return TIME_TYPE;
}

/* SQLite's functions read Julian days and seconds since 1970, so a column of timestamps may well have those. */
static void check_numbers_as_dates(const struct evidence *e)
{
	const struct date_survey *s = &e->seen->dates;
	const struct tally *numbers = &e->reading->numbers;
	const bool has_only_dates = numbers->count == s->obstacles.count && s->dates.count == 0;
	char iso[DATE_SIZE];

	if (has_only_dates && s->number_digits == 1u << SERIAL_DIGITS) {
		column_doubt(e, numbers, "--date", "serial",
			     "these may be a spreadsheet's day numbers; --type INTEGER keeps them");
	} else if (has_only_dates && strlen(numbers->example) == strlen("20240131") &&
		   date_to_iso(iso, numbers->example, strlen("20240131"), DATE_YMD)) {
		column_note(e, numbers, "read as ymd, and stored as ISO dates");
		e->column->conversion.date.form = DATE_YMD;
	} else if (!is_declared(e, "TIME") || s->number_digits < 1u << JULIAN_DIGITS) {
		column_doubt(e, numbers, "--type", "ANY",
			     "a number among dates; convert it with --date (epoch, epoch-ms, serial), or keep it");
	}
}

static bool matches(const char *pattern, const char *text)
{
	return foreign_matches(pattern, text, strchr(text, '\0'));
}

const char *plan_dates(const struct evidence *e)
{
	const struct date_survey *s = &e->seen->dates;
	const uint64_t numbers = e->reading->numbers.count, odd_times = s->short_times.count + s->other_times.count;
	const bool is_date = is_declared(e, "DATE") || is_declared(e, "TIMESTAMP");
	const bool may_be_serial =
	    e->column->type == NULL && s->number_digits == 1u << SERIAL_DIGITS && numbers == s->obstacles.count;
	const bool is_unread = s->words > 0 && matches(LIKE_DATE, s->obstacles.example);

	if (s->dates.count > 0 && (is_date || (s->has_sure_date && s->dates.count + s->iso_dates >= s->words)))
		return convert_dates(e);
	if (odd_times > 0 && odd_times + s->iso_times > s->non_times.count)
		return convert_times(e);
	if (is_date ? numbers > 0 : may_be_serial && matches(DATE_NAME, e->column->name))
		check_numbers_as_dates(e);
	else if (is_unread && is_date)
		column_doubt_spelling(e, &s->obstacles,
				      "no form of --date reads this; correct it, or keep it as typed");
	else if (is_unread)
		column_note(e, &s->obstacles, "no form of --date reads this, so it stays as typed");
	e->column->conversion.nulls_missing = is_date && s->iso_dates > 0 && e->seen->missing.count > 0;
	return NULL;
}

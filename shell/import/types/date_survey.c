/* date_survey.c - see date_survey.h. */
#include "shell/import/types/date_survey.h"

#include <stdlib.h>
#include <sys/param.h>

#include "shell/import/types/dates.h"

#define WORDS_LEAD 64 /* with so many more words than dates or times, the search ends */
#define YEAR_MIN   1000

/* For a cell that converts. Short ones of digits and points alone, as 1.2.24, may be versions, and 1,2,24 a list. */
static bool is_sure_date(const struct cell *cell)
{
	char text[EXAMPLE_SIZE];

	notes_example(text, cell->text, cell->len);
	return text[strspn(text, cell->len < strlen("1.2.2024") ? "0123456789, ." : "0123456789, ")] != '\0';
}

/* Returns the year, or 0. A date with a short year and a month's name is never read with the year first. */
static int convert(char iso[DATE_SIZE], const struct cell *cell, enum date_form form, bool *is_short)
{
	int year;

	if (*is_short || !date_convert(iso, cell->text, cell->len, (struct date_format){form, 0})) {
		if (!date_convert(iso, cell->text, cell->len, (struct date_format){form, DATE_FIRST_YEAR}) ||
		    (form == DATE_YMD && cell->len > 3 && MAX(cell->text[2], cell->text[3]) >= 'A'))
			return 0;
		*is_short = true;
	}
	year = atoi(iso);
	return year >= YEAR_MIN && iso_is_date(iso, strlen(iso)) ? year : 0;
}

/* False: no remaining order converts the cell. */
static bool narrow_orders(struct date_survey *s, const struct cell *cell, uint64_t line)
{
	char iso[DATE_YMD + 1][DATE_SIZE];
	struct date_order orders[DATE_YMD + 1];
	const char *first = NULL;
	bool differs = false;

	memcpy(orders, s->orders, sizeof(orders));
	for (enum date_form form = DATE_DMY; form <= DATE_YMD; form++) {
		struct date_order *o = &orders[form];
		const int year = o->is_wrong ? 0 : convert(iso[form], cell, form, &o->has_short_years);

		o->is_wrong = year == 0;
		if (o->is_wrong)
			continue;
		o->year_min = o->year_min == 0 ? year : MIN(o->year_min, year);
		o->year_max = MAX(o->year_max, year);
		o->has_later_days |= memcmp(iso[form] + strlen("2024-01-"), "01", 2) != 0;
		differs |= first != NULL && strcmp(first, iso[form]) != 0;
		first = iso[form];
	}
	if (differs)
		tally_add(&s->two_days, line, cell->text, cell->len);
	if (first != NULL)
		memcpy(s->orders, orders, sizeof(orders));
	return first != NULL;
}

/* Within a day, all times after a blank sort before those after a T. */
static bool is_sortable(struct date_survey *s, const char *text, size_t len)
{
	if (!iso_is_date(text, len))
		return false;
	if (len > ISO_DAY_LEN && s->separator == 0)
		s->separator = text[ISO_DAY_LEN];
	return len == ISO_DAY_LEN || text[ISO_DAY_LEN] == s->separator;
}

/* For an ISO date. Unlike the conversion, SQLite also reads February 30 and 24:00. */
static bool iso_converts(const char *text, size_t len)
{
	char iso[DATE_SIZE];

	return (text[0] != '0' && memcmp(text + strlen("2024-01-"), "29", 2) < 0 && len < DATE_SIZE / 2 &&
		(len == ISO_DAY_LEN || memcmp(text + ISO_DAY_LEN + 1, "24", 2) < 0)) ||
	       date_convert(iso, text, len, (struct date_format){DATE_YMD, 0});
}

static void add_date(struct date_survey *s, const struct cell *cell, uint64_t line)
{
	bool converts;

	if (is_sortable(s, cell->text, cell->len)) {
		s->iso_dates++;
		converts = iso_converts(cell->text, cell->len);
	} else if ((converts = narrow_orders(s, cell, line))) {
		tally_add(&s->dates, line, cell->text, cell->len);
		s->has_sure_date = s->has_sure_date || is_sure_date(cell);
	} else {
		s->words++;
	}
	if (!converts)
		tally_add(&s->obstacles, line, cell->text, cell->len);
}

static void add_time(struct date_survey *s, const struct cell *cell, uint64_t line)
{
	char iso[DATE_SIZE] = "0";
	const size_t zeros = cell->len > 1 && cell->text[1] == ':', len = MIN(cell->len, sizeof(iso) - 1);

	memcpy(iso + zeros, cell->text, len);
	if (len > 2 && iso[0] >= '2' && iso[0] <= '9' && iso[1] >= '0' && iso[1] <= '9') /* a timetable's 25:10 */
		iso[0] = '0';
	if (len < DATE_SIZE / 2 && iso_is_time(iso, zeros + len)) {
		s->iso_times += zeros == 0;
		if (zeros > 0)
			tally_add(&s->short_times, line, cell->text, cell->len);
	} else {
		const bool converts = date_convert(iso, cell->text, cell->len, (struct date_format){DATE_TIME, 0});

		tally_add(converts ? &s->other_times : &s->non_times, line, cell->text, cell->len);
	}
}

void date_survey_add(struct date_survey *s, const struct cell *cell, uint64_t line)
{
	if (s->words < s->dates.count + s->iso_dates + WORDS_LEAD)
		add_date(s, cell, line);
	if (s->non_times.count < s->iso_times + s->short_times.count + s->other_times.count + WORDS_LEAD)
		add_time(s, cell, line);
}

void date_survey_add_number(struct date_survey *s, const struct numeral *n, const struct cell *cell, uint64_t line)
{
	s->number_digits |= 1u << (n->json[0] == '-' ? 0 : MIN(n->integer_len, 31));
	tally_add(&s->obstacles, line, cell->text, cell->len);
	tally_add(&s->non_times, line, cell->text, cell->len);
	s->words++;
}

/* date_survey.c - see date_survey.h. */
#include "shell/import/types/date_survey.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/buf.h"
#include "shell/import/types/date_simplify.h"
#include "shell/import/types/dates.h"
#include "shell/import/types/iso_time.h"

#define WORDS_LEAD 8    /* with so many more words than dates, the search ends */
#define FIRST_YEAR 1969 /* the one that the note suggests, as in POSIX's strptime() */
#define IS_ISO     (1u << DATE_NONE)

/* Returns those of the orders that convert the text. */
static unsigned orders_converting(unsigned orders, int first_year, const char *text, size_t len)
{
	char iso[DATE_SIZE];

	for (enum date_form form = DATE_DMY; form <= DATE_YMD; form++)
		if ((orders & 1u << form) != 0 &&
		    !(date_convert(iso, text, len, (struct date_format){form, first_year}) &&
		      iso_is_date(iso, strlen(iso))))
			orders &= ~(1u << form);
	return orders;
}

/* Digits and points alone, as in 1.2.24, are more likely a version. */
static bool is_unusual_date(const char *text, size_t len)
{
	char plain[DATE_SIMPLE_SIZE];
	unsigned forms;

	if (!date_simplify(plain, text, len))
		return false;
	forms = date_forms_of(plain, strlen(plain));
	if (forms != 0)
		return forms != IS_ISO || strlen(plain) != len;
	return plain[strspn(plain, "0123456789.,- ")] != '\0' &&
	       orders_converting(DATE_ANY_ORDER, FIRST_YEAR, text, len) != 0;
}

static void narrow_orders(struct date_survey *s, const char *text, size_t len, uint64_t line)
{
	const unsigned remaining = DATE_ANY_ORDER & ~s->wrong_orders;
	const unsigned with_long_year = orders_converting(remaining & ~s->short_orders, 0, text, len);
	const unsigned with_short_year = orders_converting(remaining & ~with_long_year, FIRST_YEAR, text, len);

	s->short_orders |= with_short_year;
	if ((with_long_year | with_short_year) == 0)
		tally_add(&s->obstacles, line, text, len);
	else
		s->wrong_orders = DATE_ANY_ORDER & ~(with_long_year | with_short_year);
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

/* For an ISO date. Unlike --date, SQLite also reads the year 0, February 30 and 24:00. */
static bool surely_converts(const char *text, size_t len)
{
	return text[0] != '0' && memcmp(text + strlen("2024-01-"), "29", 2) < 0 &&
	       (len == ISO_DAY_LEN || memcmp(text + ISO_DAY_LEN + 1, "24", 2) < 0);
}

void date_survey_add(struct date_survey *s, const char *text, size_t len, uint64_t line)
{
	unsigned forms;

	if (s->words >= s->dates.count + s->iso_dates + WORDS_LEAD)
		return;
	if (is_sortable(s, text, len)) {
		s->iso_dates++;
		if (!surely_converts(text, len) && orders_converting(1u << DATE_YMD, 0, text, len) == 0)
			tally_add(&s->obstacles, line, text, len);
		return;
	}
	forms = date_forms_of(text, len);
	if (forms != IS_ISO && s->plain_lead > -WORDS_LEAD)
		s->plain_lead += forms != 0 ? 1 : -1;
	if ((forms & DATE_ANY_ORDER) != 0 || iso_resembles_date(text, len) || is_unusual_date(text, len))
		tally_add(&s->dates, line, text, len);
	else if (forms != IS_ISO)
		s->words++;
	narrow_orders(s, text, len, line);
}

/* The usual column of numbers needs no parsing either. */
void date_survey_add_number(struct date_survey *s, const char *text, size_t len, uint64_t line)
{
	if (s->dates.count > 0)
		narrow_orders(s, text, len, line);
	else if (len < strlen("20240131"))
		tally_add(&s->obstacles, line, text, len);
}

/* Appends "--date day=dmy or =mdy". */
static void put_option(struct buf *out, const struct date_survey *s, const char *column, const char *quote)
{
	const bool is_short = (s->short_orders & ~s->wrong_orders) != 0;
	const bool is_any_order_right = s->wrong_orders == 0 && !is_short;
	const char *separator = "";

	buf_printf(out, "--date %s%.100s", quote, column);
	for (enum date_form form = is_any_order_right ? DATE_YMD : DATE_DMY; form <= DATE_YMD; form++) {
		if ((s->wrong_orders & 1u << form) != 0)
			continue;
		buf_printf(out, "%s=%s", separator, date_form_name(form));
		if (is_short)
			buf_printf(out, ":%d", FIRST_YEAR);
		buf_puts(out, quote);
		quote = "";
		separator = " or ";
	}
	if (is_short)
		buf_printf(out, " for the years %d to %d", FIRST_YEAR, FIRST_YEAR + 99);
}

void date_survey_note(const struct date_survey *s, struct notes *notes, const char *column, const char *quote)
{
	/* The unusual forms may be no dates, and they are stored unchanged, so the note about them is only advice. */
	const bool is_advice = s->plain_lead <= 0;
	struct notes uncounted = {.to = notes->to};
	struct buf remedy = {0};

	if (s->dates.count == 0 || s->dates.count + s->iso_dates <= s->words)
		return;
	if (s->obstacles.count >= s->dates.count + s->words) {
		buf_puts(&remedy, "rewrite them like 2024-01-31 17:05:00+01:00");
	} else {
		if (s->obstacles.count > 0)
			buf_printf(&remedy, "correct line %" PRIu64 " (\"%s\")%s, then ", s->obstacles.line,
				   s->obstacles.example, s->obstacles.count > 1 ? " and others" : "");
		buf_puts(&remedy, "use ");
		put_option(&remedy, s, column, quote);
	}
	buf_put_u8(&remedy, '\0');
	notes_add(is_advice ? &uncounted : notes, column, &s->dates,
		  "SQL cannot sort or read dates in this form; to convert them, %s%s",
		  remedy.failed ? "see --date" : (const char *)remedy.data, is_advice ? " (advice only)" : "");
	buf_fini(&remedy);
}

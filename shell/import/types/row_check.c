/* row_check.c - see row_check.h. A check that returns true has changed an option, and so cannot apply again. */
#include "shell/import/types/row_check.h"

#include <ctype.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>

#define DIGITS        "0123456789"
#define YEAR_STEP_MAX 10  /* between two or three years that name columns */
#define RARE_VALUE    100 /* a name that is only one of so many values is no sign of a missing header */

struct check {
	struct read_options *next;
	const struct records *records;
	const struct survey *survey;
	const struct table *table;
	struct notes *notes;
};

/* ---- the header */

/* These signs tell whether the first row is a header or data. */
struct signs {
	struct tally values; /* names that are numbers other than years, or like the values below them */
	struct tally years;
	struct tally recurring; /* names that are also values of their columns */
	size_t years_alike;     /* those of the years that the values below them resemble */
	bool has_leap;          /* between two years */
	bool has_label;         /* a word above numbers, dates or addresses; a year above small fractions or texts */
	bool has_known;         /* the name of a column of the table */
	size_t unnamed;
};

static bool is_date(const char *text)
{
	char iso[DATE_SIZE];
	size_t len = strlen(text);

	return date_to_iso(iso, text, len, DATE_YMD) || date_to_iso(iso, text, len, DATE_DMY) ||
	       date_to_iso(iso, text, len, DATE_MDY);
}

static bool is_address_or_boolean(const char *text)
{
	return fnmatch("?*@?*.[A-Za-z]*", text, 0) == 0 || fnmatch("http*://*", text, 0) == 0 ||
	       strcasecmp(text, "true") == 0 || strcasecmp(text, "false") == 0;
}

static bool is_year(const char *text)
{
	return fnmatch("1[5-9][0-9][0-9]", text, 0) == 0 || fnmatch("2[01][0-9][0-9]", text, 0) == 0;
}

/* Whether both have digits and differ only in numbers of a similar length, as 9:05 and 10:30, or $5 and $12. */
static bool have_one_shape(const char *a, const char *b)
{
	const bool has_digit = strpbrk(a, DIGITS) != NULL;

	while (*a != '\0' && (*a == *b || (isdigit((uint8_t)*a) && isdigit((uint8_t)*b)))) {
		const size_t a_len = MAX(1, strspn(a, DIGITS)), b_len = MAX(1, strspn(b, DIGITS));

		if (a_len > b_len + 2 || b_len > a_len + 2)
			return false;
		a += a_len;
		b += b_len;
	}
	return has_digit && *a == *b;
}

static void weigh_name(struct signs *s, const struct check *k, size_t index)
{
	const char *name = k->records->names[index], *left = index > 0 ? k->records->names[index - 1] : "";
	const struct column_survey *below = &k->survey->columns[index];
	const uint64_t line = k->records->header_line;
	const size_t len = strlen(name);

	for (size_t i = 0; i < k->table->column_count; i++)
		s->has_known |= strcasecmp(k->table->columns[i].name, name) == 0;
	if (len == 0) {
		s->unnamed += below->values > 0;
	} else if (is_year(name)) {
		tally_add(&s->years, line, name, len);
		s->years_alike += is_year(below->first);
		s->has_leap |= is_year(left) && abs(atoi(name) - atoi(left)) > YEAR_STEP_MAX;
		s->has_label |= below->point.reals > 0 && below->dates.number_digits < 1u << strlen("2024");
		s->has_label |= below->point.numbers.count == 0 && below->point.words.count > 0;
	} else if (numeral_is_number(name, len) || have_one_shape(name, below->first) ||
		   (is_date(name) && (is_date(below->first) || k->survey->rows == 0)) ||
		   (is_address_or_boolean(name) && is_address_or_boolean(below->first))) {
		tally_add(&s->values, line, name, len);
	} else if (below->own_names * RARE_VALUE > below->values && (len > 1 || below->own_names < below->values)) {
		tally_add(&s->recurring, line, name, len);
	} else if (numeral_word(name, len) == WORD_OTHER) {
		s->has_label |= (below->point.numbers.count > 0 && below->point.words.count == 0) ||
				is_date(below->first) || is_address_or_boolean(below->first);
	}
}

/* Both options take the very first line, so they need --skip below a title. */
static bool doubt_header(const struct check *k, const struct tally *seen, bool is_header_likely)
{
	const uint64_t above = k->records->header_line - 1;
	const char *choice = is_header_likely ? "--header" : "--no-header";
	char options[64];

	if (k->records->separator != 0 && above > k->next->skip_lines)
		snprintf(options, sizeof(options), "--skip %" PRIu64 " %s", k->next->skip_lines = above, choice);
	else
		strcpy(options, choice);
	notes_doubt(k->notes, NULL, seen, options,
		    "the first row may be data; use --no-header if it is, or --header if it has the names");
	*(is_header_likely ? &k->next->header : &k->next->no_header) = true;
	return true;
}

static bool check_header(const struct check *k, struct errmsg *em)
{
	const struct records *r = k->records;
	const uint64_t line = r->header_line, names_line = MAX(line + 1, r->later_header_line);
	struct signs s = {0};
	bool are_years_names;

	for (size_t i = 0; i < r->column_count; i++) {
		const char *name = r->names[i];

		if (k->survey->rows == 0 && (strstr(name, "\xc2\x85") != NULL || strstr(name, "\u2028") != NULL))
			return stop_at_line(em, line,
					    "the lines end with U+0085 or U+2028; replace these by line feeds") ==
			       DB_OK;
		weigh_name(&s, k, i);
	}
	are_years_names = s.years_alike * 2 < s.years.count && (s.has_label || s.years.count > (s.has_leap ? 3 : 1));
	if (!s.has_known && s.values.count > 0)
		return doubt_header(k, &s.values, s.has_label || r->names[0][0] == '\0');
	if (!s.has_known && s.years.count > 0 && !are_years_names)
		return doubt_header(k, &s.years, s.has_label || r->names[0][0] == '\0');
	if (!s.has_known && s.recurring.count > 0 && !s.has_label)
		return doubt_header(k, &s.recurring, false);
	if (s.unnamed > 1)
		stop_at_line(em, line,
			     "%zu columns have no name; use --skip %" PRIu64 " if the names are in line %" PRIu64
			     ", --header if these are the names",
			     s.unnamed, names_line - 1, names_line);
	else if (k->table->column_count == 0 && k->survey->rows == 0 && r->column_count == 1 &&
		 strchr(r->names[0], ' ') != NULL)
		notes_doubt(k->notes, r->names[0], NULL, "--header",
			    "the file has only this line, which may be a message; use --header if it is a name");
	return false;
}

/* ---- the other rows */

/* False: --skip-row cannot name so many. */
static bool doubt_rows(const struct check *k, const struct tally *rows, const uint64_t *lines, const char *text)
{
	char options[SKIPPED_ROWS_MAX * sizeof(" --skip-row 18446744073709551615")], *end = options;

	if (rows->count > SKIPPED_ROWS_MAX - k->next->skipped_row_count)
		return false;
	for (size_t i = 0; i < rows->count; i++) {
		end += sprintf(end, " --skip-row %" PRIu64, lines[i]);
		k->next->skipped_rows[k->next->skipped_row_count++] = lines[i];
	}
	notes_doubt(k->notes, NULL, rows, options + 1, "%s", text);
	return true;
}

static bool check_totals(const struct check *k)
{
	const struct survey *s = k->survey;
	bool has_digits = false;

	for (size_t i = 0; i < k->records->column_count; i++)
		has_digits |= s->columns[i].point.numbers.count > 0 || strpbrk(s->columns[i].first, DIGITS) != NULL;
	if (s->totals.count == 0 || s->totals.line == s->first_line || !has_digits ||
	    k->next->accepts[ACCEPT_LAST_ROWS])
		return false;
	if (doubt_rows(k, &s->totals, s->total_lines,
		       "this row seems to have totals or a footnote; leave it out, or keep it with --accept last-rows"))
		return true;
	notes_doubt(k->notes, NULL, &s->totals, "--accept last-rows",
		    "many rows seem to have totals; remove them, or keep them");
	return k->next->accepts[ACCEPT_LAST_ROWS] = true;
}

/* Among many values of several lines, one may look like rows by chance. */
static bool check_quotes(const struct check *k)
{
	const struct oddities *odd = &k->records->odd;

	if (odd->merged_rows.count * 2 < MAX(odd->multiline_rows, 1) || k->next->accepts[ACCEPT_LINE_BREAKS])
		return false;
	notes_doubt(k->notes, NULL, &odd->merged_rows, "--no-quotes",
		    "the lines of a value in quotes look like rows; use --no-quotes if they are, else --accept "
		    "line-breaks");
	return k->next->no_quotes = true;
}

/* A single JSON object may be a row, or hold the rows. */
static bool check_only_row(const struct check *k)
{
	const struct records *r = k->records;
	size_t objects = 0;

	if (k->table->column_count > 0 || k->survey->rows != 1)
		return false;
	for (size_t i = 0; i < r->column_count; i++)
		objects += k->survey->columns[i].first[0] == '{';
	if (objects < MAX(r->column_count, 2) || r->odd.nested.count < objects || r->options.is_lines) {
		notes_add(
		    k->notes, NULL, &r->odd.nested,
		    "the only row has arrays or objects, which are stored as JSON; --rows PATH names rows in them");
		return false;
	}
	notes_doubt(k->notes, NULL, &r->odd.nested, "--rows .",
		    "the only row has nothing but objects; use --rows . if each is a row, else --format jsonl");
	k->next->json_path = ".";
	return k->next->is_row_sure = true;
}

static void report_oddities(const struct records *r, struct notes *notes)
{
	notes_add(notes, NULL, &r->odd.repeated_headers, "a row that repeats the names is skipped; --exact keeps it");
	if (!r->options.accepts[ACCEPT_NUL])
		notes_doubt(notes, NULL, &r->odd.nuls, "--accept nul",
			    "a value ends with NUL; --accept nul removes that, and --exact keeps it");
	if (r->options.accepts[ACCEPT_SHORT_ROWS])
		return;
	notes_doubt(notes, NULL, &r->odd.broken_rows, "--accept short-rows",
		    "a short row may be shifted, as after a line break without quotes; correct it, or use --accept "
		    "short-rows if it only lacks its last values");
	if (r->odd.broken_rows.count == 0)
		notes_add(notes, NULL, &r->odd.short_rows, "a row is too short; its missing values are NULL");
}

bool row_check(struct read_options *next, const struct records *r, const struct survey *survey,
	       const struct table *table, struct notes *notes, struct errmsg *em)
{
	const struct check k = {next, r, survey, table, notes};
	const bool is_header_guessed = r->header_line != 0 && !r->options.header;

	*next = r->options;
	if (r->odd.other_headers.count > 0)
		return stop_at_line(em, r->odd.other_headers.line,
				    "the names are repeated in another order; split the file here, or use --header if "
				    "this is data") == DB_OK;
	if (!r->options.exact) {
		if (check_quotes(&k) || check_totals(&k))
			return true;
		if (is_header_guessed && survey->begins_with_dashes &&
		    doubt_rows(&k, &(struct tally){.count = 1, .line = survey->first_line}, &survey->first_line,
			       "the row below the names has only dashes; leave it out, or keep it with --header"))
			return true;
		if ((is_header_guessed && check_header(&k, em)) || check_only_row(&k))
			return true;
	}
	report_oddities(r, notes);
	return false;
}

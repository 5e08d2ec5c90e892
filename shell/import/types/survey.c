/* survey.c - see survey.h. Pure. */
#include "shell/import/types/survey.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>

#include "common/json/base64.h"
#include "common/json/number.h"
#include "shell/import/types/convert.h"

#define WORDS_LEAD      64    /* with so many more words than numbers, a text is no longer examined */
#define IP_DIGITS_MIN   10    /* of an address that looks like a number with points between thousands */
#define FRACTIONS_TRIED 1000  /* of a column's long ones, because that is slow */
#define SUMMED_LINES    20000 /* for the same reason; larger files are rarely spreadsheets with totals */
#define SURE_SUM_MIN    100   /* a smaller number may be the sum of those above it by chance */

static inline void count_if(bool applies, struct tally *t, const struct cell *cell, uint64_t line)
{
	if (applies)
		tally_add(t, line, cell->text, cell->len);
}

/* Whether the text is an identifier or a range rather than a flawed number: 12A, PC 17599, 1.2.3, 10-20 or 3+, but not
 * <5, ca 5, 1.5* or 1O0. Nested JSON counts too. */
static bool is_code_word(const struct cell *cell)
{
	size_t digits = 0, lookalikes = 0, points = 0, blanks = 0, small_letters = 0;

	for (const char *p = cell->text; p < cell->text + cell->len; p++) {
		if (!isalnum((uint8_t)*p) && strchr("-+./:_# ", *p) == NULL)
			return cell->kind == CELL_STRING && (cell->text[0] == '{' || cell->text[0] == '[');
		digits += isdigit((uint8_t)*p) != 0;
		lookalikes += strchr("OoIl ", *p) != NULL;
		small_letters += islower((uint8_t)*p) != 0;
		points += *p == '.';
		blanks += *p == ' ';
	}
	return digits > 0 && digits + lookalikes < cell->len && (blanks == 0 || small_letters == 0) &&
	       (points != 1 || isalpha((uint8_t)cell->text[0]));
}

/* An export writes the fewest digits that identify a double, which above 2^53 are not its exact value. */
static bool is_spelled_as_exported(const struct numeral *n)
{
	char exported[NUMBER_TEXT_MAX];

	return number_put_real(exported, strtod(n->json, NULL)) == n->len && memcmp(exported, n->json, n->len) == 0;
}

/* n is NULL if this mark cannot read the cell. */
static inline void count_reading(struct reading *r, const struct numeral *n, bool is_restyled, bool other_can,
				 const struct cell *cell, uint64_t line)
{
	if (n == NULL) {
		tally_add(&r->words, line, cell->text, cell->len);
		return;
	}
	r->proofs += !other_can && !n->has_leading_zero &&
		     (n->has_mark || n->group == ',' || (n->group == '.' && n->integer_len < IP_DIGITS_MIN));
	if (n->json[0] == '-' || n->group != 0 || (!n->is_whole && n->json[n->integer_len + 1] == '0'))
		r->has_amounts = true;
	if (numeral_is_code(n, cell->kind == CELL_LITERAL)) {
		tally_add(&r->codes, line, cell->text, cell->len);
		r->zero_codes += n->has_leading_zero;
		r->real_codes += n->is_real;
		return;
	}
	tally_add(&r->numbers, line, cell->text, cell->len);
	r->reals += n->is_real;
	r->grouped += n->group != 0;
	r->pluses += n->has_plus;
	r->has_wide_integers |= n->is_rounded && !n->is_real;
	count_if(is_restyled || n->group != 0 || n->odd_minus, &r->restyled, cell, line);
	count_if(n->is_rounded && n->is_real, &r->rounded, cell, line);
	if (n->is_rounded && n->is_real && !n->is_infinite) {
		tally_add(&r->shortened, line, cell->text, cell->len);
		count_if(!is_spelled_as_exported(n), &r->respelled, cell, line);
	}
	if (n->is_long_fraction && r->long_fractions < FRACTIONS_TRIED) {
		r->long_fractions++;
		count_if(!numeral_prints_back(n), &r->misprinted, cell, line);
	}
}

/* Finds the versions 1.1 and 1.10, which would become one number, and 1.9 and 1.10, which would change places. */
static void count_version(struct column_survey *c, const struct numeral *n, const struct cell *cell, uint64_t line)
{
	const size_t decimals = n->len - n->integer_len - 1; /* without the zeros at the end */
	size_t slot = 0;

	c->has_end_zeros |= n->zeros > 0;
	if (c->point.has_amounts || n->is_whole || decimals > 2 || cell->kind == CELL_LITERAL)
		return;
	for (const char *p = n->json; *p != '\0'; p++)
		slot = *p == '.' ? slot : (slot * 10 + *p - '0') % SPELLING_SLOTS;
	slot -= decimals == 1 && slot % 10 == 9 ? 9 - 1 : 0;
	c->spellings[decimals - 1][slot] |= n->zeros > 0 ? 2 : 1;
	count_if(c->spellings[decimals - 1][slot] == 3, &c->versions, cell, line);
}

static void add_to_sum(struct column_survey *c, double value, uint64_t line)
{
	if (fabs(c->sum - value) < fabs(value) * 1e-12)
		c->sum_line = line;
	c->sum += value;
	c->addends += value != 0;
}

/* text is the cell's, or its number without the unit. False: it is no number. */
static bool count_number(struct column_survey *c, const char *text, size_t len, const struct cell *cell, uint64_t line)
{
	const bool has_moved_minus = text[0] == '-' && cell->text[0] != '-';
	struct numeral by_point, by_comma;
	const struct numeral *point = NULL, *comma = NULL;

	if (numeral_parse(&by_point, text, len, '.'))
		point = &by_point;
	if (point != NULL && (cell->kind == CELL_LITERAL || (!point->has_mark && point->group != ',')))
		comma = point;
	else if ((point == NULL || !point->has_mark || (len > 4 && text[len - 4] == '.')) && /* as in 1.200 */
		 numeral_parse(&by_comma, text, len, ','))
		comma = &by_comma;
	if (point == NULL && comma == NULL)
		return false;
	if (text == cell->text)
		date_survey_add_number(&c->dates, point != NULL ? point : comma, cell, line);
	count_if(point != NULL && comma == &by_comma, &c->two_readings, cell, line);
	count_if(cell->kind == CELL_STRING, &c->quoted_numbers, cell, line);
	c->has_quoted_numbers |= cell->kind == CELL_STRING || cell->kind == CELL_QUOTED;
	count_reading(&c->point, point, has_moved_minus, comma != NULL, cell, line);
	count_reading(&c->comma, comma, has_moved_minus || (comma == &by_comma && comma->has_mark), point != NULL, cell,
		      line);
	if (point != NULL)
		count_version(c, point, cell, line);
	else
		c->code_words += memchr(text, ',', len) == NULL; /* 10.100.100.200 */
	if (line <= SUMMED_LINES)
		add_to_sum(c, strtod((point != NULL ? point : comma)->json, NULL), line);
	return true;
}

static bool count_quantity(struct column_survey *c, const struct cell *cell, uint64_t line)
{
	struct quantity q;

	if (!numeral_split_unit(&q, cell->text, cell->len))
		return false;
	if (q.unit[0] != '\0') {
		if (c->units.count == 0)
			c->first_unit = q;
		c->has_other_units |= q.is_scaled || strcmp(c->first_unit.unit, q.unit) != 0;
		tally_add(&c->units, line, cell->text, cell->len);
	}
	return count_number(c, q.number, strlen(q.number), cell, line);
}

static void count_text(struct column_survey *c, const struct cell *cell, uint64_t line)
{
	const enum numeral_word word = numeral_word(cell->text, cell->len);
	const bool is_examined = c->point.words.count < c->point.numbers.count + c->comma.numbers.count + WORDS_LEAD;

	if (word == WORD_MISSING) {
		tally_add(&c->missing, line, cell->text, cell->len);
		count_if(cell_is_backslash_null(cell), &c->backslash_nulls, cell, line);
		return;
	}
	date_survey_add(&c->dates, cell, line);
	if (word == WORD_OTHER && is_examined && count_quantity(c, cell, line))
		return;
	if ((word == WORD_INFINITY || word == WORD_MINUS_INFINITY) && cell->kind != CELL_STRING) {
		c->infinities++;
		return;
	}
	tally_add(&c->point.words, line, cell->text, cell->len);
	tally_add(&c->comma.words, line, cell->text, cell->len);
	c->has_other_words = c->has_other_words || strncmp(c->point.words.example, cell->text, cell->len) != 0;
	c->code_words += is_examined ? is_code_word(cell) : c->code_words > 0;
	c->booleans += word != WORD_OTHER && cell->kind != CELL_STRING;
	c->blobs += cell->kind == CELL_BLOB || (cell->text[cell->len - 1] == '\'' && cell_is_blob(cell, false));
}

static void count_cell(struct column_survey *c, const struct cell *cell, uint64_t line)
{
	count_if(cell->blanks_cut, &c->blanks_cut, cell, line);
	c->strings += cell->kind == CELL_STRING;
	if (cell->len == 0)
		return;
	if (c->base64 == c->values && cell->kind != CELL_LITERAL && base64_is_valid(cell->text, cell->len)) {
		c->base64++;
		for (size_t i = 0; i < cell->len && !c->has_base64_symbol; i++)
			c->has_base64_symbol = !isalnum((uint8_t)cell->text[i]);
	}
	if (c->values++ == 0)
		notes_example(c->first, cell->text, cell->len);
	c->literals += cell->kind == CELL_LITERAL || cell->kind == CELL_BLOB;
	if ((cell->text[0] >= 'A' && cell->text[0] <= 'z') || !count_number(c, cell->text, cell->len, cell, line))
		count_text(c, cell, line);
}

/* Whether the cell is a word for a total, or begins like a total or a footnote. */
static bool is_total(const struct cell *cell)
{
	static const char *const labels[] = {"total",   "total ",   "totals", "grand total", "subtotal", "sum",
					     "average", "summe",    "gesamt", "totale",      "totaal",   "insgesamt",
					     "source:", "sources:", "note:",  "notes:"};

	for (size_t i = 0; cell->text[0] >= 'A' && i < sizeof(labels) / sizeof(labels[0]); i++) {
		const size_t len = (cell->text[0] | 0x20) == labels[i][0] ? strlen(labels[i]) : SIZE_MAX;

		if (len <= cell->len && strncasecmp(cell->text, labels[i], len) == 0 &&
		    (len == cell->len || cell->text[len] == ':' || !isalpha(labels[i][len - 1])))
			return true;
	}
	return false;
}

/* first is the row's first value; sum is a column in which the row has the sum of the numbers above, or NULL. */
static void count_total(struct survey *s, const struct records *r, const struct cell *first,
			const struct column_survey *sum, bool is_lone)
{
	const bool is_labelled = is_total(first);
	const bool is_bare = first > r->cells && s->columns[first - r->cells].sum_line == r->line;
	const bool is_sum = sum != NULL && (sum->addends > 2 || s->subtotals > 0);
	const bool is_large = is_sum && sum->addends > 3 && fabs(sum->sum) >= 2 * SURE_SUM_MIN;
	char label[EXAMPLE_SIZE];
	const bool is_subtotal = is_sum && (is_labelled || is_bare ||
					    strcasestr(notes_example(label, first->text, first->len), "total") != NULL);

	if (is_labelled || is_subtotal || (is_large && !isdigit((uint8_t)first->text[0]))) {
		s->total_lines[s->totals.count % SKIPPED_ROWS_MAX] = r->line;
		tally_add(&s->totals, r->line, first->text, first->len);
	} else if (!is_lone) { /* a single value may be a footnote */
		s->totals.count = s->subtotals;
	}
	if (is_subtotal || (is_labelled && s->subtotals > 0)) {
		s->subtotals = s->totals.count;
		for (struct column_survey *c = s->columns; c < s->columns + r->column_count; c++)
			c->sum = (double)(c->addends = 0);
	}
}

static bool has_only_dashes(const struct records *r)
{
	for (size_t i = 0; i < r->column_count; i++)
		for (size_t at = 0; at < r->cells[i].len; at++)
			if (r->cells[i].text[at] != '-' || r->cells[i].kind != CELL_BARE)
				return false;
	return true;
}

void survey_add_row(struct survey *s, const struct records *r)
{
	const struct column_survey *sum = NULL;
	const struct cell *first = NULL;
	size_t bytes = 0;

	if (s->rows++ == 0)
		s->first_line = r->line;
	s->last_line = r->line;
	for (size_t i = 0; i < r->column_count; i++) {
		struct column_survey *c = &s->columns[i];
		const struct cell *cell = &r->cells[i];

		count_cell(c, cell, r->line);
		if (cell->len == 0)
			continue;
		count_if(cell->text[0] < 'X' || !cell_is_blob(cell, r->all_quoted), &c->non_blobs, cell, r->line);
		c->own_names += cell->text[0] == r->names[i][0] && cell->len == strlen(r->names[i]) &&
				memcmp(cell->text, r->names[i], cell->len) == 0;
		sum = c->sum_line == r->line ? c : sum;
		first = first != NULL ? first : cell;
		bytes += cell->len;
	}
	s->row_bytes_max = MAX(s->row_bytes_max, bytes);
	if (s->rows == 1)
		s->begins_with_dashes = r->column_count > 1 && first != NULL && has_only_dashes(r);
	if (first != NULL && r->separator != 0 && r->column_count > 1)
		count_total(s, r, first, sum, bytes == first->len);
}

/* survey.c - see survey.h. Pure. */
#include "shell/import/types/survey.h"

#include <ctype.h>
#include <strings.h>
#include <sys/param.h>

#include "common/json/base64.h"
#include "shell/import/types/convert.h"

#define WORDS_LEAD    64 /* with so many more words than numbers, a text is no longer examined */
#define IP_DIGITS_MIN 10 /* of an address that looks like a number with points between thousands */

static inline void count_if(bool applies, struct tally *t, const struct cell *cell, uint64_t line)
{
	if (applies)
		tally_add(t, line, cell->text, cell->len);
}

/* Whether the text is an identifier or a range rather than a flawed number: 12A, PC 17599, 1.2.3, 10-20 or 3+, but not
 * <5, ca 5, 1.5* or 12.5O. Nested JSON counts too. */
static bool is_code_word(const struct cell *cell)
{
	size_t digits = 0, points = 0, blanks = 0, small_letters = 0;

	for (const char *p = cell->text; p < cell->text + cell->len; p++) {
		if (!isalnum((uint8_t)*p) && strchr("-+./:_# ", *p) == NULL)
			return cell->kind == CELL_STRING && (cell->text[0] == '{' || cell->text[0] == '[');
		digits += isdigit((uint8_t)*p) != 0;
		small_letters += islower((uint8_t)*p) != 0;
		points += *p == '.';
		blanks += *p == ' ';
	}
	return digits > 0 && (blanks == 0 || small_letters == 0) && (points != 1 || isalpha((uint8_t)cell->text[0]));
}

static bool has_mostly_words(const struct column_survey *c)
{
	return c->point.words.count > c->point.numbers.count + c->comma.numbers.count + WORDS_LEAD;
}

static void count_word(struct reading *r, bool is_code, const struct cell *cell, uint64_t line)
{
	tally_add(&r->words, line, cell->text, cell->len);
	r->code_words += is_code;
	r->has_other_words = r->has_other_words || strncmp(r->words.example, cell->text, cell->len) != 0;
}

/* n is NULL if this mark cannot read the cell. */
static void count_reading(struct reading *r, const struct numeral *n, char mark, bool other_can,
			  const struct cell *cell, uint64_t line)
{
	if (n == NULL) {
		count_word(r, mark == '.' && memchr(cell->text, ',', cell->len) == NULL, cell,
			   line); /* 10.100.100.200 */
		return;
	}
	r->proofs += !other_can && !n->has_leading_zero &&
		     (n->has_mark || n->group == ',' || (n->group == '.' && n->integer_len < IP_DIGITS_MIN));
	r->has_amounts |=
	    n->json[0] == '-' || n->group != 0 || (n->is_real && !n->is_whole && n->json[n->integer_len + 1] == '0');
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
	r->has_end_zeros |= n->zeros > 0;
	count_if(cell->kind != CELL_LITERAL && (n->group != 0 || n->odd_minus || (n->has_mark && mark == ',')),
		 &r->restyled, cell, line);
	count_if(n->is_rounded, n->is_real ? &r->rounded : &r->wide, cell, line);
}

/* Finds the versions 1.1 and 1.10, which would become one number. */
static void count_spelling(struct column_survey *c, const struct numeral *n, const struct cell *cell, uint64_t line)
{
	const size_t decimals = n->len - n->integer_len - 1;
	size_t slot = 0;
	uint8_t *first;

	if (c->point.has_amounts || n->is_whole || !n->has_mark || decimals > 2 || cell->kind == CELL_LITERAL)
		return;
	for (const char *p = n->json; *p != '\0'; p++)
		slot = *p == '.' ? slot : (slot * 10 + *p - '0') % SPELLING_SLOTS;
	c->has_hundredths |= decimals == 2;
	c->padded_tenths |= (unsigned)(n->zeros > 0) << slot % 10;
	first = &c->first_zeros[decimals - 1][slot];
	if (*first == 0)
		*first = (uint8_t)(n->zeros + 1);
	count_if(*first != (uint8_t)(n->zeros + 1), &c->respelled, cell, line);
}

/* text is the cell's, or its number without the unit. False: it is no number. */
static bool count_number(struct column_survey *c, const char *text, size_t len, const struct cell *cell, uint64_t line)
{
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
	count_reading(&c->point, point, '.', comma != NULL, cell, line);
	count_reading(&c->comma, comma, ',', point != NULL, cell, line);
	if (point != NULL)
		count_spelling(c, point, cell, line);
	return true;
}

static bool count_quantity(struct column_survey *c, const struct cell *cell, uint64_t line)
{
	struct quantity q;

	if (!numeral_split_unit(&q, cell->text, cell->len))
		return false;
	tally_add(&c->dressed, line, cell->text, cell->len);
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
	const bool is_examined = !has_mostly_words(c);
	bool is_code;

	count_if(word == WORD_MISSING, &c->missing, cell, line);
	count_if(cell_is_backslash_null(cell), &c->backslash_nulls, cell, line);
	if (word == WORD_MISSING)
		return;
	date_survey_add(&c->dates, cell, line);
	if (word == WORD_OTHER && is_examined && count_quantity(c, cell, line))
		return;
	if (word != WORD_OTHER && cell->kind != CELL_STRING) {
		tally_add(word == WORD_TRUE || word == WORD_FALSE ? &c->booleans : &c->infinities, line, cell->text,
			  cell->len);
		return;
	}
	is_code = is_examined ? is_code_word(cell) : c->point.code_words > 0;
	count_word(&c->point, is_code, cell, line);
	count_word(&c->comma, is_code, cell, line);
	count_if(cell->text[cell->len - 1] == '\'' && cell_is_blob(cell, false), &c->blobs, cell, line);
}

static void count_encoding(struct column_survey *c, const struct cell *cell)
{
	size_t digits = 0;

	if (c->base64 + 1 == c->values && cell->kind != CELL_LITERAL && base64_is_valid(cell->text, cell->len)) {
		c->base64++;
		for (size_t i = 0; i < cell->len && !c->has_base64_symbol; i++)
			c->has_base64_symbol = !isalnum((uint8_t)cell->text[i]);
	}
	if (c->hex + 1 != c->values || cell->len % 2 != 0)
		return;
	while (digits < cell->len && isxdigit((uint8_t)cell->text[digits]))
		digits++;
	c->hex += digits == cell->len;
}

static void count_cell(struct column_survey *c, const struct cell *cell, uint64_t line)
{
	count_if(cell->blanks_cut, &c->blanks_cut, cell, line);
	count_if(cell->kind == CELL_STRING, &c->strings, cell, line);
	if (cell->len == 0)
		return;
	c->values++;
	c->literals += cell->kind == CELL_LITERAL || cell->kind == CELL_BLOB;
	count_encoding(c, cell);
	if (cell->kind == CELL_BLOB)
		tally_add(&c->blobs, line, cell->text, cell->len);
	else if (!count_number(c, cell->text, cell->len, cell, line))
		count_text(c, cell, line);
}

/* Whether the cell is a word for a total, or begins with "Total". */
static bool is_total(const struct cell *cell)
{
	static const char *const labels[] = {"total", "totals", "grand total", "subtotal", "sum",      "average",
					     "summe", "gesamt", "totale",      "totaal",   "insgesamt"};

	for (size_t i = 0; cell->text[0] >= 'A' && i < sizeof(labels) / sizeof(labels[0]); i++) {
		const size_t len = (cell->text[0] | 0x20) == labels[i][0] ? strlen(labels[i]) : SIZE_MAX;

		if (len <= cell->len && strncasecmp(cell->text, labels[i], len) == 0 &&
		    (len == cell->len || cell->text[len] == ':' || (i == 0 && cell->text[len] == ' ')))
			return true;
	}
	return false;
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
		count_if(!cell_is_blob(cell, r->all_quoted), &c->non_blobs, cell, r->line);
		c->own_names += cell->text[0] == r->names[i][0] && cell->len == strlen(r->names[i]) &&
				memcmp(cell->text, r->names[i], cell->len) == 0;
		if (c->values == 1)
			notes_example(c->first, cell->text, cell->len);
		first = first != NULL ? first : cell;
		bytes += cell->len;
	}
	s->row_bytes_max = MAX(s->row_bytes_max, bytes);
	if (s->rows == 1)
		s->begins_with_dashes = r->column_count > 1 && first != NULL && has_only_dashes(r);
	if (first != NULL && is_total(first)) {
		tally_add(&s->last_totals, r->line, first->text, first->len);
		s->total_rows++;
	} else if (first != NULL && bytes > first->len) { /* a single value may be a footnote */
		s->last_totals.count = 0;
	}
}

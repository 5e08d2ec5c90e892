/* survey.c - see survey.h. Pure. */
#include "shell/import/types/survey.h"

#include <strings.h>
#include <sys/param.h>

#include "shell/import/types/convert.h"

#define PLAIN_WORDS_LEAD 8 /* with so many more plain words than units, the search for these ends */

static inline void count_if(bool applies, struct tally *t, const struct cell *cell, uint64_t line)
{
	if (applies)
		tally_add(t, line, cell->text, cell->len);
}

/* n is NULL if this mark cannot read the cell. */
static void count_reading(struct reading *r, const struct numeral *n, char mark, bool other_can,
			  const struct cell *cell, uint64_t line)
{
	uint8_t *first_zeros;

	if (n == NULL) {
		tally_add(&r->words, line, cell->text, cell->len);
		return;
	}
	/* Points alone prove nothing: 192.168.100.200 is no number. */
	count_if(!other_can && (n->has_mark || n->group == ',') && !n->has_leading_zero, &r->proofs, cell, line);
	if (numeral_is_code(n, cell->kind == CELL_LITERAL)) {
		tally_add(&r->codes, line, cell->text, cell->len);
		r->zero_codes += n->has_leading_zero;
		r->real_codes += n->is_real;
		return;
	}
	tally_add(&r->numbers, line, cell->text, cell->len);
	first_zeros = &r->first_zeros[survey_fraction_length(n)];
	if (*first_zeros != (uint8_t)(n->zeros + 1)) {
		r->has_other_zeros |= *first_zeros != 0;
		*first_zeros = *first_zeros != 0 ? *first_zeros : (uint8_t)(n->zeros + 1);
	}
	count_if(n->is_real, &r->reals, cell, line);
	count_if(!n->is_whole, &r->fractions, cell, line);
	count_if(n->group != 0, &r->grouped, cell, line);
	count_if(n->group != 0 || n->odd_minus || (n->has_mark && mark == ','), &r->restyled, cell, line);
	count_if(n->is_rounded, n->is_real ? &r->rounded : &r->wide, cell, line);
}

static void count_unit(struct column_survey *c, const struct cell *cell, uint64_t line)
{
	/* Accountants write a negative amount as ($5.00). */
	bool in_brackets = cell->len > 2 && cell->text[0] == '(' && cell->text[cell->len - 1] == ')';
	struct quantity q;

	if (!numeral_split_unit(&q, cell->text + in_brackets, cell->len - 2 * in_brackets)) {
		c->plain_words++;
		return;
	}
	if (in_brackets) /* --type cannot convert it */
		q.unit[0] = '\0';
	if (strcmp(c->unit, q.unit) != 0)
		strcpy(c->unit, c->units.count == 0 ? q.unit : "");
	tally_add(&c->units, line, cell->text, cell->len);
}

/* For a text that numeral_word() does not know. */
static void count_text(struct column_survey *c, const struct cell *cell, uint64_t line)
{
	if (c->plain_words < c->units.count + PLAIN_WORDS_LEAD)
		count_unit(c, cell, line);
	date_survey_add(&c->dates, cell->text, cell->len, line);
	time_survey_add(&c->times, cell->text, cell->len, line);
	if (c->values == 1 && cell->text[0] == '[' && memchr(cell->text, '.', cell->len) != NULL) {
		c->dimensions = 1;
		for (size_t i = 1; i < cell->len && c->dimensions > 0; i++)
			c->dimensions = strchr("0123456789+-.eE, ]", cell->text[i]) != NULL
					    ? c->dimensions + (cell->text[i] == ',')
					    : 0;
	}
}

static void count_obstacle_to_dates(struct column_survey *c, const struct cell *cell, uint64_t line)
{
	tally_add(&c->dates.obstacles, line, cell->text, cell->len);
	tally_add(&c->times.obstacles, line, cell->text, cell->len);
}

static void count_word(struct column_survey *c, const struct cell *cell, uint64_t line)
{
	enum numeral_word word = numeral_word(cell->text, cell->len);

	count_if(word == WORD_MISSING, &c->missing, cell, line);
	count_if(word == WORD_INFINITY || word == WORD_MINUS_INFINITY, &c->infinities, cell, line);
	count_if(word == WORD_TRUE || word == WORD_FALSE, &c->booleans, cell, line);
	count_if(word == WORD_OTHER, &c->point.words, cell, line);
	count_if(word == WORD_OTHER, &c->comma.words, cell, line);
	count_if(word == WORD_MISSING && cell->kind == CELL_BARE && memcmp(cell->text, "\\N", MIN(cell->len, 2)) == 0,
		 &c->backslash_nulls, cell, line);
	count_if(cell->text[cell->len - 1] == '\'' && cell_is_blob(cell, false), &c->blobs, cell, line);
	if (word == WORD_OTHER)
		count_text(c, cell, line);
	else if (word != WORD_MISSING)
		count_obstacle_to_dates(c, cell, line);
}

static void count_untyped(struct column_survey *c, const struct cell *cell, uint64_t line)
{
	struct numeral by_point, by_comma;
	const struct numeral *point = NULL, *comma = NULL;

	if (numeral_parse(&by_point, cell->text, cell->len, '.'))
		point = &by_point;
	if (point != NULL && !point->has_mark && point->group != ',')
		comma = point;
	else if (cell->kind != CELL_LITERAL && numeral_parse(&by_comma, cell->text, cell->len, ','))
		comma = &by_comma;
	if (point == NULL && comma == NULL) {
		count_word(c, cell, line);
		return;
	}
	date_survey_add_number(&c->dates, cell->text, cell->len, line);
	time_survey_add(&c->times, cell->text, cell->len, line);
	count_if(point != NULL && comma == &by_comma, &c->two_readings, cell, line);
	count_reading(&c->point, point, '.', comma != NULL, cell, line);
	count_reading(&c->comma, comma, ',', point != NULL, cell, line);
}

static void count_cell(struct column_survey *c, const struct cell *cell, uint64_t line)
{
	struct numeral n;

	count_if(cell->blanks_cut, &c->blanks_cut, cell, line);
	count_if(cell->nul_cut, &c->nul_cut, cell, line);
	c->values += cell->len > 0;
	if (cell->kind == CELL_STRING) {
		enum numeral_word word = cell->len > 0 ? numeral_word(cell->text, cell->len) : WORD_MISSING;

		tally_add(&c->strings, line, cell->text, cell->len);
		count_if(numeral_parse(&n, cell->text, cell->len, '.') && n.group == 0 && !numeral_is_code(&n, false),
			 &c->quoted_numbers, cell, line);
		count_if(word == WORD_MISSING, &c->missing_strings, cell, line);
		if (word == WORD_OTHER)
			count_text(c, cell, line);
		else if (word != WORD_MISSING)
			count_obstacle_to_dates(c, cell, line);
	} else if (cell->kind == CELL_BLOB) {
		tally_add(&c->blobs, line, cell->text, cell->len);
	} else if (cell->len > 0) {
		count_untyped(c, cell, line);
	}
}

static bool is_total(const struct cell *cell)
{
	static const char *const labels[] = {"total", "totals", "grand total", "sum", "summe", "gesamt", "totale"};
	size_t len = cell->len - (cell->text[cell->len - 1] == ':');

	for (size_t i = 0; cell->text[0] >= 'A' && i < sizeof(labels) / sizeof(labels[0]); i++)
		if ((cell->text[0] | 0x20) == labels[i][0] && len == strlen(labels[i]) &&
		    strncasecmp(cell->text, labels[i], len) == 0)
			return true;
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

/* Files that were joined with cat may bring their byte-order marks. */
static bool is_name(const struct cell *cell, const char *name)
{
	size_t mark = cell->len >= 3 && memcmp(cell->text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;

	return cell->len - mark == strlen(name) && memcmp(cell->text + mark, name, cell->len - mark) == 0;
}

void survey_add_row(struct survey *s, const struct records *r)
{
	const struct cell *first = NULL;
	size_t bytes = 0;
	bool repeats_header = r->header_line != 0 && r->column_count > 1;

	if (s->rows++ == 0)
		s->first_line = r->line;
	s->last_line = r->line;
	for (size_t i = 0; i < r->column_count; i++) {
		struct column_survey *c = &s->columns[i];
		const struct cell *cell = &r->cells[i];

		count_cell(c, cell, r->line);
		repeats_header = repeats_header && is_name(cell, r->names[i]);
		if (cell->len == 0)
			continue;
		count_if(!cell_is_blob(cell, r->all_quoted), &c->non_blobs, cell, r->line);
		c->own_names += cell->text[0] == r->names[i][0] && is_name(cell, r->names[i]);
		first = first != NULL ? first : cell;
		bytes += cell->len;
	}
	s->row_bytes_max = MAX(s->row_bytes_max, bytes);
	if (s->rows == 1)
		s->begins_with_dashes = r->column_count > 1 && first != NULL && has_only_dashes(r);
	count_if(repeats_header, &s->repeated_headers, &r->cells[0], r->line);
	s->total_row.count = 0;
	count_if(r->separator != 0 && first != NULL && is_total(first), &s->total_row, first, r->line);
}

/*
 * plan_spellings.c - finds different values of a column that become one number, such as the versions 1.1 and 1.10. See
 * plan.h.
 *
 * Most columns write all numbers with the same count of decimals, or without zeros at the end, and need no search. Of
 * the others, a first pass keeps the numbers whose zeros differ from the usual ones, and a second looks all numbers up.
 */
#include <stdlib.h>
#include <xxhash.h>

#include "shell/base/status.h"
#include "shell/import/types/plan.h"

#define SLOTS      ((size_t)1 << 17)
#define ZEROS_MASK 0xffu

struct spellings {
	uint64_t slots[SLOTS]; /* a hash of column and number, with 1 + its zeros in the last byte; 0: free */
	size_t count;
	struct tally merged[COLUMNS_MAX]; /* also the numbers for which no slot was left */
};

static bool may_merge(const struct plan *p, const struct planned_column *c)
{
	const struct conversion *how = &c->conversion;

	return !c->is_left_out && c->reading->has_other_zeros && p->records->separator != 0 && how->kind != KIND_TEXT &&
	       how->kind != KIND_INTEGER && how->date.form == DATE_NONE && !how->is_forced && !how->exact;
}

static void check_cell(struct spellings *s, const struct plan *p, size_t column, bool is_lookup)
{
	const struct planned_column *c = &p->columns[column];
	const struct cell *cell = &p->records->cells[column];
	uint64_t hash, *slot;
	struct numeral n;
	uint8_t zeros;

	if (!numeral_parse(&n, cell->text, cell->len, c->conversion.mark))
		return;
	zeros = (uint8_t)(n.zeros + 1);
	hash = XXH3_64bits_withSeed(n.json, n.is_whole ? n.integer_len : n.len, column) & ~(uint64_t)ZEROS_MASK;
	slot = &s->slots[(hash >> 8) % SLOTS];
	while (*slot != 0 && (*slot & ~(uint64_t)ZEROS_MASK) != hash)
		slot = &s->slots[(slot + 1 - s->slots) % SLOTS];
	if (is_lookup && *slot != 0 && (*slot & ZEROS_MASK) != zeros)
		tally_add(&s->merged[column], p->records->line, cell->text, cell->len);
	if (is_lookup || *slot != 0 || zeros == c->reading->first_zeros[survey_fraction_length(&n)])
		return;
	if (s->count++ < SLOTS / 2)
		*slot = hash | zeros;
	else
		tally_add(&s->merged[column], p->records->line, cell->text, cell->len);
}

enum db_err plan_note_spellings(const struct plan *p, struct records *r, struct errmsg *em)
{
	struct spellings *s;
	bool is_needed = false;

	for (size_t i = 0; i < p->column_count; i++)
		is_needed |= may_merge(p, &p->columns[i]);
	if (!is_needed)
		return DB_OK;
	s = calloc(1, sizeof(*s));
	if (s == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	for (int pass = 0; pass < 2 && em->err == DB_OK && r->rewind(r, em) == DB_OK; pass++)
		while (!interrupt_pending() && r->next(r, em))
			for (size_t i = 0; i < p->column_count; i++)
				if (may_merge(p, &p->columns[i]))
					check_cell(s, p, i, pass == 1);
	for (size_t i = 0; i < p->column_count; i++)
		plan_note_type(
		    p, &p->columns[i], &s->merged[i],
		    "values that differ only by zeros at their end become one number; to keep them apart, use", "TEXT");
	free(s);
	return em->err;
}

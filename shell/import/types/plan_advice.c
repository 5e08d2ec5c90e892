/* plan_advice.c - see plan.h: tries a type on all values of a column before a note recommends it. */
#include <inttypes.h>

#include "shell/base/status.h"
#include "shell/import/types/plan.h"

/* Versions such as "1.1" and "1.10" would become one number. Prices such as "1.10" and "1.25" would not. */
static bool has_usual_zeros(struct type_advice *a, const struct numeral *n)
{
	uint8_t *first = &a->first_zeros[survey_fraction_length(n)];

	if (*first == 0)
		*first = (uint8_t)(n->zeros + 1);
	return n->is_whole || *first == (uint8_t)(n->zeros + 1);
}

/* For a cell that a numeric type accepts. */
static bool keeps_value(struct type_advice *a, const struct cell *cell)
{
	const struct conversion *how = &a->conversion;
	struct quantity q;
	const bool has_unit = how->cuts_unit && numeral_split_unit(&q, cell->text, cell->len);
	const char *text = has_unit ? q.number : cell->text;
	const size_t len = has_unit ? strlen(q.number) : cell->len;
	struct numeral n;

	if (!numeral_parse(&n, text, len, how->mark) && !numeral_parse(&n, text, len, how->mark == '.' ? ',' : '.')) {
		const enum numeral_word word = numeral_word(text, len);

		return cell->kind != CELL_STRING && word != WORD_TRUE && word != WORD_FALSE;
	}
	if (n.has_leading_zero || n.is_huge || (n.is_rounded && (how->kind == KIND_REAL || !n.is_whole)))
		return false;
	return cell->kind != CELL_STRING || has_unit || (!numeral_is_code(&n, false) && has_usual_zeros(a, &n));
}

static bool converts(const struct cell *cell, const struct conversion *how, struct buf *scratch)
{
	buf_clear(scratch);
	return convert_cell(scratch, cell, how) == NULL;
}

static void try_row(struct type_advice *a, const struct records *r, struct buf *scratch)
{
	const struct cell *cell = &r->cells[a->column];
	struct conversion how = a->conversion;

	if (a->obstacles.count > 0)
		return;
	if (!converts(cell, &how, scratch)) {
		how.mark_in_doubt = false;
		how.is_mark_named = true;
		a->needs_mark = converts(cell, &how, scratch);
	} else if (cell->kind == CELL_NULL || !column_kind_is_number(how.kind) || keeps_value(a, cell)) {
		return;
	}
	tally_add(&a->obstacles, r->line, cell->text, cell->len);
}

static void print_advice(const struct plan *p, const struct type_advice *a)
{
	const struct planned_column *c = &p->columns[a->column];
	char text[ERRMSG_TEXT_MAX];

	if (a->obstacles.count > 0) {
		notes_add(p->notes, c->name, a->seen, "%s; %s cannot keep the value in line %" PRIu64 " (\"%s\")%s",
			  a->fact, a->type, a->obstacles.line, a->obstacles.example,
			  a->needs_mark ? " unless --decimal names its mark" : "");
		return;
	}
	snprintf(text, sizeof(text), "%s; %s", a->fact, a->purpose);
	plan_note_type(p, c, a->seen, text, a->type);
}

enum db_err plan_note_advice(struct plan *p, struct records *r, struct errmsg *em)
{
	struct type_advice *advice = (struct type_advice *)p->advice.data;
	const size_t count = p->advice.len / sizeof(*advice);
	struct buf scratch = {0};

	if (p->advice.failed)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	if (count == 0 || r->rewind(r, em) != DB_OK)
		return em->err;
	while (!interrupt_pending() && r->next(r, em))
		for (size_t i = 0; i < count; i++)
			try_row(&advice[i], r, &scratch);
	buf_fini(&scratch);
	for (size_t i = 0; i < count && em->err == DB_OK && !interrupt_pending(); i++)
		print_advice(p, &advice[i]);
	return em->err;
}

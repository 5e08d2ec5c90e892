/* scan_claims.c - see finder_priv.h: the reads and intents of a scan. */
#include "engine/claims/finder/finder_priv.h"

#include "common/api/typed_value.h"

static bool has_intents(const struct claim_finder *f)
{
	return f->query != NULL && f->query->is_select && f->committed == NULL;
}

struct claim_shape scan_intent(const struct claim_finder *f, uint64_t table, uint64_t reads)
{
	struct claim_shape shape = {.table = table, .kind = CLAIM_INTENT};
	struct intent intent;

	if (!has_intents(f))
		return shape;
	intent = claims_get_intent(f->claims, finder_intent_key(f->query->form, table));
	shape.columns = intent.writes;
	if (intent.writes == 0 && !intent.is_known) {
		shape.kind = CLAIM_GUESS;
		shape.columns = reads != 0 ? reads : COLUMN_BIT(COLUMN_EXISTENCE);
	}
	return shape;
}

static enum comparison comparison_of(int op)
{
	switch (op) {
	case SQLITE_INDEX_CONSTRAINT_LT:
		return COMPARE_BELOW;
	case SQLITE_INDEX_CONSTRAINT_LE:
		return COMPARE_AT_MOST;
	case SQLITE_INDEX_CONSTRAINT_GT:
	case SQLITE_INDEX_CONSTRAINT_ISNOTNULL:
		return COMPARE_ABOVE;
	case SQLITE_INDEX_CONSTRAINT_GE:
		return COMPARE_AT_LEAST;
	default:
		return COMPARE_EQUAL;
	}
}

bool scan_claim_term(struct row_claim *c, const struct scan_plan *p, const struct scan_term *term, sqlite3_value *value)
{
	const struct query_value null = {.type = QUERY_NULL};
	const enum comparison comparison = comparison_of(term->op);
	const struct claim_table *t = p->table;
	struct query_value v;

	if (!scan_term_has_value(term))
		return claim_compare(c, t, term->column, comparison, null);
	if (term->op == SQLITE_INDEX_CONSTRAINT_NE || !query_value_from_sqlite(&v, value))
		return true;
	if (v.type == QUERY_NULL && term->op != SQLITE_INDEX_CONSTRAINT_IS)
		return false;
	if (term->collation != t->types[term->column].collation)
		return comparison != COMPARE_EQUAL || claim_compare(c, t, term->column, COMPARE_ALIKE, v);
	if (comparison != COMPARE_EQUAL && !claim_compare(c, t, term->column, COMPARE_ABOVE, null))
		return false;
	return claim_compare(c, t, term->column, comparison, v);
}

void scan_claim_add(struct claim_finder *f, struct row_claim *read, const struct claim_shape *intent)
{
	union claim_buffer buffer;

	if (intent->columns != 0) {
		struct row_claim *c = row_claim_copy(&buffer, read, ALL_COLUMNS);

		c->shape.kind = intent->kind;
		c->shape.columns = intent->columns;
		c->shape.is_phantom = intent->is_phantom;
		claim_set_add(&f->set, c);
	}
	if (has_intents(f))
		read->form = finder_intent_key(f->query->form, read->shape.table);
	claim_set_add(&f->set, read);
}

/* ORDER BY a, b gives two claims: `a < x`, and `a = x AND b <= y`. */
void scan_claim_add_up_to(struct claim_finder *f, struct row_claim *read, const struct claim_shape *intent,
			  const struct scan_plan *p, const struct row_values *last)
{
	for (int i = 0; i < p->order_count; i++) {
		const int column = p->order[i].column;
		enum comparison before = p->order[i].is_descending ? COMPARE_ABOVE : COMPARE_BELOW;
		union claim_buffer buffer;
		struct row_claim *part = row_claim_copy(&buffer, read, ALL_COLUMNS);

		if (!(last->known & COLUMN_BIT(column))) {
			scan_claim_add(f, part, intent);
			return;
		}
		if (i + 1 == p->order_count)
			before = p->order[i].is_descending ? COMPARE_AT_LEAST : COMPARE_AT_MOST;
		if (claim_compare(part, p->table, column, before, last->at[column]))
			scan_claim_add(f, part, intent);
		if (!claim_compare(read, p->table, column, COMPARE_EQUAL, last->at[column]))
			return;
	}
}

void scan_claim_whole_table(struct claim_finder *f, uint64_t table, uint64_t columns)
{
	const struct claim_shape intent = scan_intent(f, table, columns);
	union claim_buffer buffer;

	scan_claim_add(f, row_claim_init(&buffer, CLAIM_READ, table, columns), &intent);
}

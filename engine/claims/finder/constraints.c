/* constraints.c - see finder_priv.h: the reads of unique and foreign keys, which are key checks at READ COMMITTED. */
#include "engine/claims/finder/finder_priv.h"

void claim_new_key(struct claim_finder *f, const struct claim_table *t, const struct table_index *x,
		   const struct row_values *row)
{
	union claim_buffer buffer;

	if (f->committed != NULL && !key_may_collide_by_chance(t, x) && claim_unique_check(&buffer, t, x, row) != NULL)
		claim_set_add_exact(&f->keys, &buffer.claim);
	else if (f->committed == NULL || !row_lacks_entry(x, row))
		claim_unique_key(&f->set, t, x, row, 0);
}

/* At READ COMMITTED, a child of a deferred foreign key needs its parent only at COMMIT. */
void claim_reference(struct claim_finder *f, const struct claim_table *t, const struct table_reference *reference,
		     const struct row_values *row, uint64_t changed)
{
	const bool is_unenforced = f->source->scope.switched[SWITCH_FOREIGN_KEYS];
	const struct row_claim *check = NULL;
	union claim_buffer buffer;

	if ((reference_columns(reference) & changed) == 0)
		return;
	if (f->committed != NULL && (is_unenforced || (reference->is_to_parent && reference->is_deferred)))
		return;
	if (f->committed != NULL && (check = claim_reference_check(&buffer, t, reference, row)) != NULL)
		claim_set_add_exact(&f->keys, check);
	if (check == NULL || reference_converts_children(reference, row))
		claim_foreign_key(&f->set, reference, row, changed);
}

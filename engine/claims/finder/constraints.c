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
	f->has_removed_parent |= !reference->is_to_parent;
	if (f->committed != NULL && (is_unenforced || (reference->is_to_parent && reference->is_deferred)))
		return;
	if (f->committed != NULL && (check = claim_reference_check(&buffer, t, reference, row)) != NULL)
		claim_set_add_exact(&f->keys, check);
	if (check == NULL || reference_converts_children(reference, row))
		claim_foreign_key(&f->set, reference, row, changed);
}

/* The probe gives a value only the parent's affinity, while SQLite gives it the child's first. */
static bool converts_twice(const struct claim_table *t, const struct table_reference *reference)
{
	for (size_t i = 0; i < reference->count; i++) {
		const int own = reference->own_columns[i], other = reference->other_columns[i];

		if (!claim_column_is_numeric(reference->other, other) &&
		    t->types[own].affinity != reference->other->types[other].affinity)
			return true;
	}
	return false;
}

bool insert_has_unknown_parent(const struct claim_table *t, uint64_t listed, bool knows_values)
{
	const uint64_t implied = (t->defaulted | t->generated | t->key) & ~listed;

	for (const struct table_reference *r = t->references; r < t->references + t->reference_count; r++)
		if (r->is_to_parent && (!knows_values || (reference_columns(r) & implied) != 0 || converts_twice(t, r)))
			return true;
	return false;
}

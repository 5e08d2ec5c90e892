/* row_values.h - turns the values of a row into the ranges of claims. Pure. */
#ifndef GRIZZLY_ENGINE_CLAIMS_FINDER_ROW_VALUES_H
#define GRIZZLY_ENGINE_CLAIMS_FINDER_ROW_VALUES_H

#include "engine/claims/finder/schema.h"

struct row_values {
	uint64_t known;
	struct query_value at[COLUMN_EXISTENCE]; /* borrows texts and blobs */
};

/* The column stays unknown if memory is short. */
void row_values_set(struct row_values *row, int column, sqlite3_value *value);
/* The same for a value that is written, which a REAL column rounds if it is a large integer. */
void row_values_store(struct row_values *row, const struct claim_table *t, int column, sqlite3_value *value);
bool row_values_have_null(const struct row_values *row, uint64_t columns); /* among the known ones */

/* As row_claim_narrow(), for a value that first gets the column's affinity. */
bool claim_compare(struct row_claim *c, const struct claim_table *t, int column, enum comparison comparison,
		   struct query_value v);
/* Narrows c to the row's values in these columns, as far as they are known and among the table's described ones. */
void claim_pin_row(struct row_claim *c, const struct claim_table *t, const struct row_values *row, uint64_t columns);
void claim_pin_key(struct row_claim *c, const struct claim_table *t, const struct row_values *row); /* sets c->key */
/* Adds the read by which SQLite looks for another row with the same key, and these further columns of that row. */
void claim_unique_key(struct claim_set *set, const struct claim_table *t, const struct table_index *x,
		      const struct row_values *row, uint64_t columns);
/* Adds the read of the rows at a foreign key's other end, if one of its columns has changed. */
void claim_foreign_key(struct claim_set *set, const struct table_reference *reference, const struct row_values *row,
		       uint64_t changed);

/* These two make the same reads as key checks (row_claim.h). NULL: the key is not known exactly, or has a NULL. */
struct row_claim *claim_unique_check(union claim_buffer *b, const struct claim_table *t, const struct table_index *x,
				     const struct row_values *row);
struct row_claim *claim_reference_check(union claim_buffer *b, const struct claim_table *t,
					const struct table_reference *reference, const struct row_values *row);
/* Whether children may also spell this parent's number in texts, which its key check misses. */
bool reference_converts_children(const struct table_reference *reference, const struct row_values *row);

struct row_claim *claim_row_lock(union claim_buffer *b, const struct claim_table *t, const struct row_values *row);

/* Whether the row is known to have no key in a unique index, or to be outside a partial one. */
static inline bool row_lacks_entry(const struct table_index *x, const struct row_values *row)
{
	return row_values_have_null(row, x->key);
}

/* A trigger's rowid may equal a reserved one, which must cause no deadlock. So a new one gets no key check. */
static inline bool key_may_collide_by_chance(const struct claim_table *t, const struct table_index *x)
{
	return t->trigger_omits_rowid && x->order[0] == t->rowid;
}

static inline uint64_t reference_columns(const struct table_reference *reference)
{
	uint64_t columns = 0;

	for (size_t i = 0; i < reference->count; i++)
		columns |= COLUMN_BIT(reference->own_columns[i]);
	return columns;
}

#endif

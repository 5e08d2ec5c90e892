/* row_values.c - see row_values.h. */
#include "engine/claims/finder/row_values.h"

#include "common/api/typed_value.h"

void row_values_set(struct row_values *row, int column, sqlite3_value *value)
{
	if (column != COLUMN_OTHERS && query_value_from_sqlite(&row->at[column], value))
		row->known |= COLUMN_BIT(column);
}

void row_values_store(struct row_values *row, const struct claim_table *t, int column, sqlite3_value *value)
{
	struct query_value *v = &row->at[column];

	row_values_set(row, column, value);
	if (t->types[column].affinity == SQL_AFFINITY_REAL && v->type == QUERY_INTEGER)
		*v = (struct query_value){.type = QUERY_REAL, .real = (double)v->integer};
}

bool row_values_have_null(const struct row_values *row, uint64_t columns)
{
	for (uint64_t left = columns & row->known; left != 0;)
		if (row->at[columns_take(&left)].type == QUERY_NULL)
			return true;
	return false;
}

static void pin(struct row_claim *c, const struct claim_table *t, const struct row_values *row, uint64_t columns,
		enum comparison comparison)
{
	for (uint64_t left = columns & row->known; left != 0;) {
		const int column = columns_take(&left);

		claim_compare(c, t, column, comparison, row->at[column]);
	}
}

void claim_pin_row(struct row_claim *c, const struct claim_table *t, const struct row_values *row, uint64_t columns)
{
	pin(c, t, row, columns & t->described, COMPARE_EQUAL);
	c->shape.pinned &= t->indexed | t->constrained | t->computed | COLUMN_BIT(COLUMN_ROWID);
}

/* An expression is assumed to differ if its columns do, apart from case. That holds for lower(), the usual one. */
void claim_unique_key(struct claim_set *set, const struct claim_table *t, const struct table_index *x,
		      const struct row_values *row, uint64_t columns)
{
	union claim_buffer buffer;
	struct row_claim *c = row_claim_init(&buffer, CLAIM_READ, t->id, columns | x->columns | x->filter);

	for (size_t i = 0; i < x->order_count; i++)
		if (row_values_have_null(row, COLUMN_BIT(x->order[i])))
			return;
	pin(c, t, row, x->columns, COMPARE_ALIKE);
	claim_set_add(set, c);
}

/* Whether a text in the children's column refers to this parent if it spells its number in any way, such as '01'. */
static bool converts_children(const struct table_reference *reference, const struct row_values *row, size_t i)
{
	const int own = reference->own_columns[i];

	return !reference->is_to_parent && !claim_column_is_numeric(reference->other, reference->other_columns[i]) &&
	       (row->known & COLUMN_BIT(own)) &&
	       (row->at[own].type == QUERY_INTEGER || row->at[own].type == QUERY_REAL);
}

/* No range holds all spellings of a number, so a parent reads all texts in such a column. Narrows c to the number. */
static void claim_converted_children(struct claim_set *set, struct row_claim *c,
				     const struct table_reference *reference, const struct row_values *row)
{
	const struct query_value first_text = {.type = QUERY_TEXT, .data = {"", 0}};

	for (size_t i = 0; i < reference->count; i++) {
		const int other = reference->other_columns[i];
		union claim_buffer buffer;
		struct row_claim *texts;

		if (!converts_children(reference, row, i))
			continue;
		texts = row_claim_copy(&buffer, c, ALL_COLUMNS);
		claim_compare(texts, reference->other, other, COMPARE_AT_LEAST, first_text);
		claim_set_add(set, texts);
		claim_compare(c, reference->other, other, COMPARE_ALIKE, row->at[reference->own_columns[i]]);
	}
}

void claim_foreign_key(struct claim_set *set, const struct table_reference *reference, const struct row_values *row,
		       uint64_t changed)
{
	union claim_buffer buffer;
	struct row_claim *c = row_claim_init(&buffer, CLAIM_READ, reference->other->id, 0);
	const uint64_t own_columns = reference_columns(reference);

	for (size_t i = 0; i < reference->count; i++) {
		const int own = reference->own_columns[i], other = reference->other_columns[i];

		c->shape.columns |= COLUMN_BIT(other);
		if ((row->known & COLUMN_BIT(own)) && !converts_children(reference, row, i))
			claim_compare(c, reference->other, other, COMPARE_ALIKE, row->at[own]);
	}
	if ((own_columns & changed) == 0 || row_values_have_null(row, own_columns))
		return;
	claim_converted_children(set, c, reference, row);
	claim_set_add(set, c);
}

/* ---- key checks and locks */

static bool has_key(const struct row_values *row, uint64_t columns)
{
	return (columns & ~row->known) == 0 && !row_values_have_null(row, columns);
}

struct row_claim *claim_unique_check(union claim_buffer *b, const struct claim_table *t, const struct table_index *x,
				     const struct row_values *row)
{
	struct row_claim *c = row_claim_init(b, CLAIM_READ, t->id, x->key);

	if (x->key == 0 || !has_key(row, x->key))
		return NULL;
	pin(c, t, row, x->key, COMPARE_EQUAL);
	c->shape.key_check = KEY_CHECK_ROWS;
	return c;
}

struct row_claim *claim_reference_check(union claim_buffer *b, const struct claim_table *t,
					const struct table_reference *reference, const struct row_values *row)
{
	struct row_claim *c = row_claim_init(b, CLAIM_READ, reference->other->id, 0);

	if (reference->count == KEY_COLUMNS_MAX || !has_key(row, reference_columns(reference)))
		return NULL;
	for (size_t i = 0; i < reference->count; i++) {
		const int own = reference->own_columns[i], other = reference->other_columns[i];

		if (other == COLUMN_OTHERS || t->types[own].collation != reference->other->types[other].collation)
			return NULL;
		c->shape.columns |= COLUMN_BIT(other);
		claim_compare(c, reference->other, other, COMPARE_EQUAL, row->at[own]);
	}
	if (reference->is_to_parent)
		c->shape.key_check = KEY_CHECK_EXISTING;
	else
		c->shape.key_check = reference->is_deferred ? KEY_CHECK_DEFERRED : KEY_CHECK_ROWS;
	if (c->shape.key_check == KEY_CHECK_ROWS) /* As in PostgreSQL, it also waits for a child that gets a new key. */
		c->shape.columns |= reference->other->key;
	return c;
}

bool reference_converts_children(const struct table_reference *reference, const struct row_values *row)
{
	for (size_t i = 0; i < reference->count; i++)
		if (converts_children(reference, row, i))
			return true;
	return false;
}

void claim_pin_key(struct row_claim *c, const struct claim_table *t, const struct row_values *row)
{
	claim_pin_row(c, t, row, t->key);
	c->key = t->key;
}

struct row_claim *claim_row_lock(union claim_buffer *b, const struct claim_table *t, const struct row_values *row)
{
	struct row_claim *c = row_claim_init(b, CLAIM_LOCK, t->id, 0);

	claim_pin_key(c, t, row);
	return c;
}

/*
 * duplicates.c - see finder_priv.h: the keys of the rows that a write may skip, or at which it has failed.
 *
 * At READ COMMITTED no replay repeats a write that has changed nothing, and a skipped row is lost if its duplicate was
 * about to go away. So the statement waits for the writers of each duplicate. If it skips a row whose duplicate was not
 * found here, it waits for all who remove a key from the table.
 */
#include "engine/claims/finder/finder_priv.h"

#include "common/sql/literal.h"
#include "engine/query/bind.h"

/* ---- the row */

/* Gives the row the values that the INSERT would store. Returns the columns that are sure to get a new value. */
static uint64_t complete_inserted(struct claim_finder *f, const struct claim_table *t, struct row_values *row)
{
	const uint64_t rowid = t->rowid >= 0 ? COLUMN_BIT(t->rowid) : 0;
	const uint64_t omitted = (~f->query->listed | (row_values_have_null(row, rowid) ? rowid : 0)) & ~t->generated;
	const uint64_t new_values = omitted & (rowid | t->random_defaults);

	row->known &= ~omitted;
	for (uint64_t left = omitted & t->scratch_columns & ~t->defaulted & ~rowid; left != 0;) {
		const int column = columns_take(&left);

		row->at[column] = (struct query_value){.type = QUERY_NULL};
		row->known |= COLUMN_BIT(column);
	}
	scratch_derive(f, t, row, omitted & t->scratch_columns & ~new_values, false);
	return new_values;
}

/* ---- its duplicate */

static void put_lookup(struct buf *out, const struct claim_table *t, const struct table_index *x)
{
	buf_puts(out, "SELECT 1");
	for (uint64_t left = claim_table_has_usable_key(t) ? t->key : 0; left != 0;)
		sql_put_name(out, ", ", claim_column_name(t, columns_take(&left)));
	sql_put_name(out, " FROM main.", t->sql.name);
	row_lookup_put_where(out, t, x->key & ~t->computed);
	buf_put(out, x->condition.data, x->condition.len);
}

/* A trigger's row is looked up after the statement, when it may have provisional values, so it gets no hash. */
static int note_duplicate(struct claim_finder *f, const struct claim_table *t, sqlite3_stmt *lookup, bool locks)
{
	struct row_values found = {0};
	union claim_buffer buffer;
	int position = 1;

	for (uint64_t left = claim_table_has_usable_key(t) ? t->key : 0; left != 0;)
		row_values_set(&found, columns_take(&left), sqlite3_column_value(lookup, position++));
	claim_set_add_exact(&f->duplicates, claim_row_lock(&buffer, t, &found));
	if (!locks || found.known != t->key)
		return SQLITE_OK;
	claim_set_add_exact(&f->keys, &buffer.claim);
	return f->query->row_parameters == NULL ? row_lookup_hash(f->source, t, &found, &f->proposed.locked)
						: SQLITE_OK;
}

/* Looks for a row that has this key. An SQLite result code. */
static int find_duplicate(struct claim_finder *f, const struct claim_table *t, const struct table_index *x,
			  const struct row_values *row, bool locks, bool *is_found)
{
	struct row_lookup lookup;
	struct buf sql = {0};

	put_lookup(&sql, t, x);
	lookup = row_lookup_open(f->source, &sql, row, x->key);
	if ((*is_found = sql_next(&lookup.cursor)))
		sql_check(&lookup.cursor, note_duplicate(f, t, lookup.cursor.stmt, locks));
	return row_lookup_close(&lookup);
}

static bool is_conflict_target(const struct probe_query *q, const struct table_index *x)
{
	return (x->columns & ~q->conflict_target) == 0;
}

/* As in PostgreSQL, the statement waits for any writer of a duplicate, and DO UPDATE locks it even without a change. */
static int await_duplicate(struct claim_finder *f, const struct table_index *x, const struct row_values *row,
			   bool *is_found)
{
	const struct probe_query *q = f->query;
	const struct claim_table *t = q->target->table;
	union claim_buffer buffer;
	struct row_claim *c = claim_unique_check(&buffer, t, x, row);
	int rc = SQLITE_OK;

	*is_found = false;
	if (c == NULL) {
		f->proposed.has_unknown_key |= !row_lacks_entry(x, row);
		return SQLITE_OK;
	}
	if (q->may_skip_duplicates)
		rc = find_duplicate(f, t, x, row, q->may_skip_update && is_conflict_target(q, x), is_found);
	c->shape.columns = ALL_COLUMNS;
	c->shape.is_transient = true;
	if (*is_found)
		c->shape.key_check = KEY_CHECK_DUPLICATE;
	if (*is_found || !key_may_collide_by_chance(t, x))
		claim_set_add(&f->set, c);
	return rc;
}

/* The order is PostgreSQL's: the primary key, and then the other indexes from the oldest on. Without an upsert, the
 * first duplicate decides, so the row's other keys do not matter. */
static int await_duplicates(struct claim_finder *f, const struct row_values *row, uint64_t new_values)
{
	const struct probe_query *q = f->query;
	const struct claim_table *t = q->target->table;
	bool has_duplicate = false, is_found;
	int rc = SQLITE_OK;

	for (int is_key = 1; is_key >= 0; is_key--) {
		for (size_t i = t->index_count; i > 0 && rc == SQLITE_OK && (!has_duplicate || q->assigned != 0); i--) {
			const struct table_index *x = &t->indexes[i - 1];

			if (!x->is_unique || (x->columns == t->key) != is_key || (x->key & new_values) != 0 ||
			    !(q->may_skip_rows || is_conflict_target(q, x)))
				continue;
			rc = await_duplicate(f, x, row, &is_found);
			has_duplicate |= is_found;
		}
	}
	f->proposed.count += !has_duplicate || q->updates_existing;
	return rc;
}

/* ---- ordinary claims */

static void claim_proposed_key(struct claim_finder *f, const struct table_index *x, const struct row_values *row)
{
	const struct claim_table *t = f->query->target->table;
	const uint64_t columns = f->query->updates_existing ? ALL_COLUMNS : 0;
	union claim_buffer buffer;
	struct row_claim *c = f->committed != NULL && !x->is_plain ? claim_unique_check(&buffer, t, x, row) : NULL;

	if (c != NULL) {
		c->shape.columns |= columns;
		c->shape.key_check = KEY_CHECK_NONE;
		claim_set_add(&f->set, c);
	} else if (f->committed == NULL || !row_lacks_entry(x, row)) {
		claim_unique_key(&f->set, t, x, row, columns);
	}
}

/* A key that the statement leaves to the rowid, or to a default such as uuidv4(), is assumed to be new. */
int claim_proposed_row(struct claim_finder *f, struct row_values *row)
{
	const struct probe_query *q = f->query;
	const struct claim_table *t = q->target->table;
	const bool checks_all = f->committed == NULL || q->may_skip_rows;
	uint64_t new_values = 0;

	if (f->committed != NULL && q->is_insert)
		new_values = complete_inserted(f, t, row);
	else if (f->committed != NULL)
		scratch_derive(f, t, row, 0, false);
	for (const struct table_index *x = t->indexes; x < t->indexes + t->index_count; x++) {
		if (!x->is_unique || (x->columns & (row->known | t->generated | t->repeating)) == 0)
			continue;
		if (checks_all || is_conflict_target(q, x))
			claim_proposed_key(f, x, row);
	}
	for (size_t i = 0; i < t->reference_count && checks_all; i++)
		if (t->references[i].is_to_parent)
			claim_foreign_key(&f->set, &t->references[i], row, row->known);
	return f->committed != NULL ? await_duplicates(f, row, new_values) : SQLITE_OK;
}

/* ---- unknown duplicates */

void claim_any_duplicate(struct claim_finder *f, const struct claim_table *t, uint64_t columns)
{
	union claim_buffer buffer;
	struct row_claim *c = row_claim_init(&buffer, CLAIM_READ, t->id, t->unique | columns);

	c->shape.key_check = KEY_CHECK_DUPLICATE;
	c->shape.is_transient = true;
	claim_set_add(&f->set, c);
	claim_set_add_exact(&f->duplicates, row_claim_init(&buffer, CLAIM_LOCK, t->id, 0));
}

void claim_unexplained_skips(struct claim_finder *f, const struct proposed_rows *proposed, size_t written_count)
{
	if (proposed->table != NULL && proposed->has_unknown_key && written_count < proposed->count)
		claim_any_duplicate(f, proposed->table, proposed->deciding_columns);
}

/*
 * duplicates.c - see finder_priv.h: the keys of the rows that a write may skip, or at which it has failed.
 *
 * At READ COMMITTED no replay repeats a write that has changed nothing, and a skipped row is lost if its duplicate was
 * about to go away. So the statement waits for the writers of each duplicate. If it skips a row whose duplicate was not
 * found here, it waits for all who remove a key from the table.
 */
#include "engine/claims/finder/finder_priv.h"

#include <stdlib.h>

#include "common/sql/literal.h"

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

/* Narrows the check to the duplicate's row. A trigger's row is looked up after the statement, when it may have
 * provisional values, so it gets no hash. */
static int note_duplicate(struct claim_finder *f, const struct claim_table *t, sqlite3_stmt *lookup, bool locks,
			  struct row_claim *check)
{
	struct row_values found = {0};
	union claim_buffer buffer;
	int position = 1;

	for (uint64_t left = claim_table_has_usable_key(t) ? t->key : 0; left != 0;)
		row_values_set(&found, columns_take(&left), sqlite3_column_value(lookup, position++));
	check->shape.key_check = KEY_CHECK_DUPLICATE;
	check->shape.columns = ALL_COLUMNS;
	if (found.known != t->key)
		return SQLITE_OK;
	claim_pin_key(check, t, &found);
	if (!locks)
		return SQLITE_OK;
	claim_set_add_exact(&f->keys, claim_row_lock(&buffer, t, &found));
	return f->query->row_parameters == NULL ? row_lookup_hash(f->source, t, &found, &f->proposed.locked)
						: SQLITE_OK;
}

/* Looks for a row that has this key. An SQLite result code. */
static int find_duplicate(struct claim_finder *f, const struct table_index *x, const struct row_values *row, bool locks,
			  struct row_claim *check)
{
	const struct claim_table *t = f->query->target->table;
	struct row_lookup lookup;
	struct buf sql = {0};

	put_lookup(&sql, t, x);
	lookup = row_lookup_open(f->source, &sql, row, x->key);
	if (sql_next(&lookup.cursor))
		sql_check(&lookup.cursor, note_duplicate(f, t, lookup.cursor.stmt, locks, check));
	return row_lookup_close(&lookup);
}

/* ---- duplicates among the statement's own rows */

struct new_key {
	uint64_t hash;
	size_t row;
};

static int compare_new_keys(const void *left, const void *right)
{
	const struct new_key *a = left, *b = right;

	if (a->hash != b->hash)
		return a->hash < b->hash ? -1 : 1;
	return (a->row > b->row) - (a->row < b->row);
}

/* Without memory, no row counts. */
size_t count_repeated_keys(struct claim_finder *f)
{
	struct new_key *keys = (void *)f->new_keys.data;
	const size_t key_count = f->new_keys.len / sizeof(*keys);
	bool *is_counted = key_count > 1 && f->proposed.count > 1 ? calloc(f->proposed.count, sizeof(bool)) : NULL;
	size_t count = 0;

	if (is_counted == NULL)
		return 0;
	qsort(keys, key_count, sizeof(*keys), compare_new_keys);
	for (size_t i = 1; i < key_count; i++) {
		if (keys[i].hash == keys[i - 1].hash && keys[i].row != keys[i - 1].row && !is_counted[keys[i].row]) {
			is_counted[keys[i].row] = true;
			count++;
		}
	}
	free(is_counted);
	return count;
}

/* ---- waits */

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
	if (q->may_skip_duplicates) {
		buf_put(&f->new_keys, &(struct new_key){row_claim_hash(c), f->proposed.count}, sizeof(struct new_key));
		rc = find_duplicate(f, x, row, q->may_skip_update && is_conflict_target(q, x), c);
	}
	*is_found = c->shape.key_check == KEY_CHECK_DUPLICATE;
	c->shape.is_transient = true;
	if (!q->may_skip_duplicates) /* Then nothing has shown that there is no duplicate. */
		c->shape.columns = ALL_COLUMNS;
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
	const bool checks_all = q->assigned != 0 || q->may_replace;
	const size_t earlier_bytes = f->new_keys.len;
	bool has_duplicate = false, is_found;
	int rc = SQLITE_OK;

	for (int is_key = 1; is_key >= 0; is_key--) {
		for (size_t i = t->index_count; i > 0 && rc == SQLITE_OK && (!has_duplicate || checks_all); i--) {
			const struct table_index *x = &t->indexes[i - 1];

			if (!x->is_unique || (x->columns == t->key) != is_key || (x->key & new_values) != 0 ||
			    !(q->may_skip_rows || is_conflict_target(q, x)))
				continue;
			rc = await_duplicate(f, x, row, &is_found);
			has_duplicate |= is_found;
		}
	}
	if (has_duplicate)
		f->new_keys.len = earlier_bytes;
	f->proposed.count++;
	f->proposed.explained_count += has_duplicate;
	return rc;
}

/* ---- ordinary claims */

static void claim_proposed_key(struct claim_finder *f, const struct table_index *x, const struct row_values *row)
{
	const struct claim_table *t = f->query->target->table;
	union claim_buffer buffer;
	struct row_claim *c = f->committed != NULL && !x->is_plain ? claim_unique_check(&buffer, t, x, row) : NULL;

	if (c != NULL) {
		c->shape.key_check = KEY_CHECK_NONE;
		claim_set_add(&f->set, c);
	} else if (f->committed == NULL || !row_lacks_entry(x, row)) {
		claim_unique_key(&f->set, t, x, row, f->query->updates_existing ? ALL_COLUMNS : 0);
	}
}

/* A key that the statement leaves to the rowid, or to a default such as uuidv4(), is assumed to be new. */
int claim_proposed_row(struct claim_finder *f, struct row_values *row)
{
	const struct probe_query *q = f->query;
	const struct claim_table *t = q->target->table;
	const bool checks_all = f->committed == NULL || q->may_skip_rows;
	uint64_t new_values = 0;

	if (f->committed != NULL && q->verb == VERB_INSERT)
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

void claim_any_duplicate(struct claim_finder *f, const struct schema_object *table, uint64_t columns)
{
	union claim_buffer buffer;
	struct row_claim *c = row_claim_init(&buffer, CLAIM_READ, table->id,
					     table->table != NULL ? table->table->unique | columns : ALL_COLUMNS);

	c->shape.key_check = KEY_CHECK_DUPLICATE;
	c->shape.is_transient = true;
	claim_set_add(&f->set, c);
}

void claim_unknown_keys(struct claim_finder *f, const struct proposed_rows *proposed)
{
	if (proposed->may_skip && proposed->has_unknown_key && proposed->explained_count < proposed->count)
		claim_any_duplicate(f, proposed->target, proposed->deciding_columns);
}

/* The counts also show a skip that the probe has missed for a reason that nobody has foreseen. */
void claim_unwritten_rows(struct claim_finder *f, bool has_failed)
{
	const struct proposed_rows *proposed = &f->own_proposed;
	const struct direct_rows *written = &f->direct;
	const bool has_skipped = proposed->may_skip && written->inserted + written->updated < proposed->count;

	if (has_skipped && written->inserted + proposed->explained_count < proposed->count &&
	    (!has_failed || proposed->has_unknown_key))
		claim_any_duplicate(f, proposed->target, proposed->deciding_columns);
	if (has_skipped)
		f->committed->skipped = proposed->locked;
	if (!has_failed && written->inserted < proposed->count)
		claim_early_triggers(f, proposed->target, VERB_INSERT, f->has_or_ignore);
}

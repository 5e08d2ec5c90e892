/* constraints.c - see finder_priv.h: the reads of unique and foreign keys, which are key checks at READ COMMITTED. */
#include "engine/claims/finder/finder_priv.h"

#include <xxhash.h>

#include "common/sql/literal.h"
#include "engine/query/bind.h"

/* ---- rows that the hook has reported */

void claim_new_key(struct claim_finder *f, const struct claim_table *t, const struct table_index *x,
		   const struct row_values *row)
{
	union claim_buffer buffer;

	if (f->committed != NULL && claim_unique_check(&buffer, t, x, row) != NULL)
		claim_set_add_exact(&f->keys, &buffer.claim);
	else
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

/* ---- rows that a statement may skip */

static void put_lookup(struct buf *out, const struct claim_table *t, const struct table_index *x)
{
	buf_puts(out, "SELECT 1");
	for (uint64_t left = t->key; left != 0;)
		sql_put_name(out, ", ", claim_column_name(t, columns_take(&left)));
	sql_put_name(out, " FROM main.", t->sql.name);
	buf_puts(out, " WHERE 1");
	for (uint64_t left = x->columns; left != 0; buf_puts(out, " = ?"))
		sql_put_name(out, " AND ", claim_column_name(t, columns_take(&left)));
	buf_put_u8(out, '\0');
}

static void lock_found_row(struct claim_finder *f, const struct claim_table *t, sqlite3_stmt *lookup)
{
	struct row_values found = {0};
	union claim_buffer buffer;
	int position = 1;

	for (uint64_t left = t->key; left != 0;)
		row_values_set(&found, columns_take(&left), sqlite3_column_value(lookup, position++));
	claim_set_add_exact(&f->keys, claim_row_lock(&buffer, t, &found));
}

/* Looks for a row that has this key. An SQLite result code. */
static int find_duplicate(struct claim_finder *f, const struct claim_table *t, const struct table_index *x,
			  const struct row_values *row, bool locks, bool *is_found)
{
	struct lru *cache = claim_finder_statements(f->source);
	struct sql_cursor q = {.rc = SQLITE_NOMEM};
	struct buf sql = {0};

	put_lookup(&sql, t, x);
	if (!sql.failed) {
		const uint64_t hash = XXH3_64bits(sql.data, sql.len);
		sqlite3_stmt *lookup = lru_take(cache, hash);
		int position = 1;

		q = sql_open_cached(f->source->db, &lookup, (const char *)sql.data);
		for (uint64_t left = x->columns; left != 0 && q.rc == SQLITE_OK;)
			sql_check(&q, bind_value(lookup, position++, &row->at[columns_take(&left)]));
		if ((*is_found = sql_next(&q)) && locks)
			lock_found_row(f, t, lookup);
		sql_close(&q);
		if (lookup != NULL)
			lru_put(cache, hash, lookup);
	}
	buf_fini(&sql);
	return q.rc;
}

static bool is_conflict_target(const struct probe_query *q, const struct table_index *x)
{
	return (x->columns & ~q->conflict_target) == 0;
}

/* As in PostgreSQL, the statement waits for any writer of a duplicate, and DO UPDATE locks it even without a change.
 * *is_decided: the duplicate exists, so the row's other keys do not matter. */
static int await_duplicate(struct claim_finder *f, const struct table_index *x, const struct row_values *row,
			   bool *is_decided)
{
	const struct probe_query *q = f->query;
	const struct claim_table *t = q->target->table;
	const bool locks = q->may_skip_update && is_conflict_target(q, x);
	const bool has_further_keys = q->may_skip_rows || q->conflict_target != x->columns;
	union claim_buffer buffer;
	struct row_claim *c = x->is_unique ? claim_unique_check(&buffer, t, x, row) : NULL;

	if (c == NULL || (!q->may_skip_rows && !is_conflict_target(q, x)))
		return SQLITE_OK;
	c->shape.columns = ALL_COLUMNS;
	c->shape.is_transient = true;
	claim_set_add(&f->set, c);
	if (!claim_table_has_usable_key(t) || !(locks || (has_further_keys && q->assigned == 0)))
		return SQLITE_OK;
	return find_duplicate(f, t, x, row, locks, is_decided);
}

/* The order is PostgreSQL's: the primary key, and then the other indexes from the oldest on. */
static int await_duplicates(struct claim_finder *f, const struct claim_table *t, const struct row_values *row)
{
	bool is_decided = false;
	int rc = SQLITE_OK;

	for (int is_key = 1; is_key >= 0; is_key--)
		for (size_t i = t->index_count; i > 0 && rc == SQLITE_OK && (!is_decided || f->query->assigned != 0);
		     i--)
			if ((t->indexes[i - 1].columns == t->key) == is_key)
				rc = await_duplicate(f, &t->indexes[i - 1], row, &is_decided);
	return rc;
}

/* A key that the statement leaves to the rowid, or to a default such as uuidv4(), is assumed to be new. */
int claim_proposed_row(struct claim_finder *f, const struct row_values *row)
{
	const struct probe_query *q = f->query;
	const struct claim_table *t = q->target->table;
	const bool checks_all = f->committed == NULL || q->may_skip_rows;

	for (const struct table_index *x = t->indexes; x < t->indexes + t->index_count; x++) {
		if (!x->is_unique || (x->columns & (row->known | t->generated | t->repeating)) == 0)
			continue;
		if (checks_all || is_conflict_target(q, x))
			claim_unique_key(&f->set, t, x, row, q->updates_existing ? ALL_COLUMNS : 0);
	}
	for (size_t i = 0; i < t->reference_count && checks_all; i++)
		if (t->references[i].is_to_parent)
			claim_foreign_key(&f->set, &t->references[i], row, row->known);
	return f->committed != NULL ? await_duplicates(f, t, row) : SQLITE_OK;
}

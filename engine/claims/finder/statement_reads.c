/* statement_reads.c - see finder_priv.h: runs statements on the probe. */
#include "engine/claims/finder/finder_priv.h"

#include <sys/param.h>
#include <xxhash.h>

#include "engine/query/bind.h"
#include "engine/query/functions/sql_functions.h"

#define CACHED_SQL_BYTES_MAX 8192
#define SLOW_OPS_MAX         5000000 /* for finding where a LIMIT ends: about 0.1 s */
#define BOUND_BYTES_MAX      500000

/* Beyond the first budget, the probe of a SELECT gets only a multiple of the statement's own operations. A lookup
 * by rowid takes 4 of those, and about 160 of the probe's. */
#define FIRST_OPS_MAX    30000
#define OPS_OF_A_REAL_OP 44

/* NULL: the value is unknown. */
static const struct query_value *parameter_value(const struct claim_finder *f, const struct fired_row *row,
						 size_t index)
{
	const struct query_statement *s = f->statement;

	if (row != NULL) {
		const struct row_parameter *p = &f->query->row_parameters[index];
		const struct row_values *values = p->is_new ? &row->new : &row->old;

		return p->column >= 0 && (values->known & COLUMN_BIT(p->column)) ? &values->at[p->column] : NULL;
	}
	return binder_peek(&(struct binder){.params = s->params, .count = s->param_count}, f->prepared, (int)index + 1);
}

/* So large a value is no key, and usually belongs to a part of the statement that the probe omits. */
static int bind_truncated(struct claim_finder *f, sqlite3_stmt *stmt, int index, struct query_value v, size_t bytes_max)
{
	if (query_value_has_bytes(&v) && v.data.len >= bytes_max) {
		v.data.len = bytes_max;
		f->has_inexact_values = true;
	}
	return bind_value(stmt, index, &v);
}

void bind_parameters(struct claim_finder *f, struct sql_cursor *statement, const struct fired_row *row)
{
	const size_t bytes_max = row != NULL ? FIRED_VALUE_BYTES_MAX : BOUND_BYTES_MAX;

	for (int i = 0; i < sqlite3_bind_parameter_count(statement->stmt); i++) {
		const struct query_value *v = parameter_value(f, row, (size_t)i);

		if (v != NULL)
			sql_check(statement, bind_truncated(f, statement->stmt, i + 1, *v, bytes_max));
		else
			f->has_inexact_values = true;
	}
}

static int claim_inserted_keys(struct claim_finder *f)
{
	const struct probe_query *q = f->query;
	struct row_values row = {0};

	for (size_t i = 0; i < q->inserted_count; i++)
		row_values_store(&row, q->target->table, q->inserted[i], sqlite3_column_value(q->select, (int)i));
	return claim_proposed_row(f, &row);
}

/* False: the probe has not come to the end, or has lacked a collation, so claims are missing. */
static bool run(struct claim_finder *f, const struct fired_row *row, bool fetches_rows)
{
	const struct probe_query *q = f->query;
	const uint64_t guesses = f->guesses;
	struct sql_cursor rows = {.stmt = q->select};

	f->fetches_rows = fetches_rows;
	bind_parameters(f, &rows, row);
	for (size_t count = 0; !(q->ends_at_error && count > f->direct.inserted) && sql_next(&rows); count++)
		if (q->inserted_count > 0)
			sql_check(&rows, claim_inserted_keys(f));
	sql_close(&rows);
	sqlite3_clear_bindings(q->select);
	return rows.rc == SQLITE_OK && f->guesses == guesses;
}

/* A single scan without its rows is short, so it gets a budget of its own. */
static bool run_without_rows(struct claim_finder *f, const struct fired_row *row)
{
	const struct guard spent = f->guard;
	bool is_complete;

	f->guard.ops_max = spent.ops + MAX(spent.ops_max, PROBE_OPS_MAX) / 4;
	f->guard.stop = GUARD_GO;
	is_complete = run(f, row, false);
	f->guard = spent;
	return is_complete;
}

/* Only a statement with a LIMIT gets more time on a slow-query thread. False: it stays here. */
static bool goes_slow(struct claim_finder *f)
{
	if (!f->query->has_limit || !f->may_go_slow || f->source->guard.stop != GUARD_GO)
		return false;
	f->source->guard.stop = GUARD_OVER_BUDGET;
	return true;
}

/* Whether the statement can run once more without any effect, and the probe can begin anew. */
static bool can_measure(const struct claim_finder *f)
{
	return f->query->is_select && f->set.count == 0 && f->source->remote == NULL && !f->prepared->calls_extension &&
	       !(f->prepared->calls & CALLS_RANDOM);
}

/* SQLite may take a shortcut that the probe lacks, such as an index on an expression, or a partial sort. */
static bool run_in_proportion(struct claim_finder *f)
{
	const uint64_t real_ops_max = f->guard.ops_max / OPS_OF_A_REAL_OP;
	uint64_t real_ops;
	bool is_complete;

	f->guard.ops_max = FIRST_OPS_MAX;
	if (run(f, NULL, true))
		return true;
	if (f->guard.ops <= FIRST_OPS_MAX || f->source->guard.stop != GUARD_GO)
		return false;
	f->guard.stop = GUARD_GO;
	real_ops = real_plan_measure(f, real_ops_max);
	if (real_ops == real_ops_max && f->source->guard.ops_max != 0 && goes_slow(f))
		return false;
	claim_set_clear(&f->set);
	f->guard.ops_max = f->guard.ops + FIRST_OPS_MAX / 8 + real_ops * OPS_OF_A_REAL_OP;
	f->passes_where = f->query->has_one_scan;
	is_complete = run(f, NULL, true);
	f->passes_where = false;
	return is_complete;
}

static bool run_within_budget(struct claim_finder *f, const struct fired_row *row)
{
	if (f->query->has_limit && f->source->guard.ops_max == 0)
		f->guard.ops_max = SLOW_OPS_MAX;
	if (can_measure(f))
		return run_in_proportion(f);
	if (run(f, row, true))
		return true;
	if (f->guard.stop != GUARD_GO)
		goes_slow(f);
	return false;
}

/* False: it has claimed more than the rows that the probe has found. */
static bool run_or_widen(struct claim_finder *f, const struct fired_row *row)
{
	const struct probe_query *q = f->query;
	const bool is_worth_a_run = f->committed == NULL || !q->is_select || q->has_one_scan; /* is_lookup_by_key() */

	if (is_worth_a_run && run_within_budget(f, row))
		return true;
	if (q->has_one_scan && run_without_rows(f, row))
		return false;
	for (size_t i = 0; i < q->plan_count; i++)
		scan_claim_whole_table(f, q->plans[i].table->id, q->plans[i].reads);
	if (q->inserted_count > 0)
		scan_claim_whole_table(f, q->target->id, ALL_COLUMNS);
	return false;
}

static void claim_skipped_keys(struct claim_finder *f, struct schema_object *table, uint64_t columns, bool has_failed)
{
	const struct claim_table *t = table->table;

	for (const struct table_index *x = t->indexes; x < t->indexes + t->index_count; x++) {
		if (!x->is_unique || ((x->columns | x->filter) & columns) == 0)
			continue;
		scan_claim_whole_table(f, t->id, x->columns | x->filter);
		if (f->committed != NULL && !has_failed)
			claim_any_duplicate(f, table, 0);
	}
}

static bool names_tables(const struct probe_query *q)
{
	return q->is_coarse || q->omits_reads;
}

static bool uses_provisional(const struct claim_finder *f)
{
	const struct provisional_columns *provisional = f->committed->provisional;
	const struct probe_query *q = f->query;

	if (provisional_columns_are_empty(provisional))
		return false;
	if (q->lacks_tables && provisional_columns_of(provisional, ANY_TABLE) != 0)
		return true;
	for (size_t i = 0; i < q->plan_count; i++)
		if (provisional_columns_of(provisional, q->plans[i].table->id) & q->plans[i].used)
			return true;
	for (const struct row_claim *c = NULL; (c = claim_set_next(&f->set, c)) != NULL;) {
		const uint64_t columns = provisional_columns_of(provisional, c->shape.table);

		if (columns != 0 && ((names_tables(q) && columns != COLUMN_BIT(COLUMN_ROWID)) || q->names_rowid))
			return true;
	}
	return false;
}

/* Only for this form is the probe known to read the same rows as SQLite. A trigger's values lack their collations. */
static bool is_lookup_by_key(const struct claim_finder *f, const struct probed_sql *sql)
{
	return sql->row == NULL && f->query->has_one_scan && f->is_last_scan_by_key && f->set.count <= 1 &&
	       !f->query->names_collation && !f->has_inexact_values && !f->source->scope.temporary;
}

static void describe_selection(struct claim_finder *f, const struct probed_sql *sql)
{
	const struct probe_query *q = f->query;
	const bool is_by_key = is_lookup_by_key(f, sql);

	f->committed->uses_provisional = uses_provisional(f);
	f->committed->has_inexact_reads = q->plan_count > 0 && !is_by_key;
	f->committed->target = q->selects_targets ? q->target->table : NULL;
	f->committed->may_skip_targets = q->selects_targets && q->may_skip_rows;
	f->committed->finds_one_row = is_by_key && !q->may_skip_rows;
	f->committed->has_local_condition = q->has_local_condition;
	f->committed->reads_other_rows = q->reads_other_rows;
}

/* A trigger is probed after its writes, so each of its rows must have a duplicate by then. */
static void note_proposed_rows(struct claim_finder *f, const struct probed_sql *sql, bool knows_values)
{
	const struct probe_query *q = f->query;
	struct proposed_rows *proposed = &f->proposed;

	proposed->target = q->verb == VERB_INSERT && q->may_omit_rows ? q->target : NULL;
	proposed->may_skip = q->may_skip_duplicates;
	proposed->deciding_columns = q->may_skip_update ? ALL_COLUMNS : 0;
	proposed->has_unknown_key |= !knows_values || q->may_replace;
	proposed->explained_count += count_repeated_keys(f);
	if (!knows_values) {
		proposed->explained_count = 0;
		proposed->count = q->row_count;
		proposed->locked.is_incomplete = q->may_skip_update;
	}
	if (sql->row != NULL)
		claim_unknown_keys(f, proposed);
	else
		f->own_proposed = *proposed;
}

/* No replay checks the reads, so the caller must learn where the probe may have differed from SQLite. */
static void describe_committed(struct claim_finder *f, const struct probed_sql *sql, bool is_complete)
{
	const struct probe_query *q = f->query;
	const bool knows_values = is_complete && q->plan_count == 0 && !f->has_inexact_values && !q->draws_numbers;

	f->committed->has_unknown_reads |= q->lacks_tables || (sql->has_failed && q->plan_count > 0);
	if (sql->has_failed && q->verb == VERB_INSERT && q->may_omit_rows)
		f->committed->has_unknown_reads |= insert_has_unknown_parent(q->target->table, q->listed, knows_values);
	if (sql->row == NULL && !sql->has_failed)
		describe_selection(f, sql);
	if (sql->row != NULL && q->plan_count > 0)
		list_named_tables(f, sql->text, &f->trigger_reads);
	if (q->provisional != 0)
		provisional_columns_add(f->committed->provisional, q->target != NULL ? q->target->id : ANY_TABLE,
					q->provisional);
	if (q->target != NULL && q->target->type == OBJECT_VIRTUAL && q->may_skip_rows)
		claim_any_duplicate(f, q->target, 0);
	note_proposed_rows(f, sql, knows_values);
}

static uint64_t hash_of(const struct claim_finder *f, const struct probed_sql *sql)
{
	const uint64_t flags = sql->has_failed | (f->committed != NULL) << 1 | sql->inherits_ignore << 2;

	return XXH3_64bits_withSeed(sql->text.p, (size_t)(sql->text.end - sql->text.p),
				    (sql->row != NULL ? sql->row->table->id : 0) + flags);
}

void find_statement_reads(struct claim_finder *f, const struct probed_sql *sql)
{
	const size_t len = (size_t)(sql->text.end - sql->text.p);
	const uint64_t hash = hash_of(f, sql);
	struct probe_query *q = lru_take(&f->queries, hash);
	bool is_complete;

	if (q == NULL && (q = probe_query_create(f, sql)) == NULL) {
		f->set.bytes.failed = true;
		return;
	}
	f->query = q;
	f->form = q->form;
	f->assigned = q->assigned;
	f->has_inexact_values = false;
	f->proposed = (struct proposed_rows){0};
	buf_clear(&f->new_keys);
	if (f->committed != NULL && sql->row == NULL)
		f->has_or_ignore = q->has_or_ignore;
	if (names_tables(q))
		claim_named_tables(f, sql->text);
	is_complete = !q->is_coarse && (q->select == NULL || run_or_widen(f, sql->row));
	if (q->checks_foreign_keys)
		claim_checked_foreign_keys(f, sql->text);
	if (q->skipped_columns != 0)
		claim_skipped_keys(f, q->target, q->skipped_columns, sql->has_failed);
	if (q->target != NULL)
		claim_silent_triggers(f, sql);
	if (f->committed != NULL)
		describe_committed(f, sql, is_complete);
	f->query = NULL;
	/* Remote tables last for one statement. A guard may have stopped the compilation. */
	if (len > CACHED_SQL_BYTES_MAX || f->source->remote != NULL ||
	    (q->is_coarse && (f->guard.stop != GUARD_GO || f->source->guard.stop != GUARD_GO)))
		probe_query_free(q);
	else
		lru_put(&f->queries, hash, q);
}

/* This runs after the statement, so it does not know whether a trigger's WHEN was true. */
void find_trigger_reads(struct claim_finder *f, const struct fired_row *row, bool has_failed)
{
	const bool inherits_ignore = f->has_or_ignore || (row->is_nested && f->has_nested_ignore);

	for (size_t i = 0; i < row->table->trigger_count; i++) {
		struct sql_trigger trigger = row->table->triggers[i];
		struct probed_sql sql = {.row = row, .has_failed = has_failed, .inherits_ignore = inherits_ignore};

		if (trigger.event != row->event)
			continue;
		if (f->committed != NULL && has_failed) /* The probe cannot follow the rows that were undone. */
			list_named_tables(f, sql_trigger_when_and_body(&trigger), &f->trigger_reads);
		if (!clause_is_empty(trigger.when))
			find_statement_reads(f, &(struct probed_sql){trigger.when, row, .is_condition = true});
		if (f->committed != NULL && !has_failed && (trigger.raises_ignore || probe_may_read_rows(trigger.when)))
			note_virtual_writes(f, &trigger);
		while (sql_trigger_take_statement(&trigger.body, &sql.text))
			find_statement_reads(f, &sql);
	}
}

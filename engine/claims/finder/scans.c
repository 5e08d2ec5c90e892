/*
 * scans.c - see finder_priv.h: the probe's virtual tables. A scan makes its claims when it ends.
 *
 * A scan fetches rows only if later scans or its own end depend on them, or to give an intent the values of its rows.
 */
#include "engine/claims/finder/finder_priv.h"

#include <stdlib.h>
#include <xxhash.h>

#include "engine/probe/stand_ins.h"

#define INTENT_ROWS_MAX 16 /* with more rows, the intent has the scan's ranges instead */
#define OPS_OF_A_ROW    50

struct stand_in {
	sqlite3_vtab base; /* a module has one table, so they share this struct */
	struct claim_finder *finder;
	struct schema_object *object;
};

struct scan {
	sqlite3_vtab_cursor base;
	struct claim_finder *finder;
	const struct scan_plan *plan;
	struct claim_set reads; /* one for each value of the plan's list */
	struct claim_shape intent;
	unsigned converting; /* a bit for each term that comparisons_may_convert() */
	sqlite3_stmt *rows;  /* on the source, at a row; NULL: the scan has ended */
	uint64_t rows_hash;
	size_t row_count;
};

/* ---- rows */

static bool needs_all_rows(const struct scan *s)
{
	return !s->finder->query->has_one_scan || s->plan->order_count > 0;
}

static void read_row(const struct scan *s, struct row_values *row)
{
	const struct claim_table *t = s->plan->table;

	row->known = 0;
	for (uint64_t left = (s->plan->used | t->indexed | COLUMN_BIT(COLUMN_ROWID)) & t->all; left != 0;) {
		const int column = columns_take(&left);

		row_values_set(row, column,
			       sqlite3_column_value(s->rows, column == COLUMN_ROWID ? (int)t->sql.all_count : column));
	}
}

static void claim_row_intent(const struct scan *s)
{
	const struct claim_table *t = s->plan->table;
	union claim_buffer buffer;
	struct row_claim *c = row_claim_init(&buffer, s->intent.kind, t->id, s->intent.columns);
	struct row_values row;

	read_row(s, &row);
	claim_pin_row(c, t, &row, ALL_COLUMNS);
	claim_set_add(&s->finder->set, c);
}

static void close_rows(struct scan *s)
{
	if (s->rows == NULL)
		return;
	sqlite3_reset(s->rows); /* repeats the step's error */
	sqlite3_clear_bindings(s->rows);
	lru_put(claim_finder_statements(s->finder->source), s->rows_hash, s->rows);
	s->rows = NULL;
}

static int next_row(sqlite3_vtab_cursor *cursor)
{
	struct scan *s = (struct scan *)cursor;
	const int rc = guard_spend(&s->finder->guard, OPS_OF_A_ROW) ? sqlite3_step(s->rows) : SQLITE_INTERRUPT;

	if (rc == SQLITE_ROW && ++s->row_count <= INTENT_ROWS_MAX && s->intent.columns != 0)
		claim_row_intent(s);
	else if (rc != SQLITE_ROW || !needs_all_rows(s))
		close_rows(s);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int bind_terms(const struct scan *s, sqlite3_value **values)
{
	int rc = SQLITE_OK, bound = 0;
	sqlite3_value *item;

	for (int i = 0; i < s->plan->term_count && rc == SQLITE_OK; i++) {
		if (i == s->plan->list_term) {
			rc = sqlite3_vtab_in_first(values[i], &item);
			while (rc == SQLITE_OK && (rc = sqlite3_bind_value(s->rows, ++bound, item)) == SQLITE_OK)
				rc = sqlite3_vtab_in_next(values[i], &item);
			rc = rc == SQLITE_DONE ? SQLITE_OK : rc;
		} else if (scan_term_has_value(&s->plan->terms[i])) {
			rc = sqlite3_bind_value(s->rows, ++bound, values[i]);
		}
	}
	return rc;
}

static int open_rows(struct scan *s, sqlite3_value **values, int list_length)
{
	char *select = s->finder->passes_where ? sqlite3_expanded_sql(s->finder->query->select) : NULL;
	int rc = SQLITE_OK;

	s->rows_hash = s->plan->hash + ((uint64_t)list_length << SCAN_TERMS_MAX) + s->converting;
	if (select != NULL)
		s->rows_hash = XXH3_64bits_withSeed(select, strlen(select), s->rows_hash);
	s->rows = lru_take(claim_finder_statements(s->finder->source), s->rows_hash);
	if (s->rows == NULL)
		rc = sql_prepare(s->finder->source->db, &s->rows,
				 scan_plan_sql(s->plan, list_length, s->converting, select));
	sqlite3_free(select);
	if (rc == SQLITE_OK && (rc = bind_terms(s, values)) == SQLITE_OK)
		return next_row(&s->base);
	close_rows(s);
	return rc;
}

/* ---- a scan */

static void end_scan(struct scan *s)
{
	const bool has_stopped = s->rows != NULL && s->plan->order_count > 0;
	struct claim_shape intent = s->intent;
	struct row_values last;

	if (has_stopped)
		read_row(s, &last);
	intent.is_phantom = s->finder->fetches_rows && s->row_count <= INTENT_ROWS_MAX;
	if (s->row_count == 1 && s->reads.count == 1 && s->plan->is_unique) /* The row has its own intent. */
		intent.columns = 0;
	for (const struct row_claim *c = NULL; (c = claim_set_next(&s->reads, c)) != NULL;) {
		union claim_buffer buffer;
		struct row_claim *read = row_claim_copy(&buffer, c, ALL_COLUMNS);

		if (has_stopped)
			scan_claim_add_up_to(s->finder, read, &intent, s->plan, &last);
		else
			scan_claim_add(s->finder, read, &intent);
	}
	close_rows(s);
	claim_set_clear(&s->reads);
	s->row_count = 0;
}

static int add_list_reads(struct scan *s, const struct row_claim *common, sqlite3_value *list, int *length)
{
	sqlite3_value *item;
	int rc;

	for (rc = sqlite3_vtab_in_first(list, &item); rc == SQLITE_OK; rc = sqlite3_vtab_in_next(list, &item)) {
		union claim_buffer buffer;
		struct row_claim *c = row_claim_copy(&buffer, common, ALL_COLUMNS);

		if (scan_claim_term(c, s->plan, &s->plan->terms[s->plan->list_term], item))
			claim_set_add(&s->reads, c);
		++*length;
	}
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* No range holds all spellings of a number, so a term that may convert also reads all texts in its column. These reads
 * have no intents, which would make the readers of different numbers wait for each other. */
static void claim_converted_texts(const struct scan *s, sqlite3_value **values)
{
	const struct query_value first_text = {.type = QUERY_TEXT, .data = {"", 0}};
	const struct scan_plan *p = s->plan;
	union claim_buffer common_buffer, buffer;
	struct row_claim *common = row_claim_init(&common_buffer, CLAIM_READ, p->table->id, p->reads);

	for (int i = 0; i < p->term_count; i++)
		if (i != p->list_term && !(s->converting & 1u << i) &&
		    !scan_claim_term(common, p, &p->terms[i], values[i]))
			return;
	for (int i = 0; i < p->term_count; i++) {
		struct row_claim *c = row_claim_copy(&buffer, common, ALL_COLUMNS);

		if ((s->converting & 1u << i) &&
		    claim_compare(c, p->table, p->terms[i].column, COMPARE_AT_LEAST, first_text))
			scan_claim_add(s->finder, c, &(struct claim_shape){0});
	}
}

static int begin_scan(sqlite3_vtab_cursor *cursor, int plan, const char *, int count, sqlite3_value **values)
{
	struct scan *s = (struct scan *)cursor;
	struct scan_plan *p = &s->finder->query->plans[plan];
	union claim_buffer buffer;
	struct row_claim *read = row_claim_init(&buffer, CLAIM_READ, p->table->id, p->reads);
	int rc = SQLITE_OK, list_length = 0;

	end_scan(s);
	if (s->plan != p)
		s->intent = scan_intent(s->finder, p->table->id, p->reads);
	s->plan = p;
	s->finder->is_last_scan_by_key = p->is_unique && !p->is_repeated && p->list_term < 0;
	s->converting = 0;
	for (int i = 0; i < count; i++) {
		s->finder->is_last_scan_by_key &= !comparisons_mix_types(p, i, values[i]);
		s->converting |= (unsigned)comparisons_may_convert(p, s->finder->query, i, values[i]) << i;
	}
	if (s->converting != 0)
		claim_converted_texts(s, values);
	for (int i = 0; i < count; i++)
		if (i != p->list_term && !scan_claim_term(read, p, &p->terms[i], values[i]) && s->converting == 0)
			return SQLITE_OK;
	if (p->list_term >= 0)
		rc = add_list_reads(s, read, values[p->list_term], &list_length);
	else
		claim_set_add(&s->reads, read);
	if (rc != SQLITE_OK || !s->finder->fetches_rows || (!needs_all_rows(s) && s->intent.columns == 0))
		return rc;
	return open_rows(s, values, list_length);
}

static int is_at_end(sqlite3_vtab_cursor *cursor)
{
	return ((struct scan *)cursor)->rows == NULL;
}

/* SQLite may meet a row twice, for OR or a RIGHT JOIN. So a table without a rowid yields a hash of the row's key. */
static int get_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *rowid)
{
	const struct scan *s = (struct scan *)cursor;
	const struct sql_table *t = &s->plan->table->sql;
	uint64_t hash = t->has_rowid ? s->finder->guard.ops : 0;

	if (t->rowid_name != NULL) {
		*rowid = sqlite3_column_int64(s->rows, (int)t->all_count);
		return SQLITE_OK;
	}
	for (const struct sql_column *c = t->all; c < t->all + t->all_count; c++)
		if (c->key_position > 0 &&
		    !stored_rows_hash_value(&hash, c->cid, sqlite3_column_value(s->rows, c->cid)))
			return SQLITE_NOMEM;
	*rowid = (sqlite3_int64)hash;
	return SQLITE_OK;
}

static int get_column(sqlite3_vtab_cursor *cursor, sqlite3_context *context, int cid)
{
	const struct scan *s = (struct scan *)cursor;
	sqlite3_int64 rowid;
	int rc = SQLITE_OK;

	if (s->rows == NULL)
		return SQLITE_OK;
	if ((size_t)cid < s->plan->table->sql.all_count)
		sqlite3_result_value(context, sqlite3_column_value(s->rows, cid));
	else if ((rc = get_rowid(cursor, &rowid)) == SQLITE_OK)
		sqlite3_result_int64(context, rowid);
	return rc;
}

/* ---- the table */

static int open_cursor(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
	struct scan *s = calloc(1, sizeof(*s));

	if (s == NULL)
		return SQLITE_NOMEM;
	s->finder = ((struct stand_in *)table)->finder;
	*out = &s->base;
	return SQLITE_OK;
}

static int close_cursor(sqlite3_vtab_cursor *cursor)
{
	struct scan *s = (struct scan *)cursor;

	end_scan(s);
	buf_fini(&s->reads.bytes);
	free(s);
	return SQLITE_OK;
}

static int choose_plan(sqlite3_vtab *table, sqlite3_index_info *info)
{
	const struct stand_in *s = (struct stand_in *)table;

	return scan_plan_choose(s->finder, s->object->table, info);
}

static int connect_table(sqlite3 *db, void *arg, int, const char *const *, sqlite3_vtab **out, char **)
{
	const struct stand_in_options options = {.schema = "main", .key_cid = -1, .keeps_not_null = true};
	struct stand_in *s = arg;
	sqlite3 *source = s->finder->source->db;
	const struct claim_table *t = claim_table_get(&s->finder->schema, s->object, source);

	*out = &s->base;
	return t != NULL ? stand_in_declare(db, source, &t->sql, options) : SQLITE_ERROR;
}

int scans_add_table(struct claim_finder *f, struct schema_object *object)
{
	static const sqlite3_module module = {.xConnect = connect_table,
					      .xBestIndex = choose_plan,
					      .xDisconnect = stand_in_disconnect,
					      .xOpen = open_cursor,
					      .xClose = close_cursor,
					      .xFilter = begin_scan,
					      .xNext = next_row,
					      .xEof = is_at_end,
					      .xColumn = get_column,
					      .xRowid = get_rowid};
	struct stand_in *s = malloc(sizeof(*s));

	if (s == NULL)
		return SQLITE_NOMEM;
	*s = (struct stand_in){.finder = f, .object = object};
	return sqlite3_create_module_v2(f->probe, object->name, &module, s, free); /* takes s in any case */
}

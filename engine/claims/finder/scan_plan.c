/* scan_plan.c - see finder_priv.h: takes a scan's conditions and order from SQLite, and passes them on to the source. */
#include "engine/claims/finder/finder_priv.h"

#include <math.h>
#include <xxhash.h>

#include "common/base/array.h"

#define PLANS_MAX        256
#define MISSING_KEY_COST 1e9
#define TABLE_ROWS       1e6 /* SQLite assumes about as many without statistics */

/* NULL: the probe evaluates this operator itself. */
static const char *const operator_texts[UINT8_MAX + 1] = {
    [SQLITE_INDEX_CONSTRAINT_EQ] = "=",
    [SQLITE_INDEX_CONSTRAINT_NE] = "<>",
    [SQLITE_INDEX_CONSTRAINT_LT] = "<",
    [SQLITE_INDEX_CONSTRAINT_LE] = "<=",
    [SQLITE_INDEX_CONSTRAINT_GT] = ">",
    [SQLITE_INDEX_CONSTRAINT_GE] = ">=",
    [SQLITE_INDEX_CONSTRAINT_IS] = "IS",
    [SQLITE_INDEX_CONSTRAINT_ISNULL] = "IS NULL",
    [SQLITE_INDEX_CONSTRAINT_ISNOTNULL] = "IS NOT NULL",
};

/* -1: the column can have no range. */
static int ranged_column(const struct claim_table *t, int cid)
{
	const int column = cid < (int)t->sql.all_count ? claim_table_column(t, cid) : -1;

	return column != COLUMN_OTHERS ? column : -1;
}

/* ---- choosing */

/* SQLite also asks for an order that only serves DISTINCT or GROUP BY, and the real plan may have another. */
static bool is_order_required(const struct probe_query *q, sqlite3_index_info *info)
{
	enum { FOR_GROUP_BY = 1, FOR_DISTINCT = 2 };
	const int purpose = sqlite3_vtab_distinct(info);

	return purpose != FOR_DISTINCT && (purpose != FOR_GROUP_BY || q->has_order);
}

static void take_order(struct scan_plan *p, sqlite3_index_info *info)
{
	if (info->nOrderBy >= SCAN_ORDER_MAX)
		return;
	for (int i = 0; i < info->nOrderBy; i++) {
		p->order[i].is_descending = info->aOrderBy[i].desc;
		if ((p->order[i].column = ranged_column(p->table, info->aOrderBy[i].iColumn)) < 0)
			return;
	}
	p->order_count = info->nOrderBy;
	info->orderByConsumed = p->order_count > 0;
}

/* SQLite would scan once for each value after IN. It would then have to sort all rows itself, and would compare each row
 * with that value without the affinity of the subquery. */
static bool needs_whole_list(const struct scan_plan *p, const struct probe_query *q, int column)
{
	return p->order_count > 0 || (!q->has_one_scan && !claim_column_is_numeric(p->table, column));
}

/* SQLite reports the column's collation for an IN that has a subquery or replaces ORed comparisons. */
static bool may_hide_collation(const struct claim_table *t, const struct probe_query *q, const struct scan_term *in)
{
	return q->names_collation && in->collation == t->types[in->column].collation &&
	       !claim_column_is_numeric(t, in->column);
}

static void take_terms(struct scan_plan *p, const struct probe_query *q, sqlite3_index_info *info)
{
	for (int i = 0; i < info->nConstraint && p->term_count < SCAN_TERMS_MAX; i++) {
		const struct sqlite3_index_constraint *c = &info->aConstraint[i];
		struct scan_term term = {.op = c->op};

		if (!c->usable || operator_texts[c->op] == NULL ||
		    (term.column = ranged_column(p->table, c->iColumn)) < 0)
			continue;
		term.collation = collation_named(p->table, sqlite3_vtab_collation(info, i));
		if (term.collation == COLLATION_UNKNOWN ||
		    (sqlite3_vtab_in(info, i, -1) && may_hide_collation(p->table, q, &term)))
			continue;
		if (needs_whole_list(p, q, term.column) && p->list_term < 0 && sqlite3_vtab_in(info, i, 1))
			p->list_term = p->term_count;
		else
			p->is_repeated |= sqlite3_vtab_in(info, i, -1);
		p->terms[p->term_count++] = term;
		info->aConstraintUsage[i].argvIndex = p->term_count;
	}
}

struct restrictions {
	uint64_t equal, compared; /* columns */
};

static struct restrictions restrictions_of(const struct scan_plan *p)
{
	struct restrictions r = {0};

	for (const struct scan_term *term = p->terms; term < p->terms + p->term_count; term++) {
		if (term->op == SQLITE_INDEX_CONSTRAINT_EQ)
			r.equal |= COLUMN_BIT(term->column);
		if (term->op != SQLITE_INDEX_CONSTRAINT_NE && term->op != SQLITE_INDEX_CONSTRAINT_ISNOTNULL)
			r.compared |= COLUMN_BIT(term->column);
	}
	return r;
}

static double rows_by_index(const struct table_index *x, struct restrictions r)
{
	size_t prefix = 0;
	double rows;

	if (x->is_unique && x->is_plain && (x->columns & ~r.equal) == 0)
		return 1;
	while (prefix < x->order_count && (r.equal & COLUMN_BIT(x->order[prefix])))
		prefix++;
	rows = prefix == 0 ? TABLE_ROWS : 400.0 / (double)(prefix * prefix);
	return prefix < x->order_count && (r.compared & COLUMN_BIT(x->order[prefix])) ? rows / 4 : rows;
}

/* A scan is prohibitive without the keys that the real plan has for it. So the probe joins the tables in the real order
 * wherever one supplies another's key, and the estimates decide the rest. */
static void estimate(struct scan_plan *p, const struct probe_query *q, sqlite3_index_info *info)
{
	const struct claim_table *t = p->table;
	const struct restrictions r = restrictions_of(p);
	double rows = t->rowid >= 0 && (r.equal & COLUMN_BIT(t->rowid)) ? 1 : TABLE_ROWS;

	for (const struct table_index *x = t->indexes; x < t->indexes + t->index_count; x++) {
		const double by_index = rows_by_index(x, r);

		if (by_index < rows)
			rows = by_index;
	}
	p->is_unique = rows <= 1;
	info->estimatedCost = (10 + rows) * pow(MISSING_KEY_COST, real_plan_missing_keys(q, t, r.compared));
	info->estimatedRows = 1 + (sqlite3_int64)(rows / (2 + 4 * p->term_count));
}

/* Rows come in the order of whichever index the real plan uses, unless ORDER BY leaves no ties. */
static uint64_t ordering_columns(const struct scan_plan *p)
{
	const struct claim_table *t = p->table;
	uint64_t columns = t->key, sorted = 0;

	for (int i = 0; i < p->order_count; i++)
		sorted |= COLUMN_BIT(p->order[i].column);
	if (p->is_unique || (t->key & ~sorted) == 0)
		return 0;
	for (const struct table_index *x = t->indexes; x < t->indexes + t->index_count; x++) {
		const bool is_covering = p->used != 0 && (p->used & ~(x->columns | t->key)) == 0;

		if (is_covering || x->order_count == 0 || (p->used & COLUMN_BIT(x->order[0])))
			columns |= x->columns;
	}
	return columns;
}

/* A guess that SQLite returns ties by ascending rowid: no likely index has further columns, or is read backwards. */
static bool has_ties_by_rowid(const struct scan_plan *p)
{
	const struct claim_table *t = p->table;
	uint64_t fixed = restrictions_of(p).equal, descending = 0;

	if (p->order_count == 0 || p->list_term >= 0 || t->sql.rowid_name == NULL || ordering_columns(p) == 0)
		return false;
	for (int i = 0; i < p->order_count; i++) {
		fixed |= COLUMN_BIT(p->order[i].column);
		descending |= p->order[i].is_descending ? COLUMN_BIT(p->order[i].column) : 0;
	}
	for (const struct table_index *x = t->indexes; x < t->indexes + t->index_count; x++)
		if (x->has_descending || (x->columns & descending) != 0)
			return false;
	return (ordering_columns(p) & ~(fixed | t->key)) == 0;
}

static uint64_t used_columns(const struct claim_table *t, uint64_t by_cid)
{
	const uint64_t first = COLUMN_BIT(COLUMN_OTHERS) - 1;

	return ((by_cid & first) | ((by_cid & ~first) != 0 ? COLUMN_BIT(COLUMN_OTHERS) : 0)) & t->all;
}

/* Finders share a connection's statements, so the hash has the table's id instead of its address. */
static uint64_t hash_plan(const struct scan_plan *p, int64_t version)
{
	const uint64_t fields[] = {p->table->id, p->used, (uint64_t)p->list_term, p->is_repeated, (uint64_t)version};
	uint64_t hash = XXH3_64bits(fields, sizeof(fields));

	hash = XXH3_64bits_withSeed(p->terms, (size_t)p->term_count * sizeof(p->terms[0]), hash);
	return XXH3_64bits_withSeed(p->order, (size_t)p->order_count * sizeof(p->order[0]), hash);
}

int scan_plan_choose(struct claim_finder *f, const struct claim_table *t, sqlite3_index_info *info)
{
	struct scan_plan p = {.table = t, .used = used_columns(t, info->colUsed), .list_term = -1};
	struct probe_query *q = f->query;
	size_t i = 0;

	if (q->may_stop && is_order_required(q, info))
		take_order(&p, info);
	take_terms(&p, q, info);
	estimate(&p, q, info);
	p.reads = p.used | (q->shows_order || q->may_stop ? ordering_columns(&p) : 0);
	if (q->names_rowid && t->rowid >= 0) /* SQLite does not report it among the used columns. */
		p.reads |= COLUMN_BIT(t->rowid);
	if (has_ties_by_rowid(&p))
		p.order[p.order_count++].column = t->rowid;
	p.hash = hash_plan(&p, f->version);
	while (i < q->plan_count && q->plans[i].hash != p.hash)
		i++;
	if (i == PLANS_MAX || !ARRAY_RESERVE(q->plans, q->plan_capacity, i + 1))
		return SQLITE_TOOBIG;
	q->plans[i] = p;
	q->plan_count += i == q->plan_count;
	info->idxNum = (int)i;
	return SQLITE_OK;
}

/* ---- the source's statement */

static const char *name_of(const struct claim_table *t, int column)
{
	return column == t->rowid ? sql_table_rowid(&t->sql) : t->sql.all[column].name;
}

static void put_term(sqlite3_str *out, const struct scan_plan *p, int index, int list_length)
{
	static const char *const collations[] = {"BINARY", "NOCASE", "RTRIM"};
	const struct scan_term *term = &p->terms[index];

	sqlite3_str_appendf(out, "\"%w\"", name_of(p->table, term->column));
	if (scan_term_has_value(term) && term->collation != p->table->types[term->column].collation)
		sqlite3_str_appendf(out, " COLLATE %s", collations[term->collation]);
	if (index != p->list_term) {
		sqlite3_str_appendf(out, " %s%s", operator_texts[term->op], scan_term_has_value(term) ? " ?" : "");
		return;
	}
	sqlite3_str_appendall(out, " IN (");
	for (int i = 0; i < list_length; i++)
		sqlite3_str_appendall(out, i == 0 ? "?" : ",?");
	sqlite3_str_appendall(out, ")");
}

/* The probe checks each term again, so these may be too many rows. */
static void put_conditions(sqlite3_str *out, const struct scan_plan *p, int list_length, unsigned converting)
{
	int parameters = 0;

	for (int i = 0; i < p->term_count; i++) {
		const char *name = name_of(p->table, p->terms[i].column);

		parameters += i == p->list_term ? list_length : scan_term_has_value(&p->terms[i]);
		sqlite3_str_appendall(out, " AND (");
		put_term(out, p, i, list_length);
		if (converting & 1u << i) {
			sqlite3_str_appendf(out, " OR \"%w\" >= '' AND \"%w\" < x''", name, name);
			if (i != p->list_term && p->terms[i].op == SQLITE_INDEX_CONSTRAINT_EQ)
				sqlite3_str_appendf(out, " AND \"%w\" = CAST(?%d AS NUMERIC)", name, parameters);
		}
		sqlite3_str_appendall(out, ")");
	}
}

/* Follows the table's name. If this drops a row that the probe would keep, the scan only ends later and claims more. */
static void put_alias_and_where(sqlite3_str *out, const char *select)
{
	struct sql_lexer l = {select, select + strlen(select)}, from, where;
	struct sql_token alias;

	sql_take_clause(&l, "SELECT", STOP_AT_ANY_CLAUSE);
	from = sql_take_clause(&l, "FROM", STOP_AT_ANY_CLAUSE);
	where = sql_take_clause(&l, "WHERE", STOP_AT_ANY_CLAUSE);
	alias = sql_take_from_item(&from).alias;
	if (alias.kind == SQL_TOKEN_END || clause_is_empty(where))
		sqlite3_str_appendall(out, " WHERE 1");
	else
		sqlite3_str_appendf(out, " AS %.*s WHERE (%.*s)", (int)(alias.end - alias.start), alias.start,
				    (int)(where.end - where.p), where.p);
}

char *scan_plan_sql(const struct scan_plan *p, int list_length, unsigned converting, const char *select)
{
	const struct claim_table *t = p->table;
	sqlite3_str *out = sqlite3_str_new(NULL);

	sqlite3_str_appendall(out, "SELECT ");
	for (const struct sql_column *c = t->sql.all; c < t->sql.all + t->sql.all_count; c++) {
		if ((p->used | t->indexed) & COLUMN_BIT(claim_table_column(t, c->cid)))
			sqlite3_str_appendf(out, "\"%w\", ", c->name);
		else
			sqlite3_str_appendall(out, "NULL, ");
	}
	sqlite3_str_appendf(out, "%s FROM main.\"%w\"", t->sql.rowid_name != NULL ? t->sql.rowid_name : "NULL",
			    t->sql.name);
	put_alias_and_where(out, select != NULL ? select : "");
	put_conditions(out, p, list_length, converting);
	for (int i = 0; i < p->order_count; i++)
		sqlite3_str_appendf(out, "%s \"%w\"%s", i == 0 ? " ORDER BY" : ",", name_of(t, p->order[i].column),
				    p->order[i].is_descending ? " DESC" : "");
	return sqlite3_str_finish(out);
}

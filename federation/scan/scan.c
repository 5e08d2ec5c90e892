/*
 * scan.c - see scan.h: chooses which part of a statement the other node does: columns, conditions, order, limit.
 *
 * xBestIndex turns what SQLite offers into a remote_scan, and idxNum is its id. It pushes every condition it can write,
 * and lets SQLite check each again: what the other node compares is at least what SQLite would find (scan_sql.h). LIMIT
 * is pushed only if there is no condition.
 *
 * Costs are in SQLite's measure, about one for a row stepped over here: a remote row costs some for its way, a request
 * far more; a scan in a loop asks for many keys at once, so that a key costs little.
 */
#include "federation/scan/scan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/array.h"
#include "federation/scan/key_store.h"
#include "federation/scan/scan_result.h"

#define COST_REQUEST  1000.0
#define COST_ROW      3.0  /* one that comes over */
#define COST_LOOK     0.3  /* one that the other node looks at, for a condition without an index */
#define COST_SEARCH   2.0  /* one that it finds by an index */
#define COST_KEY      40.0 /* one of many keys */
#define COST_FIND     20.0 /* a search in a copy of the table, which stands for one in an index */
#define ROWS_UNKNOWN  1000
#define ROWS_DEFAULT  1048576 /* that SQLite assumes in a table without statistics */
#define ROWS_MAX      ((uint64_t)1 << 48)
#define LIST_VALUES   25  /* of an IN, as SQLite assumes for a subquery */
#define FILTER_SHARE  0.1 /* of the rows that pass a pushed filter */
#define LARGE_ROWS    200 /* fewer cost less than planning again */
#define PREFER_ROWS   2000
#define PREFER_FACTOR 1048576.0 /* the penalty of query.prefer_keys: the rows that SQLite assumes in a local table */

#define READ_LISTS_MAX 3 /* After so many different lists of an IN, a read collects their values as keys. */

/* A candidate plan for scanning the remote table. */
struct choice {
	struct remote_table *table;
	const struct remote_schema *schema;
	sqlite3_index_info *info;
	struct remote_shape shape;
	double selected; /* share of the rows that remain */
	double searched; /* share of the rows that the best sampled index finds; 0: unknown */
	bool by_index;
	bool by_equality;
	bool by_key; /* at most one row */
	const struct remote_query *q;
	bool numbered;           /* all rows and columns are fetched */
	int limit_at, offset_at; /* in info's constraints; -1: none */
};

/* As in colUsed, the last bit stands for all further columns. */
static uint64_t bit_of(size_t column)
{
	return (uint64_t)1 << MIN(column, 63);
}

static bool has_collation(const struct remote_column *column, const char *name)
{
	struct sql_lexer own = {column->collation, strchr(column->collation, '\0')};

	return sql_take_name(&own, name);
}

/* The collation of constraint i, when it is not the column's own. False: it is one that the other node may not have. */
static bool find_collation(const struct choice *c, int i, const struct remote_column *column, const char **collation)
{
	const char *wanted = sqlite3_vtab_collation(c->info, i);
	unsigned char op = c->info->aConstraint[i].op;

	*collation = NULL;
	if (column == NULL || wanted == NULL || op == SQLITE_INDEX_CONSTRAINT_LIKE ||
	    op == SQLITE_INDEX_CONSTRAINT_GLOB || op == SQLITE_INDEX_CONSTRAINT_ISNULL ||
	    op == SQLITE_INDEX_CONSTRAINT_ISNOTNULL || has_collation(column, wanted))
		return true;
	*collation = remote_known_collation(wanted);
	return *collation != NULL;
}

/* A general statement gets the join order that it would have in one database. */
static double rows_of(const struct choice *c)
{
	const struct remote_schema *schema = c->schema;
	const uint64_t known = atomic_load(&schema->rows);

	if (c->q->is_general && remote_schema_is_table(schema))
		return ROWS_DEFAULT;
	if (schema->row_limit > 0 && schema->row_limit < ROWS_UNKNOWN)
		return (double)schema->row_limit;
	return known == UINT64_MAX ? ROWS_UNKNOWN : (double)MIN(MAX(known, 1), ROWS_MAX);
}

/* The share of the rows that = or IN finds. A value that fills half of the sample may have any number of rows. */
static double share_of_equality(const struct choice *c, const struct remote_condition *condition, bool indexed)
{
	const unsigned per_value = remote_rows_per_value(&c->shape, condition);
	double share;

	if (per_value == 0)
		return condition->is_in || (!indexed && !c->schema->in_group) ? 0.05 : 0.01;
	share = MAX(per_value / rows_of(c), per_value >= REMOTE_SAMPLE_ROWS / 2 ? 0.1 : 0);
	return MIN(condition->is_in ? LIST_VALUES * share : share, 0.5);
}

/* Columns often depend on each other, so only the most selective of the sampled ones counts in full. */
static void weigh_equality(struct choice *c, const struct remote_condition *condition, bool indexed)
{
	const double share = share_of_equality(c, condition, indexed);

	c->by_equality |= !condition->is_in;
	if (remote_rows_per_value(&c->shape, condition) == 0) {
		c->selected *= share;
	} else if (c->searched == 0) {
		c->selected *= share;
		c->searched = share;
	} else {
		c->selected *= 0.5 * MIN(share / c->searched, 1);
		c->searched = MIN(share, c->searched);
	}
}

/* How far a condition narrows things down. */
static void weigh(struct choice *c, const struct remote_condition *condition, const struct remote_column *column)
{
	bool indexed = condition->collation == NULL && (column == NULL || column->indexed);

	switch (condition->op) {
	case SQLITE_INDEX_CONSTRAINT_EQ:
	case SQLITE_INDEX_CONSTRAINT_IS:
		if (condition->collation == NULL && (column == NULL || column->unique) && !condition->is_in)
			c->by_key = true;
		weigh_equality(c, condition, indexed);
		break;
	case SQLITE_INDEX_CONSTRAINT_ISNULL:
		c->selected *= 0.1;
		break;
	case SQLITE_INDEX_CONSTRAINT_ISNOTNULL:
		c->selected *= 0.9;
		return;
	case SQLITE_INDEX_CONSTRAINT_LIKE:
	case SQLITE_INDEX_CONSTRAINT_GLOB:
		c->selected *= 0.25;
		return;
	default:
		c->selected *= 0.25;
	}
	c->by_index = c->by_index || indexed;
}

/* Whether constraint i is an upper bound of texts whose affinity is unknown. A numeric one converts the texts to
 * numbers, which sort below any text, so the other node would miss rows. A plain statement has no such bound. */
static bool is_text_bound(const struct choice *c, int i, const struct remote_column *column)
{
	const unsigned char op = c->info->aConstraint[i].op;
	sqlite3_value *value;

	if ((op != SQLITE_INDEX_CONSTRAINT_LT && op != SQLITE_INDEX_CONSTRAINT_LE) || column == NULL ||
	    column->affinity == REMOTE_NUMERIC)
		return false;
	return sqlite3_vtab_rhs_value(c->info, i, &value) != SQLITE_OK ||
	       (sqlite3_value_type(value) != SQLITE_TEXT && sqlite3_value_type(value) != SQLITE_BLOB);
}

static bool has_constraint(const struct choice *c, int column, unsigned char op)
{
	const struct sqlite3_index_constraint *all = c->info->aConstraint;

	for (int k = 0; k < c->info->nConstraint; k++)
		if (all[k].usable && all[k].iColumn == column && all[k].op == op)
			return true;
	return false;
}

/* Without a lower bound, each key would fetch the same rows again. */
static bool has_lower_bound(const struct choice *c, int column)
{
	return has_constraint(c, column, SQLITE_INDEX_CONSTRAINT_GT) ||
	       has_constraint(c, column, SQLITE_INDEX_CONSTRAINT_GE);
}

/*
 * Whether pushing constraint i to the remote node could lose rows. That holds for:
 * - LIKE, GLOB and IS NOT NULL in an outer join's ON clause, which SQLite 3.40 also offers for the left table.
 * - An = that may be part of (a, b) IN (SELECT …). SQLite leaves it to the virtual table, and then compares without
 *   the affinity and the COLLATE of the selected column. It also runs that SELECT once for each column.
 * - Any list for a sorted view, because SQLite may scan once for each value.
 * - LIKE and GLOB if an extension replaces them here, because another cluster may lack it.
 * A list of texts whose collation is unknown could not be used. Without it, SQLite searches for each term of an OR.
 */
static bool is_misleading(const struct choice *c, int i, const struct remote_column *column)
{
	unsigned char op = c->info->aConstraint[i].op;
	const bool is_pattern = op == SQLITE_INDEX_CONSTRAINT_LIKE || op == SQLITE_INDEX_CONSTRAINT_GLOB;

	if (is_pattern && c->q->group == NULL &&
	    extensions_provide(c->q->extensions, op == SQLITE_INDEX_CONSTRAINT_LIKE ? "like" : "glob"))
		return true;
	if (is_pattern || op == SQLITE_INDEX_CONSTRAINT_ISNOTNULL)
		return c->q->traits.outer_joins || c->q->traits.left_joins;
	if (op != SQLITE_INDEX_CONSTRAINT_EQ)
		return false;
	if (sqlite3_vtab_in(c->info, i, -1) != 0)
		return c->schema->is_general ||
		       (column != NULL && column->affinity == REMOTE_TEXT && remote_list_may_hide_collation(c->q));
	if (c->q->traits.row_lists && c->q->traits.is_random)
		return true;
	return c->q->traits.row_lists && column != NULL &&
	       (column->affinity != REMOTE_NUMERIC || c->q->traits.collates || c->schema->is_general);
}

/* A range of texts that the other node may put in another order. Of a column of numbers it is known when its value
 * is. */
static bool needs_order(const struct choice *c, int i, const struct remote_column *column,
			const struct remote_condition *condition)
{
	sqlite3_value *value;

	if (!remote_condition_is_range(condition) ||
	    remote_shape_orders_alike(&c->shape, condition->column, condition->collation))
		return false;
	if (sqlite3_vtab_rhs_value(c->info, i, &value) == SQLITE_OK && value != NULL)
		return sqlite3_value_type(value) == SQLITE_TEXT;
	return column->affinity != REMOTE_NUMERIC;
}

bool remote_list_may_hide_collation(const struct remote_query *q)
{
	return q->traits.collates || (q->is_general && q->traits.rowids);
}

/* SQLite checks a single value of an IN without the affinity and collation of the list. */
static bool may_split_list(const struct remote_table *table, int column)
{
	const struct remote_query *q = table->query;

	if (column < 0 || column == table->schema->rowid_column)
		return true;
	return !remote_list_may_hide_collation(q) && (table->schema->columns[column].affinity == REMOTE_NUMERIC ||
						      !(q->traits.subquery_lists || q->traits.row_lists));
}

bool remote_scan_splits_lists(const struct remote_scan *scan)
{
	const struct remote_shape *shape = &scan->shape;

	for (size_t i = 0; i < shape->condition_count; i++)
		if (shape->conditions[i].is_in && may_split_list(scan->table, shape->conditions[i].column))
			return remote_results_are_many(scan) || scan->list_changes > READ_LISTS_MAX;
	return false;
}

static bool splits_list(const struct choice *c, int column)
{
	for (size_t i = 0; c->q->group == NULL && i < c->q->scan_count; i++)
		if (c->q->scans[i]->shape.schema == c->schema && remote_scan_splits_lists(c->q->scans[i]))
			return may_split_list(c->table, column);
	return false;
}

static void add_condition(struct choice *c, int i)
{
	const struct sqlite3_index_constraint *from = &c->info->aConstraint[i];
	const struct remote_column *column = from->iColumn >= 0 ? &c->schema->columns[from->iColumn] : NULL;
	struct remote_condition *condition = &c->shape.conditions[c->shape.condition_count];
	const bool is_bound = is_text_bound(c, i, column);

	if (c->numbered || is_misleading(c, i, column) || !from->usable || remote_operator(from->op) == NULL ||
	    from->op == SQLITE_INDEX_CONSTRAINT_MATCH || from->iColumn >= (int)c->schema->column_count ||
	    (column == NULL && c->schema->rowid_name == NULL) || (column != NULL && column->affinity == REMOTE_NONE) ||
	    !find_collation(c, i, column, &condition->collation))
		return;
	condition->column = from->iColumn;
	condition->op = from->op;
	condition->ends_prefix = from->op == SQLITE_INDEX_CONSTRAINT_LT &&
				 (strcmp(remote_condition_collation(&c->shape, condition), "NOCASE") == 0 ||
				  has_constraint(c, from->iColumn, SQLITE_INDEX_CONSTRAINT_GLOB));
	condition->is_local = is_bound && c->q->is_general;
	if (needs_order(c, i, column, condition) ||
	    (is_bound && !c->q->is_general && !has_lower_bound(c, from->iColumn)))
		return;
	condition->is_in = from->op == SQLITE_INDEX_CONSTRAINT_EQ && sqlite3_vtab_in(c->info, i, -1) != 0 &&
			   !splits_list(c, from->iColumn);
	if (condition->is_in)
		sqlite3_vtab_in(c->info, i, 1);
	c->info->aConstraintUsage[i].argvIndex = (int)++c->shape.condition_count;
	if (!is_bound || c->schema->filter == NULL) /* A filter has the constant bounds already. */
		weigh(c, condition, column);
}

/* Whether only the other node's virtual table can check the condition: MATCH, and = with the FTS5 column that is named
 * like the table. */
static bool is_match(const struct choice *c, int i)
{
	const struct sqlite3_index_constraint *from = &c->info->aConstraint[i];

	if (from->op == SQLITE_INDEX_CONSTRAINT_MATCH)
		return from->iColumn >= 0;
	return from->op == SQLITE_INDEX_CONSTRAINT_EQ && from->iColumn >= 0 && c->schema->is_fts5 &&
	       c->schema->columns[from->iColumn].hidden &&
	       sqlite3_stricmp(c->schema->columns[from->iColumn].name, "rank") != 0;
}

static bool has_match(const struct choice *c)
{
	for (int i = 0; i < c->info->nConstraint; i++)
		if (is_match(c, i))
			return true;
	return false;
}

/* Whether the condition gives a value to a hidden column of a virtual table, as f(x) or k = 10 do. Outside a search,
 * that column of a stored table can be compared like any other. */
static bool is_argument(const struct choice *c, int i)
{
	const struct sqlite3_index_constraint *from = &c->info->aConstraint[i];
	const struct remote_column *column = from->iColumn >= 0 ? &c->schema->columns[from->iColumn] : NULL;

	if (from->op != SQLITE_INDEX_CONSTRAINT_EQ || column == NULL || !column->hidden || column->expression != NULL ||
	    sqlite3_stricmp(column->name, "docid") == 0)
		return false;
	return c->schema->in_group || !c->schema->is_virtual || (from->usable && !is_match(c, i) && has_match(c));
}

/* Takes the MATCH conditions; they are not checked again here. False: one of them needs a table that is to be read
 * later. */
static bool add_matches(struct choice *c)
{
	int i;

	for (i = 0; i < c->info->nConstraint; i++) {
		if (!is_match(c, i) && !is_argument(c, i))
			continue;
		if (!c->info->aConstraint[i].usable)
			return false;
		c->shape.conditions[c->shape.condition_count] =
		    (struct remote_condition){.column = c->info->aConstraint[i].iColumn,
					      .op = SQLITE_INDEX_CONSTRAINT_MATCH,
					      .is_argument = is_argument(c, i)};
		c->info->aConstraintUsage[i].argvIndex = (int)++c->shape.condition_count;
		c->info->aConstraintUsage[i].omit = 1;
		c->selected *= 0.01;
		c->by_index = true;
	}
	return true;
}

/* A correlated subquery has one scan, whose key is its outer values. They follow its only visible column. */
static bool add_outer_values(struct choice *c)
{
	for (int i = 0; i < c->info->nConstraint; i++) {
		const struct sqlite3_index_constraint *from = &c->info->aConstraint[i];

		if (!from->usable || from->op != SQLITE_INDEX_CONSTRAINT_EQ ||
		    from->iColumn != (int)c->shape.condition_count + 1)
			continue;
		c->shape.conditions[c->shape.condition_count++] = (struct remote_condition){
		    .column = from->iColumn, .op = SQLITE_INDEX_CONSTRAINT_MATCH, .takes_null = true};
		c->info->aConstraintUsage[i].argvIndex = from->iColumn;
		c->info->aConstraintUsage[i].omit = 1;
	}
	c->by_key = c->by_index = true;
	return c->shape.condition_count == c->schema->outer_count;
}

static void add_conditions(struct choice *c)
{
	int i;

	for (i = 0; i < c->info->nConstraint; i++) {
		unsigned char op = c->info->aConstraint[i].op;

		if (op == SQLITE_INDEX_CONSTRAINT_LIMIT && c->info->aConstraint[i].usable)
			c->limit_at = i;
		else if (op == SQLITE_INDEX_CONSTRAINT_OFFSET && c->info->aConstraint[i].usable)
			c->offset_at = i;
		else
			add_condition(c, i);
	}
}

static void add_orders(struct choice *c)
{
	sqlite3_index_info *info = c->info;
	int i;

	if (c->numbered || c->schema->is_general)
		return;
	for (i = 0; i < info->nOrderBy; i++) {
		int column = info->aOrderBy[i].iColumn;

		if ((column < 0 && c->schema->rowid_name == NULL) ||
		    (column >= 0 && c->schema->columns[column].affinity == REMOTE_NONE) ||
		    !remote_shape_orders_alike(&c->shape, column, NULL))
			return;
		/* An order at no cost would make SQLite begin a join with this table, unlike in one database. */
		if (i == 0 && c->q->is_general && column >= 0 && !c->schema->columns[column].indexed && c->limit_at < 0)
			return;
	}
	for (i = 0; i < info->nOrderBy; i++)
		c->shape.orders[c->shape.order_count++] = (struct remote_order){
		    .column = info->aOrderBy[i].iColumn, .descending = info->aOrderBy[i].desc != 0};
	info->orderByConsumed = info->nOrderBy > 0;
}

static void add_limit(struct choice *c)
{
	sqlite3_index_info *info = c->info;

	if (c->limit_at < 0 || c->numbered || c->q->traits.where || info->nConstraint > 1 + (c->offset_at >= 0) ||
	    (info->nOrderBy > 0 && !info->orderByConsumed))
		return;
	c->shape.limit = 0;
	info->aConstraintUsage[c->limit_at].argvIndex = 1;
	if (c->offset_at >= 0) {
		c->shape.offset = 1;
		info->aConstraintUsage[c->offset_at].argvIndex = 2;
	}
}

/* The rows of several partitions arrive interleaved, so SQLite must sort them. An order only serves a LIMIT. */
static void interleave(struct choice *c)
{
	c->info->orderByConsumed = 0;
	if (c->shape.limit < 0)
		c->shape.order_count = 0;
}

/* ---- what is asked for */

static bool wants_column(const struct choice *c, size_t column)
{
	const struct remote_schema *schema = c->schema;
	size_t i;

	if (schema->outer_count > 0)
		return column == 0;
	if ((c->numbered && !schema->columns[column].hidden) || (c->info->colUsed & bit_of(column)) != 0 ||
	    (int)column == schema->rowid_column)
		return true;
	for (i = 0; i < c->shape.condition_count; i++)
		if (c->shape.conditions[i].column == (int)column &&
		    (c->shape.conditions[i].op == SQLITE_INDEX_CONSTRAINT_EQ ||
		     c->shape.conditions[i].op == SQLITE_INDEX_CONSTRAINT_IS))
			return true; /* rows may have to be found by it */
	for (i = 0; schema->without_rowid && i < schema->key_count; i++)
		if (schema->key_columns[i] == column)
			return true; /* SQLite tells rows apart by it */
	return false;
}

/* SQLite does not say whether it needs them. If it does after all, the statement restarts with number_rows. */
static bool may_need_rowids(const struct remote_query *q)
{
	return q->traits.rowids || q->traits.outer_joins || q->number_rows || q->group != NULL;
}

static void add_columns(struct choice *c)
{
	struct remote_shape *shape = &c->shape;
	size_t i;

	for (i = 0; i < c->schema->column_count; i++) {
		if (!wants_column(c, i))
			continue;
		shape->columns[shape->column_count++] = (int)i;
		/* A plain statement has no use for it. Only those send correlated subqueries, which cannot return it. */
		if (c->q->is_general && c->schema->columns[i].may_be_json && c->schema->outer_count == 0)
			shape->columns[shape->column_count++] = REMOTE_SUBTYPE;
	}
	if (c->schema->rowid_name != NULL && c->schema->rowid_column < 0 && may_need_rowids(c->q))
		shape->columns[shape->column_count++] = REMOTE_ROWID;
	if (shape->column_count == 0)
		shape->columns[shape->column_count++] = -2;
}

/* Without an index, the remote would compute a whole subquery for each batch of keys. */
static bool may_be_large(const struct choice *c)
{
	bool suits_keys = !c->schema->is_query;

	for (size_t i = 0; i < c->schema->column_count && !suits_keys; i++)
		suits_keys = c->schema->columns[i].indexed;
	return suits_keys && !c->by_key && c->shape.limit < 0 &&
	       rows_of(c) * (c->searched > 0 ? c->searched : 1) >= LARGE_ROWS;
}

/* Whether no other join order would give it more. */
static bool has_all_conditions(const struct choice *c)
{
	for (int i = 0; i < c->info->nConstraint; i++)
		if (!c->info->aConstraint[i].usable)
			return false;
	return true;
}

/* An equality may be the lookup by keys, so it is spared if it finds fewer rows than the scan that is to be avoided. */
static bool has_penalty(const struct choice *c, const struct remote_scan *scan)
{
	const uint64_t avoided = c->q->trial.rows; /* 0: no first plan was made */

	if (!c->q->prefer_keys || !scan->may_be_large || scan->is_spared)
		return false;
	if (avoided == UINT64_MAX && c->shape.condition_count > 0 && has_all_conditions(c))
		return false; /* No trial will check this plan. */
	return c->by_equality ? avoided > 0 && scan->rows >= avoided : scan->rows >= MIN(avoided, PREFER_ROWS);
}

/*
 * A view's or subquery's rows cannot be told apart, and SQLite may take two scans of them together (OR) only if it can:
 * so there two scans with conditions must look dearer than one without.
 */
static void set_cost(struct choice *c)
{
	const struct remote_schema *schema = c->schema;
	const double table = rows_of(c);
	const double filtered = schema->filter != NULL && !schema->in_group ? FILTER_SHARE * table : table;
	const double all = COST_REQUEST + COST_ROW * filtered + COST_LOOK * (table - filtered);
	const double rows = c->by_key ? 1 : MAX(filtered * c->selected, 1);
	const bool plain = c->shape.condition_count == 0;
	double cost = COST_ROW * rows + (c->q->is_general ? COST_FIND : COST_KEY + COST_SEARCH * table * c->searched);

	if (!c->by_index)
		cost += COST_LOOK * (table + COST_REQUEST / COST_ROW);
	if (plain || cost > all)
		cost = all;
	if (!plain && !c->by_index && !remote_schema_is_table(schema) && cost < 0.6 * all)
		cost = 0.6 * all;
	c->info->estimatedCost = cost;
	c->info->estimatedRows = (sqlite3_int64)rows;
}

/* ---- the scans of a query */

static void free_shape(struct remote_shape *shape)
{
	free(shape->columns);
	free(shape->conditions);
	free(shape->orders);
}

void remote_scans_drop_rows(struct remote_query *q)
{
	for (size_t i = 0; i < q->scan_count; i++) {
		struct remote_scan *scan = q->scans[i];

		row_index_free(scan->whole.index);
		free(scan->whole.sorted);
		free(scan->whole.fixed);
		scan->whole = (struct remote_whole){0};
		key_store_free(scan);
		remote_results_free(scan);
	}
}

void remote_scans_free(struct remote_query *q)
{
	remote_scans_drop_rows(q);
	for (size_t i = 0; i < q->scan_count; i++) {
		free_shape(&q->scans[i]->shape);
		free(q->scans[i]);
	}
	free(q->scans);
}

static bool is_same_shape(const struct remote_shape *a, const struct remote_shape *b)
{
	bool same = a->column_count == b->column_count && a->condition_count == b->condition_count &&
		    a->order_count == b->order_count && a->limit == b->limit && a->offset == b->offset &&
		    memcmp(a->columns, b->columns, a->column_count * sizeof(int)) == 0;

	for (size_t i = 0; same && i < a->condition_count; i++) {
		const struct remote_condition *x = &a->conditions[i], *y = &b->conditions[i];

		same = x->column == y->column && x->op == y->op && x->collation == y->collation &&
		       x->is_in == y->is_in && x->is_argument == y->is_argument && x->is_local == y->is_local &&
		       x->ends_prefix == y->ends_prefix;
	}
	for (size_t i = 0; same && i < a->order_count; i++)
		same = a->orders[i].column == b->orders[i].column && a->orders[i].descending == b->orders[i].descending;
	return same;
}

static void fill_positions(struct remote_scan *scan)
{
	size_t columns = scan->table->schema->column_count, i;
	const struct remote_shape *shape = &scan->shape;

	for (i = 0; i <= columns; i++)
		scan->position[i] = -1;
	for (i = 0; i < shape->column_count; i++) {
		if (shape->columns[i] >= 0)
			scan->position[shape->columns[i]] = (int)i;
		if (shape->columns[i] == REMOTE_ROWID ||
		    (shape->columns[i] >= 0 && shape->columns[i] == shape->schema->rowid_column))
			scan->position[columns] = (int)i;
	}
}

/* The scan of that shape. A new one takes the shape's arrays, and empties it. NULL: no memory. */
static struct remote_scan *get_scan(struct remote_table *table, struct remote_shape *shape)
{
	struct remote_query *q = table->query;
	struct remote_scan *scan;

	for (size_t i = 0; i < q->scan_count; i++)
		if (q->scans[i]->table == table && is_same_shape(&q->scans[i]->shape, shape))
			return q->scans[i];
	if (!ARRAY_RESERVE(q->scans, q->scan_room, q->scan_count + 1) ||
	    (scan = malloc(sizeof(*scan) + (table->schema->column_count + 1) * sizeof(int))) == NULL)
		return NULL;
	*scan = (struct remote_scan){.query = q, .table = table, .id = q->scan_count, .shape = *shape};
	scan->in_loop = true; /* until it is known better */
	TAILQ_INIT(&scan->results);
	scan->keyed = remote_shape_key_width(shape) > 0 && !table->schema->is_partial;
	scan->is_whole = scan->keyed && q->is_general && shape->conditions[0].op != SQLITE_INDEX_CONSTRAINT_MATCH;
	snprintf(scan->label, sizeof(scan->label), "#%zu", scan->id);
	fill_positions(scan);
	*shape = (struct remote_shape){0};
	return q->scans[q->scan_count++] = scan;
}

static bool make_room(struct choice *c)
{
	size_t constraints = (size_t)c->info->nConstraint, orders = (size_t)c->info->nOrderBy;

	c->shape.columns = calloc(2 * c->schema->column_count + 2, sizeof(*c->shape.columns));
	c->shape.conditions = calloc(constraints + 1, sizeof(*c->shape.conditions));
	c->shape.orders = calloc(orders + 1, sizeof(*c->shape.orders));
	return c->shape.columns != NULL && c->shape.conditions != NULL && c->shape.orders != NULL;
}

int remote_choose(struct remote_table *table, sqlite3_index_info *info)
{
	struct choice c = {.table = table,
			   .schema = table->schema,
			   .info = info,
			   .selected = 1,
			   .q = table->query,
			   .numbered = table->numbered || table->statement.len > 0,
			   .limit_at = -1,
			   .offset_at = -1};
	struct remote_scan *scan;
	bool is_large;
	int rc;

	c.shape.schema = table->schema;
	c.shape.other_encoding = strcmp(table->schema->encoding, table->query->encoding) != 0;
	c.shape.limit = c.shape.offset = -1;
	rc = make_room(&c) ? SQLITE_OK : SQLITE_NOMEM;
	if (rc == SQLITE_OK && !(c.schema->outer_count > 0 ? add_outer_values(&c) : add_matches(&c)))
		rc = SQLITE_CONSTRAINT;
	if (rc != SQLITE_OK) {
		free_shape(&c.shape);
		return rc;
	}
	if (c.shape.condition_count == 0 && table->part != REMOTE_PART_PAGE) /* Its rows are counted. */
		add_conditions(&c);
	add_orders(&c);
	add_limit(&c);
	if (partition_set_count(table->partitions) > 1)
		interleave(&c);
	add_columns(&c);
	set_cost(&c);
	is_large = may_be_large(&c);
	scan = get_scan(table, &c.shape);
	free_shape(&c.shape);
	if (scan == NULL)
		return SQLITE_NOMEM;
	/* Other queries update the table's size, but only the first plan finds the rows that were fetched for it. */
	if (scan->cost == 0 || !c.q->keeps_rows) {
		scan->cost = info->estimatedCost;
		scan->rows = (uint64_t)info->estimatedRows;
		scan->may_be_large = is_large;
	}
	scan->has_penalty = has_penalty(&c, scan);
	info->estimatedCost = scan->cost * (scan->has_penalty ? PREFER_FACTOR : 1);
	info->estimatedRows = (sqlite3_int64)scan->rows;
	if (c.q->prefer_keys && scan->is_favored) {
		info->estimatedCost = COST_KEY;
		info->estimatedRows = 1;
	}
	info->idxNum = (int)scan->id;
	info->idxStr = scan->label;
	return SQLITE_OK;
}

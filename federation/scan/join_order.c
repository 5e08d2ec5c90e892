/* join_order.c - see join_order.h. */
#include "federation/scan/join_order.h"

#include <math.h>
#include <sys/param.h>

#include "federation/scan/scan.h"
#include "federation/scan/scan_study.h"
#include "federation/scan/scan_whole.h"

#define TRIAL_PLANS_MAX  3
#define LOOKED_UP_MIN    100   /* so many rows are always looked up */
#define LOCAL_ROWS_MAX   20000 /* of a small local table; no more are counted */
#define LOCAL_PER_REMOTE 64    /* so many local rows are read in the time that one remote row is fetched and joined */

/* ---- local tables */

/* The rows of a table, or `limit` if it has more or cannot be read. */
static uint64_t count_rows(sqlite3 *db, const char *table, uint64_t limit)
{
	int rc = table != NULL ? SQLITE_OK : SQLITE_NOTFOUND;
	const int64_t rows = sql_query_int(db, &rc, "SELECT count(*) FROM (SELECT 1 FROM main.\"%w\" LIMIT %lld)",
					   table, (long long)limit);

	return rc == SQLITE_OK ? (uint64_t)rows : limit;
}

/* Whether the table of that b-tree has fewer rows than `limit`. If that would take long to find out, it has not. */
static bool has_fewer_rows(struct query_conn *c, int root, uint64_t limit)
{
	const uint64_t counted = MIN(limit, LOCAL_ROWS_MAX);
	int rc = SQLITE_OK;
	uint64_t last_rowid;
	bool has_fewer;
	char *table;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	table = sql_query_text(c->db, &rc, "SELECT tbl_name FROM sqlite_schema WHERE rootpage = %d", root);
	last_rowid = (uint64_t)sql_query_int(c->db, &rc, "SELECT max(_rowid_) FROM main.\"%w\"", table);
	has_fewer = (rc == SQLITE_OK && last_rowid < limit) || count_rows(c->db, table, counted) < counted;
	c->authorizer.phase = AUTHORIZER_STEP;
	sqlite3_free(table);
	return has_fewer;
}

/* ---- plans */

/* The scan of SQLite's own plan that is expected to fetch the most rows at once; NULL: there is none. */
static const struct remote_scan *largest_scan(const struct remote_query *q)
{
	const struct remote_scan *largest = NULL;

	for (size_t i = 0; i < q->scan_count; i++) {
		const struct remote_scan *scan = q->scans[i];

		if (scan->is_in_first_plan && scan->may_be_large && !scan->is_spared &&
		    (largest == NULL || scan->rows > largest->rows))
			largest = scan;
	}
	return largest;
}

/* If a LIMIT ends the scan and n of its rows have a partner, it reads only page_rows * rows / n of them. */
static uint64_t rows_worth_looking_up(const struct remote_scan *avoided)
{
	const uint64_t break_even = (uint64_t)sqrt((double)avoided->page_rows * (double)avoided->rows);

	return avoided->page_rows > 0 ? MIN(2 * break_even, avoided->rows / 2) : avoided->rows / 2;
}

static bool is_sampled(const struct remote_scan *scan)
{
	for (size_t i = 0; i < scan->shape.condition_count; i++)
		if (remote_rows_per_value(&scan->shape, &scan->shape.conditions[i]) > 0)
			return true;
	return false;
}

/* If each key is known to find many rows, a scan that a LIMIT ends will soon have enough. A range may have
 * any number of rows, and max() needs only the first. */
static bool fetches_more_than(const struct remote_scan *scan, const struct remote_scan *first)
{
	if (scan->seeks_extreme && !remote_scan_has_hashed(first))
		return false;
	return scan->chosen && scan->rows > first->rows && !(scan->page_rows > 0 && is_sampled(first));
}

static bool has_new_larger_scan(const struct remote_query *q, const struct remote_scan *avoided)
{
	for (size_t i = 0; i < q->scan_count; i++) {
		const struct remote_scan *scan = q->scans[i];

		if (!scan->is_in_first_plan && scan->may_be_large && fetches_more_than(scan, avoided))
			return true;
	}
	return false;
}

/* Completes q->trial. False: the new plan reads so many remote or local rows that the avoided scan is cheaper. */
static bool judge_trial(struct remote_query *q, struct query_conn *c, const struct remote_scan *avoided)
{
	/* A filter may leave far fewer rows than expected, so little is risked against it. */
	const bool is_filtered = avoided->shape.condition_count > 0 || avoided->shape.schema->filter != NULL;
	const uint64_t affordable = is_filtered ? LOCAL_ROWS_MAX : avoided->rows * LOCAL_PER_REMOTE;

	if (has_new_larger_scan(q, avoided))
		return false;
	if (avoided->chosen)
		return true;
	q->trial.table = avoided->table;
	q->trial.rows_max = MAX(rows_worth_looking_up(avoided), LOOKED_UP_MIN);
	q->trial.keys_max = is_filtered ? LOCAL_ROWS_MAX : UINT64_MAX;
	q->trial.may_hash = !is_filtered && avoided->shape.order_count == 0 && avoided->page_rows == 0;
	for (const struct local_root *root = q->roots; root < q->roots + q->root_count; root++) {
		if ((!root->is_scanned && !q->trial.may_hash) || has_fewer_rows(c, root->page, affordable))
			continue;
		if (root->is_scanned)
			return false;
		q->trial.may_hash = false;
	}
	return true;
}

static bool is_replaced(const struct remote_query *q, const struct remote_scan *first)
{
	for (size_t i = 0; i < q->scan_count; i++) {
		const struct remote_scan *scan = q->scans[i];

		if (scan->table == first->table && fetches_more_than(scan, first))
			return true;
	}
	return false;
}

/* A lookup pays its penalty for each key, but a full scan only once. So the new plan may read the whole table instead,
 * and compare each row with each local one. Returns whether it has replaced such a lookup. */
static bool spare_lost_lookups(const struct remote_query *q)
{
	bool has_lost = false;

	for (size_t i = 0; i < q->scan_count; i++) {
		struct remote_scan *scan = q->scans[i];

		if (scan->is_in_first_plan && !scan->chosen && scan->has_penalty && is_replaced(q, scan))
			has_lost = scan->is_spared = true;
	}
	return has_lost;
}

static bool has_condition(const struct remote_shape *shape, int column, unsigned char op, unsigned char or_op)
{
	for (const struct remote_condition *c = shape->conditions; c < shape->conditions + shape->condition_count; c++)
		if (c->column == column && (c->op == op || c->op == or_op) && !c->is_in)
			return true;
	return false;
}

/* Whether the remote probably finds few rows by that column, although the scan's estimate is large. */
static bool is_narrowed(const struct remote_shape *shape, int column)
{
	const bool is_view = !remote_schema_is_table(shape->schema);

	if (is_view && has_condition(shape, column, SQLITE_INDEX_CONSTRAINT_EQ, SQLITE_INDEX_CONSTRAINT_IS))
		return true;
	return has_condition(shape, column, SQLITE_INDEX_CONSTRAINT_GT, SQLITE_INDEX_CONSTRAINT_GE) &&
	       has_condition(shape, column, SQLITE_INDEX_CONSTRAINT_LT, SQLITE_INDEX_CONSTRAINT_LE);
}

static bool is_narrower(const struct remote_shape *shape, const struct remote_shape *other)
{
	for (const struct remote_condition *c = shape->conditions; c < shape->conditions + shape->condition_count; c++)
		if (is_narrowed(shape, c->column) && !is_narrowed(other, c->column))
			return true;
	return false;
}

static bool scans_local_table(const struct remote_query *q)
{
	for (size_t i = 0; i < q->root_count; i++)
		if (q->roots[i].is_scanned)
			return true;
	return false;
}

/* SQLite expects many rows for each key of a range or a view. Rather than sort or group them, it may keep the avoided
 * scan in spite of its penalty, and compare each row with each local one. Returns whether there are such lookups. */
static bool favor_lookups(const struct remote_query *q, const struct remote_scan *avoided)
{
	bool has_any = false;

	if (!avoided->chosen || avoided->in_loop || avoided->page_rows > 0 || avoided->seeks_extreme ||
	    !scans_local_table(q))
		return false;
	for (size_t i = 0; i < q->scan_count; i++) {
		struct remote_scan *scan = q->scans[i];

		if (scan->table == avoided->table && is_narrower(&scan->shape, &avoided->shape))
			has_any = scan->is_favored = true;
	}
	return has_any;
}

/* A scan outside any loop has constant bounds. SQLite must not plan the other tables for a single row of it. */
static bool withdraw_favor(const struct remote_query *q)
{
	bool is_misled = false;

	for (size_t i = 0; i < q->scan_count; i++)
		is_misled |= q->scans[i]->is_favored && q->scans[i]->chosen && !q->scans[i]->in_loop;
	for (size_t i = 0; is_misled && i < q->scan_count; i++)
		q->scans[i]->is_favored = false;
	return is_misled;
}

enum query_code remote_choose_join_order(struct remote_query *q, struct query_conn *c,
					 const struct query_request *request, struct query_error *error)
{
	enum query_code code = remote_study(q, c, request, error);
	const struct remote_scan *largest;

	for (size_t i = 0; i < q->scan_count; i++)
		q->scans[i]->is_in_first_plan = q->scans[i]->chosen;
	if (code != QUERY_OK || q->group != NULL || q->is_general || !q->reads_local_rows || largest_scan(q) == NULL)
		return code;
	q->prefer_keys = true;
	for (int plans = 0; plans < TRIAL_PLANS_MAX && (largest = largest_scan(q)) != NULL; plans++) {
		q->trial = (struct remote_trial){.rows = largest->rows};
		if ((code = remote_study(q, c, request, error)) != QUERY_OK)
			return code;
		if (spare_lost_lookups(q))
			continue;
		if (favor_lookups(q, largest) && (code = remote_study(q, c, request, error)) != QUERY_OK)
			return code;
		if (withdraw_favor(q) && (code = remote_study(q, c, request, error)) != QUERY_OK)
			return code;
		if (judge_trial(q, c, largest))
			return QUERY_OK;
		break;
	}
	q->prefer_keys = false;
	return remote_study(q, c, request, error);
}

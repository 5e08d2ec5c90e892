/* scan_result.c - see scan_result.h. */
#include "federation/scan/scan_result.h"

#include <stdlib.h>
#include <string.h>

#include "federation/scan/scan_sql.h"

#define AHEAD_MAX      8    /* scans that are asked for before SQLite begins them */
#define MEANWHILE_ROWS 1000 /* at a time */

struct remote_result {
	TAILQ_ENTRY(remote_result) link;
	struct remote_scan *scan;
	struct buf arguments;              /* the values, as remote_arguments_put() writes them */
	struct remote_ask *ask;            /* NULL: all has come */
	struct row_store *store;           /* rows that are kept; NULL: they go by */
	bool keep;                         /* all rows are in the store, from the first */
	bool taken;                        /* somebody has begun to read it */
	const struct query_value *passing; /* the row that was read last, while rows go by; the reader's */

	/* With query->keeps_rows, the request may be sent later, or again. */
	struct buf statements;
	bool is_partial; /* the store lacks the last rows, or all, and no request is under way */
	bool is_missed;  /* a pass has needed those */
};

/* ---- life */

static void remote_result_free(struct remote_result *r)
{
	remote_ask_free(r->ask);
	row_store_free(r->store);
	buf_fini(&r->arguments);
	buf_fini(&r->statements);
	free(r);
}

void remote_result_discard(struct remote_result *r)
{
	TAILQ_REMOVE(&r->scan->results, r, link);
	remote_result_free(r);
}

void remote_results_free(struct remote_scan *scan)
{
	struct remote_result *r;

	while ((r = TAILQ_FIRST(&scan->results)) != NULL)
		remote_result_discard(r);
}

/* ---- rows */

static enum query_code store_row(struct remote_result *r, const struct query_value *values)
{
	struct stored_row *row;
	enum query_code code = remote_table_store(r->scan->table, r->store, values, &row);

	if (code == QUERY_OK)
		row->hash = (uint32_t)row_store_count(r->store); /* until it is indexed: its number */
	return code;
}

/* As remote_table_next_row(). The row also goes into the store, if there is one. */
static enum query_code pull(struct remote_result *r, bool wait, const struct query_value **values)
{
	enum query_code code =
	    remote_table_next_row(r->scan->table, &r->ask, r->scan->shape.column_count, wait, values);

	return *values != NULL && r->store != NULL ? store_row(r, *values) : code;
}

/* Rows that went by go into a store from here on. The last one belongs to the answer's reader: it is saved first. */
static enum query_code begin_store(struct remote_result *r)
{
	r->store = row_store_create(&r->scan->query->budget, r->scan->shape.column_count);
	if (r->store == NULL)
		return remote_query_no_memory(r->scan->query);
	return r->passing != NULL ? store_row(r, r->passing) : QUERY_OK;
}

enum query_code remote_result_next(struct remote_result *r, const struct query_value **values)
{
	enum query_code code;

	if (r->is_partial) {
		r->is_missed |= r->scan->query->mode != REMOTE_REPLAYING;
		remote_scan_stop_at_miss(r->scan);
	}
	r->passing = NULL;
	code = pull(r, true, values);
	if (r->store == NULL)
		r->passing = *values;
	return code;
}

/* For remote_taker: another answer is waited for. */
static int take_meanwhile(void *arg)
{
	struct remote_result *r = arg;
	const struct query_value *values;
	int taken = 0, i;

	if (r->store == NULL && begin_store(r) != QUERY_OK)
		return -1;
	for (i = 0; i < MEANWHILE_ROWS && r->ask != NULL; i++) {
		if (pull(r, false, &values) != QUERY_OK)
			return -1;
		if (values == NULL && r->ask != NULL)
			break;
		taken = 1;
	}
	return taken;
}

bool remote_result_has_ended(const struct remote_result *r)
{
	return r->ask == NULL && !r->is_partial;
}

struct row_store *remote_result_store(const struct remote_result *r)
{
	return r->store;
}

void remote_result_leave(struct remote_result *r)
{
	if (r->keep)
		return;
	remote_ask_free(r->ask);
	r->ask = NULL;
}

/* ---- asking */

static bool skips_all(const struct remote_shape *shape, const struct remote_argument *arguments)
{
	for (size_t i = 0; i < shape->condition_count; i++)
		if (!arguments[i].skip && !remote_condition_is_unary(&shape->conditions[i]))
			return false;
	return true;
}

static enum query_code send_request(struct remote_result *r, struct partition_set owners, bool is_single)
{
	struct remote_table *table = r->scan->table;

	return remote_table_ask(table, owners, table->statement.len > 0 ? &table->statement : &r->statements, is_single,
				(struct remote_taker){take_meanwhile, r}, &r->ask);
}

struct remote_result *remote_result_start(struct remote_scan *scan, const struct remote_argument *arguments,
					  uint64_t limit, bool keep)
{
	struct remote_result *r = calloc(1, sizeof(*r));
	struct remote_table *table = scan->table;
	struct partition_set owners = {0};

	if (r == NULL) {
		remote_query_no_memory(scan->query);
		return NULL;
	}
	r->scan = scan;
	r->keep = keep;
	if (keep)
		r->store = row_store_create(&scan->query->budget, scan->shape.column_count);
	remote_arguments_put(&r->arguments, arguments, scan->shape.condition_count, limit);
	if (table->statement.len == 0)
		remote_sql_put_scan(&r->statements, &scan->shape, arguments, limit);
	remote_table_add_owners(table, &scan->shape, arguments, &owners);
	if (r->arguments.failed || (keep && r->store == NULL))
		remote_query_no_memory(scan->query);
	else if (scan->query->mode == REMOTE_FETCHING)
		send_request(r, owners, !scan->in_loop || skips_all(&scan->shape, arguments));
	else
		r->is_partial = true;
	if (!scan->query->keeps_rows)
		buf_fini(&r->statements);
	if (r->ask == NULL && !r->is_partial) {
		remote_result_free(r);
		return NULL;
	}
	TAILQ_INSERT_HEAD(&scan->results, r, link);
	return r;
}

/* Whether its rows may be needed again. */
static bool must_keep(const struct remote_scan *scan)
{
	return scan->query->has_keyed || scan->query->keeps_rows || scan->in_loop || scan->table->numbered ||
	       scan->table->schema->keeps_rows;
}

static struct remote_result *get_result(struct remote_scan *scan, const struct remote_argument *arguments,
					uint64_t limit, bool may_start)
{
	struct remote_result *r;
	struct buf bytes = {0};
	bool again = false;

	remote_arguments_put(&bytes, arguments, scan->shape.condition_count, limit);
	if (bytes.failed) {
		buf_fini(&bytes);
		remote_query_no_memory(scan->query);
		return NULL;
	}
	TAILQ_FOREACH(r, &scan->results, link) {
		if (r->arguments.len != bytes.len || memcmp(r->arguments.data, bytes.data, bytes.len) != 0)
			continue;
		if (r->keep || !r->taken)
			break;
		again = true; /* it went by; this time it is kept */
	}
	buf_fini(&bytes);
	if (r == NULL && may_start)
		r = remote_result_start(scan, arguments, limit, again || must_keep(scan));
	if (r != NULL)
		r->taken = true;
	return r;
}

/* SQLite checks the conditions again, except for MATCH. */
static struct remote_result *get_all_rows(struct remote_scan *scan, const struct remote_argument *arguments,
					  bool may_start)
{
	const struct remote_shape *shape = &scan->shape;
	struct remote_argument *needed = calloc(shape->condition_count + 1, sizeof(*needed));
	struct remote_result *r = NULL;

	for (size_t i = 0; needed != NULL && i < shape->condition_count; i++) {
		const bool is_checked = shape->conditions[i].op != SQLITE_INDEX_CONSTRAINT_MATCH;

		needed[i] = is_checked ? (struct remote_argument){.skip = true} : arguments[i];
	}
	if (needed != NULL)
		r = get_result(scan, needed, UINT64_MAX, may_start);
	else
		remote_query_no_memory(scan->query);
	free(needed);
	return r;
}

struct remote_result *remote_result_get(struct remote_scan *scan, const struct remote_argument *arguments,
					uint64_t limit)
{
	const bool may_start = scan->query->mode != REMOTE_REPLAYING, gives_up = scan->misses >= REMOTE_MISSES_MAX;
	struct remote_result *r = get_result(scan, arguments, limit, may_start && !gives_up);

	if (r == NULL && gives_up)
		r = get_all_rows(scan, arguments, may_start);
	if (r == NULL && !may_start)
		remote_scan_stop_at_miss(scan);
	return r;
}

bool remote_results_are_many(const struct remote_scan *scan)
{
	const struct remote_result *r = TAILQ_FIRST(&scan->results);

	for (int i = 0; r != NULL && i < REMOTE_BATCH_MIN; i++)
		r = TAILQ_NEXT(r, link);
	return scan->query->keeps_rows && scan->shape.limit < 0 && (r != NULL || scan->misses >= REMOTE_MISSES_MAX);
}

/* ---- between the passes of statements that run elsewhere */

/* A statement with a LIMIT may have left most of a large table unread. */
static enum query_code cut_off(struct remote_result *r)
{
	if (r->ask != NULL && take_meanwhile(r) < 0)
		return r->scan->query->error.code;
	r->is_partial |= r->ask != NULL;
	remote_ask_free(r->ask);
	r->ask = NULL;
	return QUERY_OK;
}

static enum query_code fetch_missed(struct remote_result *r)
{
	const struct query_value *values;
	enum query_code code;

	r->is_partial = r->is_missed = false;
	row_store_free(r->store);
	if ((code = begin_store(r)) == QUERY_OK)
		code = send_request(r, (struct partition_set){0}, false);
	while (code == QUERY_OK && r->ask != NULL)
		code = pull(r, true, &values);
	return code;
}

enum query_code remote_results_settle(struct remote_query *q)
{
	struct remote_result *r;

	for (size_t i = 0; i < q->scan_count; i++)
		TAILQ_FOREACH(r, &q->scans[i]->results, link)
			if ((r->is_missed ? fetch_missed(r) : cut_off(r)) != QUERY_OK)
				return q->error.code;
	return QUERY_OK;
}

/* ---- before the first pass */

static bool has_values(const struct remote_shape *shape)
{
	size_t i;

	for (i = 0; i < shape->condition_count; i++)
		if (!remote_condition_is_unary(&shape->conditions[i]))
			return true;
	return shape->limit >= 0;
}

enum query_code remote_results_prefetch(struct remote_query *q)
{
	size_t i, started = 0;

	for (i = 0; i < q->scan_count && started < AHEAD_MAX; i++) {
		struct remote_scan *scan = q->scans[i];
		struct remote_argument *none;
		struct remote_result *r;

		/* A client's statement waits for its turn, so that an error is reported for the right one. */
		if (!scan->chosen || !TAILQ_EMPTY(&scan->results) || has_values(&scan->shape) ||
		    scan->table->statement.len > 0 || scan->table->schema->is_partial)
			continue;
		none = calloc(scan->shape.condition_count + 1, sizeof(*none));
		if (none == NULL)
			return remote_query_no_memory(q);
		r = remote_result_start(scan, none, UINT64_MAX, must_keep(scan));
		free(none);
		if (r == NULL)
			return q->error.code;
		started++;
	}
	return QUERY_OK;
}

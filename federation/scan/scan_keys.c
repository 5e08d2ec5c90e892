/* scan_keys.c - see scan_keys.h. */
#include "federation/scan/scan_keys.h"

#include <stdlib.h>
#include <sys/param.h>

#include "federation/scan/key_costs.h"
#include "federation/scan/key_store.h"
#include "federation/scan/scan_result.h"
#include "federation/scan/scan_sql.h"
#include "federation/scan/scan_whole.h"

#define KEYS_PER_REQUEST 500 /* at least, when there are that many */
#define REQUESTS_AT_ONCE 3

/* ---- asking for keys */

/* One request under way: keys from first on. */
struct key_request {
	struct remote_scan *scan;
	size_t first, count;
	struct remote_ask *ask;
};

static enum query_code take_row(const struct key_request *r, const struct query_value *values)
{
	if (values[0].type != QUERY_INTEGER || values[0].integer < 0 || (uint64_t)values[0].integer >= r->count)
		return remote_table_fail(r->scan->table, QUERY_REMOTE_ERROR,
					 "its answer is damaged: a key that was not asked for");
	return key_store_add_row(r->scan, r->first + (size_t)values[0].integer, values + 1);
}

static bool is_abandoned(const struct remote_scan *scan)
{
	return keys_repeat_rows(scan) || keys_overflow_trial(scan);
}

/* Reads the request's rows to the end or, unless wait, as far as they have come. Returns as remote_taker.take(). */
static int read_request(struct key_request *r, bool wait)
{
	const size_t columns = r->scan->shape.column_count + 1;
	const struct query_value *values;
	int taken = 0;

	for (; r->ask != NULL && !is_abandoned(r->scan); taken = 1) {
		if (remote_table_next_row(r->scan->table, &r->ask, columns, wait, &values) != QUERY_OK ||
		    (values != NULL && take_row(r, values) != QUERY_OK))
			return -1;
		if (values == NULL && r->ask != NULL)
			break;
		for (size_t i = 0; r->ask == NULL && i < r->count; i++)
			r->scan->keys->all[r->first + i].known = true;
	}
	return taken;
}

/* For remote_taker: another answer is waited for. */
static int take_meanwhile(void *arg)
{
	return read_request(arg, false);
}

/* A page is likely to need more keys if the remote filters their rows. */
static bool is_only_request(const struct key_request *r)
{
	const struct remote_scan *scan = r->scan;
	const bool filters = scan->shape.condition_count > 1 || scan->shape.schema->filter != NULL;

	return r->count == scan->keys->count && !(filters && scan->page_rows > 0 && scan->query->abort);
}

static enum query_code start_request(struct key_request *r)
{
	const struct remote_scan *scan = r->scan;
	size_t conditions = scan->shape.condition_count, i;
	struct query_value *values = calloc(r->count * conditions, sizeof(*values));
	struct remote_argument *arguments = calloc(conditions, sizeof(*arguments));
	struct partition_set owners = {0};
	struct buf statements = {0};
	enum query_code code;

	if (values == NULL || arguments == NULL) {
		code = remote_query_no_memory(scan->query);
	} else {
		for (i = 0; i < r->count; i++) {
			row_store_values(scan->keys->values, scan->keys->all[r->first + i].values,
					 values + i * conditions);
			for (size_t j = 0; j < conditions; j++)
				arguments[j] = (struct remote_argument){.value = values[i * conditions + j],
									.skip = scan->shape.conditions[j].is_in};
			remote_table_add_owners(scan->table, &scan->shape, arguments, &owners);
		}
		remote_sql_put_keys(&statements, &scan->shape, values, r->count);
		code = remote_table_ask(scan->table, owners, &statements, is_only_request(r),
					(struct remote_taker){take_meanwhile, r}, &r->ask);
	}
	free(values);
	free(arguments);
	buf_fini(&statements);
	return code;
}

/* How many keys each request asks for. */
static size_t share_keys(const struct remote_scan *scan)
{
	size_t pending = scan->keys->count - scan->keys->asked, max = remote_sql_keys_max(&scan->shape);
	size_t share = (pending + REQUESTS_AT_ONCE - 1) / REQUESTS_AT_ONCE;

	return MIN(MAX(share, KEYS_PER_REQUEST), max);
}

/* All keys that were not asked for, a few requests at once. If that is abandoned, some keys stay unknown. */
static enum query_code fetch_keys(struct remote_scan *scan)
{
	struct key_request requests[REQUESTS_AT_ONCE] = {{0}};
	size_t per_request = share_keys(scan), i, begun = 0, ended = 0;
	struct remote_keys *keys = scan->keys;
	enum query_code code = QUERY_OK;

	keys->rounds++;
	while (code == QUERY_OK && !is_abandoned(scan) && (keys->asked < keys->count || ended < begun)) {
		if (keys->asked < keys->count && begun - ended < REQUESTS_AT_ONCE) {
			struct key_request *r = &requests[begun % REQUESTS_AT_ONCE];

			*r = (struct key_request){scan, keys->asked,
						  .count = MIN(keys->count - keys->asked, per_request)};
			code = start_request(r);
			keys->asked += r->count;
			begun++;
		} else if (read_request(&requests[ended++ % REQUESTS_AT_ONCE], true) < 0) {
			code = scan->query->error.code;
		}
	}
	for (i = 0; i < REQUESTS_AT_ONCE; i++)
		remote_ask_free(requests[i].ask);
	return code;
}

/* ---- asking for the table */

/* A general statement begins with the conditions of its first key, because any of them may be constant. But a view
 * that is not plain may have other rows in each request. */
static bool may_fix_conditions(const struct remote_scan *scan)
{
	if (scan->is_whole)
		return !scan->shape.schema->is_general;
	return scan->whole.rows == NULL && scan->keys->count >= 2;
}

/* Asks for the table with the conditions that all keys so far have in common; the others are skipped. */
static enum query_code start_whole(struct remote_scan *scan)
{
	const struct remote_condition *conditions = scan->shape.conditions;
	const struct remote_keys *keys = scan->keys;
	size_t count = scan->shape.condition_count, i, k;
	struct remote_argument *fixed;
	struct query_value *values;

	if (scan->shape.schema->outer_count > 0)
		return remote_table_give_up(scan->table, "a subquery has too many outer values");
	values = calloc(count, sizeof(*values));
	fixed = calloc(count, sizeof(*fixed));
	if (values == NULL || fixed == NULL) {
		free(values);
		free(fixed);
		return remote_query_no_memory(scan->query);
	}
	if (keys->count > 0)
		row_store_values(keys->values, keys->all[0].values, values);
	for (i = 0; i < count; i++) {
		fixed[i].value = values[i]; /* its bytes are in keys->values */
		fixed[i].skip = !remote_condition_is_unary(&conditions[i]) &&
				(conditions[i].is_in || !may_fix_conditions(scan) ||
				 !remote_condition_may_push(&scan->shape, &conditions[i], &values[i]));
	}
	for (k = 1; k < keys->count; k++) {
		row_store_values(keys->values, keys->all[k].values, values);
		for (i = 0; i < count; i++)
			fixed[i].skip = fixed[i].skip || !remote_values_are_same(&fixed[i].value, &values[i]);
	}
	free(values);
	return remote_whole_start(scan, fixed);
}

/* Sets scan->whole.rows, unless the table is larger than expected. */
static enum query_code try_small_table(struct remote_scan *scan)
{
	const enum query_code code = remote_whole_try(scan, keys_table_bytes_max(scan));

	scan->keys->tried_whole = true;
	if (scan->whole.rows != NULL)
		scan->keys->asked = scan->keys->count;
	return code;
}

/* ---- between passes */

static bool needs_whole(const struct remote_scan *scan)
{
	return scan->keys != NULL && (scan->keys->want_whole || (key_store_has_pending(scan) && keys_are_too_many(scan)));
}

void remote_keys_drop_pending(struct remote_query *q)
{
	for (size_t i = 0; i < q->scan_count; i++)
		if (q->scans[i]->whole.rows == NULL &&
		    (key_store_has_pending(q->scans[i]) || needs_whole(q->scans[i])))
			key_store_free(q->scans[i]);
}

/* It may be better to begin with the other node's table. */
static void end_trial(struct remote_query *q)
{
	q->replan = true;
	remote_keys_drop_pending(q);
}

enum query_code remote_keys_fetch(struct remote_query *q)
{
	enum query_code code = QUERY_OK;
	size_t i;

	if (q->repeats_pass) { /* The other scans get their keys when a pass has seen them all. */
		q->repeats_pass = false;
		return QUERY_OK;
	}
	for (i = 0; i < q->scan_count && q->prefer_keys; i++)
		if (needs_whole(q->scans[i]) || (key_store_has_pending(q->scans[i]) && keys_fail_trial(q->scans[i]))) {
			end_trial(q);
			return QUERY_OK;
		}
	for (i = 0; i < q->scan_count && code == QUERY_OK; i++)
		if (needs_whole(q->scans[i])) {
			q->scans[i]->keys->want_whole = true;
			q->scans[i]->keys->asked = q->scans[i]->keys->count;
			code = start_whole(q->scans[i]);
		}
	for (i = 0; i < q->scan_count && code == QUERY_OK; i++) {
		if (!key_store_has_pending(q->scans[i]) || q->scans[i]->keys->is_postponed)
			continue;
		code = fetch_keys(q->scans[i]);
		if (code == QUERY_OK && keys_overflow_trial(q->scans[i])) {
			key_store_free(q->scans[i]);
			end_trial(q);
		}
	}
	for (i = 0; i < q->scan_count && code == QUERY_OK; i++)
		if (q->scans[i]->keys != NULL && q->scans[i]->keys->want_whole) {
			q->scans[i]->keys->want_whole = false;
			code = remote_whole_finish(q->scans[i]);
		}
	return code;
}

bool remote_keys_may_be_missed(const struct remote_scan *scan)
{
	return scan->in_loop && scan->keyed && !scan->is_whole && scan->whole.rows == NULL &&
	       (scan->chosen || (scan->keys != NULL && scan->keys->count > 0));
}

/* ---- in a pass */

/* Nothing can be known of a key that has a value the other node must not compare: only all rows will do. */
static bool is_pushable(const struct remote_scan *scan, const struct remote_argument *arguments)
{
	size_t i;

	for (i = 0; i < scan->shape.condition_count; i++)
		if (arguments[i].skip && !scan->shape.conditions[i].is_in)
			return false;
	return true;
}

/* Leaves the keys as they are, because a later replay must find the same rows. */
static enum remote_key_state look_up_again(struct remote_scan *scan, const struct remote_argument *arguments,
					   struct query_value *room, const struct stored_row **first)
{
	const struct remote_key *key;

	if (scan->whole.rows != NULL && remote_whole_has(scan, arguments))
		return REMOTE_KEY_IN_WHOLE;
	key = is_pushable(scan, arguments) ? key_store_find(scan, arguments, room) : NULL;
	if (key == NULL || !key->known) {
		remote_scan_stop_at_miss(scan);
		return REMOTE_KEY_MISSED;
	}
	*first = key->first;
	return REMOTE_KEY_KNOWN;
}

enum query_code remote_keys_look_up(struct remote_scan *scan, const struct remote_argument *arguments,
				    struct query_value *room, enum remote_key_state *state,
				    const struct stored_row **first)
{
	struct remote_keys *keys = key_store_get(scan);
	struct remote_query *q = scan->query;
	struct remote_key *key;

	*state = REMOTE_KEY_IN_WHOLE;
	if (keys == NULL)
		return q->error.code;
	if (q->mode == REMOTE_REPLAYING) {
		*state = look_up_again(scan, arguments, room, first);
		return q->error.code;
	}
	if (scan->whole.rows != NULL && remote_result_has_ended(scan->whole.rows) && !keys->want_whole) {
		if (remote_whole_has(scan, arguments))
			return QUERY_OK;
		keys->want_whole = true; /* without what was fixed */
	}
	if (scan->is_whole && key_store_find(scan, arguments, room) == NULL) /* for start_whole() */
		return q->error.code;
	keys->want_whole |= scan->is_whole || !is_pushable(scan, arguments);
	if (!keys->want_whole) {
		key = key_store_find(scan, arguments, room);
		/* Once rows have gone to the client, no other pass can follow. */
		if (key == NULL || (!key->known && q->sent && fetch_keys(scan) != QUERY_OK))
			return q->error.code;
		if (key->known) {
			*state = REMOTE_KEY_KNOWN;
			*first = key->first;
			return QUERY_OK;
		}
		if (scan->whole.rows == NULL && keys_cost_more_than_table(scan)) {
			if (try_small_table(scan) != QUERY_OK)
				return q->error.code;
			if (scan->whole.rows != NULL) {
				q->abort = q->repeats_pass = q->missed;
				return QUERY_OK;
			}
		}
		keys->want_whole = keys_are_too_many(scan);
	}
	if (q->sent || (scan->is_whole && q->mode == REMOTE_FETCHING)) { /* No other pass can or need follow. */
		keys->want_whole = false;
		keys->asked = keys->count;
		return start_whole(scan) == QUERY_OK ? remote_whole_finish(scan) : q->error.code;
	}
	*state = REMOTE_KEY_MISSED;
	q->missed = true;
	keys->is_postponed = keys_are_ahead_in_page(scan);
	if (q->mode == REMOTE_STRICT || keys->want_whole || keys->is_postponed || keys_fail_trial(scan) ||
	    keys_may_fill_page(scan))
		remote_scan_stop_at_miss(scan);
	return QUERY_OK;
}

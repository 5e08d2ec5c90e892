/*
 * scan_keys.c - see scan_keys.h.
 *
 * Keys are told apart by the bytes of their values. A key's rows are a list in the order in which the other node gave
 * them.
 */
#include "federation/scan/scan_keys.h"

#include <stdlib.h>
#include <sys/param.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "federation/scan/scan_result.h"
#include "federation/scan/scan_sql.h"
#include "federation/scan/scan_whole.h"

#define KEYS_PER_REQUEST 500 /* at least, when there are that many */
#define REQUESTS_AT_ONCE 3
#define KEYS_FEW         2000 /* up to so many are always asked for by key */
#define KEYS_FEW_SLOW    100  /* the same when each request makes the other node read the whole table */
#define KEYS_FEW_QUERY   500  /* the same of a subquery or view */
#define WIDE_SHARE       20   /* a range is wide if it has more than one in so many rows */
#define ROUNDS_MAX       8    /* of collecting: a recursive query finds its keys one level at a time */
#define STRANGE_MAX      1000 /* keys that no collecting pass has seen */
#define RANGE_ROUNDS_MAX 100  /* the same for ranges in a group, where a query must not run out of passes */
#define ROWS_PER_KEY_MAX 30   /* a larger estimate may come from one frequent value */
#define PAGE_KEYS_MIN    30   /* of the first round for a page; each further round takes 16 times as many */

/* A small table is fetched instead of repeating a pass that has run this many of SQLite's operations. */
#define PASS_OPS_MIN     30000
#define PASS_OPS_PER_ROW 150 /* more for each row that is fetched in vain */
#define SMALL_ROWS_MAX   50000
#define SMALL_ROW_BYTES  200 /* on average */

/* One set of values that a scan in a loop looks for. */
struct remote_key {
	uint32_t hash;
	const struct stored_row *values; /* a row of remote_keys.values: one for each condition */
	struct stored_row *first, *last;
	bool known; /* its rows have been fetched */
};

struct remote_keys {
	struct remote_key *all;
	size_t count, room;
	size_t asked;    /* keys before it were asked for */
	uint32_t *slots; /* hash table: index in all, plus 1 */
	size_t slot_mask;
	struct row_store *rows;
	struct row_store *values; /* a row for each key */
	unsigned rounds;          /* how often keys were asked for */
	uint64_t found;           /* keys that have rows */
	uint64_t fetched;         /* rows, for all keys together */
	uint64_t strange;         /* keys fetched one by one, because they differ from pass to pass */
	bool want_whole;          /* the table is to be fetched instead */
	bool is_postponed;        /* its new keys are not fetched after this pass */
	bool tried_whole;         /* by try_small_table() */
};

/* ---- keys */

static struct remote_keys *get_keys(struct remote_scan *scan)
{
	struct remote_keys *keys;

	if (scan->keys != NULL)
		return scan->keys;
	keys = calloc(1, sizeof(*keys));
	if (keys != NULL) {
		keys->values = row_store_create(&scan->query->budget, scan->shape.condition_count);
		keys->rows = row_store_create(&scan->query->budget, scan->shape.column_count);
	}
	scan->keys = keys;
	if (keys == NULL || keys->values == NULL || keys->rows == NULL) {
		remote_keys_free(scan);
		remote_query_no_memory(scan->query);
	}
	return scan->keys;
}

void remote_keys_free(struct remote_scan *scan)
{
	struct remote_keys *keys = scan->keys;

	if (keys == NULL)
		return;
	row_store_free(keys->rows);
	row_store_free(keys->values);
	free(keys->all);
	free(keys->slots);
	free(keys);
	scan->keys = NULL;
}

static bool grow_slots(struct remote_keys *keys)
{
	size_t size = keys->slots != NULL ? (keys->slot_mask + 1) * 2 : 256, i, at;
	uint32_t *slots;

	if (keys->slots != NULL && (keys->count + 1) * 2 <= keys->slot_mask + 1)
		return true;
	slots = calloc(size, sizeof(*slots));
	if (slots == NULL)
		return false;
	for (i = 0; i < keys->count; i++) {
		at = keys->all[i].hash & (size - 1);
		while (slots[at] != 0)
			at = (at + 1) & (size - 1);
		slots[at] = (uint32_t)i + 1;
	}
	free(keys->slots);
	keys->slots = slots;
	keys->slot_mask = size - 1;
	return true;
}

/* The key with these values, added when it is new. NULL: it failed, or a replay has met a new one. */
static struct remote_key *find_key(struct remote_scan *scan, const struct remote_argument *arguments,
				   struct query_value *values)
{
	struct remote_keys *keys = scan->keys;
	struct stored_row *row;
	uint32_t hash;
	size_t i, at;

	if (!grow_slots(keys) || !ARRAY_RESERVE(keys->all, keys->room, keys->count + 1)) {
		remote_query_no_memory(scan->query);
		return NULL;
	}
	for (i = 0; i < scan->shape.condition_count; i++) {
		values[i] = arguments[i].value;
		if (arguments[i].list != NULL)
			values[i].type = QUERY_NULL;
	}
	if (remote_table_store(scan->table, keys->values, values, &row) != QUERY_OK)
		return NULL;
	hash = (uint32_t)XXH3_64bits(row->bytes, row->size);
	for (at = hash & keys->slot_mask; keys->slots[at] != 0; at = (at + 1) & keys->slot_mask) {
		struct remote_key *key = &keys->all[keys->slots[at] - 1];

		if (key->hash == hash && row_store_same(key->values, row)) {
			row_store_drop_last(keys->values, row);
			return key;
		}
	}
	if (scan->query->mode == REMOTE_REPLAYING) {
		row_store_drop_last(keys->values, row);
		return NULL;
	}
	keys->all[keys->count] = (struct remote_key){.hash = hash, .values = row};
	keys->slots[at] = (uint32_t)++keys->count;
	return &keys->all[keys->count - 1];
}

/* Whether a local search of all rows for each key is faster than fetching that key's rows. A view's size is unknown. */
static bool has_wide_ranges(const struct remote_scan *scan)
{
	const struct remote_schema *schema = scan->shape.schema;
	const uint64_t rows_per_key = scan->keys->fetched / MAX(scan->keys->found, 1);

	return schema->in_group || ((schema->rowid_name != NULL || schema->without_rowid) &&
				    rows_per_key > atomic_load(&schema->rows) / WIDE_SHARE &&
				    scan->keys->fetched > KEYS_FEW);
}

/* Whether the scan looks for overlapping ranges, and has already fetched more rows than its table has. */
static bool repeats_rows(const struct remote_scan *scan)
{
	const struct remote_shape *shape = &scan->shape;

	return scan->keys->fetched > atomic_load(&shape->schema->rows) && has_wide_ranges(scan) &&
	       !remote_scan_has_hashed(scan) && shape->conditions[0].op != SQLITE_INDEX_CONSTRAINT_MATCH;
}

/* The rows that the keys so far are expected to find. */
static uint64_t expected_rows(const struct remote_scan *scan, uint64_t per_key_max)
{
	for (size_t i = 0; i < scan->shape.condition_count; i++)
		if (remote_rows_per_value(&scan->shape, &scan->shape.conditions[i]) > 0)
			return scan->keys->count * MIN(scan->rows, per_key_max);
	return scan->keys->count;
}

/* Whether the table had better be fetched once. */
static bool are_too_many(const struct remote_scan *scan)
{
	const struct remote_schema *schema = scan->shape.schema;
	uint64_t rows = atomic_load(&schema->rows), few = KEYS_FEW, share = rows == UINT64_MAX ? 0 : rows / 5;

	if (schema->outer_count > 0)
		return scan->keys->count > schema->keys_max || scan->keys->rounds >= ROUNDS_MAX;
	if (scan->misses >= REMOTE_MISSES_MAX && scan->shape.conditions[0].op != SQLITE_INDEX_CONSTRAINT_MATCH)
		return true;
	if (!remote_scan_has_hashed(scan)) /* every key would have to look at every row */
		return scan->shape.conditions[0].op != SQLITE_INDEX_CONSTRAINT_MATCH &&
		       ((schema->in_group && scan->keys->rounds >= RANGE_ROUNDS_MAX) || repeats_rows(scan));
	if (schema->rowid_name == NULL && !schema->without_rowid && !remote_scan_is_indexed(scan))
		return scan->keys->count > KEYS_FEW_QUERY;
	if (!remote_scan_is_indexed(scan)) {
		few = KEYS_FEW_SLOW;
		share /= 4;
	}
	if (scan->keys->rounds >= ROUNDS_MAX)
		return true;
	return scan->keys->count > few &&
	       (scan->keys->count > share || expected_rows(scan, ROWS_PER_KEY_MAX) > rows / 2);
}

/* Whether the keys cost about as much as the scan that they were to avoid. */
static bool fails_trial(const struct remote_scan *scan)
{
	const struct remote_query *q = scan->query;

	return q->prefer_keys && scan->table == q->trial.table &&
	       (expected_rows(scan, REMOTE_SAMPLE_ROWS) > q->trial.rows_max || scan->keys->count > q->trial.keys_max);
}

static bool has_pending(const struct remote_scan *scan)
{
	return scan->keys != NULL && scan->keys->asked < scan->keys->count;
}

/* A missed key gives an inner join no row, so its LIMIT never ends a collecting pass. Returns whether the keys may
 * already fill the page. */
static bool may_fill_page(const struct remote_scan *scan)
{
	const uint64_t first_round = MAX(scan->page_rows + scan->page_rows / 4, PAGE_KEYS_MIN);

	return scan->page_rows > 0 && scan->keys->rounds < ROUNDS_MAX &&
	       scan->keys->count >= first_round << 4 * scan->keys->rounds;
}

/* Whether the rows of its last round may fill the page, once another table has caught up. */
static bool is_ahead_in_page(const struct remote_scan *scan)
{
	for (size_t i = 0; scan->page_rows > 0 && i < scan->query->scan_count; i++) {
		const struct remote_scan *other = scan->query->scans[i];

		if (has_pending(other) && !other->keys->is_postponed && other->keys->rounds < scan->keys->rounds)
			return true;
	}
	return false;
}

/* ---- asking for keys */

/* One request under way: keys from first on. */
struct key_request {
	struct remote_scan *scan;
	size_t first, count;
	struct remote_ask *ask;
};

static enum query_code take_row(const struct key_request *r, const struct query_value *values)
{
	struct remote_keys *keys = r->scan->keys;
	struct stored_row *row;
	struct remote_key *key;
	enum query_code code;

	if (values[0].type != QUERY_INTEGER || values[0].integer < 0 || (uint64_t)values[0].integer >= r->count)
		return remote_table_fail(r->scan->table, QUERY_REMOTE_ERROR,
					 "its answer is damaged: a key that was not asked for");
	key = &keys->all[r->first + (size_t)values[0].integer];
	code = remote_table_store(r->scan->table, keys->rows, values + 1, &row);
	if (code != QUERY_OK)
		return code;
	if (key->last != NULL)
		key->last->next = row;
	else
		key->first = row;
	keys->found += key->last == NULL;
	key->last = row;
	keys->fetched++;
	return QUERY_OK;
}

/* Reads the request's rows to the end or, unless wait, as far as they have come. Returns as remote_taker.take(). */
static int read_request(struct key_request *r, bool wait)
{
	const size_t columns = r->scan->shape.column_count + 1;
	const struct query_value *values;
	int taken = 0;

	for (; r->ask != NULL && !repeats_rows(r->scan); taken = 1) {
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

/* All keys that were not asked for, a few requests at once. If rows repeat, some keys stay unknown. */
static enum query_code fetch_keys(struct remote_scan *scan)
{
	struct key_request requests[REQUESTS_AT_ONCE] = {{0}};
	size_t per_request = share_keys(scan), i, begun = 0, ended = 0;
	struct remote_keys *keys = scan->keys;
	enum query_code code = QUERY_OK;

	keys->rounds++;
	while (code == QUERY_OK && !repeats_rows(scan) && (keys->asked < keys->count || ended < begun)) {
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
				(conditions[i].is_in || scan->whole.rows != NULL || keys->count < 2 ||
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

/* Whether fetching the table in the middle of this pass may cost less than collecting its keys and running again. */
static bool is_cheaper_whole(const struct remote_scan *scan)
{
	const struct remote_query *q = scan->query;
	const struct remote_schema *schema = scan->shape.schema;
	const uint64_t rows = atomic_load(&schema->rows);

	if (q->ops == NULL || q->group != NULL || rows > SMALL_ROWS_MAX || scan->keys->tried_whole ||
	    scan->keys->fetched > rows / 4 || (schema->rowid_name == NULL && !schema->without_rowid) ||
	    schema->is_virtual || !remote_scan_has_hashed(scan))
		return false;
	if (q->prefer_keys && q->trial.table == scan->table && (!q->trial.may_hash || scan->rows > 1))
		return false;
	if (q->prefer_keys && q->trial.table != NULL && (fails_trial(scan) || are_too_many(scan)))
		return q->trial.may_hash;
	/* As in are_too_many(), a row that is looked up by its key counts as five. */
	return *q->ops >
	       PASS_OPS_MIN + PASS_OPS_PER_ROW * (rows - MIN(rows, 5 * expected_rows(scan, ROWS_PER_KEY_MAX)));
}

/* Sets scan->whole.rows, unless the table is larger than expected. */
static enum query_code try_small_table(struct remote_scan *scan)
{
	const enum query_code code =
	    remote_whole_try(scan, SMALL_ROW_BYTES * MAX(atomic_load(&scan->shape.schema->rows), KEYS_FEW));

	scan->keys->tried_whole = true;
	if (scan->whole.rows != NULL)
		scan->keys->asked = scan->keys->count;
	return code;
}

/* ---- between passes */

static bool needs_whole(const struct remote_scan *scan)
{
	return scan->keys != NULL && (scan->keys->want_whole || (has_pending(scan) && are_too_many(scan)));
}

/* The next plan may need none of these keys. */
static void drop_pending(struct remote_query *q)
{
	for (size_t i = 0; i < q->scan_count; i++)
		if (q->scans[i]->whole.rows == NULL && (has_pending(q->scans[i]) || needs_whole(q->scans[i])))
			remote_keys_free(q->scans[i]);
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
		if (needs_whole(q->scans[i]) || (has_pending(q->scans[i]) && fails_trial(q->scans[i]))) {
			q->replan = true; /* it may be better to begin with the other node's table */
			drop_pending(q);
			return QUERY_OK;
		}
	for (i = 0; i < q->scan_count && code == QUERY_OK; i++)
		if (needs_whole(q->scans[i])) {
			q->scans[i]->keys->want_whole = true;
			q->scans[i]->keys->asked = q->scans[i]->keys->count;
			code = start_whole(q->scans[i]);
		}
	for (i = 0; i < q->scan_count && code == QUERY_OK; i++)
		if (has_pending(q->scans[i]) && !q->scans[i]->keys->is_postponed)
			code = fetch_keys(q->scans[i]);
	for (i = 0; i < q->scan_count && code == QUERY_OK; i++)
		if (q->scans[i]->keys != NULL && q->scans[i]->keys->want_whole) {
			q->scans[i]->keys->want_whole = false;
			code = remote_whole_finish(q->scans[i]);
		}
	return code;
}

bool remote_keys_may_be_missed(const struct remote_scan *scan)
{
	return scan->in_loop && scan->keyed && scan->whole.rows == NULL &&
	       (scan->chosen || (scan->keys != NULL && scan->keys->count > 0));
}

/* ---- in a pass */

/* A pass that ought to have known all keys meets another, when rows have gone to the client already: its value differs
 * from pass to pass (random(), say). */
static enum query_code fetch_strange(struct remote_scan *scan)
{
	if (++scan->keys->strange <= STRANGE_MAX)
		return fetch_keys(scan);
	return remote_table_fail(scan->table, QUERY_SQL_ERROR,
				 "the values that it is joined with change while the query runs; do they depend on "
				 "random() or the time?");
}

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
	key = is_pushable(scan, arguments) ? find_key(scan, arguments, room) : NULL;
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
	struct remote_keys *keys = get_keys(scan);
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
	keys->want_whole = keys->want_whole || !is_pushable(scan, arguments);
	if (!keys->want_whole) {
		key = find_key(scan, arguments, room);
		if (key == NULL || (!key->known && q->sent && fetch_strange(scan) != QUERY_OK))
			return q->error.code;
		if (key->known) {
			*state = REMOTE_KEY_KNOWN;
			*first = key->first;
			return QUERY_OK;
		}
		if (scan->whole.rows == NULL && is_cheaper_whole(scan)) {
			if (try_small_table(scan) != QUERY_OK)
				return q->error.code;
			if (scan->whole.rows != NULL) {
				q->abort = q->repeats_pass = q->missed;
				return QUERY_OK;
			}
		}
		keys->want_whole = are_too_many(scan);
	}
	if (q->sent) { /* rows have gone to the client, so the table is fetched now */
		keys->want_whole = false;
		return start_whole(scan) == QUERY_OK ? remote_whole_finish(scan) : q->error.code;
	}
	*state = REMOTE_KEY_MISSED;
	q->missed = true;
	keys->is_postponed = is_ahead_in_page(scan);
	if (q->mode == REMOTE_STRICT || keys->want_whole || keys->is_postponed || fails_trial(scan) || may_fill_page(scan))
		remote_scan_stop_at_miss(scan);
	return QUERY_OK;
}

const struct row_store *remote_keys_store(const struct remote_scan *scan)
{
	return scan->keys->rows;
}

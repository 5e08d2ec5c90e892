/*
 * skip_locked.c - see row_search_priv.h: picks the first free rows of a queue that has rows in several partitions.
 *
 * The router reads candidates in the client's order, and asks their partitions which are free. Each partition then
 * picks as many as it has among the first free ones. So no row is locked that the statement does not return. A worker
 * that loses a race gets that partition's next candidate, and needs no further round.
 */
#include "partition/locks/row_search_priv.h"

#include <stdlib.h>
#include <sys/param.h>

#include "engine/locks/locked_rows.h"
#include "partition/plan/planner.h"

/* Whether all rows that the SELECT needs for a row of its first locked table are in that row's partition. */
static bool follows_first_table(struct row_search *s, struct planner *planner)
{
	struct key_query *q = &s->numbered.query;
	const struct locked_table *first = q->tables;
	const char *rest = first->alias.start == first->name.start ? first->name.start : first->name.end;
	const struct sql_lexer from = q->from;
	const struct query_statement *probed = NULL;
	struct buf rooted = {0};

	buf_put(&rooted, from.p, (size_t)(first->name.start - from.p));
	probe_put_root(&rooted, catalog_find_table(s->catalog, first->table->sql.name));
	buf_put(&rooted, rest, (size_t)(from.end - rest));
	if (!rooted.failed) {
		q->from = sql_span(&rooted);
		probed = row_search_statement(s, 0);
		q->from = from;
	}
	buf_fini(&rooted);
	s->has_failed |= probed == NULL;
	return probed != NULL && footprint_follows_root(&planner->footprint, probed->sql, probed->sql_len);
}

enum query_code skip_locked_check(struct row_search *s, struct planner *planner, const struct statement_plan *key_plan,
				  struct query_error *error)
{
	struct key_query *q = &s->numbered.query;
	struct partition_set needed = key_plan->partitions;
	bool are_all_partitioned = true;

	for (size_t i = 0; i < q->table_count; i++)
		are_all_partitioned &= key_layout_kind(&s->layout, &q->tables[i]) == TABLE_PARTITIONED;
	if (!are_all_partitioned)
		partition_set_add(&needed, REFERENCE_LOCK_PARTITION);
	if (partition_set_count(needed) <= 1)
		return QUERY_OK;
	if (planner_need_probe(planner, error) != QUERY_OK)
		return error->code;
	if (!are_all_partitioned || !follows_first_table(s, planner))
		key_query_widen(q, KEYS_OF_RESULT,
				"a join or subquery over several partitions; join only by the partition key, or "
				"reference tables that FOR UPDATE OF omits");
	return QUERY_OK;
}

static size_t count_rows(const struct row_search *s, const struct found_keys *keys)
{
	return keys->count / s->layout.count;
}

static size_t count_missing(const struct row_search *s)
{
	return s->limit - MIN(s->limit, count_rows(s, &s->picks));
}

static bool is_picked(const void *search, const struct found_key *key)
{
	const struct row_search *s = search;

	return key_set_has(&s->locked, key->tuple);
}

/* A partition that has not filled its quota has no free candidate left. */
static bool is_used_up(const void *search, const struct found_key *key)
{
	const struct row_search *s = search;

	return s->quotas[key->partition] > 0 || is_picked(s, key);
}

static void read_more(struct row_search *s)
{
	s->window *= CANDIDATES_GROWTH;
	s->phase = SEARCH_CANDIDATES;
}

static void offer_candidates(struct row_search *s)
{
	const size_t missing = count_missing(s);

	if (missing == 0 || (s->wanted.count == 0 && !s->is_window_full)) {
		s->phase = SEARCH_DONE;
		return;
	}
	if (s->wanted.count == 0) {
		read_more(s);
		return;
	}
	for (size_t i = 0; i < s->wanted.count; i++) {
		partition_set_add(&s->asked, s->wanted.at[i].partition);
		s->quotas[s->wanted.at[i].partition] = missing;
	}
	s->phase =
	    partition_set_count(s->asked) > 1 && missing < count_rows(s, &s->wanted) ? SEARCH_PROBE : SEARCH_PICK;
}

/* Every refusal precedes the first lock. */
static void on_candidates(struct row_search *s)
{
	const size_t count = count_rows(s, &s->wanted);
	struct key_query *q = &s->numbered.query;

	s->limit = s->wanted.limit < 0 ? INT64_MAX : (size_t)s->wanted.limit;
	s->is_window_full = count >= s->window;
	if (s->wanted.has_null_limit)
		q->inexact = INEXACT_OFFSET;
	if (MIN(count, s->limit) * s->layout.count > LOCKED_ROWS_MAX)
		q->inexact = INEXACT_TOO_MANY;
	for (size_t i = 0; i < s->wanted.count; i++)
		if (s->wanted.at[i].has_null)
			q->inexact = INEXACT_NULL;
	found_keys_remove(&s->wanted, is_picked, s);
	if (s->is_window_full && s->limit > count)
		read_more(s);
	else
		offer_candidates(s);
}

static void on_probed(struct row_search *s)
{
	struct key_set free_rows = {0};
	size_t missing = count_missing(s);

	s->has_failed |= !key_set_add(&free_rows, &s->replied);
	memset(s->quotas, 0, sizeof(s->quotas));
	for (size_t i = 0; i < s->wanted.count && missing > 0; i += s->layout.count) {
		const struct found_key *key = &s->wanted.at[i];

		if (key_set_has(&free_rows, key->tuple)) {
			partition_set_add(&s->asked, key->partition);
			s->quotas[key->partition]++;
			missing--;
		}
	}
	free(free_rows.at);
	s->phase = SEARCH_PICK;
	if (partition_set_count(s->asked) == 0) {
		found_keys_fini(&s->wanted);
		offer_candidates(s);
	}
}

static void on_picked(struct row_search *s)
{
	s->has_failed |= !key_set_add(&s->locked, &s->picks);
	found_keys_remove(&s->wanted, is_used_up, s);
	offer_candidates(s);
}

void skip_locked_advance(struct row_search *s)
{
	if (s->phase == SEARCH_CANDIDATES)
		on_candidates(s);
	else if (s->phase == SEARCH_PROBE)
		on_probed(s);
	else
		on_picked(s);
}

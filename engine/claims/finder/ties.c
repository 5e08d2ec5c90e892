/*
 * ties.c - see finder_priv.h: whether SQLite may read other rows than the probe, because it visits tied rows in another
 * order.
 *
 * A scan claims all its ties, so their order matters only for the later steps of the query: the scans that begin at a
 * row's values, and the row at which a sorted scan stops.
 */
#include "engine/claims/finder/finder_priv.h"

#define CHOOSING "LIMIT GROUP OVER DISTINCT min max group_concat string_agg json_group_array json_group_object"

/* EXISTS yields the same for any order. */
static bool has_subquery_values(struct sql_lexer l)
{
	for (struct sql_token token, before = {0}; sql_token_next(&l, &token); before = token)
		if (sql_token_is_mark(&token, '(') && !sql_token_is_word(&before, "EXISTS") && sql_begins_select(l))
			return true;
	return false;
}

void ties_describe_query(const struct claim_schema *schema, struct probe_query *q, struct sql_lexer select)
{
	const bool has_choosing_view = claim_schema_views_have(schema, select, CHOOSING " ORDER");

	q->chooses_rows = has_choosing_view || sql_has_token(select.p, select.end, CHOOSING);
	q->has_subquery_values = has_choosing_view || has_subquery_values(select);
}

bool ties_matter(const struct probe_query *q, const struct scan_plan *p)
{
	return p->has_ties && !q->has_one_scan && q->plan_count > 1;
}

bool ties_may_hide_locked_rows(const struct claim_finder *f)
{
	return f->ties.has_stopped || (f->ties.has_several && f->query->chooses_rows);
}

/* A new snapshot costs a replay, so this leaves out more of the cases in which the order cannot matter. */
bool ties_may_hide_read_rows(const struct claim_finder *f)
{
	const struct probe_query *q = f->query;
	const struct met_ties *ties = &f->ties;
	const bool has_later_steps = ties->last_step > ties->first_choice;

	return ties->has_led_to_scans ||
	       (has_later_steps && q->has_subquery_values && (q->chooses_rows || q->has_order || ties->has_left_rows));
}

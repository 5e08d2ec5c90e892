/*
 * ties.c - see finder_priv.h: whether SQLite may read other rows than the probe, because it visits tied rows in another
 * order.
 *
 * A scan claims all its ties, so their order matters only for the later steps of the query: the scans that begin at a
 * row's values, and the row at which a sorted scan stops.
 *
 * A query may also have alternatives, such as the values after IN, each with scans of its own. The rows of all are ties
 * too, but if the query stops early, no scan claims those of the later alternatives.
 */
#include "engine/claims/finder/finder_priv.h"

#define CHOOSING                                                                                                       \
	"LIMIT GROUP OVER DISTINCT min max group_concat string_agg json_group_array json_group_object "                \
	"jsonb_group_array jsonb_group_object"
#define LISTING "UNION json_each json_tree jsonb_each jsonb_tree generate_series"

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

/* The rows of an INSERT's own VALUES do not count, because it uses them all. */
bool ties_lists_rows(struct sql_lexer l)
{
	for (struct sql_token token, before = {0}; sql_token_next(&l, &token); before = token)
		if (sql_token_is_any(&token, LISTING) ||
		    (sql_token_is_word(&token, "VALUES") && sql_token_is_mark(&before, '(')))
			return true;
	return false;
}

/* A plan shows an IN itself, unless that compares row values. */
static bool has_alternative_conditions(struct sql_lexer l)
{
	for (struct sql_token token, before = {0}; sql_token_next(&l, &token); before = token)
		if ((sql_token_is_word(&token, "OR") && !sql_token_is_any(&before, "INSERT UPDATE")) ||
		    (sql_token_is_word(&token, "IN") && sql_token_is_mark(&before, ')')))
			return true;
	return false;
}

bool ties_has_alternatives(const struct claim_schema *schema, struct sql_lexer statement)
{
	return ties_lists_rows(statement) || has_alternative_conditions(statement) ||
	       claim_schema_views_have(schema, statement, LISTING " VALUES OR IN");
}

bool ties_may_omit_scans(const struct probe_query *q, const struct scan_plan *stopped)
{
	return (stopped->is_repeated || q->has_alternatives) && stopped->order_count == 0 &&
	       (q->has_limit || q->has_subquery_values);
}

/* SQLite compares each row with the value after an IN again, but without the affinity of the subquery. */
bool ties_may_drop_rows(const struct probe_query *q, const struct scan_plan *p, unsigned converting)
{
	const unsigned list = p->list_term >= 0 ? 1u << p->list_term : 0;

	return (converting & ~list) != 0 && (p->is_repeated || q->has_alternatives) && !q->has_one_scan;
}

bool ties_matter(const struct probe_query *q, const struct scan_plan *p)
{
	return p->has_ties && !q->has_one_scan && q->plan_count > 1;
}

bool ties_may_hide_locked_rows(const struct claim_finder *f)
{
	return f->ties.has_stopped || f->ties.has_omitted_scans || (f->ties.has_several && f->query->chooses_rows);
}

/* A new snapshot costs a replay, so this leaves out more of the cases in which the order cannot matter. */
bool ties_may_hide_read_rows(const struct claim_finder *f)
{
	const struct probe_query *q = f->query;
	const struct met_ties *ties = &f->ties;
	const bool has_later_steps = ties->last_step > ties->first_choice;

	return ties->has_led_to_scans || ties->has_omitted_scans ||
	       (has_later_steps && q->has_subquery_values && (q->chooses_rows || q->has_order || ties->has_left_rows));
}

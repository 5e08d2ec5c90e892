/* known_plans.c - see planner.h: caches the plans that depend on no value, or only on the parameter that is the key. */
#include "partition/plan/planner.h"

#include <xxhash.h>

#define TEXT_BYTES_MAX 4096

/* NULL: the statement is not cached. The schema of a fork changes without a new catalog. */
static struct known_plan *slot_of(struct planner *p, const struct query_statement *s)
{
	if (s->sql_len == 0 || s->sql_len > TEXT_BYTES_MAX || p->conn->planner != p || p->conn->scope.temporary)
		return NULL;
	return &p->known[XXH3_64bits(s->sql, s->sql_len) % KNOWN_PLANS];
}

void known_plans_add(struct planner *p, const struct statement_plan *plan, struct key_param key)
{
	const struct query_statement *s = &plan->statement;
	struct known_plan *known = slot_of(p, s);

	if (known == NULL || plan->action > PLAN_ONE || plan->uses_counters || plan->claim.all ||
	    plan->claim.count != (key.number != 0) || (key.number != 0 && plan->claim.ordinary))
		return;
	buf_fini(&known->text);
	*known = (struct known_plan){.param_count = s->param_count, .key = key, .is_ordinary = plan->claim.ordinary};
	buf_put(&known->text, s->sql, s->sql_len);
	if (plan->target != NULL)
		buf_put(&known->text, plan->target, strlen(plan->target) + 1);
	known->sql_len = known->text.failed ? 0 : s->sql_len;
}

const struct known_plan *known_plans_find(struct planner *p, const struct query_statement *s, uint64_t *key_hash)
{
	const struct known_plan *known = slot_of(p, s);
	const struct query_value *key;

	if (known == NULL || known->sql_len != s->sql_len || known->param_count != s->param_count ||
	    memcmp(known->text.data, s->sql, s->sql_len) != 0)
		return NULL;
	if (known->key.number == 0)
		return known;
	key = &s->params[known->key.number - 1].value;
	if (s->params[0].name != NULL || key->type == QUERY_NULL) /* NULL may ask for a generated id. */
		return NULL;
	return key_hash_as(p->conn->db, key, known->key.affinity, key_hash) == SQLITE_OK ? known : NULL;
}

/* request_plan.c - see request_plan.h. */
#include "partition/plan/request_plan.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/sql/splitter.h"
#include "engine/query/feed/feed_state.h"
#include "engine/query/partition_rules/group.h"
#include "partition/plan/planner.h"

void request_plan_free(struct request_plan *plan)
{
	if (plan == NULL)
		return;
	for (size_t i = 0; i < plan->with_ids.statement_count; i++)
		if (plan->with_ids.statements[i].sql != plan->with_ids.asked->statements[i].sql)
			free((void *)(uintptr_t)plan->with_ids.statements[i].sql);
	free(plan->with_ids.statements);
	claim_fini(&plan->claim);
	catalog_unref(plan->catalog);
	free(plan);
}

/* ---- the texts with generated ids */

struct splice {
	struct buf text; /* the new text of the current entry, as far as `copied` in the old one */
	size_t entry, copied;
};

/* These two return false if memory is short. */
static bool end_splice(struct splice *s, struct request_plan *plan, const struct query_request *r)
{
	const struct query_statement *old = &r->statements[s->entry];
	struct query_request *with_ids = &plan->with_ids;
	size_t size = r->statement_count * sizeof(*old);
	struct query_statement *statements;

	if (s->copied == 0)
		return true;
	buf_put(&s->text, old->sql + s->copied, old->sql_len - s->copied + 1);
	s->copied = 0;
	if (s->text.failed || (statements = with_ids->statements != NULL ? with_ids->statements : malloc(size)) == NULL)
		return false;
	if (with_ids->statements == NULL) {
		*with_ids = *r;
		with_ids->statements = memcpy(statements, r->statements, size);
		with_ids->asked = r;
		with_ids->claim = &plan->claim;
		with_ids->reports_positions = false;
	}
	statements[s->entry].sql_len = s->text.len - 1;
	statements[s->entry].sql = (char *)buf_take(&s->text, &size);
	return true;
}

/* The walk is just behind the statement. */
static bool splice(struct splice *s, struct request_plan *plan, const struct plan_walk *walk,
		   const struct statement_plan *statement)
{
	if (walk->entry != s->entry && !end_splice(s, plan, walk->request))
		return false;
	s->entry = walk->entry;
	assert(s->copied + statement->statement.sql_len <= walk->offset); /* No text is copied twice. */
	buf_put(&s->text, walk->request->statements[s->entry].sql + s->copied,
		walk->offset - statement->statement.sql_len - s->copied);
	buf_puts(&s->text, statement->with_id);
	s->copied = walk->offset;
	return true;
}

/* ---- planning */

/* A known statement with a key need not even be prepared. */
static bool recall(struct planner *p, const struct query_request *r, struct request_plan *plan)
{
	uint64_t hash = 0;
	const struct known_plan *known = r->statement_count == 1 ? known_plans_find(p, r->statements, &hash) : NULL;

	if (known == NULL || known->key.number == 0 || !claim_add_key(&plan->claim, hash))
		return false;
	plan->partition = catalog_owner(plan->catalog, hash);
	return true;
}

static bool runs_as_it_is(const struct statement_plan *s)
{
	return !s->changes_schema && !s->has_no_effect && (!s->locks.are_wanted || s->locks.are_local) &&
	       (s->action == PLAN_ANYWHERE || s->action == PLAN_ONE || s->action == PLAN_CONTROL || s->with_id != NULL);
}

/* It stops at the first statement that rules out a single partition: whoever runs the request then plans it anew. A
 * request that must be rewritten also goes to another partition if that has all its keys. */
static enum query_code plan_statements(struct planner *p, const struct query_request *r, struct request_plan *plan,
				       struct query_error *error)
{
	struct plan_walk walk = {.request = r, .id_partition = r->id_partition};
	struct partition_set needed = {0};
	struct statement_plan *s;
	struct splice texts = {0};
	bool is_whole = true, has_owner = true, has_switch = false, ok = true;
	enum query_code code;

	if (recall(p, r, plan))
		return QUERY_OK;
	while ((code = plan_next(p, &walk, &s, error)) == QUERY_OK && s != NULL) {
		needed = partition_set_union(needed, partition_set_union(s->partitions, s->receivers));
		if (r->id_partition != 0 && partition_set_count(needed) == 1)
			walk.id_partition = partition_set_next(needed, 0);
		is_whole = is_whole && runs_as_it_is(s) && partition_set_count(needed) <= 1;
		has_owner = is_whole || (!s->changes_schema && partition_set_count(needed) == 1 &&
					 !partition_set_has(needed, plan->catalog->self));
		ok = !is_whole ||
		     (claim_add(&plan->claim, &s->claim) && (s->with_id == NULL || splice(&texts, plan, &walk, s)));
		has_switch = has_switch || (s->kind == SQL_PRAGMA && s->action == PLAN_CONTROL);
		statement_plan_free(s);
		if (!has_owner || !ok)
			break;
	}
	ok = ok && end_splice(&texts, plan, r);
	buf_fini(&texts.text);
	/* Only running the request shows whether an earlier statement fails first, or whether a PRAGMA avoids the error:
	 * with foreign_keys=OFF, SQLite also prepares a write to a table whose parent is dropped. */
	if (code != QUERY_OK && (!is_whole || (has_switch && code == QUERY_SQL_ERROR)))
		code = error->code = QUERY_OK;
	else if (has_owner)
		plan->partition = partition_set_count(needed) > 0 ? partition_set_next(needed, 0) : plan->catalog->self;
	return ok ? code : query_error_set(error, QUERY_INTERNAL, "out of memory");
}

static bool has_ddl(const struct query_statement *s)
{
	const char *end = s->sql + s->sql_len;

	for (const char *p = s->sql; (p = sql_skip_blank(p, end)) < end; p = sql_statement_end(p, end))
		if (sql_may_change_schema(sql_kind_of(p, end)))
			return true;
	return false;
}

/* The connection itself refuses "as_of" for a partitioned table. Only partition 1 has the group's feed. */
static enum query_code plan_by_names(struct planner *p, const struct query_request *r, struct request_plan *plan,
				     struct query_error *error)
{
	struct feed_state feed = {0};

	if (catalog_check_member(plan->catalog, error) != QUERY_OK ||
	    (r->as_of[0] != '\0' && feed_state_read(planner_conn(p), &feed, error) != QUERY_OK))
		return error->code;
	error->code = QUERY_OK;
	for (const struct query_statement *s = r->statements; s < r->statements + r->statement_count; s++) {
		const struct table_kinds uses = group_find_kinds(planner_conn(p), s->sql, error);

		if (error->code != QUERY_OK)
			return error->code;
		plan->claim.ordinary = plan->claim.ordinary || uses.named[TABLE_ORDINARY][0];
		plan->claim.all = plan->claim.all || uses.written[TABLE_COPIED][0] || has_ddl(s);
		if (r->as_of[0] == '\0' && (uses.named[TABLE_PARTITIONED][0] ||
					    (plan->claim.all && partition_set_count(plan->catalog->members) > 1)))
			return query_error_set(
			    error, QUERY_FORBIDDEN,
			    "a request with host:port@table runs in one partition, so it cannot use "
			    "partitioned tables, write to reference tables or change the schema; copy the remote "
			    "rows into an ordinary table first");
	}
	plan->partition = plan->claim.ordinary || feed.is_group ? 1 : plan->catalog->self;
	return QUERY_OK;
}

typedef enum query_code plan_fn(struct planner *p, const struct query_request *r, struct request_plan *plan,
				struct query_error *error);

static enum query_code make(struct planner *p, plan_fn *fill, const struct query_request *request,
			    struct request_plan **out, struct query_error *error)
{
	struct request_plan *plan = p != NULL ? calloc(1, sizeof(*plan)) : NULL;
	enum query_code code;

	*out = NULL;
	if (plan == NULL)
		return p == NULL ? QUERY_OK : query_error_set(error, QUERY_INTERNAL, "out of memory");
	plan->catalog = catalog_ref(planner_catalog(p));
	plan->claim.version = plan->catalog->version;
	if ((code = fill(p, request, plan, error)) == QUERY_OK)
		*out = plan;
	else
		request_plan_free(plan);
	return code;
}

static enum query_code plan_guarded(struct query_conn *c, const struct query_request *request,
				    struct request_plan **out, struct query_error *error)
{
	struct planner *p = planner_get_last(c);
	const struct catalog *last = p != NULL ? planner_catalog(p) : NULL;
	enum query_code code = make(p, plan_statements, request, out, error);

	if ((*out != NULL && (*out)->partition == last->self) || c->guard.stop != GUARD_GO)
		return code;
	if (*out != NULL && (*out)->partition != 0) { /* its receiver plans it again, so a recent catalog will do */
		uint64_t before_ms = p->checked_ms;

		if ((p->checked_ms = clock_coarse_ms()) == before_ms)
			return code;
	}
	if (planner_get(c, &p, error) != QUERY_OK)
		code = error->code;
	else if (p != NULL && planner_catalog(p) == last)
		return code;
	else
		code = error->code = QUERY_OK;
	request_plan_free(*out);
	*out = NULL;
	return code == QUERY_OK ? make(p, plan_statements, request, out, error) : code;
}

enum query_outcome request_plan_briefly(struct query_conn *c, const struct query_request *request,
					struct request_plan **out, struct query_error *error)
{
	enum query_outcome outcome = QUERY_ANSWERED;

	guard_arm(&c->guard, 0, 0, NULL);
	c->guard.allocations_max = GUARD_BRIEF_ALLOCATIONS;
	if (plan_guarded(c, request, out, error) != QUERY_OK)
		outcome = c->guard.stop == GUARD_OVER_BUDGET ? QUERY_OVER_BUDGET : QUERY_FAILED;
	guard_disarm(&c->guard);
	return outcome;
}

enum query_code request_plan_within(struct query_conn *c, const struct query_request *request,
				    const struct query_read_limits *limits, struct request_plan **out,
				    struct query_error *error)
{
	enum query_code code;

	guard_arm(&c->guard, 0, limits->deadline_ms, limits->cancelled);
	c->guard.allocations_max = GUARD_MOST_ALLOCATIONS;
	code = plan_guarded(c, request, out, error);
	guard_disarm(&c->guard);
	return code;
}

enum query_code request_plan_by_names(struct query_conn *c, const struct query_request *request,
				      struct request_plan **out, struct query_error *error)
{
	struct planner *p;

	*out = NULL;
	return planner_get(c, &p, error) == QUERY_OK ? make(p, plan_by_names, request, out, error) : error->code;
}

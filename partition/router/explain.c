/* explain.c - EXPLAIN PARTITIONS: plans a statement without running it, and answers with a row for each step. */
#include "common/sql/splitter.h"
#include "engine/query/conn.h"
#include "gateway/destinations.h"
#include "partition/plan/plain_form.h"
#include "partition/read/read.h"

#define ALLOCATIONS_MAX (20 * GUARD_BRIEF_ALLOCATIONS) /* others wait for this thread */
#define STEPS_SQL                                                                                                      \
	"SELECT value->>0 AS way, value->>1 AS partitions, value->>2 AS sql, value->>3 AS reason FROM json_each(?1)"

struct steps {
	struct buf json;
	struct plain_verdict verdict;
};

/* Sets *statement to the text behind the two words. */
static bool take_prefix(const struct query_request *request, struct query_statement *statement)
{
	const struct query_statement *s = &request->statements[0];
	struct sql_lexer l = {sql_skip_blank(s->sql, s->sql + s->sql_len), s->sql + s->sql_len};
	bool is_explain = sql_take(&l, "EXPLAIN PARTITIONS");

	*statement = *s;
	statement->sql = sql_skip_space(l.p, l.end);
	statement->sql_len = (size_t)(l.end - statement->sql);
	return is_explain;
}

bool explain_partitions_is_asked(const struct query_request *request)
{
	struct query_statement statement;

	return take_prefix(request, &statement);
}

static void put_step(void *arg, const char *way, struct partition_set partitions, const char *sql, size_t len)
{
	struct steps *steps = arg;
	const struct sql_token *obstacle = &steps->verdict.obstacle;
	struct buf *json = &steps->json;
	const char *comma = "";

	buf_printf(json, "%s[\"%s\",\"", json->len > 1 ? "," : "", way);
	for (unsigned p = 0; (p = partition_set_next(partitions, p)) != 0; comma = ",")
		buf_printf(json, "%s%u", comma, p);
	buf_puts(json, "\",");
	json_put_string(json, sql, len);
	if (!steps->verdict.is_plain) {
		buf_put_u8(json, ',');
		json_put_string(json, obstacle->start, (size_t)(obstacle->end - obstacle->start));
	}
	buf_put_u8(json, ']');
}

static bool uses_plain_list(const struct statement_plan *plan)
{
	return (plan->action == PLAN_READ || plan->action == PLAN_REWRITE) && plan->kind != SQL_PRAGMA &&
	       plan->kind != SQL_ALTER;
}

/* A write that each partition runs on its own rows counts as split, and a rewritten one as general. */
static enum query_code put_plan(struct planner *planner, const struct statement_plan *plan, struct steps *steps,
				struct query_error *error)
{
	struct partition_set partitions = partition_set_union(plan->partitions, plan->receivers);
	const char *way = plan->action == PLAN_REWRITE ? "general" : "split";

	if (partition_set_count(partitions) == 0)
		partition_set_add(&partitions, planner_catalog(planner)->self);
	if (partition_set_count(partitions) == 1 && (plan->action != PLAN_REWRITE || plan->with_id != NULL))
		way = "one";
	else if (uses_plain_list(plan) &&
		 plain_form_check(planner, &plan->statement, &steps->verdict, error) != QUERY_OK)
		return error->code;
	if (plan->action == PLAN_READ)
		return group_explain(planner, plan, put_step, steps, error);
	put_step(steps, way, partitions, plan->statement.sql, plan->statement.sql_len);
	return QUERY_OK;
}

/* Nothing is executed, so any role may see the plan of any statement, as with SQLite's EXPLAIN. */
static enum query_code explain(struct query_conn *c, const struct query_request *asked, struct steps *steps,
			       struct query_error *error)
{
	struct query_statement s;
	const struct query_request request = {.role = AUTH_ADMIN, .statements = &s, .statement_count = 1};
	struct statement_plan *plan = NULL;
	struct planner *planner;
	enum query_kind kind;
	enum query_code code;
	const char *end;

	take_prefix(asked, &s);
	end = sql_statement_end(s.sql, s.sql + s.sql_len);
	if (asked->statement_count > 1 || end == s.sql || sql_skip_blank(end, s.sql + s.sql_len) != s.sql + s.sql_len)
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "expected EXPLAIN PARTITIONS and one statement, alone in its request");
	if (planner_get(c, &planner, error) != QUERY_OK)
		return error->code;
	if (planner == NULL) {
		put_step(steps, "one", partition_set_of(1), s.sql, (size_t)(end - s.sql));
		return query_classify(c, &request, &kind, error);
	}
	code = plan_next(planner, &(struct plan_walk){.request = &request}, &plan, error);
	if (code == QUERY_OK)
		code = put_plan(planner, plan, steps, error);
	statement_plan_free(plan);
	return code;
}

void explain_partitions(struct front_request *req)
{
	struct query_conn *c = req->worker->conn;
	struct query_error error = {.statement = -1};
	struct steps steps = {.verdict.is_plain = true};
	enum query_code code;

	buf_put_u8(&steps.json, '[');
	guard_arm(&c->guard, 0, req->deadline_ms, NULL);
	c->guard.allocations_max = ALLOCATIONS_MAX;
	code = explain(c, req->query, &steps, &error);
	guard_disarm(&c->guard);
	buf_put_u8(&steps.json, ']');
	error.position = 0; /* it would not count the prefix */
	if (code == QUERY_OK)
		show_rows(req, STEPS_SQL, &steps.json, "");
	else
		front_request_fail_with(req, &error);
	buf_fini(&steps.json);
}

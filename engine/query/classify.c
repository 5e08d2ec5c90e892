/* classify.c - query_classify() of exec.h: what a request does, without running it. On a reader connection's thread. */
#include "common/sql/outline.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "engine/query/locked_text.h"
#include "engine/query/run.h"

/* One pass over a request's statements. */
struct classifier {
	struct query_conn *c;
	const struct query_request *request;
	struct query_error *error;
	enum query_kind kind;
	size_t index;
	bool several;
	bool switches_foreign_keys; /* an earlier statement does */
};

static enum query_code blame(struct classifier *k, enum query_code code)
{
	if (k->several)
		k->error->statement = (int)k->index;
	return code;
}

static enum query_code judge(struct classifier *k, const struct statement *s)
{
	if (k->index == 0) {
		k->several = run_holds_several(k->request, s);
		if (run_check_format(k->request, s, k->error) != QUERY_OK)
			return k->error->code;
	}
	if (executor_check_role(k->request->role, s, k->error) != QUERY_OK)
		return blame(k, QUERY_FORBIDDEN);
	if (run_check_placement(k->request, s, s->last, k->several, k->error) != QUERY_OK)
		return blame(k, QUERY_BAD_REQUEST);
	if (s->control == CONTROL_PRAGMA && s->pragma->rule == PRAGMA_SWITCH && s->pragma->which == SWITCH_FOREIGN_KEYS)
		k->switches_foreign_keys = true;
	if (s->writes)
		k->kind = s->alone ? QUERY_KIND_WRITE_ALONE : QUERY_KIND_WRITE;
	return QUERY_OK;
}

/* Whether the writer may be able to prepare the script's statement at that index, although this connection is not. No
 * PRAGMA has run here, and SQLite prepares a write to a table whose parent is dropped only with foreign_keys=OFF. */
static bool writer_may_prepare(const struct classifier *k, const struct query_statement *script, size_t index)
{
	const char *end = script->sql + script->sql_len, *p = sql_skip_blank(script->sql, end);

	if (!k->switches_foreign_keys || k->request->role < AUTH_WRITE)
		return false;
	for (size_t i = 0; i < index; i++)
		p = sql_skip_blank(sql_statement_end(p, end), end);
	return sql_surely_writes(sql_main_kind_of(p, end));
}

/* Only the writer can make a request wait for the holders of row locks. */
static enum query_code judge_locks(struct classifier *k)
{
	if (k->request->role < AUTH_WRITE)
		return query_error_set_role(k->error, "FOR UPDATE", AUTH_WRITE, k->request->role);
	k->kind = QUERY_KIND_WRITE;
	return run_check_format(k->request, &(struct statement){.writes = true}, k->error);
}

static enum query_code classify_script(struct classifier *k, const struct query_statement *script)
{
	const size_t first_index = k->index;
	enum query_code code = QUERY_OK;
	struct script_walk walk;
	struct statement *s;
	int rc;

	authorizer_enter(&k->c->authorizer, AUTHORIZER_STEP);
	rc = script_walk_begin(&walk, k->c->cache, script->sql, script->sql_len);
	while (rc == SQLITE_OK && code == QUERY_OK && k->kind == QUERY_KIND_READ &&
	       (rc = script_walk_next(&walk, &s)) == SQLITE_OK && s != NULL) {
		code = judge(k, s);
		k->index++;
	}
	if (rc == SQLITE_ERROR && writer_may_prepare(k, script, k->index - first_index)) {
		k->kind = QUERY_KIND_WRITE;
	} else if (rc == SQLITE_ERROR && locked_text_is_needed(script)) {
		code = judge_locks(k);
	} else if (rc != SQLITE_OK) {
		if (k->index == 0)
			k->several = run_holds_several(k->request, NULL);
		code = blame(k, conn_error(k->c, rc, k->error));
		k->error->position = walk.error_position;
	}
	if (walk.script != NULL)
		script_walk_end(&walk);
	return code;
}

enum auth_role query_text_role(const struct query_request *request)
{
	const struct query_statement *s;

	for (s = request->statements; s < request->statements + request->statement_count; s++) {
		const char *end = s->sql + s->sql_len;

		for (const char *p = s->sql; (p = sql_skip_blank(p, end)) < end; p = sql_statement_end(p, end)) {
			enum sql_kind kind = sql_kind_of(p, end);

			if ((sql_may_change_schema(kind) && !sql_is_conditional_ddl(p, end)) ||
			    sql_runs_alone(kind))
				return AUTH_ADMIN;
		}
	}
	return AUTH_WRITE;
}

/* The writer answers with what is recorded under a request_id before it looks at any statement. What comes behind the
 * first one that writes was not looked at here, so the text must do. */
static enum query_code check_repeat(const struct query_request *request, enum query_kind kind,
				    struct query_error *error)
{
	if (request->role >= AUTH_ADMIN || request->request_id == NULL || kind == QUERY_KIND_READ ||
	    query_text_role(request) <= request->role)
		return QUERY_OK;
	return query_error_set_role(error, "this request", AUTH_ADMIN, request->role);
}

enum query_code query_classify(struct query_conn *c, const struct query_request *request, enum query_kind *kind,
			       struct query_error *error)
{
	struct classifier k = {.c = c, .request = request, .error = error, .kind = QUERY_KIND_READ};
	enum query_code code = QUERY_OK;
	size_t i;

	for (i = 0; i < request->statement_count && code == QUERY_OK && k.kind == QUERY_KIND_READ; i++)
		code = classify_script(&k, &request->statements[i]);
	*kind = k.kind;
	return code == QUERY_OK ? check_repeat(request, k.kind, error) : code;
}

enum query_outcome query_classify_briefly(struct query_conn *c, const struct query_request *request,
					  enum query_kind *kind, struct query_error *error)
{
	const struct query_error none = *error;
	enum guard_stop stop = GUARD_OVER_BUDGET;
	enum query_code code = QUERY_OK;
	int tries;

	for (tries = 0; tries < 2 && stop == GUARD_OVER_BUDGET; tries++) {
		/* A changed schema is read before anything is prepared: that may have been what took long. */
		if (tries > 0)
			statement_cache_forget_old_schema(c->cache);
		*error = none;
		guard_arm(&c->guard, 0, 0, NULL);
		c->guard.allocations_max = GUARD_BRIEF_ALLOCATIONS;
		code = query_classify(c, request, kind, error);
		stop = code == QUERY_OK ? GUARD_GO : c->guard.stop;
		guard_disarm(&c->guard);
	}
	if (stop == GUARD_OVER_BUDGET)
		return QUERY_OVER_BUDGET;
	return code == QUERY_OK ? QUERY_ANSWERED : QUERY_FAILED;
}

enum query_code query_classify_within(struct query_conn *c, const struct query_request *request,
				      const struct query_read_limits *limits, enum query_kind *kind,
				      struct query_error *error)
{
	enum query_code code;

	guard_arm(&c->guard, 0, limits->deadline_ms, limits->cancelled);
	c->guard.allocations_max = GUARD_MOST_ALLOCATIONS;
	code = query_classify(c, request, kind, error);
	guard_disarm(&c->guard);
	return code;
}

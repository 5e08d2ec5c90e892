/* scan_study.c - see scan_study.h. */
#include "federation/scan/scan_study.h"

#include <stdlib.h>

#include "federation/scan/bytecode.h"
#include "federation/scan/scan.h"

static void note_root(struct remote_query *q, const struct bytecode *p, size_t at)
{
	q->reads_local_rows = true;
	if (p->all[at].p3 == 0 && q->root_count < sizeof(q->roots) / sizeof(q->roots[0]))
		q->roots[q->root_count++] = (struct local_root){p->all[at].p2, bytecode_scans_all(p, at)};
}

/* A request for each of many statements would take long, so their values are collected as keys. */
static bool is_used_often(const struct remote_scan *scan)
{
	return scan->query->keeps_rows && scan->uses > REMOTE_BATCH_MIN &&
	       remote_shape_key_width(&scan->shape) == scan->shape.condition_count;
}

static void note_use(struct remote_scan *scan, const struct bytecode *p, size_t at)
{
	struct remote_query *q = scan->query;
	const bool in_loop = bytecode_repeats(p, at) || scan->shape.schema->outer_count > 0 || is_used_often(scan);

	scan->page_rows = scan->chosen || q->group != NULL ? 0 : bytecode_page_rows(p, at + 1);
	scan->seeks_extreme = !scan->chosen && bytecode_seeks_extreme(p, at + 1);
	scan->in_loop = scan->chosen ? scan->in_loop || in_loop : in_loop;
	scan->chosen = true;
	scan->uses++;
	q->has_keyed = q->has_keyed || (scan->in_loop && scan->keyed && !scan->is_whole);
}

/* is_repeated: the statement may have been studied before, and a use must not count twice. */
static void judge(struct remote_query *q, const struct bytecode *p, bool is_repeated)
{
	for (size_t i = 0; i < p->count; i++) {
		struct remote_scan *scan;

		if (p->all[i].kind == INSTRUCTION_OPEN)
			note_root(q, p, i);
		if (p->all[i].kind != INSTRUCTION_SCAN || p->all[i].scan >= q->scan_count)
			continue;
		scan = q->scans[p->all[i].scan];
		q->scan_uses++;
		if (!is_repeated || !scan->chosen || (!scan->in_loop && bytecode_repeats(p, i)))
			note_use(scan, p, i);
	}
}

static enum query_code study_statement(struct remote_query *q, struct query_conn *c, const struct statement *s,
				       const struct query_statement *text, bool is_repeated, struct query_error *error)
{
	const char *sql = sqlite3_sql(s->stmt);
	struct bytecode program = {.statement = s, .binder = {.params = text->params, .count = text->param_count}};
	struct sql_cursor explain;
	bool ok = true;

	if (s->writes && !q->keeps_rows)
		return query_error_set(error, QUERY_SQL_ERROR,
				       "a request that reads tables of other nodes cannot have other statements that "
				       "change this node's tables: send those as another request");
	if (sql == NULL || sqlite3_stmt_isexplain(s->stmt) != 0)
		return QUERY_OK;
	authorizer_enter(&c->authorizer, AUTHORIZER_PREPARE);
	explain = sql_open(c->db, "EXPLAIN %s", sql);
	while (ok && sql_next(&explain))
		ok = bytecode_add(&program, explain.stmt);
	c->authorizer.phase = AUTHORIZER_STEP;
	if (ok)
		judge(q, &program, is_repeated);
	sql_close(&explain); /* what is wrong with it the statement itself will say */
	free(program.all);
	return ok ? QUERY_OK : query_error_set(error, QUERY_INTERNAL, "out of memory");
}

bool remote_study_statement(struct remote_query *q, struct query_conn *c, const struct statement *s,
			    const struct query_statement *text)
{
	const struct counter_values counters = counters_get(&c->counters);
	const size_t uses = q->scan_uses;
	struct query_error error;
	bool has_scans;

	if (s->control != CONTROL_NONE || s->is_pragma || s->alters != NULL)
		return false;
	has_scans = study_statement(q, c, s, text, true, &error) != QUERY_OK || q->scan_uses > uses;
	counters_set(&c->counters, &counters); /* Explaining a write sets changes() to 0. */
	q->scan_uses = uses;
	return has_scans;
}

enum query_code remote_study(struct remote_query *q, struct query_conn *c, const struct query_request *request,
			     struct query_error *error)
{
	enum query_code code = QUERY_OK;
	struct script_walk walk;
	struct statement *s;
	size_t i, index = 0;

	for (i = 0; i < q->scan_count; i++) { /* those of an earlier study */
		q->scans[i]->chosen = false;
		q->scans[i]->uses = 0;
		q->scans[i]->in_loop = true;
	}
	q->has_keyed = q->holds_output;
	q->reads_local_rows = false;
	q->scan_uses = q->root_count = 0;
	statement_cache_clear(c->cache); /* so that SQLite asks again how to scan each table */
	for (i = 0; i < request->statement_count && code == QUERY_OK; i++) {
		if (script_walk_begin(&walk, c->cache, request->statements[i].sql, request->statements[i].sql_len) !=
		    SQLITE_OK)
			return query_error_set(error, QUERY_INTERNAL, "out of memory");
		while (code == QUERY_OK && script_walk_next(&walk, &s) == SQLITE_OK && s != NULL) {
			code = study_statement(q, c, s, &request->statements[i], false, error);
			if (code != QUERY_OK && (request->from_statements || !s->last || index > 0))
				error->statement = (int)index;
			index++;
		}
		script_walk_end(&walk);
	}
	return code;
}

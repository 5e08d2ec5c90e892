/*
 * plan.c - see plan.h: divides a request into statements, prepares each, and plans it by its kind.
 *
 * The router runs a statement in each of its plan's partitions, under the locks of its claim. So every plan keeps these
 * invariants:
 * (1) PLAN_ONE has exactly one partition. A second one would repeat the write.
 * (2) PLAN_EVERY and a rebuild claim everything, so that no partition's schema or reference tables fall behind.
 * (3) A statement that may run anywhere claims no rows.
 * (4) An INSERT, UPDATE or DELETE is never planned as a read.
 */
#include "partition/plan/planner.h"

#include <assert.h>
#include <stdlib.h>

#include "common/api/activity.h"
#include "common/sql/splitter.h"
#include "engine/query/ddl/built_index.h"
#include "engine/query/ddl/conditional.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/repeatable.h"
#include "engine/query/run.h"
#include "partition/plan/checks.h"

struct owned_plan {
	struct statement_plan plan;
	struct query_param *params; /* the named values, by position */
	struct buf owned;           /* the statement during a move */
	char text[];                /* unless the statement ends with its request's text */
};

void statement_plan_free(struct statement_plan *plan)
{
	struct owned_plan *o = (struct owned_plan *)plan;

	if (plan == NULL)
		return;
	claim_fini(&plan->claim);
	free(plan->with_id);
	sqlite3_free(plan->rebuilds);
	free(o->params);
	buf_fini(&o->owned);
	buf_fini(&plan->locks.plain);
	buf_fini(&plan->locks.spelled);
	buf_fini(&plan->locks.numbered);
	sqlite3_free((char *)plan->target);
	free(o);
}

static enum query_code refuse_temporary(struct query_error *error)
{
	return query_error_set(error, QUERY_FORBIDDEN,
			       "a request with temporary tables cannot use partitioned tables, because temporary ones "
			       "exist only in partition 1; use WITH, or an ordinary table");
}

static enum query_code read_footprint(struct planner *p, const struct statement_plan *plan, sqlite3_stmt *stmt,
				      struct query_error *error)
{
	struct footprint *f = &p->footprint;

	if (planner_need_probe(p, error) != QUERY_OK ||
	    footprint_read(f, p->conn->db, PROBE_TEXT_KEYS, plan->statement.sql, plan->statement.sql_len, stmt,
			   error) != QUERY_OK)
		return p->conn->guard.stop != GUARD_GO ? conn_error(p->conn, SQLITE_INTERRUPT, error) : error->code;
	if (p->conn->scope.temporary &&
	    (f->scans->reads_partitioned || (f->table != NULL && f->table->kind == TABLE_PARTITIONED)))
		return refuse_temporary(error);
	return QUERY_OK;
}

/* Temporary objects exist only where the ordinary tables are. CREATE TABLE … AS makes an ordinary table, so only one
 * partition may fill it. */
static enum query_code plan_ddl(struct planner *p, struct statement_plan *plan, const struct statement *s,
				struct query_error *error)
{
	bool is_temporary;
	struct sql_outline form;

	plan->changes_schema = plan->kind != SQL_PRAGMA;
	error->code = QUERY_OK;
	is_temporary = group_is_temporary_ddl(p->conn, s, error);
	if (error->code != QUERY_OK)
		return error->code;
	plan->action = is_temporary ? PLAN_ONE : PLAN_EVERY;
	plan->claim.ordinary = is_temporary;
	plan->claim.all = !is_temporary;
	if (is_temporary && catalog_has_others(p->catalog) && checks_are_read(&plan->statement))
		return refuse_temporary(error);
	if (is_temporary)
		return group_find_kinds(p->conn, plan->statement.sql, error).named[TABLE_PARTITIONED][0] != '\0'
			   ? refuse_temporary(error)
			   : error->code;
	if (plan->kind != SQL_DDL || !sql_outline_write(&form, plan->statement.sql, plan->statement.sql_len))
		return QUERY_OK;
	if (partition_set_count(p->catalog->members) > 1)
		plan->action = PLAN_REWRITE;
	if (read_footprint(p, plan, s->stmt, error) != QUERY_OK)
		return error->code;
	if (plan->action == PLAN_REWRITE && p->footprint.reads_temporary)
		return query_error_set(error, QUERY_FORBIDDEN,
				       "CREATE TABLE ... AS cannot read a temporary table, because that exists only in "
				       "partition 1; declare the columns, and use INSERT ... SELECT");
	return QUERY_OK;
}

/* For conditional DDL. Another partition may have SQLite's tables of statistics. An index that is still being built has
 * no name yet, and a fork does not know of it. */
static enum query_code check_effect(struct planner *p, struct statement_plan *plan, struct query_error *error)
{
	const struct query_statement *s = &plan->statement;
	const struct sql_outline head = sql_outline_head(s->sql, s->sql + s->sql_len);

	if (p->conn->scope.temporary || plan->locks.are_wanted ||
	    sql_has_word(head.name.start, head.name.end, "sqlite_"))
		return QUERY_OK;
	plan->has_no_effect = conditional_ddl_is_no_op(p->conn, s->sql, error);
	if (plan->has_no_effect && !head.if_not_exists)
		plan->has_no_effect =
		    p->conn->planner == p && !schema_has(p->conn, error, "SELECT 1 FROM _grizzly_indexes");
	return error->code;
}

void statement_plan_skip(struct statement_plan *plan)
{
	assert(plan->has_no_effect);
	plan->statement = (struct query_statement){.sql = ";", .sql_len = 1};
	plan->action = PLAN_ANYWHERE;
	plan->changes_schema = plan->is_volatile = plan->claim.all = plan->claim.ordinary = false;
	plan->partitions = (struct partition_set){0};
}

/* Without the role admin, DDL with IF [NOT] EXISTS only looks for its object, which one partition can do. */
static void plan_lookup(struct statement_plan *plan)
{
	plan->action = PLAN_ONE;
	plan->claim.ordinary = true;
}

/* During a move, two partitions may have the same row. */
static enum query_code keep_to_owners(struct owned_plan *o, const struct catalog_table *table,
				      struct query_error *error)
{
	struct query_statement *s = &o->plan.statement;
	struct sql_outline form;

	if (sql_outline_write(&form, s->sql, s->sql_len))
		write_form_put_owned(&form, table, &o->owned);
	if (o->owned.len == 0 || o->owned.failed)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	s->sql = (const char *)o->owned.data;
	s->sql_len = o->owned.len - 1;
	return QUERY_OK;
}

static enum query_code recall(struct owned_plan *o, const struct known_plan *known, uint64_t key_hash,
			      struct query_error *error)
{
	const bool has_key = known->key.number != 0, has_target = known->text.len > known->sql_len;

	o->plan.action = has_key || known->is_ordinary ? PLAN_ONE : PLAN_ANYWHERE;
	o->plan.claim.ordinary = known->is_ordinary;
	o->plan.target = has_target ? sqlite3_mprintf("%s", known->text.data + known->sql_len) : NULL;
	if ((has_target && o->plan.target == NULL) || (has_key && !claim_add_key(&o->plan.claim, key_hash)))
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	return error->code = QUERY_OK;
}

static enum query_code plan_rows(struct planner *p, struct owned_plan *o, const struct statement *s,
				 const struct plan_walk *walk, struct query_error *error)
{
	struct footprint *f = &p->footprint;
	const struct catalog_table *table;
	uint64_t key_hash = 0;
	const struct known_plan *known = known_plans_find(p, &o->plan.statement, &key_hash);

	if (known != NULL && !s->calls_extension)
		return recall(o, known, key_hash, error);
	if (read_footprint(p, &o->plan, s->stmt, error) != QUERY_OK)
		return error->code;
	o->plan.target = f->target;
	f->target = NULL;
	/* A function of an extension may use that extension's own tables. */
	o->plan.claim.ordinary = s->calls_extension && f->table == NULL && !f->scans->reads_partitioned;
	table = f->table;
	if (plan_keys(p, &o->plan, s->stmt, walk, error) != QUERY_OK)
		return error->code;
	return o->plan.action == PLAN_EACH && catalog_is_moving(p->catalog) ? keep_to_owners(o, table, error)
									    : QUERY_OK;
}

/* VACUUM runs in one partition, and gives new rowids to the rows of a table that has no key or index. */
static enum query_code plan_vacuum(struct planner *p, struct statement_plan *plan, struct query_error *error)
{
	plan->action = PLAN_ANYWHERE;
	error->code = QUERY_OK;
	if (partition_set_count(p->catalog->members) > 1)
		schema_refuse(p->conn, error,
			      "SELECT format('VACUUM would renumber the rows of the reference table \"%%s\" in this "
			      "partition alone; create an index on that table first', name) FROM _grizzly_tables t "
			      "WHERE kind = 'copied' AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.name) "
			      "WHERE name <> '" BUILT_INDEX_UNFINISHED "') "
			      "AND NOT EXISTS (SELECT 1 FROM pragma_table_info(t.name) WHERE pk)");
	return error->code;
}

static void plan_pragma(const struct planner *p, struct statement_plan *plan)
{
	struct sql_token argument;

	plan->claim.all = catalog_has_others(p->catalog) && checks_of_pragma(&plan->statement, &argument) != CHECK_NONE;
	plan->action = plan->claim.all ? PLAN_READ : PLAN_ANYWHERE;
}

/* Only partition 1 has the temporary objects, which a read may name without scanning them. */
static void keep_with_temporaries(struct statement_plan *plan)
{
	if (plan->action != PLAN_ANYWHERE || plan->limits_analysis || plan->locks.are_wanted)
		return;
	plan->action = PLAN_ONE;
	plan->claim.ordinary = true;
}

static enum query_code plan_statement(struct planner *p, struct owned_plan *o, const struct statement *s,
				      const struct plan_walk *walk, struct query_error *error)
{
	struct statement_plan *plan = &o->plan;
	enum query_code code = QUERY_OK;

	plan->kind = sql_kind_of(plan->statement.sql, plan->statement.sql + plan->statement.sql_len);
	plan->writes = s->writes;
	plan->has_strings = s->quoted_strings > 0;
	plan->makes_temporary = s->makes_temporary;
	plan->limits_analysis = s->pragma != NULL && s->pragma->limits_analysis;
	plan->claim.version = p->version;
	if (s->control != CONTROL_NONE && s->control != CONTROL_DUMPED_TABLE)
		plan->action = PLAN_CONTROL;
	else if (s->alone)
		code = plan_vacuum(p, plan, error);
	else if (plan->kind == SQL_PRAGMA && !s->writes)
		plan_pragma(p, plan);
	else if (sqlite3_stmt_isexplain(s->stmt) != 0)
		plan->action = PLAN_ANYWHERE;
	else if (s->dml || plan->kind == SQL_READ || plan->kind == SQL_WITH)
		code = plan_rows(p, o, s, walk, error);
	else if (s->is_conditional_ddl && walk->request->role < AUTH_ADMIN)
		plan_lookup(plan);
	else
		code = plan_ddl(p, plan, s, error);
	if (code == QUERY_OK && s->is_conditional_ddl)
		code = check_effect(p, plan, error);
	if (code == QUERY_OK && p->conn->scope.temporary)
		keep_with_temporaries(plan);
	plan->partitions = catalog_partitions_of(p->catalog, &plan->claim);
	if (code != QUERY_OK || walk->request->role != AUTH_ADMIN || p->conn->scope.temporary)
		return code;
	if (s->has_head && plan->target != NULL && !catalog_is_moving(p->catalog))
		return plan_rebuild(p, walk, plan, error);
	if (plan->kind == SQL_ALTER && plan->action == PLAN_EVERY && !catalog_is_moving(p->catalog))
		return plan_alter(p, walk, plan, error);
	return QUERY_OK;
}

/* ---- the walk */

/* Binding checks the parameters in the words of a plain cluster. */
static enum query_code take_params(struct query_conn *c, struct binder *b, const struct statement *s, bool is_last,
				   struct owned_plan *o, struct query_error *error)
{
	size_t count = (size_t)sqlite3_bind_parameter_count(s->stmt), taken = b->taken;
	enum query_code code = binder_bind(b, c, &(struct statement){.stmt = s->stmt, .last = is_last}, error);

	sqlite3_clear_bindings(s->stmt);
	if (code != QUERY_OK || count == 0)
		return code;
	o->plan.statement.param_count = count;
	o->plan.statement.params = b->params + taken;
	if (b->params[0].name == NULL)
		return QUERY_OK;
	if ((o->plan.statement.params = o->params = calloc(count, sizeof(*o->params))) == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	for (size_t i = 0; i < count; i++)
		o->params[i].value = binder_find(b, sqlite3_bind_parameter_name(s->stmt, (int)i + 1))->value;
	return QUERY_OK;
}

static enum query_code check_place(const struct plan_walk *walk, const struct statement *s, bool is_last,
				   struct query_error *error)
{
	const struct query_request *r = walk->request;

	if ((walk->index == 0 && run_check_format(r, s, error) != QUERY_OK) ||
	    executor_check_role(r->role, s, error) != QUERY_OK)
		return error->code;
	return run_check_placement(r, s, is_last, walk->index > 0 || !is_last || r->statement_count > 1, error);
}

/* Other nodes may execute the statement, but this one counts it, and must hide its values. */
static void note_quoted_strings(const struct query_request *request, const struct statement *s)
{
	struct activity *a = request->activity != NULL ? request->activity : request->stream_activity;

	if (s->quoted_strings > 0 && a != NULL && a->quoted_strings < s->quoted_strings)
		a->quoted_strings = s->quoted_strings;
}

/* The first statement of a text is looked up by the whole text, so that it shares the cache entry of its execution. */
static enum query_code prepare_and_plan(struct planner *p, struct plan_walk *walk, const char *start, bool is_last,
					struct owned_plan *o, struct query_error *error)
{
	const struct query_statement *entry = &walk->request->statements[walk->entry];
	const struct query_statement *text = &o->plan.statement;
	struct query_conn *c = p->conn;
	struct script_walk script;
	enum query_code code;
	struct statement *s;
	int rc;

	if (!plan_locks_read(&o->plan, walk->wants_advisory_lock))
		return query_error_set_memory(error);
	if (o->plan.locks.are_wanted && walk->request->role < AUTH_WRITE)
		return query_error_set_role(error, "FOR UPDATE", AUTH_WRITE, walk->request->role);
	if (walk->offset == 0 && !o->plan.locks.are_wanted)
		text = entry;
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	if ((rc = script_walk_begin(&script, c->cache, text->sql, text->sql_len)) != SQLITE_OK)
		return conn_error(c, rc, error);
	if ((rc = script_walk_next(&script, &s)) != SQLITE_OK) {
		code = conn_error(c, rc, error);
		if (script.error_position != 0 && walk->request->reports_positions)
			error->position = script.error_position + (text == entry ? 0 : (unsigned)(start - entry->sql));
	} else if ((code = check_place(walk, s, is_last, error)) == QUERY_OK &&
		   (code = take_params(c, &walk->binder, s, is_last, o, error)) == QUERY_OK) {
		note_quoted_strings(walk->request, s);
		o->plan.calls = planner_find_calls(p, s);
		code = plan_statement(p, o, s, walk, error);
		o->plan.is_volatile = code == QUERY_OK && statement_is_volatile(c, s);
		if (code == QUERY_OK && o->plan.locks.are_wanted)
			code = plan_locks_place(p, &o->plan, s->stmt, error);
	}
	script_walk_end(&script);
	return code;
}

static void assert_invariants(const struct statement_plan *plan)
{
	const unsigned count = partition_set_count(plan->partitions);
	const bool runs_anywhere = plan->action == PLAN_ANYWHERE || plan->action == PLAN_CONTROL;

	assert(plan->action != PLAN_ONE || count == 1);                                    /* (1) */
	assert(plan->claim.all || (plan->action != PLAN_EVERY && plan->rebuilds == NULL)); /* (2) */
	assert(!runs_anywhere || count == 0);                                              /* (3) */
	assert(plan->target == NULL || (!runs_anywhere && plan->action != PLAN_READ));     /* (4) */
}

enum query_code plan_next(struct planner *p, struct plan_walk *walk, struct statement_plan **out,
			  struct query_error *error)
{
	const struct query_request *r = walk->request;
	const char *start = NULL, *end = NULL, *text_end = NULL;
	const struct query_statement *entry = NULL;
	struct owned_plan *o;
	bool is_last;

	*out = NULL;
	if (catalog_check_member(planner_catalog(p), error) != QUERY_OK)
		return error->code;
	for (; walk->entry < r->statement_count; walk->entry++, walk->offset = 0) {
		entry = &r->statements[walk->entry];
		text_end = entry->sql + entry->sql_len;
		if ((start = sql_skip_blank(entry->sql + walk->offset, text_end)) < text_end)
			break;
	}
	if (walk->entry == r->statement_count)
		return QUERY_OK;
	if (walk->offset == 0)
		binder_init(&walk->binder, entry);
	end = memchr(start, ';', (size_t)(text_end - start)) != NULL ? sql_statement_end(start, text_end) : text_end;
	is_last = sql_skip_blank(end, text_end) == text_end;
	if ((o = calloc(1, sizeof(*o) + (end < text_end ? (size_t)(end - start) + 1 : 0))) == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	o->plan.statement.sql_len = (size_t)(end - start);
	o->plan.statement.sql = end < text_end ? memcpy(o->text, start, (size_t)(end - start)) : start;
	o->plan.index = walk->index;
	if (prepare_and_plan(p, walk, start, is_last, o, error) != QUERY_OK) {
		error->statement = walk->index > 0 || !is_last || r->statement_count > 1 ? (int)walk->index : -1;
		statement_plan_free(&o->plan);
		return error->code;
	}
	assert_invariants(&o->plan);
	walk->offset = (size_t)(end - entry->sql);
	walk->index++;
	*out = &o->plan;
	return QUERY_OK;
}

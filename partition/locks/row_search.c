/*
 * row_search.c - see row_search.h.
 *
 * The first read of the keys takes no claims, because the holder of a row would have to wait for those. Once these rows
 * are locked, the transaction reads the keys itself, until it finds none that is not locked. Locks are requested by
 * partition and then by table, so that two such statements do not deadlock.
 */
#include "partition/locks/row_search_priv.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/api/request_copy.h"
#include "common/sql/table_walk.h"
#include "engine/locks/locked_rows.h"
#include "engine/locks/tie_breakers.h"
#include "engine/rows/results.h"

enum { OBJECT_UNUSED, OBJECT_NAMED, OBJECT_EXPANDED }; /* in `read_in` */

/* ---- whole tables */

static void mark_named(struct row_search *s, struct sql_lexer text)
{
	struct table_walk names = {.lexer = text};

	for (struct sql_token name; table_walk_next(&names, USE_READ, &name);) {
		struct schema_object *o = claim_schema_find_token(&s->schema, &name);

		if (o != NULL && o->read_in == OBJECT_UNUSED)
			o->read_in = OBJECT_NAMED;
	}
	s->has_failed |= !table_walk_end(&names);
}

/* False: no view was left. */
static bool expand_views(struct row_search *s)
{
	bool has_expanded = false;

	for (size_t i = 0; i < s->schema.count; i++) {
		struct schema_object *o = &s->schema.objects[i];

		if (o->type == OBJECT_VIEW && o->read_in == OBJECT_NAMED) {
			o->read_in = OBJECT_EXPANDED;
			mark_named(s, (struct sql_lexer){o->sql, o->sql + strlen(o->sql)});
			has_expanded = true;
		}
	}
	return has_expanded;
}

static bool needs_table_lock(const struct row_search *s, const struct schema_object *o)
{
	const struct catalog_table *table = catalog_find_table(s->catalog, o->name);

	if (o->read_in == OBJECT_UNUSED || (o->type != OBJECT_TABLE && o->type != OBJECT_VIRTUAL))
		return false;
	if (table != NULL && table->kind == TABLE_PARTITIONED)
		return partition_set_has(s->partitions, s->partition);
	return s->partition == REFERENCE_LOCK_PARTITION;
}

static void lock_next_table(struct row_search *s, size_t first)
{
	for (; s->partition != 0; s->partition = partition_set_next(s->catalog->members, s->partition), first = 0) {
		for (s->object = first; s->object < s->schema.count; s->object++) {
			if (needs_table_lock(s, &s->schema.objects[s->object])) {
				s->phase = SEARCH_LOCK_TABLE;
				s->asked = partition_set_of(s->partition);
				return;
			}
		}
	}
	s->phase = SEARCH_DONE;
}

static void lock_whole_tables(struct row_search *s)
{
	for (size_t i = 0; i < s->layout.count; i++)
		claim_schema_find_token(&s->schema, &s->layout.tables[i].name)->read_in = OBJECT_NAMED;
	if (s->numbered.query.form == KEYS_UNKNOWN)
		mark_named(s, sql_span(&s->numbered.sql));
	while (expand_views(s))
		continue;
	s->partition = partition_set_next(s->catalog->members, 0);
	lock_next_table(s, 0);
}

/* ---- rows */

static void lock_next_rows(struct row_search *s)
{
	const struct found_key *first = s->wanted.at;

	if (s->wanted.count == 0) {
		s->phase = SEARCH_VERIFY;
		return;
	}
	for (const struct found_key *key = first; key < s->wanted.at + s->wanted.count; key++)
		if (key->partition < first->partition ||
		    (key->partition == first->partition && key->of->table->id < first->of->table->id))
			first = key;
	s->phase = SEARCH_LOCK_ROWS;
	s->partition = first->partition;
	s->table = first->of;
	s->asked = partition_set_of(s->partition);
}

/* In a join, a key of NULLs stands for a missing row. */
static bool needs_no_lock(const void *search, const struct found_key *key)
{
	const struct row_search *s = search;

	return key_set_has(&s->locked, key->id) || (key->is_null && s->numbered.query.has_outer_join);
}

/* Whether the same rows are unlocked as before, because no literal finds them. A key with a NULL is an example. */
static bool is_stuck(struct row_search *s)
{
	const uint64_t before = s->verified_hash;

	s->verified_hash = 0;
	for (size_t i = 0; i < s->wanted.count; i++)
		s->verified_hash += s->wanted.at[i].id;
	return s->wanted.count > 0 && s->verified_hash == before;
}

static void on_keys(struct row_search *s)
{
	const bool has_too_many = s->wanted.count > LOCKED_ROWS_MAX, verifies = s->phase == SEARCH_VERIFY;

	found_keys_remove(&s->wanted, needs_no_lock, s);
	if (has_too_many || (verifies && is_stuck(s)))
		lock_whole_tables(s);
	else if (verifies && s->wanted.count == 0)
		s->phase = SEARCH_VERIFIED;
	else
		lock_next_rows(s);
}

static bool was_requested(const void *search, const struct found_key *key)
{
	const struct row_search *s = search;

	return key->partition == s->partition && key->of == s->table;
}

static void on_rows_locked(struct row_search *s)
{
	s->has_failed |= !key_set_add(&s->locked, &s->replied);
	found_keys_remove(&s->wanted, was_requested, s);
	lock_next_rows(s);
}

/* ---- the beginning */

/* text->sql is a copy of `given`, in which the clauses may be left. */
static void take_clause(struct row_search *s, struct clause_text *text, struct sql_lexer given, sqlite3 *db)
{
	struct lock_clauses clauses;
	struct lock_clause next;
	size_t skips = 0;

	sql_find_lock_clauses(&clauses, given.p, given.end);
	next = lock_clauses_next(&clauses);
	memset(text->sql.data + (next.text.p - given.p), ' ', (size_t)(next.text.end - next.text.p));
	text->select = next.select = sql_span(&text->sql).p + (next.select - given.p);
	s->policy = next.policy = s->is_advisory ? LOCK_WAIT : next.policy;
	key_query_read(&text->query, sql_span(&text->sql), &next, &s->schema, db);
	for (size_t i = 0; i < clauses.count; i++)
		skips += clauses.at[i].policy == LOCK_SKIP;
	if (skips > 1)
		text->query.inexact = INEXACT_SECOND;
}

static int read_text(struct row_search *s, struct clause_text *text, const struct buf *given, sqlite3 *db)
{
	const struct tie_context context = {&s->schema, db, s->catalog, s->is_advisory};

	s->has_ties = !tie_breakers_add(&text->ordered, sql_span(given), &context);
	if (text->ordered.failed)
		return SQLITE_NOMEM;
	if (text == &s->numbered)
		sql_put_without_locks(&text->sql, sql_span(&text->ordered).p, sql_span(&text->ordered).end);
	else
		buf_put(&text->sql, text->ordered.data, text->ordered.len);
	if (text->sql.failed)
		return SQLITE_NOMEM;
	take_clause(s, text, sql_span(&text->ordered), db);
	return SQLITE_OK;
}

static enum query_code read_clause(struct row_search *s, struct query_conn *c, const struct statement_plan *plan,
				   struct query_error *error)
{
	struct key_query *q = &s->numbered.query;
	int rc;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	rc = claim_schema_read(&s->schema, c->db, c->options.extensions);
	if (rc == SQLITE_OK)
		rc = read_text(s, &s->spelled, &plan->locks.spelled, c->db);
	if (rc == SQLITE_OK)
		rc = read_text(s, &s->numbered, &plan->locks.numbered, c->db);
	c->authorizer.phase = AUTHORIZER_STEP;
	if (rc != SQLITE_OK)
		return conn_error(c, rc, error);
	if (plan->is_volatile)
		key_query_widen(q, KEYS_UNKNOWN, INEXACT_VOLATILE);
	s->layout = (struct key_layout){s->catalog, q->tables, q->table_count};
	return key_query_is_refused(q, s->policy, s->is_advisory, error) ? error->code : QUERY_OK;
}

/* The planner only knows that the statement names a reference table. */
static bool is_local(const struct row_search *s, const struct statement_plan *plan)
{
	const struct sql_lexer rest = sql_span(&s->spelled.sql);

	for (size_t i = 0; i < s->layout.count; i++)
		if (key_layout_kind(&s->layout, &s->layout.tables[i]) == TABLE_COPIED)
			return false;
	return plan->action == PLAN_ONE && s->numbered.query.form != KEYS_UNKNOWN &&
	       !sql_find_lock_clauses(&(struct lock_clauses){0}, rest.p, rest.end);
}

static enum search_phase first_read(const struct row_search *s)
{
	return s->policy == LOCK_SKIP ? SEARCH_CANDIDATES : SEARCH_GUESS;
}

/* The statement is valid, so its key query is invalid only if it needs names from a part that it lacks. */
static enum query_code check_key_query(struct row_search *s, struct planner *planner,
				       const struct statement_plan *whole, struct query_error *error)
{
	struct query_request request = {.role = AUTH_WRITE, .statement_count = 1};
	struct key_query *q = &s->numbered.query;
	struct statement_plan *plan;
	enum query_code code;

	s->phase = first_read(s);
	if ((request.statements = row_search_statement(s, 0)) == NULL)
		return query_error_set_memory(error);
	code = plan_next(planner, &(struct plan_walk){.request = &request}, &plan, error);
	if (code == QUERY_SQL_ERROR) {
		key_query_widen(q, KEYS_UNKNOWN, INEXACT_CORRELATED);
		return error->code = QUERY_OK;
	}
	if (code != QUERY_OK)
		return code;
	if (plan->has_strings && key_query_may_lack_name(q, s->policy, whole->has_strings))
		key_query_widen(q, KEYS_UNKNOWN, INEXACT_CORRELATED);
	else if (s->policy == LOCK_SKIP)
		code = skip_locked_check(s, planner, plan, error);
	else if (plan->calls & CALLS_RANDOM)
		key_query_widen_for_random(q);
	statement_plan_free(plan);
	return code;
}

/* A wider form has another key query, which needs its own check. */
static enum query_code choose_form(struct row_search *s, struct planner *planner, const struct statement_plan *whole,
				   struct query_error *error)
{
	const struct key_query *q = &s->numbered.query;
	enum key_query_form checked = KEYS_UNKNOWN;

	while (q->table_count > 0 && q->form != KEYS_UNKNOWN && q->form != checked) {
		checked = q->form;
		if (check_key_query(s, planner, whole, error) != QUERY_OK)
			return error->code;
	}
	return QUERY_OK;
}

/* The planner is not at hand when the test finds an aggregate, so the form for that case is chosen now. */
static enum query_code begin_aggregate_test(struct row_search *s, struct planner *planner,
					    const struct statement_plan *whole, struct query_error *error)
{
	struct key_query *q = &s->numbered.query;
	const struct key_query plain = *q;
	enum query_code code = QUERY_OK;

	key_query_widen(q, KEYS_OF_MATCHES, NULL);
	if (s->policy != LOCK_SKIP) /* which refuses an aggregate */
		code = choose_form(s, planner, whole, error);
	s->aggregate_form = q->form;
	*q = plain;
	s->phase = SEARCH_AGGREGATE;
	return code;
}

enum query_code row_search_create(struct row_search **out, struct planner *planner, const struct statement_plan *plan,
				  struct query_error *error)
{
	struct row_search *s = *out = calloc(1, sizeof(*s));
	const struct key_query *q;

	if (s == NULL || (s->memory = malloc(statement_copy_size(&plan->statement))) == NULL)
		return query_error_set_memory(error);
	s->given = statement_copy(s->memory, &plan->statement);
	s->catalog = catalog_ref(planner_catalog(planner));
	s->partitions = plan->partitions;
	s->is_advisory = plan->locks.are_advisory;
	s->window = FIRST_CANDIDATES;
	q = &s->numbered.query;
	if (read_clause(s, planner_conn(planner), plan, error) != QUERY_OK ||
	    choose_form(s, planner, plan, error) != QUERY_OK)
		return error->code;
	if (is_local(s, plan))
		s->phase = SEARCH_LOCAL;
	else if (q->form == KEYS_UNKNOWN || q->table_count == 0 ||
		 ((s->has_ties || q->follows_write) && s->policy != LOCK_SKIP))
		lock_whole_tables(s);
	else if (q->form == KEYS_OF_RESULT && key_query_put_aggregate_test(&s->sql, q))
		return begin_aggregate_test(s, planner, plan, error);
	return QUERY_OK;
}

void row_search_free(struct row_search *s)
{
	if (s == NULL)
		return;
	found_keys_fini(&s->wanted);
	found_keys_fini(&s->replied);
	found_keys_fini(&s->picks);
	free(s->locked.at);
	claim_schema_fini(&s->schema);
	catalog_unref(s->catalog);
	buf_fini(&s->spelled.ordered);
	buf_fini(&s->spelled.sql);
	buf_fini(&s->numbered.ordered);
	buf_fini(&s->numbered.sql);
	buf_fini(&s->sql);
	free(s->memory);
	free(s);
}

/* ---- tasks */

static void advance(struct row_search *s)
{
	s->has_result = false;
	if (s->phase == SEARCH_AGGREGATE && s->numbered.query.form == KEYS_UNKNOWN)
		lock_whole_tables(s);
	else if (s->phase == SEARCH_AGGREGATE)
		s->phase = first_read(s);
	else if (s->policy == LOCK_SKIP)
		skip_locked_advance(s);
	else if (s->phase == SEARCH_LOCK_TABLE)
		lock_next_table(s, s->object + 1);
	else if (s->phase == SEARCH_LOCK_ROWS)
		on_rows_locked(s);
	else
		on_keys(s);
	found_keys_fini(&s->replied);
}

enum query_code row_search_next(struct row_search *s, enum row_task *task, struct partition_set *asked,
				struct query_error *error)
{
	static const enum row_task tasks[] = {
	    [SEARCH_AGGREGATE] = ROW_TASK_PEEK,  [SEARCH_GUESS] = ROW_TASK_GUESS,  [SEARCH_LOCK_ROWS] = ROW_TASK_LOCK,
	    [SEARCH_VERIFY] = ROW_TASK_READ,     [SEARCH_VERIFIED] = ROW_TASK_RUN, [SEARCH_LOCK_TABLE] = ROW_TASK_LOCK,
	    [SEARCH_CANDIDATES] = ROW_TASK_PEEK, [SEARCH_PROBE] = ROW_TASK_PROBE,  [SEARCH_PICK] = ROW_TASK_LOCK,
	    [SEARCH_DONE] = ROW_TASK_RUN,        [SEARCH_LOCAL] = ROW_TASK_LOCAL};

	if (s->has_result && !s->has_failed)
		advance(s);
	if (s->has_failed)
		return query_error_set(error, QUERY_INTERNAL, "the keys of the rows to lock are lost");
	*task = tasks[s->phase];
	*asked = s->asked;
	return key_query_is_refused(&s->numbered.query, s->policy, s->is_advisory, error) ? error->code : QUERY_OK;
}

void row_search_take(struct row_search *s, unsigned partition, const void *result, size_t len)
{
	const size_t picked = s->picks.count;

	assert(!s->has_result && (partition == 0 || partition_set_has(s->asked, partition)));
	partition_set_remove(&s->asked, partition);
	s->has_result = partition_set_count(s->asked) == 0;
	if (s->phase == SEARCH_AGGREGATE) {
		if (results_count_rows(&(struct step_result){.rows = result, .rows_len = len}) > 0)
			key_query_widen(&s->numbered.query, s->aggregate_form, INEXACT_AGGREGATE);
	} else if (s->phase == SEARCH_LOCK_ROWS) {
		s->has_failed |=
		    !found_keys_read(&s->replied, &(struct key_layout){s->catalog, s->table, 1}, result, len);
	} else if (s->phase == SEARCH_PROBE) {
		s->has_failed |= !found_keys_read(&s->replied, &s->layout, result, len);
	} else if (s->phase == SEARCH_PICK) {
		s->has_failed |= !found_keys_read(&s->picks, &s->layout, result, len);
		s->quotas[partition] -= MIN(s->quotas[partition], (s->picks.count - picked) / s->layout.count);
	} else if (s->phase != SEARCH_LOCK_TABLE) {
		found_keys_fini(&s->wanted);
		s->has_failed |= !found_keys_read(&s->wanted, &s->layout, result, len);
	}
}

void row_search_skip_guess(struct row_search *s)
{
	assert(s->phase == SEARCH_GUESS);
	s->phase = SEARCH_VERIFY;
}

void row_search_rewind(struct row_search *s)
{
	if (s->phase == SEARCH_VERIFIED || s->phase == SEARCH_VERIFY) {
		s->phase = SEARCH_VERIFY;
		s->has_result = false;
	}
}

bool row_search_is_empty_poll(const struct row_search *s)
{
	return s->policy == LOCK_SKIP && s->layout.count > 0 && s->picks.count == 0 && s->numbered.query.is_main;
}

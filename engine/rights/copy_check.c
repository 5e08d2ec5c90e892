/* copy_check.c - see copy_check.h. */
#include "engine/rights/copy_check.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/thread.h"
#include "common/sql/cursor.h"
#include "common/sql/explain_prefix.h"
#include "common/sql/lock_clause.h"
#include "common/sql/outline.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "engine/query/crash_list.h"
#include "engine/rights/schema_copy.h"

#define EXPLAIN "EXPLAIN "

/* The check runs on an HTTP worker, and a short text can take exponential time to prepare. The budget counts SQLite's
 * allocations, as the guard does, and other work at these rates. */
#define BUDGET          (4 * GUARD_BRIEF_ALLOCATIONS)
#define COST_OF_A_COPY  2000
#define COST_OF_A_TABLE 200
#define COST_OF_A_NAME  10
#define BYTES_OF_A_UNIT 32 /* of a statement, each time that it is read */

/* Some texts are slow with few allocations: SQLite copies long literals, and needs quadratic time for many names. */
#define CPU_US_MAX 250000

void schema_copies_clear(struct schema_copies *copies)
{
	lru_clear(&copies->by_rights);
}

static bool is_late(void *budget)
{
	struct copy_budget *b = budget;

	return b->is_late = thread_cpu_estimate_us() > b->until_cpu_us;
}

static bool spend(struct copy_check *k, uint64_t cost)
{
	k->budget->spent += cost;
	return k->budget->spent < BUDGET && !is_late(k->budget);
}

/* ---- the role's copy */

static void discard_copy(struct copy_check *k)
{
	schema_copy_free(k->copy);
	k->copy = NULL;
}

static void take_copy(struct copy_check *k)
{
	if (k->copies->schema_version != k->schema_version) {
		schema_copies_clear(k->copies);
		*k->copies = (struct schema_copies){{.max = SCHEMA_COPIES_MAX, .free_object = schema_copy_free},
						    k->schema_version};
	}
	k->copy = lru_take(&k->copies->by_rights, k->rights);
}

static void return_copy(struct copy_check *k)
{
	if (k->copy != NULL && schema_copy_bytes(k->copy) <= SCHEMA_COPY_BYTES_MAX)
		lru_put(&k->copies->by_rights, k->rights, k->copy);
	else
		discard_copy(k);
}

static bool ensure_copy(struct copy_check *k)
{
	if (k->copy == NULL && spend(k, COST_OF_A_COPY) && schema_copy_create(&k->copy, k->conn->db) != SQLITE_OK)
		discard_copy(k);
	return k->copy != NULL;
}

/* ---- a preparation */

static bool require(void *arg, enum table_right right, const char *table)
{
	struct copy_check *k = arg;

	if (!k->is_refused && !k->allows(k->arg, right, table)) {
		k->is_refused = true;
		k->refusal.right = right;
		snprintf(k->refusal.table, sizeof(k->refusal.table), "%s", table);
	}
	return !k->is_refused;
}

static bool prepare(struct copy_check *k, struct copy_statement *s)
{
	struct guard guard = {.yields = is_late, .yields_arg = k->budget};
	int rc;

	guard_arm(&guard, 0, 0, NULL);
	guard.allocations = k->budget->spent;
	guard.allocations_max = BUDGET;
	guard_set_preparing(true);
	rc = schema_copy_prepare(k->copy, s, (struct copy_policy){require, k});
	k->budget->spent = guard.allocations;
	guard_disarm(&guard);
	if (rc != SQLITE_OK && rc != SQLITE_ERROR && rc != SQLITE_AUTH)
		discard_copy(k);
	return rc == SQLITE_OK;
}

/* ---- the table that a statement has missed */

/* Returns whether the search is over. */
typedef bool name_action(struct copy_check *k, const struct copy_statement *s, const char *name, uint64_t text_cost);

static bool is_permitted(const struct copy_check *k, const char *name)
{
	return k->allows(k->arg, RIGHT_SELECT, name) || k->allows(k->arg, RIGHT_INSERT, name);
}

static bool source_has_table(const struct copy_check *k, const char *name)
{
	struct sql_cursor q = sql_open(k->conn->db, "PRAGMA table_xinfo(%Q)", name);
	const bool has_column = sql_next(&q);

	return sql_close(&q) != SQLITE_OK || has_column;
}

/* Tries the names in the statement's text that the source has as tables, or those that it lacks. */
static bool try_text(struct copy_check *k, const struct copy_statement *s, bool in_source, name_action *act,
		     uint64_t text_cost)
{
	struct sql_lexer l = {s->sql, sql_statement_end(s->sql, s->end)};
	bool is_over = false;

	for (struct sql_token t; !is_over && k->copy != NULL && sql_token_next(&l, &t);) {
		char *name;

		if (!sql_token_is_name(&t) || !spend(k, COST_OF_A_NAME))
			continue;
		if ((name = sql_token_name(&t)) == NULL)
			discard_copy(k);
		else
			is_over = source_has_table(k, name) == in_source && act(k, s, name, text_cost);
		sqlite3_free(name);
	}
	return is_over;
}

/* Tries the name in SQLite's message first, where any dot may end the name of a schema. But after an error in a
 * recursive CTE, the message may name a later CTE instead. So the tables in the statement's text follow. */
static bool try_names(struct copy_check *k, const struct copy_statement *s, name_action *act, uint64_t text_cost)
{
	for (const char *name = s->missing; name != NULL && k->copy != NULL && spend(k, COST_OF_A_NAME);) {
		if (act(k, s, name, text_cost))
			return true;
		if ((name = strchr(name, '.')) != NULL)
			name++;
	}
	return try_text(k, s, true, act, text_cost);
}

static bool add_if_permitted(struct copy_check *k, const struct copy_statement *, const char *name, uint64_t text_cost)
{
	int rc;

	if (!is_permitted(k, name) || !spend(k, COST_OF_A_TABLE))
		return false;
	rc = schema_copy_add(k->copy, name, k->always_allows_read(k->arg, name));
	if (rc != SQLITE_OK && rc != SQLITE_NOTFOUND)
		discard_copy(k);
	return rc == SQLITE_OK && spend(k, text_cost);
}

/* SQLite also says "no such table" of a wrong alias in `x.*`, so only a preparation with the suspect tells. */
static bool is_used(struct copy_check *k, const struct copy_statement *s, const char *name, uint64_t text_cost)
{
	struct copy_statement trial = {.sql = s->sql, .end = s->end, .suspect = name};

	if (k->copy == NULL || !spend(k, COST_OF_A_TABLE + text_cost))
		return false;
	prepare(k, &trial); /* It fails again. */
	sqlite3_free(trial.missing);
	return trial.uses_suspect;
}

static bool is_permitted_and_used(struct copy_check *k, const struct copy_statement *s, const char *name,
				  uint64_t text_cost)
{
	return is_permitted(k, name) && is_used(k, s, name, text_cost);
}

/* A name that the source lacks may be a later CTE, if SQLite also misses a permitted table that is still to come. */
static bool refuse_if_used(struct copy_check *k, const struct copy_statement *s, const char *name, uint64_t text_cost)
{
	if (is_permitted(k, name) || !is_used(k, s, name, text_cost))
		return k->is_refused;
	if (source_has_table(k, name) || !try_text(k, s, false, is_permitted_and_used, text_cost))
		require(k, RIGHT_SELECT, name);
	return k->is_refused;
}

/* Returns whether the copy has got a table. No name is suspected while a permitted table may be the cause. */
static bool add_missing(struct copy_check *k, const struct copy_statement *s, uint64_t text_cost)
{
	if (s->missing == NULL || k->is_refused)
		return false;
	if (try_names(k, s, add_if_permitted, text_cost))
		return true;
	try_names(k, s, refuse_if_used, text_cost);
	return false;
}

/* ---- a statement */

/* False: the statement is refused or undecided. */
static bool prepare_with_tables(struct copy_check *k, struct copy_statement *s, uint64_t text_cost)
{
	bool has_added;

	if (!spend(k, text_cost) || !ensure_copy(k))
		return false;
	do {
		if (prepare(k, s))
			return true;
		has_added = add_missing(k, s, text_cost);
		sqlite3_free(s->missing);
	} while (has_added);
	return false;
}

static bool is_constant(const struct sql_token *t)
{
	if (t->kind == SQL_TOKEN_NUMBER)
		return strspn(t->start, "0123456789.eE+-") >= (size_t)(t->end - t->start);
	return sql_token_is_literal(t) || sql_token_is_any(t, "NULL TRUE FALSE") ||
	       sql_token_is_operator(t, "( ) , + -") || (t->kind == SQL_TOKEN_VARIABLE && *t->start == '?');
}

/* Rows of constants can name no table. They need no preparation, so that a bulk load stays within the budget. */
static bool check_constant_rows(struct copy_check *k, const char *sql, const char *end)
{
	const struct sql_outline head = sql_outline_head(sql, end);
	struct sql_lexer rows = head.source;
	char *table;

	if (head.verb != VERB_INSERT || !clause_is_empty(head.with) || !sql_token_is_name(&head.name) ||
	    !sql_take(&rows, "VALUES"))
		return false;
	for (struct sql_token t; (t = sql_token_take(&rows)).kind != SQL_TOKEN_END;)
		if (!is_constant(&t))
			return false;
	if ((table = sql_token_name(&head.name)) == NULL)
		return false;
	require(k, RIGHT_INSERT, table);
	sqlite3_free(table);
	return true;
}

/* Overwrites the statement's FOR UPDATE, and the bytes before it. Returns its end. */
static const char *check_statement(struct copy_check *k, char *sql, const char *end)
{
	const char *split_end = sql_statement_end(sql, end);
	struct copy_statement s = {.end = end};
	struct lock_clauses locks;
	struct query_error error;
	struct crash_mark mark;
	bool is_prepared = false;

	if (sql == end || !sql_is_read_or_dml(sql_kind_of(sql, split_end)) || check_constant_rows(k, sql, split_end))
		return split_end;
	sql_find_lock_clauses(&locks, sql, split_end);
	for (const struct lock_clause *c = locks.at; c < locks.at + locks.count; c++)
		memset(sql + (c->text.p - sql), ' ', (size_t)(c->text.end - c->text.p));
	s.sql = memcpy(sql - strlen(EXPLAIN), EXPLAIN, strlen(EXPLAIN));
	/* The executor reports the error of a statement that has crashed a node. */
	if (crash_list_enter(&mark, CRASH_PREPARING, sql, NULL, &error) == QUERY_OK) {
		is_prepared = prepare_with_tables(k, &s, (size_t)(split_end - sql) / BYTES_OF_A_UNIT);
		crash_list_leave(&mark);
	}
	k->is_too_large = !is_prepared && (k->budget->spent >= BUDGET || k->budget->is_late);
	k->undecided += !is_prepared && !k->is_refused;
	return is_prepared ? s.tail : split_end;
}

/* ---- a text */

static void check_text(struct copy_check *k, char *text, size_t len)
{
	struct sql_lexer l = {text, text + len};

	while (!k->is_refused && !k->is_too_large && (l.p = sql_skip_blank(l.p, l.end)) < l.end) {
		k->refusal.offset = (size_t)(l.p - text);
		sql_take_explain(&l);
		l.p = check_statement(k, text + (l.p - text), l.end);
		k->refusal.statement += !k->is_refused && !k->is_too_large;
	}
}

bool copy_check_run(struct copy_check *k, const char *sql, size_t len)
{
	char *text = malloc(strlen(EXPLAIN) + len + 1);

	if (text == NULL)
		return false;
	memcpy(text + strlen(EXPLAIN), sql, len);
	text[strlen(EXPLAIN) + len] = '\0';
	if (k->budget->until_cpu_us == 0)
		k->budget->until_cpu_us = thread_cpu_estimate_us() + CPU_US_MAX;
	take_copy(k);
	authorizer_enter(&k->conn->authorizer, AUTHORIZER_TRUSTED);
	check_text(k, text + strlen(EXPLAIN), len);
	k->conn->authorizer.phase = AUTHORIZER_STEP;
	return_copy(k);
	free(text);
	return true;
}

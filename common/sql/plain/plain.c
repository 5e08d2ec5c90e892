/* plain.c - see plain.h. This file has the clauses of writes. */
#include "common/sql/plain/plain.h"

#include "common/sql/outline.h"
#include "common/sql/plain/check.h"

/* Bounds the time: a byte is read again for each SELECT around it, and for each use of its view. */
#define WORK_MIN      (16u << 20)
#define WORK_PER_BYTE 16

/* Reads the values of SET, RETURNING or a row. */
static void read_own_values(struct plain_check *c, struct sql_lexer list, const struct plain_scope *scope, bool assigns)
{
	c->allows_random = true;
	for (struct sql_lexer item; !c->has_given_up && sql_take_item(&list, &item);) {
		if (assigns)
			sql_take_assigned(&item);
		if (sql_take_mark(&item, '*'))
			continue;
		plain_take_own_terms(c, &item, scope);
		sql_take_alias(&item, &(struct sql_token){0});
		plain_expect_end(c, item);
	}
	c->allows_random = false;
}

static void read_own_condition(struct plain_check *c, struct sql_lexer where, const struct plain_scope *scope)
{
	if (clause_is_empty(where))
		return;
	const unsigned traits = plain_take_own_terms(c, &where, scope);

	c->verdict.has_random_lookup |= (traits & TRAIT_RANDOM_LOOKUP) != 0;
	plain_expect_end(c, where);
}

static void read_inserted(struct plain_check *c, struct sql_lexer source, const struct plain_scope *scope)
{
	struct sql_lexer rest = source, row;

	while (sql_take_row(&rest, &row))
		continue;
	if (!clause_is_empty(rest))
		plain_read_select(c, source, NULL, ROLE_OUTERMOST);
	else
		while (sql_take_row(&source, &row))
			read_own_values(c, row, scope, false);
}

/* The target of a conflict is an index's definition, and WHERE after DO UPDATE searches nothing. */
static void read_upserts(struct plain_check *c, struct sql_lexer upserts, const struct plain_scope *scope)
{
	for (struct sql_token t; !clause_is_empty(upserts) && sql_token_next_outer(&upserts, &t);) {
		if (sql_token_is_word(&t, "SET")) {
			read_own_values(c, sql_take_until(&upserts, STOP_AT_ANY_CLAUSE), scope, true);
			read_own_values(c, sql_take_clause(&upserts, "WHERE", STOP_AT_ANY_CLAUSE), scope, false);
		}
	}
}

/* With FROM, an aggregate in SET may combine all changed rows. */
static void read_joined_update(struct plain_check *c, const struct sql_outline *o, struct plain_scope scope)
{
	struct sql_lexer assignments = o->source, where = o->where;

	plain_read_update_from(c, o->from, &scope);
	const size_t aggregates = c->aggregates;

	c->allows_random = true;
	for (struct sql_lexer item; sql_take_item(&assignments, &item);) {
		sql_take_assigned(&item);
		plain_take_expression(c, &item, &scope);
		plain_expect_end(c, item);
	}
	if (c->aggregates > aggregates)
		plain_refuse(c, c->aggregate);
	c->allows_random = false;
	if (!clause_is_empty(where))
		plain_take_condition(c, &where, &scope);
	plain_expect_end(c, where);
}

static void push_target(struct plain_check *c, const struct sql_outline *o)
{
	struct plain_table table = {.name = o->name};

	if (o->schema != NULL)
		table.schema = plain_peek((struct sql_lexer){o->schema, o->schema + strlen(o->schema)});
	if (!c->schema->describe(c->schema->arg, c, &table) || !c->verdict.is_plain)
		c->verdict = (struct plain_verdict){.obstacle = o->name};
	for (size_t i = 0; i < plain_column_count(c); i++)
		plain_columns(c)[i].table = sql_token_hash(&o->alias);
}

static void read_write(struct plain_check *c, const struct sql_outline *o)
{
	struct sql_lexer with = o->with, returning = o->returning, limit = o->limit;
	struct plain_scope target = {0};

	if (o->verb != VERB_CREATE_TABLE)
		push_target(c, o);
	target.end = plain_column_count(c);
	plain_take_with(c, &with);
	if (o->verb == VERB_INSERT || o->verb == VERB_CREATE_TABLE) {
		read_inserted(c, o->source, &target);
	} else if (!clause_is_empty(o->from)) {
		read_joined_update(c, o, target);
	} else {
		read_own_values(c, o->source, &target, true);
		read_own_condition(c, o->where, &target);
	}
	plain_take_order_and_limit(c, &limit, &(struct plain_scope){.end = plain_column_count(c)}, 0, ROLE_POSITIONAL);
	plain_expect_end(c, limit);
	read_upserts(c, o->upsert, &target);
	sql_take_keyword(&returning, "RETURNING");
	read_own_values(c, returning, &target, false);
}

struct plain_verdict plain_check(struct sql_lexer statement, const struct plain_schema *schema)
{
	const size_t len = (size_t)(statement.end - statement.p);
	struct plain_check c = {
	    .schema = schema, .verdict.is_plain = true, .work_left = WORK_MIN + WORK_PER_BYTE * len};
	struct sql_outline outline;

	if (sql_outline_write(&outline, statement.p, len))
		read_write(&c, &outline);
	else if (outline.verb == VERB_CREATE_TABLE && outline.selects) /* a temporary one */
		plain_read_select(&c, outline.source, NULL, ROLE_OUTERMOST);
	else
		plain_read_select(&c, statement, NULL, ROLE_OUTERMOST);
	if (c.unnamed.kind != SQL_TOKEN_END && c.may_use_unnamed)
		plain_refuse(&c, c.unnamed);
	if (c.columns.failed || c.work_left == 0)
		plain_give_up(&c, &statement);
	buf_fini(&c.columns);
	buf_fini(&c.ctes);
	return c.verdict;
}

/* plan_rebuild.c - see planner.h: recognises the INSERT … SELECT of a migration that rebuilds a table. */
#include "partition/plan/planner.h"

#include "common/query/partition_rules/group.h"
#include "common/sql/splitter.h"
#include "common/sql/table_walk.h"

#define LOOKAHEAD_BYTES 16384 /* of the statements that follow, so that a long script takes linear time */

/* The effects of the request's later statements on the copy. */
struct sequel {
	bool renames;     /* an ALTER gives the copy the table's name */
	bool adds_unique; /* a new UNIQUE index lacks the key */
};

static void read_statement(struct sequel *s, struct sql_lexer l, const char *copy, const struct catalog_table *table)
{
	const struct sql_outline head = sql_outline_head(l.p, l.end);
	struct sql_lexer columns, column;
	struct sql_token t;

	s->renames |= head.verb == VERB_RENAME_TABLE && sql_token_is_named(&head.name, copy) &&
		      sql_token_is_named(&head.new_name, table->name);
	if (table->key == NULL || !sql_take(&l, "CREATE UNIQUE"))
		return;
	while (sql_token_next(&l, &t) && !sql_token_is_word(&t, "ON"))
		continue;
	if (!(sql_take_name(&l, copy) || sql_take_name(&l, table->name)) || !sql_take_inside(&l, &columns))
		return;
	while (sql_take_item(&columns, &column))
		if (sql_take_name(&column, table->key))
			return;
	s->adds_unique = true;
}

static struct sequel look_ahead(const struct plan_walk *walk, const char *copy, const struct catalog_table *table)
{
	const struct query_request *r = walk->request;
	size_t left = LOOKAHEAD_BYTES;
	struct sequel s = {0};

	for (size_t i = walk->entry, offset = walk->offset; i < r->statement_count && left > 0; i++, offset = 0) {
		const char *p = r->statements[i].sql + offset, *end = p + strnlen(p, left);

		for (left -= (size_t)(end - p); (p = sql_skip_blank(p, end)) < end; p = sql_statement_end(p, end))
			read_statement(&s, (struct sql_lexer){p, end}, copy, table);
	}
	return s;
}

/* The RENAME may follow in a later request. But a scratch table must stay ordinary, so outside of what looks like a
 * migration, only a complete copy with a typical name counts. */
static bool seems_rebuilt(struct planner *p, const struct plan_walk *walk, const struct statement_plan *plan,
			  const char *table, struct query_error *error)
{
	const char *sql = plan->statement.sql;
	const bool is_migration = !walk->is_outside_migration || catalog_find_table(p->catalog, plan->target) != NULL;

	return (is_migration || !sql_has_token(sql, sql + plan->statement.sql_len, "WHERE GROUP LIMIT")) &&
	       group_is_copy(p->conn, plan->target, table, is_migration, error);
}

enum query_code plan_rebuild(struct planner *p, const struct plan_walk *walk, struct statement_plan *plan,
			     struct query_error *error)
{
	struct table_walk names = {.lexer = {plan->statement.sql, plan->statement.sql + plan->statement.sql_len}};
	struct sql_token token;

	while (plan->rebuilds == NULL && table_walk_next(&names, USE_FROM, &token)) {
		char *name = sql_token_name(&token);
		const struct catalog_table *t = name != NULL ? catalog_find_table(p->catalog, name) : NULL;

		names.outer.failed |= name == NULL;
		if (t != NULL && names.outer.len == 0 && (t->key == NULL || plan->claim.all)) {
			const struct sequel s = look_ahead(walk, plan->target, t);

			if (!s.adds_unique && (s.renames || seems_rebuilt(p, walk, plan, name, error)))
				plan->rebuilds = name;
		}
		if (plan->rebuilds == NULL)
			sqlite3_free(name);
	}
	if (names.outer.failed)
		query_error_set_memory(error);
	buf_fini(&names.outer);
	if (plan->rebuilds != NULL) {
		plan->action = PLAN_REWRITE;
		plan->partitions = p->catalog->members;
		claim_set_all(&plan->claim);
	}
	return error->code;
}

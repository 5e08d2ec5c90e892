/* plan_rebuild.c - see planner.h: recognises the statements with which a migration rebuilds a table. */
#include "partition/plan/planner.h"

#include "common/sql/partition_alter.h"
#include "common/sql/splitter.h"
#include "common/sql/table_walk.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/partition_rules/group.h"

#define LOOKAHEAD_BYTES 16384 /* of the statements that follow, so that a long script takes linear time */

/* The effects of the request's later statements on the copy. */
struct sequel {
	bool renames;     /* an ALTER gives the copy the table's name */
	bool drops;       /* a DROP removes the table */
	bool copies_back; /* after that, an INSERT fills a table of its name from the copy */
	bool adds_unique; /* a new UNIQUE index lacks the key */
	bool declines;    /* PARTITION BY NONE names the copy or the table */
};

static bool reads_from(struct sql_lexer statement, const char *table)
{
	struct table_walk names = {.lexer = statement};
	struct sql_token token;
	bool found = false;

	while (!found && table_walk_next(&names, USE_FROM, &token))
		found = sql_token_is_named(&token, table);
	table_walk_end(&names); /* Without memory the answer is no, and the copy stays ordinary. */
	return found;
}

static void read_statement(struct sequel *s, struct sql_lexer l, const char *copy, const struct catalog_table *table)
{
	const struct sql_outline head = sql_outline_head(l.p, l.end);
	struct sql_lexer columns;
	struct partition_alter alter;
	struct sql_token t;

	s->declines |= partition_alter_parse(&alter, l.p, l.end) != NULL && alter.is_none &&
		       (sql_token_is_named(&alter.table, copy) || sql_token_is_named(&alter.table, table->name));
	s->renames |= head.verb == VERB_RENAME_TABLE && sql_token_is_named(&head.name, copy) &&
		      sql_token_is_named(&head.new_name, table->name);
	s->drops |= head.verb == VERB_DROP_TABLE && sql_token_is_named(&head.name, table->name);
	s->copies_back |= s->drops && head.verb == VERB_INSERT && sql_token_is_named(&head.name, table->name) &&
			  reads_from((struct sql_lexer){l.p, sql_statement_end(l.p, l.end)}, copy);
	if (table->key == NULL || !sql_take(&l, "CREATE UNIQUE"))
		return;
	while (sql_token_next(&l, &t) && !sql_token_is_word(&t, "ON"))
		continue;
	if (!(sql_take_name(&l, copy) || sql_take_name(&l, table->name)) || !sql_take_inside(&l, &columns))
		return;
	s->adds_unique |= sql_list_position(columns, table->key) < 0;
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

/* Whether a table that is about to get the rows of `copy` should get its former partitioning, too. */
static bool comes_back(struct planner *p, const struct plan_walk *walk, const char *table, const char *copy,
		       struct query_error *error)
{
	struct catalog_table former;
	bool found = group_find_former(p->conn, table, copy, &former, error);

	if (found) {
		struct sequel s;

		former.name = (char *)table;
		s = look_ahead(walk, table, &former);
		found = !s.adds_unique && !s.declines;
	}
	sqlite3_free(former.key);
	return found;
}

static void rewrite_under_all_locks(const struct planner *p, struct statement_plan *plan)
{
	plan->action = PLAN_REWRITE;
	plan->partitions = p->catalog->members;
	claim_set_all(&plan->claim);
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

			if (!s.adds_unique && (s.renames || s.copies_back || seems_rebuilt(p, walk, plan, name, error)))
				plan->rebuilds = name;
		} else if (t == NULL && names.outer.len == 0 && !names.outer.failed &&
			   catalog_find_table(p->catalog, plan->target) == NULL &&
			   comes_back(p, walk, plan->target, name, error)) {
			plan->rebuilds = name;
			plan->is_local_refill = plan->action == PLAN_ONE;
		}
		if (plan->rebuilds == NULL)
			sqlite3_free(name);
	}
	if (!table_walk_end(&names))
		query_error_set_memory(error);
	if (plan->rebuilds != NULL)
		rewrite_under_all_locks(p, plan);
	return error->code;
}

/* ---- ALTER TABLE */

/* A copy with triggers stays ordinary, because moving its rows would fire them. */
static bool has_triggers(struct planner *p, const char *table, struct query_error *error)
{
	return schema_has(p->conn, error,
			  "SELECT 1 FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = %Q COLLATE NOCASE",
			  table);
}

static void plan_rename(struct planner *p, const struct plan_walk *walk, const struct sql_outline *head,
			struct statement_plan *plan, struct query_error *error)
{
	char *copy = sql_token_name(&head->name), *table = sql_token_name(&head->new_name);

	if (copy == NULL || table == NULL)
		query_error_set_memory(error);
	else if (catalog_find_table(p->catalog, copy) == NULL && comes_back(p, walk, table, copy, error) &&
		 !has_triggers(p, copy, error))
		plan->rebuilds = copy;
	if (plan->rebuilds == NULL)
		sqlite3_free(copy);
	sqlite3_free(table);
}

/* COPY TO ALL PARTITIONS needs a counter that not all of them have. PARTITION BY NONE needs the rows. */
static bool needs_other_partitions(struct planner *p, const struct partition_alter *alter, struct query_error *error)
{
	char *table = sql_token_name(&alter->table);
	const struct catalog_table *t = table != NULL ? catalog_find_table(p->catalog, table) : NULL;
	bool needs = false;

	if (table == NULL)
		query_error_set_memory(error);
	else if (alter->copies)
		needs = (t == NULL || t->kind != TABLE_COPIED) && group_may_autoincrement(p->conn, table, error);
	else if (alter->is_none && t != NULL)
		needs = group_has_come_back(p->conn, table, error);
	sqlite3_free(table);
	return needs;
}

enum query_code plan_alter(struct planner *p, const struct plan_walk *walk, struct statement_plan *plan,
			   struct query_error *error)
{
	const char *sql = plan->statement.sql, *end = sql + plan->statement.sql_len;
	const struct sql_outline head = sql_outline_head(sql, end);
	struct partition_alter alter;
	bool needs_others = false;

	if (head.verb == VERB_RENAME_TABLE)
		plan_rename(p, walk, &head, plan, error);
	else if (partition_alter_parse(&alter, sql, end) != NULL && alter.is_valid)
		needs_others = catalog_has_others(p->catalog) && needs_other_partitions(p, &alter, error);
	if (plan->rebuilds != NULL || needs_others) {
		rewrite_under_all_locks(p, plan);
		plan->changes_schema = false; /* Only the statements that replace the ALTER change it. */
	}
	return error->code;
}

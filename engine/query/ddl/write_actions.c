/* write_actions.c - see write_actions.h. */
#include "engine/query/ddl/write_actions.h"

#include <string.h>
#include <xxhash.h>

#include "common/sql/trigger.h"
#include "engine/query/conn.h"
#include "engine/query/ddl/child_tables.h"

/* The text of the table's trigger that follows `previous`, which may be NULL. */
static char *next_trigger(struct query_conn *c, const char *table, const char *previous, struct query_error *error)
{
	return schema_ask(c, error,
			  "SELECT min(sql) FROM (SELECT * FROM main.sqlite_schema UNION ALL SELECT * FROM "
			  "temp.sqlite_schema) WHERE type = 'trigger' AND tbl_name = %Q COLLATE NOCASE "
			  "AND ifnull(sql > %Q, 1)",
			  table, previous);
}

static bool may_delete(struct query_conn *c, const struct sql_outline *head, const char *table,
		       struct query_error *error)
{
	static const char find[] =
	    "SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND name = %Q COLLATE NOCASE";
	char *sql;
	bool replaces;

	if (head->verb == VERB_DELETE || head->conflict == WRITE_OR_REPLACE)
		return true;
	sql = schema_ask(c, error, find, table);
	replaces = sql != NULL && sql_has_phrase(sql, sql + strlen(sql), "ON CONFLICT REPLACE");
	sqlite3_free(sql);
	return replaces;
}

static bool may_update(const struct sql_outline *head)
{
	return sql_has_token(head->source.p, head->source.end, "SET");
}

bool write_only_adds_rows(struct query_conn *c, const struct sql_outline *head, const char *table,
			  struct query_error *error)
{
	char *trigger;
	bool has_trigger;

	if (head->verb != VERB_INSERT || may_update(head) || may_delete(c, head, table, error))
		return false;
	trigger = next_trigger(c, table, NULL, error);
	has_trigger = trigger != NULL;
	sqlite3_free(trigger);
	return !has_trigger;
}

/* A search through a statement and the triggers that it fires. */
struct action_search {
	struct query_conn *c;
	struct buf seen; /* the texts of those triggers */
	struct query_error *error;
};

static bool has_own_actions(struct action_search *x, const struct sql_outline *head, const char *table, bool deletes)
{
	if (deletes && children_exist(x->c, table, "on_delete" IS_ACTION, x->error))
		return true;
	return may_update(head) && children_exist(x->c, table, "on_update" IS_ACTION, x->error) &&
	       children_key_may_change(x->c, table, head->source, x->error);
}

static bool find_actions(struct action_search *x, struct sql_lexer statement, bool replaces);

static bool find_trigger_actions(struct action_search *x, const char *sql, const struct sql_outline *cause,
				 bool deletes)
{
	struct sql_trigger trigger = sql_trigger_read(sql);
	const bool fires = trigger.event == cause->verb || (trigger.event == VERB_DELETE && deletes) ||
			   (trigger.event == VERB_UPDATE && may_update(cause));
	struct sql_lexer statement;

	if (!fires || (x->seen.len > 0 && memmem(x->seen.data, x->seen.len, sql, strlen(sql)) != NULL))
		return false;
	buf_puts(&x->seen, sql);
	if (x->seen.failed)
		query_error_set_memory(x->error);
	while (sql_trigger_take_statement(&trigger.body, &statement))
		if (find_actions(x, statement, cause->conflict == WRITE_OR_REPLACE))
			return true;
	return false;
}

/* replaces: the statement belongs to a trigger, and inherits OR REPLACE. */
static bool find_actions(struct action_search *x, struct sql_lexer statement, bool replaces)
{
	struct sql_outline head = sql_outline_head(statement.p, statement.end);
	char *table, *trigger;
	bool deletes, is_found;

	if (head.verb == VERB_OTHER || head.verb > VERB_DELETE)
		return false;
	if (replaces)
		head.conflict = WRITE_OR_REPLACE;
	if ((table = sql_token_name(&head.name)) == NULL) {
		query_error_set_memory(x->error);
		return false;
	}
	deletes = may_delete(x->c, &head, table, x->error);
	is_found = has_own_actions(x, &head, table, deletes);
	trigger = next_trigger(x->c, table, NULL, x->error);
	while (trigger != NULL && !is_found) {
		char *previous = trigger;

		is_found = find_trigger_actions(x, trigger, &head, deletes);
		trigger = next_trigger(x->c, table, previous, x->error);
		sqlite3_free(previous);
	}
	sqlite3_free(trigger);
	sqlite3_free(table);
	return is_found;
}

/* False while a table that the statement writes lacks its parent table, or has a "foreign key mismatch". */
static bool can_be_enforced(struct query_conn *c, const char *sql)
{
	const bool enforces = !c->scope.switched[SWITCH_FOREIGN_KEYS];
	struct query_error failure; /* The statement itself meets any other one again. */
	enum query_code code;

	scope_enforce(c, true);
	code = conn_ask(c, sql, NULL, NULL, &failure);
	scope_enforce(c, enforces);
	return code != QUERY_SQL_ERROR;
}

/* With one schema, INSERTs with the same hash have the same actions. 0: it is another statement, or an upsert. */
static uint64_t hash_insert(struct sql_lexer statement)
{
	const struct sql_outline head = sql_outline_head(statement.p, statement.end);

	if (head.verb != VERB_INSERT || may_update(&head))
		return 0;
	return XXH3_64bits(head.head.p, (size_t)(head.head.end - head.head.p));
}

bool write_needs_actions(struct query_conn *c, const char *sql, uint64_t *plain_insert, struct query_error *error)
{
	const struct sql_lexer statement = {sql, sql + strlen(sql)};
	const uint64_t hash = hash_insert(statement);
	struct action_search x = {.c = c, .error = error};
	bool is_found;

	if (hash != 0 && hash == *plain_insert)
		return false;
	is_found = find_actions(&x, statement, false);
	buf_fini(&x.seen);
	if (!is_found)
		*plain_insert = hash;
	return is_found && can_be_enforced(c, sql);
}

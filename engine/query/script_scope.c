/* script_scope.c - see script_scope.h. On the connection's thread, in the transaction of a request. */
#include "engine/query/script_scope.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/log.h"
#include "engine/query/conn.h"
#include "engine/query/ddl/dumped_tables.h"
#include "engine/query/ddl/rebuild_drop.h"
#include "engine/query/partition_rules/group_priv.h"

#define ONE_REQUEST                                                                                                    \
	"a transaction cannot span requests to /query: send BEGIN, its statements and COMMIT together, or use a "      \
	"stream (libSQL's drivers, /v3/pipeline) or the shell grizzly"

struct scope_level {
	struct scope_level *below;
	size_t note_count; /* of table_notes.h, when it began */
	char name[];       /* "": BEGIN */
};

/* verb and the savepoint of the level that has depth levels below it. */
static enum query_code run_savepoint(struct query_conn *c, const char *verb, size_t depth, struct query_error *error)
{
	const struct counter_values before = counters_get(&c->counters);
	char sql[64];
	int rc;

	if (depth == 0 && strcmp(verb, "SAVEPOINT") == 0)
		rc = conn_control(c, CONN_CLIENT_BEGIN);
	else if (depth == 0 && strcmp(verb, "RELEASE") == 0)
		rc = conn_control(c, CONN_CLIENT_COMMIT);
	else
		rc = conn_run(
		    c, sqlite3_snprintf(sizeof(sql), sql, "%s grizzly_level_%llu", verb, (unsigned long long)depth));
	counters_restore(&c->counters, &before);
	return rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
}

/* ---- switches */

static const struct {
	const char *pragma;
	int config; /* of sqlite3_db_config(); 0: the PRAGMA itself */
	bool usual;
} switches[SWITCH_COUNT] = {
    [SWITCH_FOREIGN_KEYS] = {"foreign_keys", SQLITE_DBCONFIG_ENABLE_FKEY, true},
    [SWITCH_DEFER_FOREIGN_KEYS] = {"defer_foreign_keys", 0, false},
    [SWITCH_LEGACY_ALTER_TABLE] = {"legacy_alter_table", SQLITE_DBCONFIG_LEGACY_ALTER_TABLE, false},
    [SWITCH_RECURSIVE_TRIGGERS] = {"recursive_triggers", 0, false},
    [SWITCH_IGNORE_CHECKS] = {"ignore_check_constraints", 0, false},
    [SWITCH_WRITABLE_SCHEMA] = {NULL, 0, false}, /* ours alone: dumped_tables.h */
};

static int turn(struct query_conn *c, enum pragma_switch which, bool on)
{
	char sql[64];
	int rc = SQLITE_OK;

	if (switches[which].config != 0) {
		rc = sqlite3_db_config(c->db, switches[which].config, (int)on, (int *)NULL);
	} else if (switches[which].pragma != NULL) {
		sqlite3_snprintf(sizeof(sql), sql, "PRAGMA %s=%d", switches[which].pragma, (int)on);
		rc = conn_run(c, sql);
	}
	if (rc == SQLITE_OK)
		c->scope.switched[which] = on != switches[which].usual;
	return rc;
}

static enum query_code set_switch(struct query_conn *c, enum pragma_switch which, bool on, struct query_error *error)
{
	int rc = on != (switches[which].usual != c->scope.switched[which]) ? turn(c, which, on) : SQLITE_OK;

	return rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
}

bool scope_has_violation(const struct query_conn *c)
{
	int violated = 0, high = 0;

	/* It fails only for an unknown option. */
	return sqlite3_db_status(c->db, SQLITE_DBSTATUS_DEFERRED_FKS, &violated, &high, 0) != SQLITE_OK ||
	       violated != 0;
}

void scope_note_violations(struct query_conn *c)
{
	c->may_miscount_violations |= scope_has_violation(c);
}

enum query_code scope_check_deferred(struct query_conn *c, struct query_error *error)
{
	if (!scope_has_violation(c))
		return QUERY_OK;
	c->foreign_keys_failed = true;
	return query_error_set_constraint(error, SQLITE_CONSTRAINT_FOREIGNKEY, "FOREIGN KEY constraint failed");
}

/* SQLite ignores this PRAGMA inside a transaction. Here it is obeyed there, too, until the transaction ends: if it were
 * ignored, ON DELETE CASCADE would delete rows that the script means to keep. */
static enum query_code turn_foreign_keys(struct query_conn *c, bool on, struct query_error *error)
{
	struct script_scope *scope = &c->scope;

	if (on != scope->switched[SWITCH_FOREIGN_KEYS])
		return QUERY_OK; /* it is so already */
	if (on && scope->depth > 0 && !scope->unenforced_inside)
		return QUERY_OK;
	if (scope_check_deferred(c, error) != QUERY_OK)
		return error->code;
	scope->unenforced_inside = !on && scope->depth > 0;
	turn(c, SWITCH_FOREIGN_KEYS, on); /* cannot fail */
	return QUERY_OK;
}

/* Turning it off makes SQLite forget violations that were deferred, so they are checked before. Not for an admin, who
 * may have dropped a table and made it anew: SQLite counts its rows as missing parents though they are there again. */
static enum query_code turn_deferring(struct query_conn *c, enum auth_role role, bool on,
				      struct query_error *error)
{
	int rc;

	if (!on && !c->scope.switched[SWITCH_DEFER_FOREIGN_KEYS])
		return QUERY_OK;
	if (!on && role < AUTH_ADMIN && scope_check_deferred(c, error) != QUERY_OK)
		return error->code;
	rc = turn(c, SWITCH_DEFER_FOREIGN_KEYS, on);
	return rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
}

static enum query_code run_switch(struct query_conn *c, enum auth_role role, const struct statement *s,
				  struct query_error *error)
{
	enum pragma_switch which = s->pragma->which;
	bool on = pragma_is_on(s->argument);

	if (on != switches[which].usual)
		c->scope.last_switched = s->pragma->name;
	else if (c->scope.last_switched == s->pragma->name)
		c->scope.last_switched = NULL;
	if (which == SWITCH_FOREIGN_KEYS)
		return turn_foreign_keys(c, on, error);
	if (which == SWITCH_DEFER_FOREIGN_KEYS)
		return turn_deferring(c, role, on, error);
	if (which == SWITCH_WRITABLE_SCHEMA && !on && dumped_tables_open(c, error) != QUERY_OK)
		return error->code;
	return set_switch(c, which, on, error);
}

/* ---- transactions */

static enum query_code push(struct query_conn *c, const char *name, struct query_error *error)
{
	struct script_scope *scope = &c->scope;
	struct scope_level *level = malloc(sizeof(*level) + strlen(name) + 1);

	if (level == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	/* Dumped tables are opened first: a rollback to this savepoint may then forget all that are not open. */
	if (dumped_tables_open(c, error) != QUERY_OK ||
	    run_savepoint(c, "SAVEPOINT", scope->depth, error) != QUERY_OK) {
		free(level);
		return error->code;
	}
	memcpy(level->name, name, strlen(name) + 1);
	level->below = scope->top;
	level->note_count = c->table_notes.count;
	scope->top = level;
	scope->depth++;
	return QUERY_OK;
}

static void pop_to(struct script_scope *scope, size_t depth)
{
	while (scope->depth > depth) {
		struct scope_level *level = scope->top;

		scope->top = level->below;
		scope->depth--;
		free(level);
	}
}

/* The client's transaction is over: ends the switches that SQLite ends with it. */
static enum query_code end_transaction(struct query_conn *c, struct query_error *error)
{
	pop_to(&c->scope, 0);
	if (c->scope.unenforced_inside)
		turn(c, SWITCH_FOREIGN_KEYS, true); /* cannot fail */
	c->scope.unenforced_inside = false;
	if (scope_has_violation(c)) /* It is from before a rolled-back transaction, and SQLite would forget it. */
		return QUERY_OK;
	return set_switch(c, SWITCH_DEFER_FOREIGN_KEYS, false, error);
}

static enum query_code commit(struct query_conn *c, struct query_error *error)
{
	/* A request or a step applies the schema's rules at its own end. */
	if (scope_check_deferred(c, error) != QUERY_OK ||
	    (!c->group->has_begun &&
	     (group_check_schema(c, error) != QUERY_OK || rebuild_finish(c, error) != QUERY_OK)) ||
	    run_savepoint(c, "RELEASE", 0, error) != QUERY_OK)
		return error->code;
	return end_transaction(c, error);
}

/* After a rollback to the level that has depth levels below it. */
static void forget_undone(struct query_conn *c, size_t depth)
{
	dumped_tables_forget(c);
	pop_to(&c->scope, depth + 1);
	table_notes_truncate(&c->table_notes, c->scope.top->note_count);
}

enum query_code scope_roll_back(struct query_conn *c, struct query_error *error)
{
	if (run_savepoint(c, "ROLLBACK TO", 0, error) != QUERY_OK || run_savepoint(c, "RELEASE", 0, error) != QUERY_OK)
		return error->code;
	forget_undone(c, 0);
	return end_transaction(c, error);
}

static enum query_code run_named(struct query_conn *c, const struct statement *s, struct query_error *error)
{
	const struct scope_level *level = c->scope.top;
	size_t depth = c->scope.depth - 1; /* of the levels below it */

	for (; level != NULL && (level->name[0] == '\0' || sqlite3_stricmp(level->name, s->argument) != 0); depth--)
		level = level->below;
	if (level == NULL)
		return query_error_set(error, QUERY_SQL_ERROR, "no such savepoint: %s", s->argument);
	if (s->control == CONTROL_ROLLBACK_TO) {
		if (run_savepoint(c, "ROLLBACK TO", depth, error) != QUERY_OK)
			return error->code;
		forget_undone(c, depth);
		return QUERY_OK;
	}
	if (depth == 0)
		return commit(c, error);
	if (run_savepoint(c, "RELEASE", depth, error) != QUERY_OK)
		return error->code;
	pop_to(&c->scope, depth);
	return QUERY_OK;
}

/* ---- temporary things */

/* Drops one of them; *left: there may be more. Triggers and virtual tables go first, because other objects may be theirs.
 * SQLite cannot DROP a trigger whose table is gone. */
static int drop_one(struct query_conn *c, bool *left)
{
	static const char next[] =
	    "SELECT iif(name = 'sqlite_sequence', %Q, format('DROP %%s IF EXISTS temp.\"%%w\";"
	    "DELETE FROM temp.sqlite_schema WHERE rowid = %%d', type, name, rowid)) "
	    "FROM sqlite_temp_schema WHERE type <> 'index' "
	    "ORDER BY name = 'sqlite_sequence', rootpage > 0, type = 'table', type = 'view' LIMIT 1";
	/* AUTOINCREMENT makes it, and it would hide the database's own. SQLite drops no table of that name. */
	static const char drop_sequence[] =
	    "UPDATE temp.sqlite_schema SET name = 'x', tbl_name = 'x', sql = 'CREATE TABLE x(name,seq)';"
	    "PRAGMA writable_schema = RESET; DROP TABLE temp.x";
	struct sql_cursor q = conn_open_cursor(c, next, drop_sequence);
	char *drop = sql_next_text(&q);
	int rc = sql_close(&q) == SQLITE_OK && drop != NULL ? conn_run(c, drop) : q.rc;

	c->authorizer.phase = AUTHORIZER_STEP;
	*left = drop != NULL;
	sqlite3_free(drop);
	return rc;
}

enum query_code scope_drop_temporary(struct query_conn *c, struct query_error *error)
{
	enum query_code code = QUERY_OK;
	bool left = c->scope.temporary;
	int rc = SQLITE_OK;

	if (!left)
		return QUERY_OK;
	turn(c, SWITCH_FOREIGN_KEYS, false); /* or no parent could go before its children; cannot fail */
	conn_open_schema(c, true);
	while (left && rc == SQLITE_OK)
		rc = drop_one(c, &left);
	if (rc != SQLITE_OK)
		code = conn_error(c, rc, error);
	conn_open_schema(c, false);
	turn(c, SWITCH_FOREIGN_KEYS, true);
	return code;
}

void scope_note(struct query_conn *c, const struct statement *s)
{
	c->scope.temporary_last = s->makes_temporary;
	c->scope.temporary = c->scope.temporary || s->makes_temporary;
}

/* ---- a request */

enum query_code scope_run(struct query_conn *c, enum auth_role role, struct statement *s,
			  struct query_error *error)
{
	bool ends = s->control == CONTROL_COMMIT || s->control == CONTROL_ROLLBACK || s->control == CONTROL_RELEASE ||
		    s->control == CONTROL_ROLLBACK_TO;

	if (ends && c->scope.depth == 0)
		return query_error_set(error, QUERY_FORBIDDEN, "no transaction is active; " ONE_REQUEST);
	switch (s->control) {
	case CONTROL_BEGIN:
		if (c->scope.depth > 0)
			return query_error_set(error, QUERY_SQL_ERROR,
					       "cannot start a transaction within a transaction");
		return push(c, "", error);
	case CONTROL_SAVEPOINT:
		return push(c, s->argument, error);
	case CONTROL_COMMIT:
		return commit(c, error);
	case CONTROL_ROLLBACK:
		return scope_roll_back(c, error);
	case CONTROL_RELEASE:
	case CONTROL_ROLLBACK_TO:
		return run_named(c, s, error);
	case CONTROL_PRAGMA:
		return s->pragma->rule == PRAGMA_SWITCH ? run_switch(c, role, s, error) : QUERY_OK;
	case CONTROL_DUMPED_TABLE:
		return dumped_table_add(c, s->stmt, error);
	case CONTROL_DUMPED_OWN: /* every dump has a BEGIN */
		if (c->scope.depth == 0)
			return query_error_set(error, QUERY_FORBIDDEN, "%s", AUTHORIZER_OURS);
		break;
	case CONTROL_NONE:
		break;
	}
	return QUERY_OK;
}

enum query_code scope_refuse_unused_temporary(struct query_error *error)
{
	return query_error_set(
	    error, QUERY_FORBIDDEN,
	    "temporary tables, views and triggers last only until their request ends, and this request does "
	    "nothing else: send them together with the statements that need them");
}

enum query_code scope_finish(struct query_conn *c, bool wrote, struct query_error *error)
{
	if (c->scope.depth > 0)
		return query_error_set(error, QUERY_FORBIDDEN, "the request ends without a COMMIT; " ONE_REQUEST);
	if (c->scope.last_switched != NULL && !wrote)
		return query_error_set(error, QUERY_FORBIDDEN,
				       "PRAGMA %s lasts only until its request ends, and this request has nothing "
				       "else: send it together with the statements that need it",
				       c->scope.last_switched);
	if (c->scope.temporary_last)
		return scope_refuse_unused_temporary(error);
	return dumped_tables_open(c, error) == QUERY_OK ? rebuild_finish(c, error) : error->code;
}

void scope_enforce(struct query_conn *c, bool on)
{
	turn(c, SWITCH_FOREIGN_KEYS, on); /* cannot fail */
}

enum query_code scope_set_switches(struct query_conn *c, const bool switched[SWITCH_COUNT], struct query_error *error)
{
	for (int which = 0; which < SWITCH_COUNT; which++)
		if (set_switch(c, which, switches[which].usual != switched[which], error) != QUERY_OK)
			return error->code;
	return QUERY_OK;
}

int scope_limit_analysis(struct query_conn *c, long long limit)
{
	const enum authorizer_phase phase = c->authorizer.phase;
	int rc;

	if (limit < 0 || limit == c->scope.analysis_limit)
		return SQLITE_OK;
	c->scope.analysis_limit = (int)(limit & INT32_MAX);
	c->authorizer.phase = AUTHORIZER_TRUSTED;
	rc = sql_exec(c->db, "PRAGMA analysis_limit=%d", c->scope.analysis_limit);
	c->authorizer.phase = phase;
	return rc;
}

void scope_put_switch(struct buf *out, enum pragma_switch which, bool is_switched)
{
	buf_printf(out, "PRAGMA %s=%d", which == SWITCH_WRITABLE_SCHEMA ? "writable_schema" : switches[which].pragma,
		   switches[which].usual != is_switched);
}

void scope_reset(struct query_conn *c)
{
	struct script_scope *scope = &c->scope;
	int which;

	pop_to(scope, 0);
	for (which = 0; which < SWITCH_COUNT; which++)
		if (scope->switched[which] && turn(c, which, switches[which].usual) != SQLITE_OK)
			log_error("query cannot turn %s back why=\"%s\"", switches[which].pragma,
				  sqlite3_errmsg(c->db));
	if (scope_limit_analysis(c, 0) != SQLITE_OK)
		log_error("query cannot turn analysis_limit back why=\"%s\"", sqlite3_errmsg(c->db));
	scope->temporary = scope->temporary_last = false;
	scope->last_switched = NULL;
	scope->unenforced_inside = false;
	table_notes_truncate(&c->table_notes, 0);
	dumped_tables_forget(c);
}

/*
 * transaction_dump.c - foreign keys in a script that fills a table before its parent, as Python's dumps do.
 *
 * As on one cluster (exec_write.c), such a script fails first, and is then planned again. That log has PRAGMAs that turn
 * foreign keys off except for the writes with actions, and ends with a check of all rows.
 */
#include <string.h>

#include "common/sql/lock_clause.h"
#include "common/sql/splitter.h"
#include "engine/query/conn.h"
#include "engine/query/ddl/write_actions.h"
#include "partition/transaction/transaction_priv.h"

static struct sql_token savepoint_of(const struct query_statement *s)
{
	struct sql_lexer l = {s->sql, s->sql + s->sql_len};
	struct sql_token name = {0}, token;

	while (sql_token_next(&l, &token) && !sql_token_is_mark(&token, ';'))
		name = token;
	return name;
}

/* Whether the log of a request ends inside a BEGIN or SAVEPOINT of the client's. */
static bool is_in_transaction(const struct group_txn *t)
{
	struct sql_token outer = {0}; /* the savepoint that has begun it */
	unsigned depth = 0;           /* 1 after BEGIN; else the open savepoints with that name */

	for (const struct log_entry *e = t->entries; e < t->entries + t->count; e++) {
		const struct query_statement *s = &e->s.statement;
		const enum sql_kind kind = e->is_control ? sql_kind_of(s->sql, s->sql + s->sql_len) : SQL_OTHER;
		const struct sql_token name =
		    kind == SQL_SAVEPOINT || kind == SQL_RELEASE ? savepoint_of(s) : (struct sql_token){0};

		if (kind == SQL_COMMIT || kind == SQL_ROLLBACK) {
			depth = 0;
		} else if (depth == 0) {
			depth = kind == SQL_BEGIN || kind == SQL_SAVEPOINT;
			outer = name;
		} else if (sql_token_is_name(&name) && sql_token_is_name(&outer) &&
			   sql_token_same_name(&name, &outer)) {
			depth = kind == SQL_SAVEPOINT ? depth + 1 : depth - 1;
		}
	}
	return depth > 0;
}

/* The same test as on one cluster (made_tables in run.h). */
void txn_note_dump(struct group_txn *t, const struct statement_plan *plan)
{
	if (t->op.kind == TXN_OP_WRITE && t->op.dump_from == 0 && plan->kind == SQL_DDL &&
	    sqlite3_strlike("CREATE TABLE %", plan->statement.sql, 0) == 0 && is_in_transaction(t))
		t->op.dump_from = t->op.index + 1;
}

bool txn_is_dump(const struct group_txn *t)
{
	return t->op.call->dump_error.code != QUERY_OK;
}

static bool add_switch(struct group_txn *t, enum pragma_switch which, bool is_switched)
{
	struct log_entry *e = NULL;
	struct buf sql = {0};

	scope_put_switch(&sql, which, is_switched);
	buf_put_u8(&sql, '\0');
	if (!sql.failed)
		e = txn_append(t, &(struct query_statement){.sql = (const char *)sql.data, .sql_len = sql.len - 1},
			       false);
	buf_fini(&sql);
	if (e == NULL)
		return false;
	e->is_control = e->needs_fork = true;
	t->schema_end = t->count;
	return true;
}

/* SQLite forgets the violations when defer_foreign_keys is turned off. */
static enum txn_need switch_dump_keys(struct group_txn *t, enum dump_keys keys)
{
	if (keys == t->op.dump.keys)
		return TXN_NEEDS_NOTHING;
	t->op.dump.keys = keys;
	if (add_switch(t, SWITCH_DEFER_FOREIGN_KEYS, keys == DUMP_KEYS_ACTIONS) &&
	    add_switch(t, SWITCH_FOREIGN_KEYS, keys == DUMP_KEYS_OFF))
		return TXN_NEEDS_NOTHING;
	return txn_fail_for_memory(t);
}

/* As run_dump_statement() in run.c. A transaction that begins with foreign keys off could not turn them on. */
static enum dump_keys choose_dump_keys(struct dump_state *dump, struct query_conn *c, const struct buf *text,
				       struct query_error *error)
{
	const char *sql = (const char *)text->data;
	const enum sql_kind kind = sql_kind_of(sql, sql + text->len);

	if (kind != SQL_DML)
		dump->plain_insert = 0;
	if (dump->is_kept_on || sql_is_control(kind))
		return DUMP_KEYS_ON;
	if (!dump->is_kept_off && write_needs_actions(c, sql, &dump->plain_insert, error))
		return DUMP_KEYS_ACTIONS;
	return DUMP_KEYS_OFF;
}

enum txn_need txn_prepare_dump_statement(struct group_txn *t, struct planner *planner)
{
	const struct plan_walk *walk = &t->op.walk;
	const struct query_statement *s = &walk->request->statements[walk->entry];
	const char *sql = sql_skip_blank(s->sql + walk->offset, s->sql + s->sql_len);
	struct query_error error = {.statement = -1};
	enum dump_keys keys = t->op.dump.keys;
	struct buf text = {0};

	if (sql == s->sql + s->sql_len && walk->entry + 1 < walk->request->statement_count) {
		s++;
		sql = sql_skip_blank(s->sql, s->sql + s->sql_len);
	}
	sql_put_without_locks(&text, sql, sql_statement_end(sql, s->sql + s->sql_len));
	if (text.failed)
		query_error_set_memory(&error);
	else
		keys = choose_dump_keys(&t->op.dump, planner_conn(planner), &text, &error);
	buf_fini(&text);
	if (error.code == QUERY_OK)
		return switch_dump_keys(t, keys);
	t->op.error = error;
	return TXN_NEEDS_TO_FAIL;
}

/* As in SQLite, PRAGMA foreign_keys=ON has no lasting effect inside a transaction. */
void txn_note_dump_pragma(struct group_txn *t, const struct statement_plan *plan)
{
	struct sql_lexer l = {plan->statement.sql, plan->statement.sql + plan->statement.sql_len};
	char value[CONTROL_ARGUMENT_MAX] = "";
	struct sql_token token;
	bool is_on;

	if (plan->action != PLAN_CONTROL || !sql_take(&l, "PRAGMA") || pragma_take(&l) != pragma_find("foreign_keys"))
		return;
	sql_token_take(&l);
	sql_take_mark(&l, '+');
	token = sql_token_take(&l);
	if ((size_t)(token.end - token.start) < sizeof(value))
		sql_unquote(value, token.start, token.end);
	is_on = pragma_is_on(value);
	t->op.dump.keys = is_on ? DUMP_KEYS_ON : DUMP_KEYS_OFF;
	t->op.dump.is_kept_on = is_on && (t->op.dump.is_kept_on || !is_in_transaction(t));
	t->op.dump.is_kept_off = !is_on;
}

enum txn_need txn_finish_dump(struct group_txn *t)
{
	static const char check[] = "SELECT json('an orphan') FROM pragma_foreign_key_check";

	if (t->op.dump.keys == DUMP_KEYS_ACTIONS && switch_dump_keys(t, DUMP_KEYS_OFF) != TXN_NEEDS_NOTHING)
		return TXN_NEEDS_TO_FAIL;
	if (!group_txn_add_trusted(t, t->parts, &(struct query_statement){check, strlen(check), NULL, 0}))
		return txn_fail_for_memory(t);
	return TXN_NEEDS_NOTHING;
}

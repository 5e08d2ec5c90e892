/*
 * real_plan.c - see finder_priv.h: how SQLite executes a statement on the source.
 *
 * The plan and the work only guide the probe. Whatever they say, it claims all that its own scans read.
 */
#include "engine/claims/finder/finder_priv.h"

#include <sys/param.h>

#include "common/base/array.h"

enum { OPCODE = 1, P1, P2, P3, P4 }; /* columns of EXPLAIN */

static void note_loop(struct probe_query *q, int64_t cursor, size_t key_count)
{
	for (struct real_cursor *c = q->cursors; c < q->cursors + q->cursor_count; c++) {
		if (c->number == cursor) {
			c->has_loop = true;
			c->key_count = MAX(c->key_count, key_count);
		}
	}
}

static void read_instruction(struct probe_query *q, struct sql_cursor *row)
{
	const char *opcode = sql_text(row, OPCODE);

	if (sql_name_is_any(opcode, "Rewind Last"))
		note_loop(q, sql_int(row, P1), 0);
	else if (sql_name_is_any(opcode, "SeekRowid SeekGE SeekGT SeekLE SeekLT IdxGE IdxGT IdxLE IdxLT"))
		note_loop(q, sql_int(row, P1), (size_t)MAX(sql_int(row, P4), 1)); /* A rowid has no P4. */
	else if (sql_name_is_any(opcode, "OpenRead ReopenIdx") && sql_int(row, P3) == 0 /* in `main` */ &&
		 ARRAY_RESERVE(q->cursors, q->cursor_capacity, q->cursor_count + 1))
		q->cursors[q->cursor_count++] =
		    (struct real_cursor){.number = sql_int(row, P1), .root = sql_int(row, P2)};
}

void real_plan_read(struct claim_finder *f, struct sql_lexer select, const struct fired_row *row)
{
	struct sql_cursor program = sql_open(f->source->db, "EXPLAIN %.*s", (int)(select.end - select.p), select.p);

	bind_parameters(f, &program, row); /* They decide whether LIKE can use an index. */
	while (sql_next(&program))
		read_instruction(f->query, &program);
	if (sql_close(&program) != SQLITE_OK)
		f->query->cursor_count = 0;
}

/* The first columns of one of t's b-trees. False: it is not t's. */
static bool find_keys(const struct claim_table *t, const struct real_cursor *c, uint64_t *keys)
{
	*keys = 0;
	if (c->root == t->root && t->rowid >= 0) {
		*keys = c->key_count > 0 ? COLUMN_BIT(t->rowid) : 0;
		return true;
	}
	for (const struct table_index *x = t->indexes; x < t->indexes + t->index_count; x++) {
		if (x->root != c->root)
			continue;
		for (size_t i = 0; i < MIN(c->key_count, x->order_count); i++)
			*keys |= COLUMN_BIT(x->order[i]);
		return true;
	}
	return false;
}

/* SQLite does not tell a virtual table which of the statement's uses it asks about, so the closest one counts. */
int real_plan_missing_keys(const struct probe_query *q, const struct claim_table *t, uint64_t compared)
{
	int fewest = -1;
	uint64_t keys;

	for (const struct real_cursor *c = q->cursors; c < q->cursors + q->cursor_count; c++) {
		if (c->has_loop && find_keys(t, c, &keys)) {
			const int missing = __builtin_popcountll(keys & ~compared);

			fewest = fewest < 0 ? missing : MIN(fewest, missing);
		}
	}
	return MAX(fewest, 0);
}

/* Sorting a row takes at least as many operations as finding it. */
static uint64_t ops_without_sorting(sqlite3_stmt *stmt)
{
	const uint64_t ops = (uint64_t)sqlite3_stmt_status(stmt, SQLITE_STMTSTATUS_VM_STEP, false);

	return sqlite3_stmt_status(stmt, SQLITE_STMTSTATUS_SORT, false) > 0 ? ops / 2 : ops;
}

uint64_t real_plan_measure(struct claim_finder *f, uint64_t ops_max)
{
	const struct guard before = f->guard;
	struct sql_cursor rows;
	uint64_t ops = ops_max;

	f->source->authorizer.phase = AUTHORIZER_STEP; /* The SQL is the client's, and pragma_optimize would write. */
	rows = sql_open(f->source->db, "%.*s", (int)f->statement->sql_len, f->statement->sql);
	f->guard.ops_max = before.ops + ops_max;
	bind_parameters(f, &rows, NULL);
	while (sql_next(&rows))
		continue;
	if (rows.stmt != NULL && f->guard.stop == GUARD_GO)
		ops = ops_without_sorting(rows.stmt);
	sql_close(&rows); /* The statement itself will meet the same error. */
	f->source->authorizer.phase = AUTHORIZER_TRUSTED;
	f->guard = before;
	return MIN(ops, ops_max);
}

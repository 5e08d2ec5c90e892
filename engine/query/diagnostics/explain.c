/* explain.c - see explain.h. */
#include "engine/query/diagnostics/explain.h"

#include <string.h>

#include "common/sql/lock_clause.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "engine/query/conn.h"
#include "engine/query/crash_list.h"

#define EXPLAINED_MAX 8 /* statements of one request: enough to see which is the slow one */
#define DEPTH_MAX     64
#define PREFIX        "EXPLAIN QUERY PLAN "

/* ---- the text */

/* False: there is no room for more. */
static bool put_script(struct buf *out, const struct query_statement *script, size_t end)
{
	struct sql_lexer l = {script->sql, script->sql + script->sql_len};
	const char *behind = NULL; /* of the last token */
	struct sql_token t;

	while (sql_token_next(&l, &t)) { /* the text after a malformed reference is omitted, as it may contain values */
		if (out->len + (size_t)(t.end - t.start) + 2 > end)
			return false;
		if (behind != NULL && t.start > behind)
			buf_puts(out, " ");
		if (sql_token_is_literal(&t))
			buf_puts(out, *t.start == 'x' ? "x?" : *t.start == 'X' ? "X?" : "?");
		else
			buf_put(out, t.start, (size_t)(t.end - t.start));
		behind = t.end;
	}
	return true;
}

void query_put_shape(struct buf *out, const struct query_request *request, size_t bytes_max)
{
	size_t end = out->len + bytes_max;
	size_t i;

	for (i = 0; i < request->statement_count; i++) {
		if (i > 0)
			buf_puts(out, "; ");
		if (!put_script(out, &request->statements[i], end)) {
			buf_puts(out, "…");
			return;
		}
	}
}

/* ---- the plan */

/* The ids of the steps from the top down to the last one. */
struct nesting {
	int ids[DEPTH_MAX];
	uint8_t count;
};

static uint8_t nest(struct nesting *n, int id, int parent)
{
	while (n->count > 0 && (n->ids[n->count - 1] != parent || n->count == DEPTH_MAX))
		n->count--;
	n->ids[n->count] = id;
	return n->count++;
}

static void put_step(struct buf *out, struct buf *depths, struct nesting *nesting, sqlite3_stmt *stmt, bool *first)
{
	const unsigned char *detail = sqlite3_column_text(stmt, 3);

	if (detail == NULL)
		return;
	buf_printf(out, "%s%s", *first ? "" : "; ", (const char *)detail);
	*first = false;
	if (depths != NULL)
		buf_put_u8(depths, nest(nesting, sqlite3_column_int(stmt, 0), sqlite3_column_int(stmt, 1)));
}

static struct sql_cursor open_explained(struct query_conn *c, const char *prefix, const char *sql)
{
	struct sql_cursor q = {.rc = SQLITE_NOMEM};
	struct query_error refused;
	struct crash_mark mark;
	struct buf plain = {0};

	sql_put_without_locks(&plain, sql, sql + strlen(sql));
	authorizer_enter(&c->authorizer, AUTHORIZER_PREPARE);
	if (!plain.failed && crash_list_enter(&mark, CRASH_PREPARING, sql, NULL, &refused) == QUERY_OK) {
		guard_arm(&c->guard, 0, 0, NULL); /* preparing may be what took long, and others wait for this thread */
		c->guard.allocations_max = GUARD_BRIEF_ALLOCATIONS;
		guard_set_preparing(true);
		q = sql_open(c->db, "%s%s", prefix, (const char *)plain.data);
		guard_disarm(&c->guard);
		crash_list_leave(&mark);
	}
	buf_fini(&plain);
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	return q;
}

/* A plan shows aliases, but the bytecode has the tables themselves, also those behind views. */
static int put_root_pages(struct buf *out, struct query_conn *c, const char *sql)
{
	enum { OPCODE = 1, ROOT_PAGE = 3, DATABASE = 4, FLAGS = 6, ROOT_IS_REGISTER = 0x10 };
	struct sql_cursor q = open_explained(c, "EXPLAIN ", sql);

	while (sql_next(&q)) {
		const char *opcode = sql_text(&q, OPCODE);
		const bool opens = strcmp(opcode, "OpenRead") == 0 || strcmp(opcode, "OpenWrite") == 0 ||
				   strcmp(opcode, "ReopenIdx") == 0;

		if (opens && sql_int(&q, DATABASE) == 0 && (sql_int(&q, FLAGS) & ROOT_IS_REGISTER) == 0)
			buf_printf(out, "%s%u", out->len > 0 ? "," : "", (unsigned)sql_int(&q, ROOT_PAGE));
	}
	return sql_close(&q);
}

/* SQLite cannot explain Grizzly's own statements, an EXPLAIN, or DDL that has just been executed. That is no fault. */
static bool should_have_plan(const char *sql, const char *end)
{
	return sql_is_read_or_dml(sql_kind_of(sql, end)) && !sql_is_explain(sql, end);
}

static const char *why_no_plan(int rc, const char *sql, const char *end)
{
	if (rc == SQLITE_NOMEM)
		return "the statement is too complex";
	return sql_has_ref(sql, end) ? "it uses another cluster, so try EXPLAIN FEDERATED" : sqlite3_errstr(rc);
}

/* One statement; *tail is set behind it. False: it cannot be explained, which has been put. */
static bool put_plan_of(struct buf *out, struct buf *depths, struct buf *root_pages, struct query_conn *c,
			const char *sql, const char **tail, bool *first)
{
	struct sql_cursor q = open_explained(c, PREFIX, sql);
	const char *end = sql_statement_end(sql, sql + strlen(sql));
	const size_t len_before = out->len;
	struct nesting nesting = {0};

	*tail = q.stmt == NULL ? end : sql + strlen(sqlite3_sql(q.stmt)) - strlen(PREFIX);
	while (sql_next(&q))
		put_step(out, depths, &nesting, q.stmt, first);
	if (sql_close(&q) == SQLITE_OK && root_pages != NULL && out->len > len_before)
		q.rc = put_root_pages(root_pages, c, sql);
	if (q.rc == SQLITE_OK || (q.rc == SQLITE_ERROR && !should_have_plan(sql, end)))
		return true;
	buf_printf(out, "%sno plan: %s", *first ? "" : "; ", why_no_plan(q.rc, sql, end));
	return false;
}

void query_put_plan(struct buf *out, struct buf *depths, struct buf *root_pages, struct query_conn *c,
		    const struct query_request *request)
{
	const char *sql;
	unsigned count = 0;
	bool first = true, good = true;
	size_t i;

	statement_cache_forget_old_schema(c->cache); /* if it fails so will what follows */
	for (i = 0; i < request->statement_count; i++) {
		sql = request->statements[i].sql;
		while (good && *(sql = sql_skip_blank(sql, sql + strlen(sql))) != '\0' && count++ < EXPLAINED_MAX)
			good = put_plan_of(out, depths, root_pages, c, sql, &sql, &first);
	}
}

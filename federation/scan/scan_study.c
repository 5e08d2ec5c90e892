/* scan_study.c - see scan_study.h. */
#include "federation/scan/scan_study.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/sql/lexer.h"
#include "federation/scan/scan.h"

#define SMALL_SHARE 5 /* a table is small beside one that has so many times its rows */

#define SMALL_MAX 20000 /* and has fewer rows than this */

/* A program: one entry for each instruction. */
struct program {
	struct step {
		enum { STEP_OTHER, STEP_SCAN, STEP_LOOP, STEP_CALL, STEP_RETURN, STEP_OPEN } kind;
		int target;  /* of LOOP and CALL; the root page of OPEN */
		size_t scan; /* of SCAN */
	} * steps;
	size_t count, room;
};

static bool add_step(struct program *p, sqlite3_stmt *explain)
{
	static const char loops[] = "Next Prev VNext SorterNext Goto";
	const char *opcode = (const char *)sqlite3_column_text(explain, 1);
	const char *p4 = (const char *)sqlite3_column_text(explain, 5);
	struct step *s;

	if (!ARRAY_RESERVE(p->steps, p->room, p->count + 1))
		return false;
	s = &p->steps[p->count++];
	*s = (struct step){STEP_OTHER, .target = sqlite3_column_int(explain, 3)};
	if (opcode == NULL)
		return true;
	if (strcmp(opcode, "VFilter") == 0 && p4 != NULL && p4[0] == '#') {
		s->kind = STEP_SCAN;
		s->scan = strtoul(p4 + 1, NULL, 10);
	} else if (s->target > 1 && s->target < (int)p->count && sql_has_token(opcode, strchr(opcode, '\0'), loops)) {
		s->kind = STEP_LOOP; /* a Goto to 1 is the end of what is done once, before all else */
	} else if (strcmp(opcode, "OpenRead") == 0 && sqlite3_column_int(explain, 4) == 0) {
		s->kind = STEP_OPEN;
	} else if (strcmp(opcode, "Gosub") == 0) {
		s->kind = STEP_CALL;
	} else if (strcmp(opcode, "Return") == 0) {
		s->kind = STEP_RETURN;
	}
	return true;
}

/* Whether a subroutine that begins at target goes as far as scan. */
static bool is_called(const struct program *p, int target, size_t scan)
{
	size_t i = (size_t)target;

	while (i < scan && p->steps[i].kind != STEP_RETURN)
		i++;
	return i == scan;
}

static bool is_in_loop(const struct program *p, size_t scan)
{
	size_t i;

	for (i = 0; i < p->count; i++) {
		const struct step *s = &p->steps[i];

		if (s->kind == STEP_LOOP && i > scan && (size_t)s->target <= scan)
			return true;
		if (s->kind == STEP_CALL && is_called(p, s->target, scan))
			return true;
	}
	return false;
}

static void note_root(struct remote_query *q, int root)
{
	size_t i;

	for (i = 0; i < q->root_count; i++)
		if (q->roots[i] == root)
			return;
	if (q->root_count < sizeof(q->roots) / sizeof(q->roots[0]))
		q->roots[q->root_count++] = root;
}

static void judge(struct remote_query *q, const struct program *p)
{
	size_t i;

	for (i = 0; i < p->count; i++) {
		struct remote_scan *scan;
		bool in_loop;

		if (p->steps[i].kind == STEP_OPEN)
			note_root(q, p->steps[i].target);
		if (p->steps[i].kind != STEP_SCAN || p->steps[i].scan >= q->scan_count)
			continue;
		scan = q->scans[p->steps[i].scan];
		in_loop = is_in_loop(p, i) || scan->shape.schema->outer_count > 0;
		scan->in_loop = scan->chosen ? scan->in_loop || in_loop : in_loop;
		scan->chosen = true;
		q->scan_uses++;
		q->has_keyed = q->has_keyed || (scan->in_loop && scan->keyed);
	}
}

static enum query_code study_statement(struct remote_query *q, struct query_conn *c, const struct statement *s,
				       struct query_error *error)
{
	const char *sql = sqlite3_sql(s->stmt);
	struct program program = {0};
	struct sql_cursor explain;
	bool ok = true;

	if (s->writes)
		return query_error_set(error, QUERY_SQL_ERROR,
				       "a request that reads tables of other nodes cannot have other statements that "
				       "change this node's tables: send those as another request");
	if (sql == NULL || sqlite3_stmt_isexplain(s->stmt) != 0)
		return QUERY_OK;
	authorizer_enter(&c->authorizer, AUTHORIZER_PREPARE);
	explain = sql_open(c->db, "EXPLAIN %s", sql);
	while (ok && sql_next(&explain))
		ok = add_step(&program, explain.stmt);
	c->authorizer.phase = AUTHORIZER_STEP;
	if (ok)
		judge(q, &program);
	sql_close(&explain); /* what is wrong with it the statement itself will say */
	free(program.steps);
	return ok ? QUERY_OK : query_error_set(error, QUERY_INTERNAL, "out of memory");
}

/* How many rows the table with that root page has, at most; -1: it is no table. */
static int64_t count_rows(struct query_conn *c, int root, int64_t at_most)
{
	char *name =
	    sql_query_text(c->db, NULL, "SELECT name FROM sqlite_schema WHERE rootpage = %d AND type = 'table'", root);
	int rc = name != NULL ? SQLITE_OK : SQLITE_NOTFOUND;
	int64_t rows = sql_query_int(c->db, &rc, "SELECT count(*) FROM (SELECT 1 FROM main.\"%w\" LIMIT %lld)", name,
				     (long long)at_most);

	sqlite3_free(name);
	return rc == SQLITE_OK ? rows : -1;
}

/* The largest table that comes over whole; 0: none. */
static uint64_t largest_whole(const struct remote_query *q)
{
	uint64_t largest = 0;
	size_t i;

	for (i = 0; i < q->scan_count; i++) {
		const struct remote_scan *scan = q->scans[i];
		uint64_t rows = atomic_load(&scan->shape.schema->rows);

		if (scan->chosen && !(scan->in_loop && scan->keyed) && scan->shape.limit < 0 && rows != UINT64_MAX &&
		    rows > largest)
			largest = rows;
	}
	return largest;
}

bool remote_study_small_tables(const struct remote_query *q, struct query_conn *c)
{
	uint64_t largest = largest_whole(q);
	bool small = false;
	size_t i;

	if (largest < SMALL_SHARE * 400 || q->root_count == 0)
		return false;
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	for (i = 0; i < q->root_count && !small; i++) {
		int64_t most = (int64_t)(largest / SMALL_SHARE < SMALL_MAX ? largest / SMALL_SHARE : SMALL_MAX);
		int64_t rows = count_rows(c, q->roots[i], most);

		small = rows >= 0 && rows < most;
	}
	c->authorizer.phase = AUTHORIZER_STEP;
	return small;
}

enum query_code remote_study(struct remote_query *q, struct query_conn *c, const struct query_request *request,
			     struct query_error *error)
{
	enum query_code code = QUERY_OK;
	struct script_walk walk;
	struct statement *s;
	size_t i, index = 0;

	for (i = 0; i < q->scan_count; i++) { /* those of an earlier study */
		q->scans[i]->chosen = false;
		q->scans[i]->in_loop = true;
	}
	q->has_keyed = q->holds_output;
	q->scan_uses = 0;
	statement_cache_clear(c->cache); /* so that SQLite asks again how to scan each table */
	for (i = 0; i < request->statement_count && code == QUERY_OK; i++) {
		if (script_walk_begin(&walk, c->cache, request->statements[i].sql, request->statements[i].sql_len) !=
		    SQLITE_OK)
			return query_error_set(error, QUERY_INTERNAL, "out of memory");
		while (code == QUERY_OK && script_walk_next(&walk, &s) == SQLITE_OK && s != NULL) {
			code = study_statement(q, c, s, error);
			if (code != QUERY_OK && (request->from_statements || !s->last || index > 0))
				error->statement = (int)index;
			index++;
		}
		script_walk_end(&walk);
	}
	return code;
}

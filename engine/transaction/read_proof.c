/* read_proof.c - see read_proof.h. */
#include "engine/transaction/read_proof.h"

#include <stdlib.h>

#include "engine/query/repeatable.h"

#define OPS_MIN 10000 /* A shorter read is repeated. */

/* SQLite's pager is unusable after it has failed to write a page. */
static enum execution_end fail(const struct executor *on, int rc, struct query_error *error)
{
	const enum execution_end end = executor_fail(&(struct statement_run){.on = on, .error = error}, rc);
	const bool was_armed = on->conn->guard.armed;

	on->conn->guard.armed = false;
	conn_rollback(on->conn);
	on->conn->guard.armed = was_armed;
	return end == EXECUTION_OVER_BUDGET ? end : EXECUTION_FATAL;
}

static int64_t schema_version(struct query_conn *c, int *rc)
{
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	return sql_query_int(c->db, rc, "PRAGMA main.schema_version");
}

static bool is_provable(struct query_conn *c, const struct execution *x, const struct read_set *pages)
{
	return !x->has_effect && !pages->is_incomplete && sql_depends_only_on_pages(c, x->statement->sql);
}

enum execution_end read_proof_run(const struct executor *on, struct execution *x, struct read_set **proof)
{
	struct query_conn *c = on->conn;
	const uint64_t ops_before = c->guard.ops;
	struct read_set pages = {0};
	int rc = SQLITE_OK;
	const int64_t version = schema_version(c, &rc);
	enum execution_end end;

	if (rc == SQLITE_OK)
		rc = read_set_begin_statement(&pages, c->db, version);
	if (rc != SQLITE_OK)
		return fail(on, rc, x->error);
	end = execution_run(on, x);
	read_set_end_statement(c->db);
	if (end == EXECUTION_DONE && c->guard.ops - ops_before >= OPS_MIN && is_provable(c, x, &pages))
		*proof = malloc(sizeof(pages));
	if (*proof != NULL)
		**proof = pages;
	else
		read_set_fini(&pages);
	return end;
}

enum execution_end read_proof_check(const struct read_set *proof, const struct executor *on, struct query_error *error)
{
	int rc = SQLITE_OK;
	const int64_t version = schema_version(on->conn, &rc);
	bool is_same = false;

	if (rc == SQLITE_OK)
		rc = read_set_check_statement(proof, on->conn->db, version, &is_same);
	if (rc != SQLITE_OK)
		return fail(on, rc, error);
	return is_same ? EXECUTION_DONE : EXECUTION_FAILED;
}

size_t read_proof_bytes(const struct read_set *proof)
{
	return proof != NULL ? sizeof(*proof) + proof->capacity * sizeof(*proof->pages) : 0;
}

void read_proof_free(struct read_set *proof)
{
	if (proof != NULL)
		read_set_fini(proof);
	free(proof);
}

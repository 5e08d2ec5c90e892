/* old_schema.c - see old_schema.h. */
#include "engine/transaction/old_schema.h"

#include <assert.h>

#include "common/sql/lock_clause.h"
#include "engine/query/double_quotes.h"

static bool may_have_old_schema(const struct segment *g)
{
	const struct stream_run *run = g->run;

	if (g->reader == NULL || g->is_over || !stream_traits(&run->at.state)->takes_claims ||
	    stream_traits(&run->at.state)->renews_snapshot)
		return false;
	/* Its own DDL may be the cause. */
	if (g->place == PLACE_PRIVATE && g->log->end.has_schema_sql)
		return false;
	return store_hold_is_outdated(run->stream->holds, &run->stream->snapshot);
}

/* Also loads the schema, which the client's budget does not pay for. -1: it cannot be read. */
static int64_t read_schema_version(struct query_conn *c)
{
	struct guard *running = guard_suspend();
	const bool was_armed = c->guard.armed;
	int64_t version;
	int rc;

	c->guard.armed = false;
	rc = statement_cache_forget_old_schema(c->cache);
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	version = sql_query_int(c->db, &rc, "PRAGMA main.schema_version");
	c->authorizer.phase = AUTHORIZER_STEP;
	c->guard.armed = was_armed;
	guard_resume(running);
	return rc == SQLITE_OK ? (int64_t)(uint32_t)version : -1;
}

/* Returns SQLite's result code. The cache would not do, because its statement may come from any schema. */
static int try_to_prepare(struct query_conn *c, const struct query_statement *s)
{
	const uint64_t warnings = double_quotes_warnings();
	sqlite3_stmt *stmt = NULL;
	struct buf text = {0};
	int rc;

	sql_put_without_locks(&text, s->sql, s->sql + s->sql_len);
	authorizer_enter(&c->authorizer, AUTHORIZER_PREPARE);
	guard_set_preparing(true);
	rc = sql_prepare(c->db, &stmt, text.failed ? NULL : sqlite3_mprintf("%s", text.data));
	if (rc == SQLITE_OK && double_quotes_warnings() != warnings)
		rc = double_quotes_check(stmt, &c->authorizer);
	guard_set_preparing(false);
	c->authorizer.phase = AUTHORIZER_STEP;
	sqlite3_finalize(stmt); /* It has not run, so this cannot fail. */
	buf_fini(&text);
	return rc;
}

static void explain(struct query_error *error)
{
	const struct query_error cause = *error;

	query_error_set(error, QUERY_CONFLICT,
			"database is locked: the schema has changed since this transaction's first read; roll it back "
			"and try again, or use READ COMMITTED (the path /read-committed/); its snapshot says: %.200s",
			cause.message);
}

/* If a lookup fails, the statement keeps its own error. */
enum old_schema_verdict old_schema_examine(struct segment *g, const struct execution *x)
{
	int64_t old_version;

	if (x->error->code != QUERY_SQL_ERROR || x->remote != NULL || !may_have_old_schema(g))
		return OLD_SCHEMA_NOT_SUSPECTED;
	if ((old_version = read_schema_version(g->on.conn)) < 0 ||
	    try_to_prepare(g->on.conn, x->statement) != SQLITE_ERROR)
		return OLD_SCHEMA_NOT_SUSPECTED;
	if (g->reader == g->on.conn) {
		segment_undo(g);
		store_read_at(g->reader->db, NULL);
	}
	if (read_schema_version(g->reader) <= old_version || try_to_prepare(g->reader, x->statement) != SQLITE_OK)
		return g->reader == g->on.conn ? OLD_SCHEMA_NOT_THE_CAUSE : OLD_SCHEMA_NOT_SUSPECTED;
	explain(x->error);
	return OLD_SCHEMA_IS_THE_CAUSE;
}

/* The private connection would also count the transaction's own DDL. */
bool old_schema_may_have_changed(const struct segment *g)
{
	int64_t old_version;

	assert(g->place == PLACE_PRIVATE && g->run->stream->snapshot.is_held);
	store_read_at(g->reader->db, &g->run->stream->snapshot);
	old_version = read_schema_version(g->reader);
	store_read_at(g->reader->db, NULL);
	return read_schema_version(g->reader) != old_version || old_version < 0;
}

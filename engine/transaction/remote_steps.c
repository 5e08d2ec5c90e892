/* remote_steps.c - see remote_steps.h. */
#include "engine/transaction/remote_steps.h"

#include "common/base/array.h"
#include "engine/query/local_tables.h"
#include "engine/query/partition_rules/group.h"
#include "engine/transaction/as_query.h"
#include "engine/transaction/row_locks.h"

/* A transaction keeps the rows of all its statements. These many bytes of each stay in memory. */
#define MEMORY_BYTES             ((size_t)1 << 20)
#define MEMORY_BYTES_OF_LONG_LOG ((size_t)32 << 10)

#define NO_REMOTE_WRITES                                                                                               \
	"tables of other clusters cannot be changed in an open transaction: send the statement by itself, or the "     \
	"whole transaction as one batch"

struct step_reads {
	size_t step, offset;
	struct remote_reads *reads;
};

/* ---- the rows of a run */

struct remote_reads *remote_step_reads(const struct stream_run *run)
{
	for (size_t i = 0; i < run->remote_count; i++)
		if (run->remotes[i].step == run->at.step && run->remotes[i].offset == run->at.offset)
			return run->remotes[i].reads;
	return NULL;
}

void remote_steps_close(struct stream_run *run, const struct run_point *point)
{
	size_t kept = 0;

	for (size_t i = 0; i < run->remote_count; i++) {
		const struct step_reads s = run->remotes[i];

		if (point == NULL || s.step < point->step || (s.step == point->step && s.offset < point->offset))
			s.reads->ops->close(s.reads);
		else
			run->remotes[kept++] = s;
	}
	run->remote_count = kept;
}

static enum remote_step create_reads(struct segment *g, const struct query_statement *statement)
{
	struct stream_run *run = g->run;
	struct remote_reads_options options = {.has_own_schema =
						   segment_has_temporaries(g) || g->log->end.has_schema_sql,
					       .has_own_rows = g->log->end.changed_rows > 0,
					       .needs_only_schemas = run_current(run)->kind == STEP_DESCRIBE};

	if (run->at.state.txn != TXN_NONE)
		options.memory_bytes =
		    g->log->end.bytes < TXN_LOG_BYTES_MAX / 4 ? MEMORY_BYTES : MEMORY_BYTES_OF_LONG_LOG;
	if (!ARRAY_RESERVE(run->remotes, run->remote_capacity, run->remote_count + 1)) {
		query_error_set_memory(&run->error);
		return REMOTE_STEP_FAILED;
	}
	if ((run->fetching = run->options.create_reads(run, statement, g->on.conn, options)) == NULL)
		return REMOTE_STEP_FAILED;
	run->remotes[run->remote_count++] = (struct step_reads){run->at.step, run->at.offset, run->fetching};
	return REMOTE_STEP_FETCH;
}

/* ---- the decision */

/* In a transaction that is on the connection but has not read yet, the lookup would begin its snapshot. The
 * lock's holder goes to the writer in any case. */
bool remote_step_is_known_early(const struct segment *g, const struct statement_text *text)
{
	const enum txn_state txn = g->run->at.state.txn;

	if (!text->has_quoted_ref)
		return txn != TXN_LOCK;
	return !segment_has_temporaries(g) &&
	       (txn == TXN_NONE || (txn == TXN_OPEN && !g->has_entered && !g->on.may_write));
}

static enum remote_step refuse(struct stream_run *run, const char *message)
{
	query_error_set(&run->error, QUERY_SQL_ERROR, "%s", message);
	return REMOTE_STEP_FAILED;
}

/* Whether it depends on the stream's transaction, temporary tables or PRAGMAs. */
static bool needs_stream(const struct segment *g, const struct query_statement *s, struct table_refs refs)
{
	const struct stream_run *run = g->run;

	if (refs.writes_remote || sql_is_explain(s->sql, s->sql + s->sql_len))
		return false;
	if (run->at.state.txn != TXN_NONE)
		return refs.has_local;
	if (run->receipt.len > 0) /* A stored record of release 0.6.0 shows a commit by /query. */
		return false;
	if (group_last_catalog(g->on.conn) != NULL)
		return false;
	if (segment_has_temporaries(g))
		return refs.has_local;
	return refs.writes_local && run_current(run)->kind != STEP_DESCRIBE && run->options.role >= AUTH_WRITE;
}

static bool changes_remote_table(const struct stream_run *run, const struct query_statement *s, struct table_refs refs)
{
	if (run_current(run)->kind == STEP_DESCRIBE || sql_is_explain(s->sql, s->sql + s->sql_len))
		return false;
	return refs.writes_remote || (refs.optimizes && !refs.has_local);
}

enum remote_step remote_step_of(struct segment *g, const struct query_statement *statement,
				const struct statement_text *text)
{
	struct stream_run *run = g->run;
	struct table_refs refs;

	if ((run->fetching = remote_step_reads(run)) != NULL) {
		run->error = run->fetching->error;
		if (run->error.code != QUERY_OK)
			return REMOTE_STEP_FAILED;
		/* The writer may repeat a segment before the first fetch. */
		return run->fetching->request.statements != NULL ? REMOTE_STEP_RUNS : REMOTE_STEP_FETCH;
	}
	if (run->options.create_reads == NULL || !is_one_statement(statement))
		return REMOTE_STEP_RUNS;
	refs = local_tables_find_refs(g->on.conn, statement);
	if (!refs.has_remote)
		return REMOTE_STEP_RUNS;
	if (row_locks_are_wanted(run, text))
		return refuse(run, ROW_LOCKS_ARE_LOCAL);
	if (run->at.state.txn != TXN_NONE && changes_remote_table(run, statement, refs))
		return refuse(run, NO_REMOTE_WRITES);
	return needs_stream(g, statement, refs) ? create_reads(g, statement) : REMOTE_STEP_QUERY;
}

/* repeatable.c - see repeatable.h. */
#include "gateway/forward/repeatable.h"

#include "common/api/only_reads.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "engine/query/locked_text.h"
#include "gateway/hrana/hrana.h"

static bool text_only_reads(const struct query_statement *script)
{
	const char *end = script->sql + script->sql_len;

	for (const char *p = script->sql; (p = sql_skip_blank(p, end)) < end; p = sql_statement_end(p, end))
		if (sql_main_kind_of(p, end) != SQL_READ)
			return false;
	return !locked_text_is_needed(script);
}

/* The text decides if this node cannot prepare the statements, as when it has not yet received their table. */
static bool sql_only_reads(struct front_request *req)
{
	struct query_error error = {.statement = -1};
	enum query_kind kind;

	if (query_classify_briefly(req->worker->conn, req->query, &kind, &error) == QUERY_ANSWERED)
		return kind == QUERY_KIND_READ;
	for (size_t i = 0; i < req->query->statement_count; i++)
		if (!text_only_reads(&req->query->statements[i]))
			return false;
	return true;
}

bool forward_is_read(struct front_request *req)
{
	if (req->select_writes)
		return false;
	if (req->kind == REQUEST_STEP)
		return !step_is_write(req->step->kind);
	if (req->kind == REQUEST_STREAM)
		return !pipeline_may_commit(&req->hrana->pipeline, &req->hrana->baton);
	if (req->kind == REQUEST_SQL)
		return sql_only_reads(req);
	return req->kind == REQUEST_LONG_READ || req->kind == REQUEST_JOIN || req->kind == REQUEST_SHOW_REPLICAS ||
	       req->kind == REQUEST_SHOW_FEED || req->kind == REQUEST_SHOW_SINKS || req->kind == REQUEST_WRITE_STATE ||
	       req->kind == REQUEST_QUOTED_READ || req->kind == REQUEST_SHOW_PARTITIONS;
}

bool forward_is_repeatable(struct front_request *req)
{
	return forward_is_read(req) || req->query->request_id != NULL || req->step != NULL ||
	       req->kind == REQUEST_CANCEL;
}

/* ---- a SELECT in which an extension's function writes */

/* Only running a SELECT shows whether an extension's function writes in it. A refusal would end a stream that the
 * master keeps, whose baton is good only once anyway. */
const char *forward_only_reads_header(struct front_request *req)
{
	const bool may_hide_write = req->worker->conn->options.extensions != NULL &&
				    (req->hrana == NULL || req->hrana->baton.id == NULL) && forward_is_read(req);

	return may_hide_write || front_request_must_only_read(req) ? ONLY_READS_HEADER ": 1" : ONLY_READS_HEADER ":";
}

/* The request of a kept stream lacks ONLY_READS_HEADER, so it may have written although its text only reads. */
void forward_note_hidden_commit(struct front_request *req)
{
	if (req->hrana != NULL && req->hrana->baton.id != NULL && hrana_may_hide_commit(req->hrana))
		req->select_writes = true;
}

/* private_result.c - see private_result.h. */
#include "master/writer/private_result.h"

#include <stdlib.h>

#include "engine/query/feed/capture.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/transaction/stream.h"
#include "master/writer/write_jobs.h"

#define SEQUENCE_TABLE "sqlite_sequence"

/* This searches the texts, because SQLite tells no authorizer the source of INSERT INTO a SELECT * FROM b. */
static bool may_name_sequence(struct query_conn *trial, const struct write_job *job)
{
	struct query_error error;
	int64_t is_in_schema;

	if (job->stream != NULL && stream_run_mentions(job->stream, SEQUENCE_TABLE))
		return true;
	for (size_t i = 0; job->stream == NULL && i < job->request->statement_count; i++)
		if (strcasestr(job->request->statements[i].sql, SEQUENCE_TABLE) != NULL)
			return true;
	return conn_ask(trial, "SELECT 1 FROM main.sqlite_schema WHERE rootpage = 0 AND instr(lower(sql), ?1)",
			SEQUENCE_TABLE, &is_in_schema, &error) != QUERY_OK ||
	       is_in_schema;
}

enum adoption_outcome private_result_collect(struct private_result *r, struct query_conn *trial,
					     const struct write_job *job)
{
	enum adoption_outcome outcome;

	if (group_has_catalog(trial))
		return ADOPTION_GROUP;
	if ((outcome = side_effects_collect(&r->effects, trial, may_name_sequence(trial, job), &r->why)) != ADOPTION_OK)
		return outcome;
	if (trial->capture != NULL && capture_take(trial, &r->events, &r->why) != DB_OK)
		return ADOPTION_FAILED;
	authorizer_enter(&trial->authorizer, AUTHORIZER_TRUSTED);
	if (r->written_rows.bytes.failed || conn_open_schema(trial, true) != SQLITE_OK) {
		errmsg_set(&r->why, DB_NOMEM, "out of memory");
		return ADOPTION_FAILED;
	}
	return adoption_prepare(&r->pages, trial->db,
				&(struct adoption_options){.exempt_root = r->effects.sequence.root}, &r->why);
}

void private_result_free(struct private_result *r)
{
	if (r == NULL)
		return;
	adoption_free(r->pages);
	side_effects_fini(&r->effects);
	captured_events_free(r->events);
	buf_fini(&r->receipt.answer);
	buf_fini(&r->answer);
	buf_fini(&r->written_rows.bytes);
	free(r);
}

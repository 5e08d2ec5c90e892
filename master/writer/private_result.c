/* private_result.c - see private_result.h. */
#include "master/writer/private_result.h"

#include <stdlib.h>

#include "engine/query/feed/capture.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/transaction/stream.h"
#include "master/writer/write_jobs.h"

/* This searches the texts, because SQLite tells no authorizer the source of INSERT INTO a SELECT * FROM b. Those of
 * temporary objects are not at hand. */
static bool may_name_sequence(const struct write_job *job)
{
	if (job->stream != NULL)
		return job->stream->stream->temporaries.len > 0 || stream_run_mentions(job->stream, SEQUENCE_TABLE);
	for (size_t i = 0; i < job->request->statement_count; i++)
		if (strcasestr(job->request->statements[i].sql, SEQUENCE_TABLE) != NULL)
			return true;
	return false;
}

enum adoption_outcome private_result_collect(struct private_result *r, struct query_conn *trial,
					     const struct write_job *job)
{
	enum adoption_outcome outcome;

	if (group_has_catalog(trial))
		return ADOPTION_GROUP;
	if ((outcome = side_effects_collect(&r->effects, trial, may_name_sequence(job), &r->why)) != ADOPTION_OK)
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

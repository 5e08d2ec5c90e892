/* keyed_run.c - see keyed_run.h. */
#include "engine/transaction/keyed_run.h"

#include <assert.h>

#include "common/base/clock.h"
#include "engine/transaction/commit_record.h"
#include "engine/transaction/effects.h"
#include "engine/transaction/progress.h"

#define COMMITS_TWICE                                                                                                  \
	"a pipeline with " IDEMPOTENCY_KEY_HEADER " may have one write, or one transaction from BEGIN to COMMIT, and " \
	"no statement that must run alone"

enum query_code run_key_init(struct run_key *key, const char *value, const char *token_name, const struct pipeline *p,
			     const struct baton *baton, struct query_error *error)
{
	struct baton assumed = *baton;
	size_t commits;

	if (!key_id_format(key->id, value, token_name))
		return query_error_set(error, QUERY_BAD_REQUEST,
				       IDEMPOTENCY_KEY_HEADER " must have 1 to %d printable ASCII characters",
				       QUERY_REQUEST_ID_MAX);
	assumed.has_written |= !baton_is_live(baton); /* A COMMIT may ask for the outcome of an earlier copy. */
	commits = pipeline_commit_count(p, &assumed);
	if (commits > 1)
		return query_error_set(error, QUERY_BAD_REQUEST, COMMITS_TWICE);
	if (!pipeline_may_commit(p, &assumed))
		key->id[0] = '\0';
	else
		pipeline_fingerprint(p, key->fingerprint);
	return QUERY_OK;
}

bool keyed_run_take_receipt(struct stream_run *run, struct buf *receipt)
{
	assert(!run->at.has_committed);
	buf_fini(&run->receipt);
	run->receipt = *receipt;
	*receipt = (struct buf){0};
	if (run->receipt.failed)
		return query_error_set_memory(&run->error) == QUERY_OK;
	if (!receipts_is_of_pipeline(run->receipt.data, run->receipt.len))
		return true;            /* /query finds its own receipts. */
	if (run->answer.sent_bytes > 0) /* No response that long was stored. */
		return receipts_refuse_reused_key(&run->error) == QUERY_OK;
	run->answer.started_us = clock_mono_us(); /* for the duration of a COMMIT that the record lacks */
	run->is_repeated = commit_record_check(run, &run->receipt, &run->error) == QUERY_OK;
	return run->is_repeated;
}

bool keyed_run_look_up(struct stream_run *run, struct query_conn *c)
{
	struct query_request request = {.fingerprint = receipts_any_fingerprint};
	struct buf receipt = {0};
	uint64_t lsn;
	bool found;

	run->is_repeated =
	    false; /* The writer repeats a segment whose batch was rolled back, perhaps with the record. */
	if (run->options.key == NULL || run->at.has_committed)
		return true;
	request.request_id = run->options.key->id;
	if (receipts_find(c, &request, LOOKUP_TO_DECIDE, &receipt, &found, &lsn, &run->error) != QUERY_OK ||
	    !keyed_run_take_receipt(run, &receipt)) {
		buf_fini(&receipt);
		run->next = PLACE_FAILED;
		return false;
	}
	if (run->is_repeated)
		run->next = PLACE_READER;
	else if (!found && !run->options.key->is_in_group)
		run_apply(run, ON_RECORD_MISSING);
	return !run->is_repeated;
}

enum query_code keyed_run_store(struct stream_run *run, struct query_conn *c)
{
	const struct run_key *key = run->options.key;
	const struct query_request request = {.request_id = key->id, .fingerprint = key->fingerprint};
	struct buf record = {0};
	enum query_code code;

	if (run->at.has_committed) /* After a failed transaction, conditions can let a write run on its own. */
		return query_error_set(&run->error, QUERY_BAD_REQUEST, COMMITS_TWICE);
	if (run->receipt.len > 0)
		return receipts_refuse_reused_key(&run->error);
	code = commit_record_encode(&record, run, c->scope.temporary ? RECORD_HAS_TEMPORARIES : 0, &run->error);
	if (code == QUERY_OK)
		code = receipts_keep(c, &request, record.data, record.len, &run->error);
	buf_fini(&record);
	counters_set(&c->counters, &run->at.state.conn.counters); /* The client's counters do not count the record. */
	run->at.has_committed = true;
	return code;
}

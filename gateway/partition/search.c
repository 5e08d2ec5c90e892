/* search.c - partition_search(). The SELECT is a write job, so it follows the writes that are already queued. */
#include "common/rows/results.h"
#include "gateway/destinations.h"
#include "gateway/partition/send.h"

static void on_reply(void *arg, unsigned partition, struct step_reply *reply)
{
	struct partition_search *s = arg;

	if (reply->status != STEP_STATUS_OK && reply->error.code != QUERY_SQL_ERROR) {
		s->error = reply->error;
		s->error.statement = -1;
		s->error.outcome_unknown = false;
	} else if (reply->result_count > 0 && results_first_integer(&reply->results[0], &s->value)) {
		s->found = partition;
	}
	step_reply_fini(reply);
	if (--s->awaited == 0)
		s->done(s);
}

void partition_search(struct partition_search *s, const struct front_request *req, const struct catalog *catalog,
		      const char *select, const char *text)
{
	const struct query_param param = {.value = {.type = QUERY_TEXT, .data = {text, strlen(text)}}};
	const struct step_statement statement = {
	    .statement = {select, strlen(select), &param, 1}, .is_trusted = true, .wants_result = true};
	const struct step step = {.kind = STEP_KIND_RUN, .statements = &statement, .statement_count = 1};
	struct step_sending sending = {.worker = req->worker,
				       .catalog = catalog,
				       .step = &step,
				       .deadline_ms = req->deadline_ms,
				       .done = on_reply,
				       .arg = s};

	*s = (struct partition_search){.done = s->done};
	while ((sending.partition = partition_set_next(catalog->members, sending.partition)) != 0)
		s->awaited += step_send(&sending, &s->error) == QUERY_OK;
	if (s->awaited == 0)
		s->done(s);
}

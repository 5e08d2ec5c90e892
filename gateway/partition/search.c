/* search.c - partition_search(). The SELECT is a write job, so it follows the writes that are already queued. */
#include "gateway/destinations.h"
#include "gateway/partition/send.h"

static void on_reply(void *arg, unsigned partition, struct step_reply *reply)
{
	struct partition_search *s = arg;
	struct query_value value;
	struct rd rows;

	step_reply_open_rows(reply, &rows);
	if (reply->status != STEP_STATUS_OK && reply->error.code != QUERY_SQL_ERROR) {
		s->error = reply->error;
		s->error.statement = -1;
		s->error.outcome_unknown = false;
	} else if (step_read_row(&rows, &value, 1) && value.type == QUERY_INTEGER) {
		s->value = value.integer;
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
	const struct step_sending sending = {
	    .worker = req->worker, .catalog = catalog, .deadline_ms = req->deadline_ms, .done = on_reply, .arg = s};

	*s = (struct partition_search){.done = s->done, .awaited = partition_set_count(catalog->members)};
	step_send_sql(sending, catalog->members, select, &param, 1, 0);
}

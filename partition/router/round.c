/* round.c - see round.h. */
#include "partition/router/round.h"

#include "common/json/json.h"

static void count_down(struct round *r)
{
	if (--r->pending == 0)
		r->done(r);
}

static void on_reply(void *arg, unsigned partition, struct step_reply *reply)
{
	struct round *r = arg;
	struct round_part *part = &r->parts[partition];
	struct rd rows;

	step_reply_open_rows(reply, &rows);
	buf_put(&part->answer, rows.p, rows.left);
	buf_put(&part->answer, reply->answer, reply->answer_len);
	if (reply->status == STEP_STATUS_FAILED)
		part->error = reply->error;
	else if (reply->status != STEP_STATUS_OK)
		query_error_set(&part->error, QUERY_CONFLICT, "partition %u is busy with a transaction", partition);
	else if (part->answer.failed)
		query_error_set(&part->error, QUERY_INTERNAL, "out of memory");
	step_reply_fini(reply);
	count_down(r);
}

void round_start(struct round *r, struct front_worker *worker)
{
	struct step_sending sending = {.worker = worker,
				       .catalog = r->catalog,
				       .step = &r->step,
				       .deadline_ms = r->deadline_ms,
				       .done = on_reply,
				       .arg = r};

	r->step.role = AUTH_ADMIN;
	r->step.router = r->catalog->self;
	r->step.claim.version = r->step.kind == STEP_KIND_INTAKE ? r->catalog->version : 0;
	r->pending = 1;
	while ((sending.partition = partition_set_next(r->to, sending.partition)) != 0) {
		struct round_part *part = &r->parts[sending.partition];

		r->step.other_results = part->payload;
		r->step.other_results_len = part->payload_len;
		r->pending += step_send(&sending, &part->error) == QUERY_OK;
	}
	count_down(r);
}

void round_start_sql(struct round *r, struct front_worker *worker, const char *sql, const struct query_param *params,
		     size_t param_count)
{
	r->step.kind = STEP_KIND_RUN;
	r->step.statements =
	    &(struct step_statement){{sql, strlen(sql), params, param_count}, .is_trusted = true, .wants_result = true};
	r->step.statement_count = 1;
	round_start(r, worker);
}

struct rd round_rows(const struct round *r, unsigned partition)
{
	return (struct rd){.p = r->parts[partition].answer.data, .left = r->parts[partition].answer.len};
}

unsigned round_failed(const struct round *r)
{
	unsigned p = 0;

	while ((p = partition_set_next(r->to, p)) != 0 && r->parts[p].error.code == QUERY_OK)
		continue;
	return p;
}

struct json *round_description(const struct round *r, unsigned partition)
{
	const struct buf *answer = &r->parts[partition].answer;

	return answer->len > 0 ? json_parse(answer->data, answer->len, NULL) : NULL;
}

void round_clear(struct round *r)
{
	for (unsigned p = 0; (p = partition_set_next(r->to, p)) != 0;)
		buf_fini(&r->parts[p].answer);
	memset(r, 0, sizeof(*r));
}

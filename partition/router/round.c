/* round.c - see round.h. */
#include "partition/router/round.h"

#include <assert.h>
#include <stdlib.h>

#include "common/json/json.h"
#include "gateway/destinations.h"

static void count_down(struct round *r)
{
	assert(r->pending > 0);
	if (--r->pending == 0)
		r->done(r);
}

static void on_reply(void *arg, unsigned partition, struct step_reply *reply)
{
	struct round *r = arg;
	struct round_part *part = &r->parts[partition];
	struct rd rows;

	assert(partition_set_has(r->to, partition));
	assert(part->answer.len == 0 && part->error.code == QUERY_OK); /* Each partition replies once. */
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

	assert(r->pending == 0);
	r->step.role = AUTH_ADMIN;
	r->step.router = r->catalog->self;
	r->step.claim.version = r->step.kind == STEP_KIND_INTAKE ? r->catalog->version : 0;
	r->pending = 1;
	while ((sending.partition = partition_set_next(r->to, sending.partition)) != 0) {
		if (r->payloads != NULL)
			rd_init(&r->step.payload, r->payloads[sending.partition].data,
				r->payloads[sending.partition].len);
		r->pending += step_send(&sending, &r->parts[sending.partition].error) == QUERY_OK;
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
	assert(r->pending == 0);
	return (struct rd){.p = r->parts[partition].answer.data, .left = r->parts[partition].answer.len};
}

bool round_read_row(const struct round *r, unsigned partition, struct query_value *row, size_t columns)
{
	struct rd rows = round_rows(r, partition);

	return step_read_row(&rows, row, columns);
}

unsigned round_failed(const struct round *r)
{
	unsigned p = 0;

	assert(r->pending == 0);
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
	assert(r->pending == 0);
	for (unsigned p = 0; (p = partition_set_next(r->to, p)) != 0;)
		buf_fini(&r->parts[p].answer);
	memset(r, 0, sizeof(*r));
}

/* ---- partition_search(). The SELECT is a write job, so it follows the writes that are already queued. */

static void on_round(struct round *r)
{
	struct partition_search *s = r->arg;
	struct query_value value;

	for (unsigned p = 0; (p = partition_set_next(r->to, p)) != 0;) {
		const struct query_error *error = &r->parts[p].error;

		if (error->code != QUERY_OK && error->code != QUERY_SQL_ERROR) {
			query_error_set(&s->error, error->code, "%s", error->message);
		} else if (round_read_row(r, p, &value, 1) && value.type == QUERY_INTEGER) {
			s->value = value.integer;
			s->found = p;
		}
	}
	round_clear(r);
	free(r);
	s->done(s);
}

void partition_search(struct partition_search *s, const struct front_request *req, const struct catalog *catalog,
		      const char *select, const char *text)
{
	struct round *r = malloc(sizeof(*r));

	*s = (struct partition_search){.done = s->done};
	if (r == NULL) {
		query_error_set(&s->error, QUERY_INTERNAL, "out of memory");
		s->done(s);
		return;
	}
	*r = (struct round){catalog, catalog->members, .deadline_ms = req->deadline_ms, .done = on_round, .arg = s};
	round_start_sql(r, req->worker, select,
			&(struct query_param){.value = {QUERY_TEXT, .data = {text, strlen(text)}}}, 1);
}

/* commit_record.c - see commit_record.h. */
#include "engine/transaction/commit_record.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "engine/transaction/progress.h"

struct head {
	unsigned flags;
	const uint8_t *fingerprint;
	size_t step, offset;
	uint64_t rows;
	struct conn_state conn;
};

/* A batch reports its errors at its end, and conditions ask for outcomes. Other steps leave nothing behind. */
static size_t first_step_of_open_batch(const struct pipeline *p, size_t step)
{
	if (step == p->step_count || p->steps[step].kind < STEP_OF_BATCH)
		return step;
	return p->steps[step].batch + 1;
}

/* ---- encoding */

static void put_text(struct buf *out, const char *text)
{
	buf_put_blob(out, text, strlen(text) + 1);
}

static void put_step(struct buf *out, const struct pipeline_step *step)
{
	buf_put_u8(out, (uint8_t)step->outcome);
	if (step->outcome != STEP_FAILED)
		return;
	put_text(out, step->error_code);
	put_text(out, step->error_message != NULL ? step->error_message : "out of memory");
	buf_put_u32le(out, step->error_position);
	buf_put_u8(out, step->constraint);
}

static void put_conn_state(struct buf *out, const struct conn_state *conn)
{
	unsigned switches = 0;

	buf_put_u64le(out, (uint64_t)conn->counters.last_rowid);
	buf_put_u64le(out, (uint64_t)conn->counters.changes);
	buf_put_u64le(out, (uint64_t)conn->counters.total_changes);
	buf_put_u32le(out, (uint32_t)conn->analysis_limit);
	for (unsigned i = 0; i < SWITCH_COUNT; i++)
		switches |= (unsigned)conn->switched[i] << i;
	buf_put_u8(out, (uint8_t)switches);
}

enum query_code commit_record_encode(struct buf *out, const struct stream_run *run, unsigned flags,
				     struct query_error *error)
{
	const struct step_answer *answer = &run->answer;
	const struct pipeline *p = run->pipeline;
	const struct conn_state conn =
	    flags & RECORD_BEFORE_COMMIT ? run_conn_after_transaction(run) : run->at.state.conn;

	if (answer->sent_bytes > 0 || answer->out.len > RECEIPTS_ANSWER_MAX)
		return receipts_refuse_size(answer->sent_bytes + answer->out.len, error);
	buf_put_u8(out, RECEIPTS_PIPELINE_MARK);
	buf_put_u8(out, (uint8_t)flags);
	buf_put(out, run->options.key->fingerprint, QUERY_FINGERPRINT_SIZE);
	buf_put_u32le(out, (uint32_t)run->at.step);
	buf_put_u32le(out, (uint32_t)run->at.offset);
	buf_put_u64le(out, answer->rows);
	put_conn_state(out, &conn);
	for (size_t i = first_step_of_open_batch(p, run->at.step); i < run->at.step; i++)
		put_step(out, &p->steps[i]);
	buf_put(out, answer->out.data, answer->out.len);
	return out->failed || answer->out.failed ? query_error_set_memory(error) : QUERY_OK;
}

/* ---- decoding */

static struct head read_head(struct rd *in)
{
	struct head h = {0};
	unsigned switches;

	in->bad |= rd_u8(in) != RECEIPTS_PIPELINE_MARK;
	h.flags = rd_u8(in);
	h.fingerprint = rd_bytes(in, QUERY_FINGERPRINT_SIZE);
	h.step = rd_u32le(in);
	h.offset = rd_u32le(in);
	h.rows = rd_u64le(in);
	h.conn.counters.last_rowid = (int64_t)rd_u64le(in);
	h.conn.counters.changes = (int64_t)(rd_u64le(in) % STREAM_COUNTER_MAX);
	h.conn.counters.total_changes = (int64_t)(rd_u64le(in) % STREAM_COUNTER_MAX);
	h.conn.analysis_limit = (int)(rd_u32le(in) & INT32_MAX);
	switches = rd_u8(in);
	for (unsigned i = 0; i < SWITCH_COUNT; i++)
		h.conn.switched[i] = switches >> i & 1;
	return h;
}

static const char *read_text(struct rd *in)
{
	size_t len;
	const uint8_t *text = rd_blob(in, ERRMSG_TEXT_MAX, &len);

	in->bad = in->bad || len == 0 || text[len - 1] != '\0';
	return in->bad ? "" : (const char *)text;
}

/* Returns the message of a step that has failed, and else NULL. The step borrows its code. */
static const char *read_step(struct rd *in, struct pipeline_step *step)
{
	const uint8_t outcome = rd_u8(in);
	const char *message;

	in->bad |= outcome > STEP_FAILED;
	step->outcome = in->bad ? STEP_SKIPPED : (enum step_outcome)outcome;
	if (step->outcome != STEP_FAILED)
		return NULL;
	step->error_code = read_text(in);
	message = read_text(in);
	step->error_position = rd_u32le(in);
	step->constraint = rd_u8(in);
	step->outcome_unknown = false;
	step->reason = QUERY_REASON_NONE;
	return message;
}

static bool is_in_pipeline(const struct head *h, const struct pipeline *p)
{
	const struct pipeline_step *step = h->step < p->step_count ? &p->steps[h->step] : NULL;

	if (step == NULL)
		return h->step == p->step_count && h->offset == 0 && !(h->flags & RECORD_BEFORE_COMMIT);
	if ((h->flags & RECORD_BEFORE_COMMIT) && !(step_executes(step) && step->statement.sql != NULL))
		return false;
	return h->offset == 0 || (step->kind == STEP_SEQUENCE && h->offset <= step->statement.sql_len);
}

enum query_code commit_record_check(const struct stream_run *run, const struct buf *record, struct query_error *error)
{
	struct head h;
	struct rd in;

	rd_init(&in, record->data, record->len);
	h = read_head(&in);
	if (in.bad || memcmp(h.fingerprint, run->options.key->fingerprint, QUERY_FINGERPRINT_SIZE) != 0)
		return receipts_refuse_reused_key(error);
	in.bad = !is_in_pipeline(&h, run->pipeline);
	for (size_t i = in.bad ? h.step : first_step_of_open_batch(run->pipeline, h.step); i < h.step; i++)
		read_step(&in, &(struct pipeline_step){0});
	if (!in.bad)
		return QUERY_OK;
	query_error_set(error, QUERY_INTERNAL, "the request has committed before, but its response cannot be restored");
	error->outcome_unknown = true;
	return error->code;
}

void commit_record_restore(struct stream_run *run, const struct buf *record)
{
	struct stream_state *state = &run->at.state;
	struct pipeline *p = run->pipeline;
	struct head h;
	struct rd in;
	size_t len;

	rd_init(&in, record->data, record->len);
	h = read_head(&in);
	for (size_t i = first_step_of_open_batch(p, h.step); i < h.step; i++) {
		const char *message = read_step(&in, &p->steps[i]);

		free(p->steps[i].error_message);
		p->steps[i].error_message = message != NULL ? strdup(message) : NULL;
	}
	assert(!in.bad && run->answer.sent_bytes == 0);
	len = in.left;
	run->answer.out.len = 0;
	buf_put(&run->answer.out, rd_bytes(&in, len), len);
	run->answer.rows = h.rows;
	run->at.step = h.step;
	run->at.offset = h.offset;
	run->at.answer = step_answer_mark(&run->answer);
	run->at.has_committed = true;
	run->has_begun = false;
	state->conn = h.conn;
	state->txn = TXN_NONE;
	run_apply(run, ON_RECORD_FOUND);
	if ((h.flags & RECORD_HAS_TEMPORARIES) && run->stream->temporaries.len == 0)
		state->lacks_temporaries = true;
	if (!(h.flags & RECORD_BEFORE_COMMIT))
		return;
	if (run_statement(run).sql == NULL)
		run->answer.out.failed = true;
	else
		run_pass_without_rows(run);
}

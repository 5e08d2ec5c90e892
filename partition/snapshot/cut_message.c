/* cut_message.c - see cut_message.h. */
#include "partition/snapshot/cut_message.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "gateway/forward/front_fetch.h"

#define RESPONSE_BYTES_MAX 4096

struct call {
	unsigned partition;
	void (*done)(void *arg, unsigned partition, const uint64_t *row);
	void *arg;
	int status;
	struct buf response;
};

bool cut_message_take_row(const struct rows_reader *reader, uint64_t row[CUT_COLUMNS])
{
	if (rows_reader_column_count(reader) < CUT_COLUMNS)
		return false;
	for (size_t i = 0; i < CUT_COLUMNS; i++)
		row[i] = (uint64_t)rows_reader_values(reader)[i].integer;
	return true;
}

static bool read_response(const struct call *call, uint64_t row[CUT_COLUMNS])
{
	struct rows_reader *reader = rows_reader_open(call->response.data, call->response.len);
	bool ok = call->status == 200 && reader != NULL;
	struct query_error error;

	if (ok)
		rows_reader_finish(reader);
	ok = ok && rows_reader_next(reader, &error) == ROWS_RESULT && rows_reader_next(reader, &error) == ROWS_ROW &&
	     cut_message_take_row(reader, row) && rows_reader_next(reader, &error) == ROWS_DONE;
	rows_reader_free(reader);
	return ok;
}

static void on_end(void *arg, enum db_err err, const struct errmsg *)
{
	struct call *call = arg;
	uint64_t row[CUT_COLUMNS];

	if (call->done != NULL)
		call->done(call->arg, call->partition, err == DB_OK && read_response(call, row) ? row : NULL);
	buf_fini(&call->response);
	free(call);
}

static bool post(const struct cut_message *m, struct call *call, const struct buf *body)
{
	struct partition_tries to = {.partition = m->partition,
				     .addresses = m->catalog->partitions[m->partition].addresses};
	const struct http_call_handler handler = {.on_end = on_end,
						  .arg = call,
						  .status = &call->status,
						  .body = &call->response,
						  .body_max = RESPONSE_BYTES_MAX};
	char token[REMOTE_TOKEN_MAX];
	const struct remote_request request = {.address = to.address,
					       .path = STEP_PATH,
					       .token = token,
					       .content_type = STEP_TYPE,
					       .accept = ROWS_ACCEPT,
					       .trace_id = m->trace_id,
					       .timeout_ms = remote_request_timeout_ms(m->deadline_ms, clock_mono_ms()),
					       .body = body->data,
					       .body_len = body->len,
					       .deadline_ms = m->deadline_ms,
					       .is_read = true,
					       .may_skip_pool = true,
					       .at_once = true};
	struct front_fetch *fetch;
	struct errmsg em = {0};
	const bool is_sent =
	    remote_access_partition(frontend_get_options(m->worker->frontend)->access, &to, token, &em) == DB_OK &&
	    to.may_skip_pool && front_fetch_start(&fetch, m->worker, &request, &handler, &em) == DB_OK;

	explicit_bzero(token, sizeof(token));
	return is_sent;
}

bool cut_message_send(const struct cut_message *m)
{
	struct call *call = m->worker->stopping ? NULL : malloc(sizeof(*call));
	struct buf body = {0};
	bool is_sent;

	if (call == NULL)
		return false;
	*call = (struct call){.partition = m->partition, .done = m->done, .arg = m->arg};
	step_encode(&body, m->step);
	buf_puts(&body, CUT_NO_STATEMENT);
	is_sent = !body.failed && post(m, call, &body);
	buf_fini(&body);
	if (!is_sent)
		free(call);
	return is_sent;
}

/*
 * load.c - rqlite's POST /db/load and /boot: an uploaded script or SQLite file (engine/query/dump/load.h), and its answer.
 *
 * It goes the way of any write, to the master and its writer, but may take query.timeout_max_ms.
 */
#include <inttypes.h>

#include "common/base/log.h"
#include "common/http/upload.h"
#include "engine/query/idempotency/keys.h"
#include "gateway/front_request.h"

/* As in rqlite, an error of a script's statement stands in its result, with status 200. Other errors stand there, too,
 * and beside it in the usual shape. */
static int put_error(struct buf *body, const struct query_error *error, bool is_script)
{
	bool is_statements = is_script && (error->code == QUERY_SQL_ERROR || error->code == QUERY_CONSTRAINT ||
					   error->code == QUERY_FORBIDDEN);

	buf_puts(body, "{\"error\":");
	json_put_string(body, error->message, strlen(error->message));
	buf_puts(body, "}]");
	if (is_statements)
		return 200;
	json_put_member(body, "error", error->message);
	buf_put_u8(body, ',');
	answer_put_error_fields(body, error);
	return query_code_http_status(error->code);
}

/* rqlite leaves out what is 0. */
static void put_result(struct buf *body, const struct query_load *load)
{
	buf_put_u8(body, '{');
	if (load->last_insert_id != 0)
		buf_printf(body, "\"last_insert_id\":%" PRId64 "%s", load->last_insert_id,
			   load->rows_affected != 0 ? "," : "");
	if (load->rows_affected != 0)
		buf_printf(body, "\"rows_affected\":%" PRId64, load->rows_affected);
	buf_puts(body, "}]");
}

int frontend_put_load_answer(struct buf *body, const struct query_load *load, const struct query_error *error)
{
	bool is_script = load->bytes != NULL && !query_load_is_file(load);
	int status = 200;

	log_info("a load of %zu bytes has ended: %s", load->len, query_code_name(error->code));
	buf_puts(body, "{\"results\":[");
	if (error->code != QUERY_OK)
		status = put_error(body, error, is_script);
	else if (is_script)
		put_result(body, load);
	else
		buf_put_u8(body, ']');
	buf_puts(body, "}\n");
	return status;
}

static void reply(struct http_request *http, const struct query_load *load, const struct query_error *error)
{
	struct buf body = {0};

	http_request_note_failure(http, error->code);
	http_reply(http, frontend_put_load_answer(&body, load, error), "application/json", &body);
}

void load_reply(struct front_request *req, const struct query_error *error)
{
	activity_end(req->query->activity, error->code != QUERY_OK ? error : NULL);
	reply(req->http, req->load, error);
}

/* A request and its load are one block of memory. */
struct load_request {
	struct front_request req;
	struct query_load load;
};

static void start(struct http_request *http, const struct query_load *load)
{
	static const struct query_statement listed = {.sql = "POST /db/load", .sql_len = sizeof("POST /db/load") - 1};
	struct load_request *l = front_request_create(sizeof(*l), REQUEST_LOAD, http, UINT64_MAX);

	if (l == NULL)
		return;
	l->load = *load;
	l->req.load = &l->load;
	front_request_begin_activity(&l->req);
	activity_set_sql(l->req.query->activity, &listed, 1);
	l->load.cancelled = &l->req.query->activity->cancelled;
	front_request_dispatch(&l->req);
}

void frontend_on_load(struct http_request *http, bool must_be_file)
{
	struct query_load load = {0};
	struct query_error error = {0};

	load.bytes = http_request_upload(http, &load.len);
	if (load.bytes == NULL)
		query_error_set(&error, QUERY_UNAUTHORIZED, "the token was not valid yet when the request began");
	else if (http_request_header(http, IDEMPOTENCY_KEY_HEADER) != NULL)
		query_error_set(&error, QUERY_BAD_REQUEST,
				IDEMPOTENCY_KEY_HEADER " works only for pipelines; remove it");
	else if (must_be_file && !query_load_is_file(&load))
		query_error_set(&error, QUERY_BAD_REQUEST, "invalid SQLite data");
	if (error.code == QUERY_OK)
		start(http, &load);
	else
		reply(http, &load, &error);
}

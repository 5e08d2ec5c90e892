/* show.c - answers SHOW statements, whose rows come from the node instead of from a client's SQL. */
#include <inttypes.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/time_text.h"
#include "common/json/json.h"
#include "engine/query/feed/feed_state.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/destinations.h"

void show_message(struct front_request *req, const char *message)
{
	const struct frontend_options *options = frontend_get_options(req->worker->frontend);
	struct buf answer = {0};

	buf_puts(&answer, "{\"status\":\"ok\",\"rows_affected\":0,\"last_insert_id\":0,\"message\":");
	json_put_string(&answer, message, strlen(message));
	answer_put_trailer(&answer, front_visible_lsn(req->worker), options->node_id,
			   clock_mono_us() - req->started_us);
	http_reply(req->http, 200, "application/json", &answer);
	front_request_free(req);
}

/* It has no budget, because the slow-query threads may all be busy. */
void show_rows(struct front_request *req, const char *select, const struct buf *json, const char *warning)
{
	const struct query_param param = {.value = {QUERY_TEXT, .data = {(const char *)json->data, json->len}}};
	const struct query_request query = {.role = req->query->role,
					    .statements = &(struct query_statement){select, strlen(select), &param, 1},
					    .statement_count = 1,
					    .from_statements = req->query->from_statements,
					    .format = req->query->format,
					    .integer_texts = req->query->integer_texts,
					    .claim = &group_unchecked};
	struct query_error error = {QUERY_INTERNAL, -1, .message = "the rows of SHOW cannot be formatted"};
	struct buf out = {0};

	if (json->failed || query_read(req->worker->conn, &query, &(struct query_read_limits){0}, NULL, req->started_us,
				       &out, &error) != QUERY_ANSWERED) {
		buf_fini(&out);
		front_request_fail_with(req, &error);
		return;
	}
	if (warning[0] != '\0' && query.format != QUERY_NDJSON) {
		out.len -= strlen("}\n");
		buf_puts(&out, ",\"warning\":");
		json_put_string(&out, warning, strlen(warning));
		buf_puts(&out, "}\n");
	}
	http_reply(req->http, 200, front_content_type(&query), &out);
	front_request_free(req);
}

static void put_feed(struct buf *json, const struct feed_state *state)
{
	const struct feed_position oldest = feed_row_end(&state->oldest), newest = feed_row_end(&state->newest);
	char oldest_id[FEED_ID_MAX], newest_id[FEED_ID_MAX];

	feed_id_format(&oldest, oldest_id);
	feed_id_format(&newest, newest_id);
	buf_printf(json, "[\"on\",\"%s\",\"%s\",\"%s\",%" PRIu64 "]", oldest_id, newest_id,
		   time_text(state->oldest.time_us).text, state->bytes);
}

static void show_feed(struct front_request *req)
{
	struct query_error error = {.statement = -1};
	struct feed_state state;
	struct buf json = {0};

	if (feed_state_read_public(req->worker->conn, &state, &error) != QUERY_OK) {
		front_request_fail_with(req, &error);
		return;
	}
	if (state.is_on)
		put_feed(&json, &state);
	else
		buf_puts(&json, "[\"off\",null,null,null,0]");
	show_rows(req,
		  "SELECT ?1->>0 AS state, ?1->>1 AS oldest, ?1->>2 AS newest, ?1->>3 AS oldest_time, ?1->>4 AS bytes",
		  &json, "");
	buf_fini(&json);
}

struct json *frontend_read_sinks(struct http_request *http, struct errmsg *em)
{
	struct front_worker *w = http_worker_data(http_request_worker(http));
	const struct frontend_options *options = frontend_get_options(w->frontend);

	return options->describe_sinks(options->sinks, w->conn->db, em);
}

static void show_sinks(struct front_request *req)
{
	struct errmsg em = {0};
	struct json *rows = frontend_read_sinks(req->http, &em);
	struct buf json = {0};

	if (rows == NULL) {
		front_request_fail(req, QUERY_INTERNAL, em.text);
		return;
	}
	json_write(&json, rows);
	json_free(rows);
	show_rows(req,
		  "SELECT value->>'name' AS name, value->>'state' AS state, value->>'position' AS position, "
		  "value->>'lag_events' AS lag_events, value->>'error' AS error FROM json_each(?1) ORDER BY 1",
		  &json, "");
	buf_fini(&json);
}

void show_here(struct front_request *req)
{
	if (req->kind == REQUEST_SHOW_FEED)
		show_feed(req);
	else if (req->kind == REQUEST_SHOW_PARTITIONS)
		show_partitions(req);
	else if (req->kind == REQUEST_QUERIES)
		queries_answer(req);
	else if (req->kind == REQUEST_ABANDON)
		abandon_partition(req);
	else
		show_sinks(req);
}

bool frontend_get_feed_bytes(struct http_request *http, uint64_t *bytes)
{
	struct front_worker *w = http_worker_data(http_request_worker(http));
	struct query_error error;
	struct feed_state state;
	enum query_code code = feed_state_read(w->conn, &state, &error);

	*bytes = state.bytes;
	return code == QUERY_OK;
}

const struct catalog *frontend_get_catalog(struct http_request *http)
{
	struct front_worker *w = http_worker_data(http_request_worker(http));
	const struct catalog *catalog;
	struct query_error error;

	return group_catalog(w->conn, &catalog, &error) == QUERY_OK ? catalog : NULL;
}

bool frontend_is_removed(struct http_request *http, char *reason, size_t size)
{
	const struct catalog *catalog = frontend_get_catalog(http);
	struct query_error error;

	if (catalog == NULL || catalog_is_joining(catalog) || catalog_check_member(catalog, &error) == QUERY_OK)
		return false;
	snprintf(reason, size, "%s", error.message);
	return true;
}

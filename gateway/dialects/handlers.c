/* handlers.c - see handlers.h: hands each dialect its part of the HTTP request, and starts the exchange. */
#include "gateway/dialects/handlers.h"

#include <strings.h>

#include "gateway/dialects/exchange.h"
#include "gateway/dialects/libsql_batch.h"
#include "gateway/dialects/mcp.h"
#include "gateway/dialects/rqlite.h"
#include "gateway/front_request.h"

#define PLAIN_TYPE         "text/plain"
#define GRPC_TYPE          "application/grpc"
#define GRPC_UNIMPLEMENTED "12"
#define NO_SYNC            "Grizzly has no embedded replicas: remove syncUrl, and give its http:// or https:// address as the url"

static const struct cluster_config *config_of(const struct http_request *http)
{
	const struct front_worker *w = http_worker_data(http_request_worker(http));

	return frontend_get_options(w->frontend)->config;
}

static bool has_type(const struct http_request *http, const char *prefix)
{
	const char *type = http_request_header(http, "Content-Type");

	return type != NULL && strncasecmp(type, prefix, strlen(prefix)) == 0;
}

static void start_rqlite(struct http_request *http, enum rqlite_endpoint endpoint)
{
	struct translation *t;
	struct rqlite_input input = {.endpoint = endpoint,
				     .options = http_request_options(http),
				     .is_plain_text = has_type(http, PLAIN_TYPE),
				     .statements_max = config_of(http)->query.statements_max};

	if (strcmp(http_request_method_name(http), "POST") == 0)
		input.body = http_request_body(http, &input.body_len);
	t = rqlite_translate(&input);
	if (t != NULL && t->wants_redirect && rqlite_redirect(http))
		t->dialect->destroy(t);
	else
		exchange_start(http, t);
}

void rqlite_on_execute(void *, struct http_request *http)
{
	start_rqlite(http, RQLITE_EXECUTE);
}

void rqlite_on_query(void *, struct http_request *http)
{
	start_rqlite(http, RQLITE_QUERY);
}

void rqlite_on_request(void *, struct http_request *http)
{
	start_rqlite(http, RQLITE_REQUEST);
}

void libsql_on_batch(void *, struct http_request *http)
{
	size_t len;
	const void *body = http_request_body(http, &len);

	exchange_start(http, libsql_batch_translate(body, len, config_of(http)->query.statements_max));
}

/* Clients probe for it, and fall back to JSON after an error status. */
void libsql_on_protobuf(void *, struct http_request *http)
{
	http_reply_errorf(http, QUERY_NOT_FOUND, "Grizzly has no Protobuf: send JSON to /v3/pipeline or /v3/cursor");
}

/* libSQL syncs embedded replicas in gRPC-Web, or in plain HTTP if this probe succeeds. Only with the second protocol
 * does the message of the refusal reach the program; with the first it is only logged. */
void libsql_on_sync_probe(void *, struct http_request *http)
{
	http_reply_text(http, "application/json", "{\"current_generation\":1}\n");
}

void libsql_on_sync(void *, struct http_request *http)
{
	if (!has_type(http, GRPC_TYPE)) {
		http_reply_errorf(http, QUERY_NOT_FOUND, NO_SYNC);
		return;
	}
	http_reply_add_header(http, "grpc-status", GRPC_UNIMPLEMENTED);
	http_reply_add_header(http, "grpc-message", NO_SYNC);
	http_reply_text(http, GRPC_TYPE "-web+proto", "");
}

static enum query_code check_mcp_access(const struct http_request *http, struct query_error *error)
{
	if (!config_of(http)->mcp)
		return query_error_set(error, QUERY_NOT_FOUND, "/mcp is off; the setting \"mcp\" turns it on");
	if (!http_request_origin_allowed(http))
		return query_error_set(error, QUERY_FORBIDDEN, "the request's Origin is not in \"http.cors_origins\"");
	return QUERY_OK;
}

void mcp_on_message(void *, struct http_request *http)
{
	struct mcp_input input = {.version = http_request_header(http, "MCP-Protocol-Version"),
				  .method = http_request_header(http, "Mcp-Method"),
				  .name = http_request_header(http, "Mcp-Name")};
	struct query_error error;

	if (check_mcp_access(http, &error) != QUERY_OK) {
		http_reply_error(http, &error);
		return;
	}
	input.body = http_request_body(http, &input.body_len);
	exchange_start(http, mcp_translate(&input));
}

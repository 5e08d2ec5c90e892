/* mcp.c - see mcp.h: messages, versions and methods. The tools are in mcp_tools.c. */
#include "gateway/dialects/mcp.h"

#include <stdlib.h>

#include "common/base/words.h"
#include "common/json/base64.h"
#include "config.h"
#include "gateway/dialects/mcp_tools.h"

#define BODY_BYTES_MAX ((size_t)1 << 20)
#define META_PREFIX    "io.modelcontextprotocol/"
#define SERVER_INFO    "{\"name\":\"grizzly\",\"version\":\"" PACKAGE_VERSION "\"}"
#define CAPABILITIES   "\"capabilities\":{\"tools\":{}}"
#define CACHE_HINTS    ",\"ttlMs\":60000,\"cacheScope\":\"private\""

enum rpc_code {
	RPC_PARSE_ERROR = -32700,
	RPC_INVALID_REQUEST = -32600,
	RPC_METHOD_NOT_FOUND = -32601,
	RPC_INVALID_PARAMS = -32602,
	RPC_HEADER_MISMATCH = -32020,
	RPC_UNSUPPORTED_VERSION = -32022,
};

/* Newest first. All but the first begin with "initialize". The batches of 2025-03-26 are refused. */
static const char *const versions[] = {"2026-07-28", "2025-11-25", "2025-06-18", "2025-03-26", NULL};

struct mcp {
	struct mcp_call call; /* first, because it begins with the translation */
	struct json *message;
	const struct json *id;     /* NULL: it has no valid one */
	const struct json *params; /* NULL: none */
	const char *method;
	bool is_current; /* of versions[0] */
};

static bool is_same(const char *a, const char *b)
{
	return a != NULL && b != NULL && strcmp(a, b) == 0;
}

static void put_versions(struct buf *out)
{
	size_t i;

	for (i = 0; versions[i] != NULL; i++)
		buf_printf(out, "%c\"%s\"", i == 0 ? '[' : ',', versions[i]);
	buf_put_u8(out, ']');
}

/* ---- answers */

/* Up to the opening brace of the member "result" or "error". */
static void begin_answer(struct mcp *m, const char *member)
{
	buf_puts(&m->call.t.out, "{\"jsonrpc\":\"2.0\"");
	if (m->id != NULL) {
		buf_puts(&m->call.t.out, ",\"id\":");
		json_write(&m->call.t.out, m->id);
	}
	buf_printf(&m->call.t.out, ",\"%s\":{", member);
}

static void end_answer(struct mcp *m, int status)
{
	buf_puts(&m->call.t.out, "}}\n");
	m->call.t.status = status;
	m->call.t.is_done = true;
}

static void end_result(struct mcp *m)
{
	if (m->is_current)
		buf_puts(&m->call.t.out,
			 ",\"resultType\":\"complete\",\"_meta\":{\"" META_PREFIX "serverInfo\":" SERVER_INFO "}");
	end_answer(m, 200);
}

static void begin_error(struct mcp *m, enum rpc_code code, const char *message)
{
	buf_clear(&m->call.t.out);
	begin_answer(m, "error");
	buf_printf(&m->call.t.out, "\"code\":%d,\"message\":", code);
	json_put_string(&m->call.t.out, message, strlen(message));
}

static void fail(struct mcp *m, int status, enum rpc_code code, const char *message)
{
	begin_error(m, code, message);
	end_answer(m, status);
}

static void refuse_version(struct mcp *m, const char *version)
{
	begin_error(m, RPC_UNSUPPORTED_VERSION, "unsupported protocol version");
	buf_puts(&m->call.t.out, ",\"data\":{\"supported\":");
	put_versions(&m->call.t.out);
	json_put_member(&m->call.t.out, "requested", version);
	buf_put_u8(&m->call.t.out, '}');
	end_answer(m, 400);
}

/* ---- calling a tool */

static void on_end(void *arg, const struct query_error *error, uint64_t)
{
	struct mcp *m = arg;

	begin_answer(m, "result");
	mcp_call_put_result(&m->call, error, &m->call.t.out);
	end_result(m);
}

/* Wrong arguments are a failure of the tool, not of the protocol: the model sees it, and can correct them. */
static void call_tool(struct mcp *m)
{
	struct query_error error;

	m->call.tool = mcp_tool_find(json_get_string(m->params, "name"));
	m->call.arguments = json_get(m->params, "arguments");
	if (m->call.tool == NULL)
		fail(m, 200, RPC_INVALID_PARAMS, "unknown tool; tools/list names the tools");
	else if (mcp_call_check(&m->call, &error) != QUERY_OK)
		on_end(m, &error, 0);
}

/* ---- the other methods */

/* Appends the members of the result. False: there is no such method. */
static bool put_method_result(const struct mcp *m, struct buf *out)
{
	const char *wanted = json_get_string(m->params, "protocolVersion");

	if (is_same(m->method, "tools/list")) {
		buf_puts(out, "\"tools\":");
		mcp_tools_put_list(out);
		buf_puts(out, m->is_current ? CACHE_HINTS : "");
	} else if (is_same(m->method, "server/discover")) {
		buf_puts(out, CAPABILITIES CACHE_HINTS ",\"supportedVersions\":");
		put_versions(out);
	} else if (!m->is_current && is_same(m->method, "initialize")) {
		buf_printf(out, "\"protocolVersion\":\"%s\"," CAPABILITIES ",\"serverInfo\":" SERVER_INFO,
			   word_index(wanted, versions, SIZE_MAX) > 0 ? wanted : versions[1]);
	} else {
		return !m->is_current && is_same(m->method, "ping");
	}
	return true;
}

static void run_method(struct mcp *m)
{
	begin_answer(m, "result");
	if (put_method_result(m, &m->call.t.out))
		end_result(m);
	else
		fail(m, m->is_current ? 404 : 200, RPC_METHOD_NOT_FOUND,
		     "method not found; this server has tools only");
}

/* ---- the message */

/* The header has the name itself, or =?base64?…?= */
static bool header_has_name(const char *header, const char *name)
{
	static const char prefix[] = "=?base64?", suffix[] = "?=";
	size_t len = header != NULL ? strlen(header) : 0, frame = strlen(prefix) + strlen(suffix);
	uint8_t *decoded;
	bool agrees;

	if (len < frame || strncmp(header, prefix, strlen(prefix)) != 0 ||
	    !is_same(header + len - strlen(suffix), suffix))
		return is_same(header, name);
	decoded = malloc(len);
	agrees = decoded != NULL && name != NULL &&
		 base64_decode(decoded, &len, header + strlen(prefix), len - frame) && word_is(decoded, len, name);
	free(decoded);
	return agrees;
}

/* A proxy may route or permit a request by these headers, so they must say what the body says. */
static bool headers_agree(const struct mcp *m, const struct mcp_input *input, const char *version)
{
	return is_same(input->version, version) && is_same(input->method, m->method) &&
	       (!is_same(m->method, "tools/call") || header_has_name(input->name, json_get_string(m->params, "name")));
}

static void take_request(struct mcp *m, const struct mcp_input *input)
{
	const struct json *meta = json_get(m->params, "_meta");
	const char *in_body = json_get_string(meta, META_PREFIX "protocolVersion");
	const char *version = in_body != NULL ? in_body : input->version;

	m->is_current = is_same(in_body, versions[0]) || is_same(input->version, versions[0]);
	if (version != NULL && word_index(version, versions, SIZE_MAX) < 0)
		refuse_version(m, version);
	else if (m->is_current && in_body == NULL)
		fail(m, 400, RPC_INVALID_PARAMS, "_meta needs " META_PREFIX "protocolVersion");
	else if (m->is_current && !headers_agree(m, input, in_body))
		fail(m, 400, RPC_HEADER_MISMATCH,
		     "the headers MCP-Protocol-Version, Mcp-Method and Mcp-Name must repeat the values of the body");
	else if (is_same(m->method, "tools/call"))
		call_tool(m);
	else
		run_method(m);
}

static void take_message(struct mcp *m, const struct mcp_input *input)
{
	const struct json *id = json_get(m->message, "id");

	m->id = json_type_of(id) == JSON_STRING || json_type_of(id) == JSON_INTEGER ? id : NULL;
	m->method = json_get_string(m->message, "method");
	m->params = json_get(m->message, "params");
	if (!is_same(json_get_string(m->message, "jsonrpc"), "2.0") || m->method == NULL || m->id != id) {
		fail(m, 400, RPC_INVALID_REQUEST, "expected one request or notification of JSON-RPC 2.0");
	} else if (id != NULL) {
		take_request(m, input);
	} else { /* a notification; none concerns a server without sessions */
		m->call.t.status = 202;
		m->call.t.is_done = true;
	}
}

static void destroy(void *arg)
{
	struct mcp *m = arg;

	json_free(m->message);
	buf_fini(&m->call.output);
	buf_fini(&m->call.t.out);
	free(m);
}

struct translation *mcp_translate(const struct mcp_input *input)
{
	static const struct dialect dialect = {
	    mcp_call_put_query, {mcp_call_add_row, mcp_call_end_result}, on_end, destroy};
	struct mcp *m = calloc(1, sizeof(*m));
	struct json_error error;

	if (m == NULL)
		return NULL;
	m->call.t = (struct translation){.dialect = &dialect, .role_max = AUTH_READ, .status = 200};
	if (input->body_len > BODY_BYTES_MAX)
		fail(m, 413, RPC_INVALID_REQUEST, "the message is larger than 1 MiB");
	else if ((m->message = json_parse(input->body, input->body_len, &error)) == NULL)
		fail(m, 400, RPC_PARSE_ERROR, error.text);
	else
		take_message(m, input);
	return &m->call.t;
}

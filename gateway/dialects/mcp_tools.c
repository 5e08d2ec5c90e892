/* mcp_tools.c - see mcp_tools.h. */
#include "gateway/dialects/mcp_tools.h"

#include "common/api/known_messages.h"
#include "common/api/request_options.h"

#define STEPS_MAX 4

enum tool_input { INPUT_NONE, INPUT_TABLE, INPUT_SQL };

struct mcp_tool {
	const char *name;
	const char *description;
	enum tool_input input;
	struct {
		const char *key; /* of its rows in the output; NULL: no more steps */
		const char *sql; /* INPUT_TABLE: the table's name is ?1. INPUT_SQL: the client's SQL follows */
	} steps[STEPS_MAX];
};

static const struct {
	const char *required; /* an argument that is a string; NULL: none */
	const char *properties;
} inputs[] = {
    [INPUT_NONE] = {NULL, ""},
    [INPUT_TABLE] = {"table", "\"table\":{\"type\":\"string\",\"description\":\"Name of a table or view, unquoted\"}"},
    [INPUT_SQL] = {"sql", "\"sql\":{\"type\":\"string\",\"description\":\"One statement in SQLite's dialect\"},"
			  "\"params\":{\"type\":\"array\",\"description\":\"A value for each ? in the statement\","
			  "\"items\":{\"type\":[\"string\",\"number\",\"boolean\",\"null\"]}}"},
};

static const struct mcp_tool tools[] = {
    {"list_tables",
     "List the tables and views of the database.",
     INPUT_NONE,
     {{"tables", "SELECT name, type FROM pragma_table_list WHERE schema = 'main' AND type <> 'shadow' "
		 "AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '_grizzly_*' ORDER BY name"}}},
    {"describe_table",
     "Show the definition, columns, indexes and foreign keys of a table or view.",
     INPUT_TABLE,
     {{"definition",
       "SELECT name, type, sql FROM sqlite_schema WHERE name = ?1 COLLATE NOCASE AND type IN ('table', 'view')"},
      {"columns", "SELECT name, type, [notnull] AS not_null, dflt_value AS [default], pk AS primary_key "
		  "FROM pragma_table_xinfo(?1) WHERE hidden <> 1"},
      {"indexes", "SELECT name, [unique], partial, (SELECT group_concat(coalesce(c.name, '(expression)'), ', ') "
		  "FROM pragma_index_info(i.name) AS c) AS columns FROM pragma_index_list(?1) AS i ORDER BY name"},
      {"foreign_keys", "SELECT id, [from], [table], [to], on_update, on_delete FROM pragma_foreign_key_list(?1)"}}},
    {"query",
     "Run one SQL statement that only reads, and return its rows. A long result is cut and marked as truncated: use "
     "LIMIT or aggregates. A table of another cluster is written host:port@table.",
     INPUT_SQL,
     {{"rows", ""}}},
    {"explain",
     "Show which indexes and scans SQLite would use for a statement, without running it.",
     INPUT_SQL,
     {{"plan", "EXPLAIN QUERY PLAN "}}},
};

#define TOOL_COUNT (sizeof(tools) / sizeof(tools[0]))

void mcp_tools_put_list(struct buf *out)
{
	const struct mcp_tool *tool;

	for (tool = tools; tool < tools + TOOL_COUNT; tool++) {
		buf_printf(out, "%c{\"name\":\"%s\",\"description\":\"%s\",", tool == tools ? '[' : ',', tool->name,
			   tool->description);
		buf_printf(out, "\"inputSchema\":{\"type\":\"object\",\"properties\":{%s}",
			   inputs[tool->input].properties);
		if (inputs[tool->input].required != NULL)
			buf_printf(out, ",\"required\":[\"%s\"]", inputs[tool->input].required);
		buf_puts(out, "},\"annotations\":{\"readOnlyHint\":true}}");
	}
	buf_put_u8(out, ']');
}

const struct mcp_tool *mcp_tool_find(const char *name)
{
	const struct mcp_tool *tool;

	for (tool = tools; name != NULL && tool < tools + TOOL_COUNT; tool++)
		if (strcmp(tool->name, name) == 0)
			return tool;
	return NULL;
}

/* ---- the request to /query */

enum query_code mcp_call_check(const struct mcp_call *call, struct query_error *error)
{
	const char *required = inputs[call->tool->input].required;

	if (required != NULL && json_get_string(call->arguments, required) == NULL)
		return query_error_set(error, QUERY_BAD_REQUEST, "%s needs the argument \"%s\", a string",
				       call->tool->name, required);
	if (json_get(call->arguments, "as_of") != NULL)
		return query_error_set(error, QUERY_BAD_REQUEST, OPTIONS_NO_AS_OF);
	return QUERY_OK;
}

static void put_statement(const struct mcp_call *call, const char *step_sql, struct buf *body)
{
	const struct json *params = json_get(call->arguments, "params");
	enum tool_input input = call->tool->input;
	struct buf sql = {0};

	buf_puts(&sql, step_sql);
	if (input == INPUT_SQL)
		buf_puts(&sql, json_get_string(call->arguments, "sql"));
	buf_puts(body, "{\"sql\":");
	json_put_string(body, span_of(&sql).p, sql.len);
	if (input == INPUT_TABLE) {
		buf_puts(body, ",\"params\":[");
		json_write(body, json_get(call->arguments, "table"));
		buf_put_u8(body, ']');
	} else if (input == INPUT_SQL && params != NULL && json_type_of(params) != JSON_NULL) {
		buf_puts(body, ",\"params\":");
		json_write(body, params);
	}
	buf_put_u8(body, '}');
	body->failed = body->failed || sql.failed;
	buf_fini(&sql);
}

static bool has_step(const struct mcp_call *call, size_t i)
{
	return i < STEPS_MAX && call->tool->steps[i].key != NULL;
}

void mcp_call_put_query(void *arg, struct buf *body)
{
	const struct mcp_call *call = arg;
	size_t i;

	buf_puts(body, "{\"format\":\"objects\",\"integers\":\"text\",\"statements\":");
	for (i = 0; has_step(call, i); i++) {
		buf_put_u8(body, i == 0 ? '[' : ',');
		put_statement(call, call->tool->steps[i].sql, body);
	}
	buf_puts(body, "]}");
}

/* ---- the output */

/* Begins the result's array unless it has begun. False: the result is not shown. */
static bool open_rows(struct mcp_call *call, const struct answer_result *result)
{
	if (call->t.has_enough || !has_step(call, result->index))
		return false;
	if (!call->in_rows)
		buf_printf(&call->output, "%c\"%s\":[", result->index == 0 ? '{' : ',',
			   call->tool->steps[result->index].key);
	call->in_rows = true;
	return true;
}

void mcp_call_add_row(void *arg, const struct answer_result *result, struct span row)
{
	struct mcp_call *call = arg;

	if (!open_rows(call, result))
		return;
	call->t.has_enough =
	    call->row_count++ == MCP_ROWS_MAX || call->output.len + span_len(row) > MCP_OUTPUT_BYTES_MAX;
	if (call->t.has_enough)
		return;
	if (result->row_count > 0)
		buf_put_u8(&call->output, ',');
	span_put(&call->output, row);
}

void mcp_call_end_result(void *arg, const struct answer_result *result)
{
	struct mcp_call *call = arg;

	if (open_rows(call, result))
		buf_put_u8(&call->output, ']');
	call->in_rows = false;
}

/* Replaces the output by a message if the call has failed. A read that was stopped for its length has not. */
static bool put_failure(struct mcp_call *call, const struct query_error *error)
{
	bool has_error = error->code != QUERY_OK && !call->t.has_enough;

	if (!has_error && (call->tool->input != INPUT_TABLE || call->row_count > 0))
		return false;
	buf_clear(&call->output);
	if (!has_error)
		buf_printf(&call->output, "no such table: %.200s", json_get_string(call->arguments, "table"));
	else if (error->reason == QUERY_REASON_ROLE && !message_is(error->message, MESSAGE_RIGHT_MISSING))
		buf_puts(&call->output, "this tool is read-only; the statement would change the database");
	else
		buf_puts(&call->output, error->message);
	return true;
}

void mcp_call_put_result(struct mcp_call *call, const struct query_error *error, struct buf *out)
{
	bool has_failed = put_failure(call, error);

	if (!has_failed) {
		buf_puts(&call->output, call->t.has_enough ? "],\"truncated\":true}" : "}");
		buf_puts(out, "\"structuredContent\":");
		span_put(out, span_of(&call->output));
		buf_put_u8(out, ',');
	}
	buf_puts(out, "\"content\":[{\"type\":\"text\",\"text\":");
	json_put_string(out, span_of(&call->output).p, call->output.len);
	buf_printf(out, "}],\"isError\":%s", has_failed ? "true" : "false");
	out->failed = out->failed || call->output.failed;
}

/*
 * mcp_tools.h - the tools of the MCP endpoint. Each is one request to /query that reads. Pure.
 *
 * A tool's output is an object with an array of rows for each statement. A language model reads it, so it is cut at
 * MCP_ROWS_MAX rows or MCP_OUTPUT_BYTES_MAX, and then has "truncated":true.
 */
#ifndef GRIZZLY_GATEWAY_DIALECTS_MCP_TOOLS_H
#define GRIZZLY_GATEWAY_DIALECTS_MCP_TOOLS_H

#include "common/json/json.h"
#include "gateway/dialects/translation.h"

#define MCP_ROWS_MAX         1000
#define MCP_OUTPUT_BYTES_MAX ((size_t)256 << 10)

struct mcp_tool;

/* One call of a tool. The caller sets the first three members, and frees `output`. */
struct mcp_call {
	struct translation t;
	const struct mcp_tool *tool;
	const struct json *arguments; /* borrowed; NULL: none */
	struct buf output;
	size_t row_count;
	bool in_rows;
};

void mcp_tools_put_list(struct buf *out);               /* the array of tools/list */
const struct mcp_tool *mcp_tool_find(const char *name); /* NULL: there is none, or name is NULL */

enum query_code mcp_call_check(const struct mcp_call *call, struct query_error *error); /* its arguments */
/* These three are for struct dialect. */
void mcp_call_put_query(void *arg, struct buf *body);
void mcp_call_add_row(void *arg, const struct answer_result *result, struct span row);
void mcp_call_end_result(void *arg, const struct answer_result *result);
/* Appends the members of the result of tools/call: the output, or the error if it is not QUERY_OK. */
void mcp_call_put_result(struct mcp_call *call, const struct query_error *error, struct buf *out);

#endif

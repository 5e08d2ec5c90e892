/*
 * mcp.h - the dialect of POST /mcp: the Model Context Protocol over streamable HTTP (docs/develop/mcp.md). Pure.
 *
 * The server keeps no session and sends no events: each JSON-RPC request gets one JSON answer, from any node. It speaks
 * revision 2026-07-28, whose requests name their version, and the older ones, whose clients begin with "initialize".
 */
#ifndef GRIZZLY_GATEWAY_DIALECTS_MCP_H
#define GRIZZLY_GATEWAY_DIALECTS_MCP_H

#include "gateway/dialects/translation.h"

struct mcp_input {
	const void *body;
	size_t body_len;
	const char *version, *method, *name; /* the headers MCP-Protocol-Version, Mcp-Method, Mcp-Name; NULL: absent */
};

/* The translation is done already unless the request calls a tool. NULL: out of memory. */
struct translation *mcp_translate(const struct mcp_input *input);

#endif

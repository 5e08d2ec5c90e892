/*
 * cors.h - the headers that let a browser show an answer to web pages of other origins ("http.cors_origins").
 *
 * Access-Control-Allow-Credentials is never among them: pages send the token themselves, in a header.
 */
#ifndef GRIZZLY_COMMON_HTTP_CORS_H
#define GRIZZLY_COMMON_HTTP_CORS_H

#include "common/base/buf.h"
#include "common/config/config.h"

/* Appends these headers as lines, for an answer that evhttp does not write; head: the request's first bytes, which may
 * name its Origin. */
void http_cors_put_lines(struct buf *out, const struct config_cors *cors, const char *head, size_t len);

/* Appends a whole answer to a preflight request (OPTIONS). False: head begins another request, or no origin is allowed.
 */
bool http_cors_put_preflight(struct buf *out, const struct config_cors *cors, const char *head, size_t len);

/* Values of further headers in the answer to a preflight request. */
#define HTTP_CORS_ALLOW_HEADERS                                                                                        \
	"Authorization, Content-Type, Content-Encoding, Accept, X-Request-Id, Grizzly-Role-Max, Grizzly-Timeout-Ms, "  \
	"MCP-Protocol-Version, Mcp-Method, Mcp-Name, Last-Event-ID, Grizzly-Idempotency-Key, Grizzly-Cancel-Key, "     \
	"Grizzly-Suggest-Decider, Grizzly-Cancel-On-Close"
#define HTTP_CORS_MAX_AGE_S "600"

#endif

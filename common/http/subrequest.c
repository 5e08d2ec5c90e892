/*
 * subrequest.c - see server.h: a request that a handler makes to another handler, on behalf of its own client.
 *
 * A subrequest is a copy of its parent with another body. It borrows the parent's connection and headers and never
 * writes to the connection: request.c and stream.c hand its answer to the functions here.
 */
#include "common/http/internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct http_request *http_subrequest_create(struct http_request *parent, const void *body, size_t len,
					    enum auth_role role_max, const struct http_subrequest_handler *handler)
{
	struct http_request *sub = malloc(sizeof(*sub));

	assert(parent->child == NULL);
	if (sub == NULL)
		return NULL;
	*sub = (struct http_request){.gone = atomic_load(&parent->gone)};
	memcpy(sub, parent, offsetof(struct http_request, gone));
	sub->parent = parent;
	sub->body = body;
	sub->body_len = len;
	sub->handler = *handler;
	sub->stream = NULL;
	sub->has_begun = false;
	sub->grant = auth_grant_limit(sub->grant, role_max);
	sub->has_had_child = false;
	sub->activity.is_continuation = parent->has_had_child;
	parent->has_had_child = true;
	parent->child = sub;
	return sub;
}

void http_subrequest_pause(struct http_request *sub, bool paused)
{
	if (sub->stream != NULL)
		http_stream_pause(sub->stream, paused);
}

void http_subrequest_cancel(struct http_request *sub)
{
	http_request_client_gone(sub);
}

void http_subrequest_deliver(struct http_request *sub, const char *content_type, const void *bytes, size_t len)
{
	sub->response_type = content_type;
	if (sub->conn != NULL && len > 0)
		sub->handler.on_body(sub->handler.arg, bytes, len);
}

void http_subrequest_end(struct http_request *sub, bool whole)
{
	const struct http_subrequest_handler handler = sub->handler;

	whole = whole && sub->conn != NULL;
	sub->parent->child = NULL;
	free(sub);
	handler.on_end(handler.arg, whole);
}

bool http_is_subrequest(const struct http_request *req)
{
	return req->parent != NULL;
}

const struct http_subrequest_handler *http_subrequest_handler(const struct http_request *req)
{
	return http_is_subrequest(req) ? &req->handler : NULL;
}

bool http_subrequest_has_type(const struct http_request *sub, const char *content_type)
{
	return sub->response_type != NULL && strcmp(sub->response_type, content_type) == 0;
}

/*
 * early_refusal.c - ends a request at its head if its path or its token will be refused anyway.
 *
 * The request then takes the usual way without a body, so its refusal is logged and throttled like any other. The
 * connection is closed afterwards, because the client may still send the body.
 */
#include "common/http/internal.h"

#include <stdlib.h>
#include <string.h>

static bool will_be_refused(struct http_conn *c, char *request_line)
{
	struct http_request probe = {.worker = c->worker, .conn = c, .headers = c->headers};
	char *target = strchr(request_line, ' ') + 1;
	size_t len = strcspn(target, " ?#");
	const struct http_route *route;

	target[len] = '\0';
	probe.path = (const char *)http_target_path((const uint8_t *)target, &len);
	route = http_find_route(c->worker->server, len > 0 ? probe.path : "/");
	http_request_read_header(&probe);
	return route == NULL || !http_request_is_allowed(&probe, route);
}

void http_refuse_early(struct http_conn *c, struct evbuffer *input)
{
	struct http_frame *f = &c->frame;
	const uint8_t *bytes = evbuffer_pullup(input, (ev_ssize_t)(f->skipped + f->head_bytes));
	struct evbuffer *head = bytes != NULL ? evbuffer_new() : NULL;
	char *line = NULL;

	if (head != NULL && evbuffer_add(head, bytes + f->skipped, f->head_bytes) == 0 && http_headers_take(c, head))
		line = evbuffer_readln(head, NULL, EVBUFFER_EOL_CRLF);
	if (line == NULL) {
		http_frame_out_of_memory(f);
	} else if (will_be_refused(c, line)) {
		http_frame_drop_body(f);
		f->is_upload = false;
		f->close = c->has_unread_body = true;
	}
	free(line);
	if (head != NULL)
		evbuffer_free(head);
}

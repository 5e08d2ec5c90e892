/*
 * headers.c - the headers of a request, for its handler.
 *
 * evhttp allocates four blocks for each header that it parses. So it gets only the two that it acts on, Connection and
 * Content-Length. The others move from the input into one block, after frame.c has checked them.
 */
#include "common/http/internal.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/words.h"

/* Terminates the name and the value in place. */
static struct http_header split(char *line, char *colon, char *end)
{
	char *value = colon + 1;

	while (*value == ' ' || *value == '\t')
		value++;
	while (end > value && (end[-1] == '\r' || end[-1] == ' ' || end[-1] == '\t'))
		end--;
	*colon = *end = '\0';
	return (struct http_header){line, value};
}

bool http_header_is_for_evhttp(const void *name, size_t len)
{
	return word_is_any_case(name, len, "Connection") || word_is_any_case(name, len, "Content-Length");
}

bool http_headers_take(struct http_conn *c, struct evbuffer *input)
{
	size_t len = c->frame.head_bytes, kept = 0;
	char *head = (char *)evbuffer_pullup(input, (ev_ssize_t)len);
	char *text, *line, *lf;
	struct http_header *header;

	free(c->headers); /* of a request that evhttp has refused */
	header = c->headers = head == NULL ? NULL : malloc(c->frame.lines * sizeof(*header) + len);
	if (header == NULL)
		return false;
	text = memcpy(header + c->frame.lines, head, len);
	for (line = text; line < text + len; line = lf + 1) {
		char *colon;

		lf = memchr(line, '\n', (size_t)(text + len - line));
		colon = line == text ? NULL : memchr(line, ':', (size_t)(lf - line));
		if (colon != NULL && !http_header_is_for_evhttp(line, (size_t)(colon - line))) {
			*header++ = split(line, colon, lf);
		} else { /* also the request line, and the empty line at the end */
			memcpy(head + kept, line, (size_t)(lf + 1 - line));
			kept += (size_t)(lf + 1 - line);
		}
	}
	header->name = NULL;
	memmove(head + len - kept, head, kept);
	return evbuffer_drain(input, len - kept) == 0;
}

const char *http_request_header(const struct http_request *req, const char *name)
{
	const struct http_header *header;

	if (req->parent != NULL && (strcasecmp(name, "Content-Type") == 0 || strcasecmp(name, "Accept") == 0))
		return NULL;
	for (header = req->headers; header->name != NULL; header++)
		if ((header->name[0] | 0x20) == (name[0] | 0x20) && strcasecmp(header->name, name) == 0)
			return header->value;
	return NULL;
}

const char *http_request_header_at(const struct http_request *req, size_t index, const char **name)
{
	*name = req->headers[index].name;
	return *name != NULL ? req->headers[index].value : NULL;
}

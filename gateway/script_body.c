/* script_body.c - see script_body.h. On an HTTP worker's thread. */
#include "gateway/script_body.h"

#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/api/request_options.h"

#define OPTIONS_MAX 16 /* more than there are */

bool is_script_body(const struct http_request *http)
{
	const char *type = http_request_header(http, "Content-Type");
	size_t len = sizeof(SCRIPT_TYPE) - 1;

	return type != NULL && strncasecmp(type, SCRIPT_TYPE, len) == 0 &&
	       (type[len] == '\0' || type[len] == ';' || type[len] == ' ');
}

/* NULL: there are none. Those of a subrequest belong to its parent. */
static const char *own_options(const struct http_request *http)
{
	return http_is_subrequest(http) ? NULL : http_request_options(http);
}

/* The texts of out lie in *list. */
static enum query_code read_options(struct query_option out[OPTIONS_MAX + 1], struct evkeyvalq *list, const char *text,
				    struct query_error *error)
{
	size_t count = 0;

	if (strlen(text) > SCRIPT_OPTIONS_MAX)
		return query_error_set(error, QUERY_BAD_REQUEST, "the options in the address have more than %d bytes",
				       SCRIPT_OPTIONS_MAX);
	if (strstr(text, "%00") != NULL) /* The value would end there. */
		return query_error_set(error, QUERY_BAD_REQUEST, "an option in the address contains a NUL character");
	if (evhttp_parse_query_str(text, list) != 0)
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "the options in the address are malformed: each must have the form name=value");
	for (const struct evkeyval *pair = list->tqh_first; pair != NULL; pair = pair->next.tqe_next) {
		if (count == OPTIONS_MAX)
			return query_error_set(error, QUERY_BAD_REQUEST, "too many options in the address");
		out[count++] = (struct query_option){pair->key, pair->value};
	}
	out[count].name = NULL;
	return QUERY_OK;
}

static enum query_code parse_body(struct query_request **out, struct http_request *http,
				  const struct query_option *options, const struct query_request_limits *limits,
				  struct query_error *error)
{
	size_t len;
	const void *body = http_request_body(http, &len);

	if (is_script_body(http))
		return query_request_parse_script(out, body, len, options, limits, error);
	if (query_request_parse(out, body, len, limits, error) != QUERY_OK)
		return error->code;
	return query_request_take_options(*out, options, error);
}

enum query_code query_body_parse(struct query_request **out, struct http_request *http,
				 const struct query_request_limits *limits, struct query_error *error)
{
	const struct http_subrequest_handler *parent = http_subrequest_handler(http);
	const char *text = http_request_options(http);
	struct query_option options[OPTIONS_MAX + 1];
	struct evkeyvalq list = {0};
	enum query_code code;

	*out = NULL;
	if (parent != NULL && text != NULL && (strstr(text, "as_of=") == text || strstr(text, "&as_of=") != NULL))
		return query_error_set(error, QUERY_BAD_REQUEST, OPTIONS_NO_AS_OF);
	if (parent != NULL && parent->make_query != NULL)
		return parent->make_query(parent->arg, out, limits, error);
	if (own_options(http) == NULL)
		return parse_body(out, http, &(struct query_option){0}, limits, error);
	code = read_options(options, &list, text, error);
	if (code == QUERY_OK)
		code = parse_body(out, http, options, limits, error);
	evhttp_clear_headers(&list);
	return code;
}

void query_body_path(const struct http_request *http, char path[SCRIPT_PATH_SIZE])
{
	const char *options = own_options(http);

	if (options != NULL)
		snprintf(path, SCRIPT_PATH_SIZE, "/query?%s", options);
	else
		strcpy(path, "/query");
}

/* script_body.c - see script_body.h. On an HTTP worker's thread. */
#include "gateway/script_body.h"

#include <event2/http.h>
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

static enum query_code parse_script(struct query_request **out, struct http_request *http, const struct evkeyvalq *list,
				    const struct query_request_limits *limits, struct query_error *error)
{
	struct query_option options[OPTIONS_MAX + 1] = {{NULL, NULL}};
	const struct evkeyval *pair;
	const void *script;
	size_t count = 0, len;

	for (pair = list->tqh_first; pair != NULL; pair = pair->next.tqe_next) {
		if (count == OPTIONS_MAX)
			return query_error_set(error, QUERY_BAD_REQUEST, "too many options in the address");
		options[count++] = (struct query_option){pair->key, pair->value};
	}
	script = http_request_body(http, &len);
	return query_request_parse_script(out, script, len, options, limits, error);
}

enum query_code query_url_parse(struct evkeyvalq *list, const struct http_request *http, struct query_error *error)
{
	const char *options = http_request_options(http);

	if (options == NULL)
		return QUERY_OK;
	if (strlen(options) > SCRIPT_OPTIONS_MAX)
		return query_error_set(error, QUERY_BAD_REQUEST, "the options in the address have more than %d bytes",
				       SCRIPT_OPTIONS_MAX);
	if (strstr(options, "%00") != NULL) /* The value would end there. */
		return query_error_set(error, QUERY_BAD_REQUEST, "an option in the address contains a NUL character");
	if (evhttp_parse_query_str(options, list) != 0)
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "the options in the address are malformed: each must have the form name=value");
	return QUERY_OK;
}

enum query_code query_body_parse(struct query_request **out, struct http_request *http,
				 const struct query_request_limits *limits, struct query_error *error)
{
	const struct http_subrequest_handler *parent = http_subrequest_handler(http);
	const char *options = http_request_options(http);
	struct evkeyvalq list = {0};
	enum query_code code;
	const void *body;
	size_t len;

	*out = NULL;
	if (!is_script_body(http)) {
		if (parent != NULL && options != NULL &&
		    (strstr(options, "as_of=") == options || strstr(options, "&as_of=") != NULL))
			return query_error_set(error, QUERY_BAD_REQUEST, OPTIONS_NO_AS_OF);
		if (parent != NULL && parent->make_query != NULL)
			return parent->make_query(parent->arg, out, limits, error);
		body = http_request_body(http, &len);
		return query_request_parse(out, body, len, limits, error);
	}
	code = query_url_parse(&list, http, error);
	if (code == QUERY_OK)
		code = parse_script(out, http, &list, limits, error);
	evhttp_clear_headers(&list);
	return code;
}

void query_body_path(const struct http_request *http, char path[SCRIPT_PATH_SIZE])
{
	const char *options = is_script_body(http) ? http_request_options(http) : NULL;

	if (options != NULL)
		snprintf(path, SCRIPT_PATH_SIZE, "/query?%s", options);
	else
		strcpy(path, "/query");
}

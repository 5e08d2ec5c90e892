/*
 * script_body.h - POST /query whose body is the SQL text itself, such as a dump, with its options in the address.
 *
 * It has Content-Type: application/sql. With any other type, or none, the body is JSON, for many programs name a wrong
 * one.
 */
#ifndef GRIZZLY_GATEWAY_SCRIPT_BODY_H
#define GRIZZLY_GATEWAY_SCRIPT_BODY_H

#include <stdbool.h>

#include "common/http/server.h"
#include "common/api/request.h"

#define SCRIPT_TYPE        "application/sql"
#define SCRIPT_OPTIONS_MAX 1000 /* bytes of all options in the address */
#define SCRIPT_PATH_SIZE   (SCRIPT_OPTIONS_MAX + 16)

bool is_script_body(const struct http_request *http);

/* As query_request_parse(), for a body of either kind and the options in the address. *out is for
 * query_request_free(), also after an error. */
enum query_code query_body_parse(struct query_request **out, struct http_request *http,
				 const struct query_request_limits *limits, struct query_error *error);

/* The path under which a node forwards the request: /query, with its options. */
void query_body_path(const struct http_request *http, char path[SCRIPT_PATH_SIZE]);

#endif

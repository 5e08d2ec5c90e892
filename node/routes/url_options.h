/*
 * url_options.h - copies options from the URL of POST /query into its JSON body. On an HTTP worker's thread.
 *
 * In the body, they go along wherever the request is forwarded.
 */
#ifndef GRIZZLY_NODE_ROUTES_URL_OPTIONS_H
#define GRIZZLY_NODE_ROUTES_URL_OPTIONS_H

#include "common/http/server.h"

/* A key that the body has keeps its value. A body that is no JSON object is left for its parser to refuse.
 * BAD_REQUEST: an option is unknown or malformed. */
enum query_code url_options_copy_to_body(struct http_request *req, struct query_error *error);

#endif

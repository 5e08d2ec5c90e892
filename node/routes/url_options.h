/*
 * url_options.h - copies options from the URL of POST /query into its JSON body. On an HTTP worker's thread.
 *
 * Only the options that prevent a repeated write or an old read are copied. Earlier releases ignored them all, so the
 * others would change the responses of programs that work. In the body, they also reach a master of such a release.
 */
#ifndef GRIZZLY_NODE_ROUTES_URL_OPTIONS_H
#define GRIZZLY_NODE_ROUTES_URL_OPTIONS_H

#include "common/http/server.h"

/* A key that the body has keeps its value. A body that is no JSON object is left for its parser to refuse. */
enum query_code url_options_copy_to_body(struct http_request *req, struct query_error *error);

#endif

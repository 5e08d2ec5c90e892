/* watch_request.h - reads a request to /watch from its URL and its body, and refuses what cannot be a live query. */
#ifndef GRIZZLY_GATEWAY_LIVE_WATCH_REQUEST_H
#define GRIZZLY_GATEWAY_LIVE_WATCH_REQUEST_H

#include "common/api/request.h"
#include "common/http/server.h"
#include "gateway/live/live_options.h"

#define WATCH_BYTES_MAX ((size_t)1 << 20) /* of the request's body, and of a result */

/* The caller frees *out and options->decoded, also after an error. It must refuse writes itself, because only preparing
 * the SQL reveals them. */
enum query_code watch_request_parse(struct query_request **out, struct live_options *options, struct http_request *http,
				    const struct query_request_limits *limits, struct query_error *error);

#endif

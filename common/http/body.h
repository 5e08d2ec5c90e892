/* body.h - lets a route change a request's body before its handler reads or forwards it. On the worker's thread. */
#ifndef GRIZZLY_COMMON_HTTP_BODY_H
#define GRIZZLY_COMMON_HTTP_BODY_H

#include "common/http/server.h"

/* Takes body's content. Not for a subrequest. False: out of memory, and the request must fail. */
bool http_request_replace_body(struct http_request *req, struct buf *body);

#endif

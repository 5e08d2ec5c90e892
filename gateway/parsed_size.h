/* parsed_size.h - charges a parsed request to http.requests_bytes_max. It can be 16 times as large as its body. */
#ifndef GRIZZLY_GATEWAY_PARSED_SIZE_H
#define GRIZZLY_GATEWAY_PARSED_SIZE_H

#include "common/http/server.h"

/* Call these around a parser, whose result is `code`. The second returns that code, or refuses the request with
 * TOO_LARGE or OVERLOADED. The charge lasts until the response ends. */
void parsed_size_begin(void);
enum query_code parsed_size_end(struct http_request *http, bool is_live, enum query_code code,
				struct query_error *error);

#endif

/* parsed_size.c - see parsed_size.h. */
#include "gateway/parsed_size.h"

#include "common/base/memory.h"

/* Live queries stay for long, so they are charged sooner, and must leave room for other requests. */
#define LIVE_SMALL_BYTES ((size_t)16 << 10)
#define LIVE_PERCENT     50

void parsed_size_begin(void)
{
	memory_meter_start(NULL);
}

enum query_code parsed_size_end(struct http_request *http, bool is_live, enum query_code code,
				struct query_error *error)
{
	size_t bytes, body_len;

	if (memory_meter_excess() != MEMORY_WITHIN_LIMITS)
		code = query_error_set_memory(error);
	bytes = memory_meter_stop();
	if (code != QUERY_OK || (!is_live && bytes <= MEMORY_SMALL_BYTES))
		return code;
	http_request_body(http, &body_len);
	bytes += body_len;
	if (bytes <= LIVE_SMALL_BYTES || http_request_reserve(http, bytes, is_live ? LIVE_PERCENT : 100))
		return QUERY_OK;
	return query_error_set(error, QUERY_OVERLOADED,
			       "other requests take the memory that http.requests_bytes_max allows; try again later");
}

/* response.h - parses the responses that an HTTP/1.1 client receives, one after another. Pure. */
#ifndef GRIZZLY_COMMON_HTTP_RESPONSE_H
#define GRIZZLY_COMMON_HTTP_RESPONSE_H

#include "common/http/frame.h"

#define RESPONSE_HEAD_BYTES_MAX ((size_t)64 << 10)
#define RESPONSE_TYPE_SIZE      128

/* Zero-initialise it for each response. It holds no memory, because the frame is given only whole lines. */
struct http_response {
	int status; /* 0 until the status line has come */
	char content_type[RESPONSE_TYPE_SIZE];
	bool ends_at_close; /* the body has no length, and is complete when the server closes the connection */
	size_t scanned;     /* so many bytes of the next line are known not to end it */
	struct http_frame frame;
};

enum response_part {
	RESPONSE_MORE, /* more bytes are needed; fewer than RESPONSE_HEAD_BYTES_MAX are left over */
	RESPONSE_LINE, /* a line of the head or of the chunks' framing */
	RESPONSE_HEAD, /* the last line of the final head */
	RESPONSE_BODY,
	RESPONSE_DONE, /* frame.close says whether the connection must be closed */
	RESPONSE_BAD,
};

/* Returns what the first *used bytes are. The caller passes the rest again. */
enum response_part http_response_take(struct http_response *r, const char *bytes, size_t len, size_t *used);

#endif

/*
 * frame.h - where a request ends, and whether it is one: a pure, incremental check of HTTP/1.x request framing.
 *
 * Bytes go in as they arrive; out comes "more", "complete" or an error in the client's words. It keeps no body and no
 * headers: evhttp parses those. It exists because evhttp answers what it does not like with HTML pages of its own, has
 * no deadline for a whole request and counts bodies too late, so evhttp is shown only requests that are whole and that
 * this check has passed. What RFC 9112 allows and evhttp does not read, or reads differently, is marked (`rewrite`),
 * and evhttp is shown the same request in a form that it knows (rewrite.c). No I/O, no clock, no allocation but a
 * partial line.
 */
#ifndef GRIZZLY_COMMON_HTTP_FRAME_H
#define GRIZZLY_COMMON_HTTP_FRAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/http/upload.h"
#include "common/api/answer.h"

#define FRAME_METHOD_MAX 24 /* longer names of methods are cut: they are only shown */
#define FRAME_LONG_LINE_MAX ((size_t)1 << 20)

enum http_frame_state {
	FRAME_START,      /* nothing yet but empty lines, which are skipped */
	FRAME_HEAD,       /* request line and headers */
	FRAME_BODY,       /* Content-Length: `left` bytes to come */
	FRAME_CHUNK_SIZE, /* chunked: the line with the size */
	FRAME_CHUNK_DATA,
	FRAME_CHUNK_END, /* the line end after a chunk's data */
	FRAME_TRAILER,   /* headers after the last chunk, up to an empty line */
	FRAME_COMPLETE,
	FRAME_BAD, /* error says why */
};

/* Bits, so that a route can name several. */
enum http_method {
	HTTP_OTHER,
	HTTP_GET,
	HTTP_POST,
	HTTP_HEAD = 4,
	HTTP_OPTIONS = 8,
	HTTP_TRACE = 16,
	HTTP_CONNECT = 32
};
enum http_frame_coding { FRAME_PLAIN, FRAME_GZIP, FRAME_DEFLATE, FRAME_UNKNOWN_CODING };

struct http_frame {
	enum http_frame_state state;
	size_t skipped;  /* bytes of empty lines before the request line */
	size_t head_bytes;
	size_t long_line_bytes; /* of a request line to long_paths, which do not count towards head_bytes_max */
	size_t extra_bytes;  /* of chunk extensions, trailers, and zeros before a size, less the data after them */
	uint64_t wire_bytes; /* of all that belongs to the request, without `skipped` */
	uint64_t left;       /* of the body or chunk */
	uint64_t body_bytes;
	unsigned lines; /* of the head */
	enum http_method method;
	enum http_frame_coding coding; /* Content-Encoding */
	bool version_1_0;
	bool is_upload;
	bool has_large_path; /* see struct http_uploads */
	bool rewrite; /* evhttp would refuse it or read it differently */
	bool has_length;
	bool has_excess_length; /* the head is valid, but its Content-Length is over the limit */
	bool has_transfer; /* Transfer-Encoding */
	bool has_unknown_transfer;
	bool chunked;
	bool expect_continue;
	bool has_connection;
	bool close, keep_alive; /* what Connection says */
	bool has_authorization;
	bool has_host;
	bool wants_websocket;
	int status; /* why it is bad: 0, or an HTTP status that says more than that of error's code */
	uint64_t content_length;
	/* http_frame_reset() does not zero the rest. */
	struct query_error error;
	size_t head_bytes_max;
	size_t body_bytes_max;
	const char *long_paths;             /* as in http_options; may be set after http_frame_init() */
	const struct http_uploads *uploads; /* borrowed; NULL, as at first: there are none */
	struct buf line;                    /* a line of which only a part has come */
	char method_name[FRAME_METHOD_MAX + 1];
};

void http_frame_init(struct http_frame *f, size_t head_bytes_max, size_t body_bytes_max);
void http_frame_fini(struct http_frame *f);
void http_frame_reset(struct http_frame *f); /* for the next request; keeps the limits */
/* Looks at len more bytes and returns how many belong to the request (all, unless it is complete or bad now). Stops
 * also where the head ends, so that the caller can see expect_continue before the body. */
size_t http_frame_feed(struct http_frame *f, const void *bytes, size_t len);
/* The same for len bytes that are at hand without being looked at: returns how many are plain data of a body, 0 where
 * the next one must be seen. */
size_t http_frame_skip(struct http_frame *f, size_t len);

bool http_frame_out_of_memory(struct http_frame *f); /* makes it FRAME_BAD, and returns false */
/* Completes a request whose head has come, as one without a body. */
void http_frame_drop_body(struct http_frame *f);

/* The part of a good request's target that names a resource here: "/path?query", "*", and "*" for what CONNECT names.
 */
const uint8_t *http_target_path(const uint8_t *target, size_t *len);

#endif

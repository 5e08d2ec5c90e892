/*
 * upload.h - the paths whose bodies may be too large for memory.
 *
 * Such a body goes into an unlinked file while it arrives, and is unpacked on the way; so is a gzip file that comes
 * without Content-Encoding. It may take as long as it likes, if 64 KiB come in each http_options.request_timeout_ms.
 * The routes of these paths must be HTTP_TOKEN. They refuse a token before the body is read (early_refusal.c).
 */
#ifndef GRIZZLY_COMMON_HTTP_UPLOAD_H
#define GRIZZLY_COMMON_HTTP_UPLOAD_H

#include <stddef.h>
#include <stdint.h>

#define HTTP_UPLOAD_TOO_LARGE "the body is larger than one transaction may be (store.transaction_bytes_max)"

struct http_request;

struct http_uploads {
	const char *const *paths; /* their beginnings, for POST; ends with NULL; borrowed. NULL: there are none */
	const char *large_path;   /* its body is an upload only if it exceeds body_bytes_max; borrowed, or NULL */
	const char *dir;          /* for the files; borrowed */
	uint64_t bytes_max;       /* of a body, packed and unpacked */
	uint64_t low_space_bytes; /* a body is refused that would leave less free on the disk */
};

/* The body, with a NUL behind its *len bytes: a shared mapping of its file, which the handler may change. Borrowed until
 * the reply. NULL: it was not kept. */
uint8_t *http_request_upload(const struct http_request *req, size_t *len);

#endif

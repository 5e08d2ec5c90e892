/*
 * assets.h - serves the files of console/page, which are compiled into the programs. They hold no data and need no token.
 */
#ifndef GRIZZLY_CONSOLE_ASSETS_H
#define GRIZZLY_CONSOLE_ASSETS_H

#include "common/http/server.h"

#define CONSOLE_PATH "/console"

struct console_asset {
	const char *name;
	const unsigned char *bytes;
	size_t len;
};

extern const struct console_asset console_assets[]; /* written by embed.sh; ends with a NULL name */

/* The route of /console and of the paths below it. */
void console_on_asset(void *arg, struct http_request *req);
/* For the supervisor, which answers at the endpoint while there is no master: if head is that of a GET of such a file,
 * or a browser's GET of "/", appends the whole HTTP response and returns true. */
bool console_put_asset_response(struct buf *out, const char *head, size_t head_len);

#endif

/*
 * exchange.h - carries out a translation: makes its subrequests to POST /query, and sends its answer to the client.
 *
 * A short answer is sent in one piece. A long one is streamed, and /query is paused while the client does not read, so
 * memory does not grow with the answer. On an HTTP worker's thread.
 */
#ifndef GRIZZLY_GATEWAY_DIALECTS_EXCHANGE_H
#define GRIZZLY_GATEWAY_DIALECTS_EXCHANGE_H

#include "common/http/server.h"
#include "gateway/dialects/translation.h"

/* Takes both. t NULL: there was no memory for it. */
void exchange_start(struct http_request *http, struct translation *t);

#endif

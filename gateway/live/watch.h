/*
 * watch.h - GET and POST /watch: a live query, which sends the response of /query again whenever its rows have changed.
 */
#ifndef GRIZZLY_GATEWAY_LIVE_WATCH_H
#define GRIZZLY_GATEWAY_LIVE_WATCH_H

#include "common/http/server.h"

void watch_on_request(void *arg, struct http_request *http);

#endif

/* relay.h - passes on a request that is not protected by a journal, and repeats it only if that is safe. */
#ifndef GRIZZLY_PROXY_RELAY_H
#define GRIZZLY_PROXY_RELAY_H

#include "common/http/server.h"

struct proxy;

void relay_start(struct proxy *p, struct http_request *http);

/* For http_options: the response to a body that is too large keeps a driver inside its failed transaction. */
struct http_refusal_hook relay_refusal_hook(void);

#endif

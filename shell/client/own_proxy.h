/*
 * own_proxy.h - the code of grizzly-proxy on a thread of the shell, which takes the shell's stream through failovers.
 *
 * It listens on a loopback port, and has the shell's client certificate. So it serves only requests with its secret.
 */
#ifndef GRIZZLY_SHELL_CLIENT_OWN_PROXY_H
#define GRIZZLY_SHELL_CLIENT_OWN_PROXY_H

#include "shell/client/target.h"

/* Zero-initialise it. It must not move while it runs. */
struct own_proxy {
	char url[64]; /* "": it does not run */
	char secret_header[64];
	struct running_proxy *running; /* private */
};

/* Borrows the target. */
enum db_err own_proxy_start(struct own_proxy *p, const struct target *target, unsigned long retry_ms,
			    struct errmsg *em);
void own_proxy_stop(struct own_proxy *p); /* if it runs */

#endif

/* options.h - the command line of grizzly-proxy. No message quotes an argument, because it could be a token. */
#ifndef GRIZZLY_PROXY_OPTIONS_H
#define GRIZZLY_PROXY_OPTIONS_H

#include "common/client/client_tls.h"
#include "common/client/remote_request.h"
#include "proxy/rules/hosts.h"
#include "proxy/rules/relay_rules.h"

#define PROXY_URL_MAX       512
#define PROXY_SECRET_HEADER "Proxy-Authorization"

struct host_url {
	char text[PROXY_URL_MAX];         /* for messages */
	char address[REMOTE_ADDRESS_MAX]; /* host:port */
	char prefix[PROXY_URL_MAX];       /* of all paths; usually "" */
	bool uses_tls;
};

struct proxy_options {
	struct host_url urls[HOSTS_MAX];
	int url_count;
	enum url_path default_prefix; /* --path */
	struct client_tls tls;        /* borrows the arguments */
	char listen_host[REMOTE_ADDRESS_MAX];
	unsigned listen_port;
	bool is_insecure;
	unsigned long retry_ms;
	const char
	    *shells_secret; /* Not NULL: it runs inside the shell, whose requests have this PROXY_SECRET_HEADER. */
};

/* text has a scheme, and is shorter than PROXY_URL_MAX. False: it is not the URL of a host. */
bool host_url_parse(struct host_url *url, const char *text);

/* Ends the program after --help, --version, a wrong option or an unusable file. */
void proxy_options_parse(struct proxy_options *o, int argc, char **argv);

#endif

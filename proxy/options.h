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
	char text[PROXY_URL_MAX];         /* with a scheme, without a slash at the end */
	char address[REMOTE_ADDRESS_MAX]; /* host:port */
	char prefix[PROXY_URL_MAX];       /* of all paths; usually "" */
	bool uses_tls;
};

struct host_urls {
	struct host_url at[HOSTS_MAX];
	int count;
	enum url_path path; /* of the addresses, or --path; it chooses the kind of transaction */
};

struct proxy_options {
	struct host_urls urls;
	struct client_tls tls; /* borrows the arguments */
	char listen_host[REMOTE_ADDRESS_MAX];
	unsigned listen_port;
	bool is_insecure;
	unsigned long retry_ms;
	const char
	    *shells_secret; /* Not NULL: it runs inside the shell, whose requests have this PROXY_SECRET_HEADER. */
};

/* Adds the addresses of a --url, which the shell has too. */
enum db_err host_urls_add(struct host_urls *urls, const char *list, struct errmsg *em);

/* Ends the program after --help, --version, a wrong option or an unusable file. */
void proxy_options_parse(struct proxy_options *o, int argc, char **argv);

#endif

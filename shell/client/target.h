/*
 * target.h - which servers to ask, and with which token: from options, the environment, or a local data directory.
 */
#ifndef GRIZZLY_SHELL_CLIENT_TARGET_H
#define GRIZZLY_SHELL_CLIENT_TARGET_H

#include <limits.h>

#include "common/auth/token.h"
#include "proxy/options.h"
#include "shell/base/status.h"

/* As on the command line; NULL: not given. */
struct target_options {
	const char *urls; /* separated by commas */
	const char *data_dir;
	const char *token_file;
	const char *ca_file, *cert_file, *key_file;
};

struct target {
	struct host_urls urls;
	const char *data_dir; /* borrowed; NULL unless the address is that of this directory's cluster */
	const char *token;    /* NULL: there is none */
	char file_token[TOKEN_SIZE];
	struct client_tls tls;       /* points into tls_paths, or at the options' strings */
	char tls_paths[4][PATH_MAX]; /* the local cluster's files */
	char member_name[CONFIG_NAME_MAX];
};

/* Opens no connection. Reports its errors. */
enum shell_status target_find(struct target *t, const struct target_options *options);

#endif

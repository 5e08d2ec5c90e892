/* target.c - see target.h. */
#include "shell/client/target.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/config/local_cluster.h"
#include "common/file/dirs.h"

static const char *option_or_variable(const char *option, const char *variable)
{
	const char *value = getenv(variable);

	return option == NULL && value != NULL && value[0] != '\0' ? value : option;
}

static enum shell_status add_urls(struct target *t, const char *list)
{
	struct errmsg em = {0};

	return host_urls_add(&t->urls, list, &em) == DB_OK ? SHELL_OK : shell_report(SHELL_USAGE, "%s", em.text);
}

static void use_cluster_tls(struct target *t, const struct cluster_config *config, const char *dir)
{
	const char **files[] = {&t->tls.ca_file, &t->tls.cert_file, &t->tls.key_file, &t->tls.holder_file};

	client_tls_own(&t->tls, config);
	t->tls.cluster_id = NULL;
	t->tls.member_name = memcpy(t->member_name, config->tls.member_name, CONFIG_NAME_MAX);
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
		if (*files[i] == NULL)
			continue;
		snprintf(t->tls_paths[i], PATH_MAX, "%s/%s", (*files[i])[0] == '/' ? "" : dir, *files[i]);
		*files[i] = t->tls_paths[i];
	}
}

/* Takes the cluster's certificates, and its endpoint unless addresses were given. */
static enum shell_status use_data_dir(struct target *t, const char *dir)
{
	char path[PATH_MAX], address[CONFIG_ADDRESS_MAX], url[PROXY_URL_MAX];
	struct cluster_config config;
	struct errmsg em = {0};

	snprintf(path, sizeof(path), "%s/cluster.json", dir);
	if (access(path, R_OK) != 0 && errno == EACCES)
		return shell_report(SHELL_USAGE, "no permission to read %s: use sudo, or give --url and --token-file",
				    path);
	if (config_load(&config, path, &em) != DB_OK)
		return shell_report(SHELL_USAGE, "%s; without the data directory, give --url and --token-file",
				    em.text);
	use_cluster_tls(t, &config, dir);
	config_endpoint_address(&config, address);
	if (t->urls.count > 0)
		return SHELL_OK;
	t->data_dir = dir;
	snprintf(url, sizeof(url), "%s://%s", t->tls.on ? "https" : "http", address);
	return add_urls(t, url);
}

static enum shell_status find_token(struct target *t, const char *file, const char *dir)
{
	const char *token = option_or_variable(NULL, "GRIZZLY_TOKEN");
	struct errmsg em = {0};

	if (file == NULL && token != NULL) {
		for (const char *p = token; *p != '\0'; p++)
			if (!isgraph((unsigned char)*p))
				return shell_report(SHELL_USAGE,
						    "GRIZZLY_TOKEN has a blank or a character that no token has");
		t->token = token;
		return SHELL_OK;
	}
	if (file == NULL && dir == NULL)
		return SHELL_OK; /* the server will ask for one */
	if (token_load(t->file_token, file != NULL ? file : dirs_path("%s/token", dir).text, &em) != DB_OK)
		return shell_report(SHELL_USAGE, "%s", em.text);
	t->token = t->file_token;
	return SHELL_OK;
}

static enum shell_status report_no_cluster(void)
{
	const char *waiting = local_cluster_find_waiting();

	if (waiting != NULL)
		return shell_report(SHELL_UNREACHABLE,
				    "the host in \"%s\" has not joined a cluster yet; grizzly-supervisor status says "
				    "what it waits for",
				    waiting);
	return shell_report(SHELL_UNREACHABLE, "found no cluster in " LOCAL_CLUSTER_PLACES "; name one with "
					       "--data-dir DIR, or with --url URL and --token-file FILE");
}

enum shell_status target_find(struct target *t, const struct target_options *options)
{
	const char *dir = options->data_dir, *ca_file = option_or_variable(options->ca_file, "GRIZZLY_CA_FILE");
	const char *urls = dir != NULL ? options->urls : option_or_variable(options->urls, "GRIZZLY_URL");
	enum shell_status status = SHELL_OK;

	memset(t, 0, sizeof(*t));
	if (urls != NULL) /* no directory is searched then: its token must not go to another server */
		status = add_urls(t, urls);
	else if (dir == NULL && (dir = local_cluster_named()) == NULL && (dir = local_cluster_find()) == NULL)
		return report_no_cluster();
	if (status == SHELL_OK && dir != NULL)
		status = use_data_dir(t, dir);
	if (ca_file != NULL)
		t->tls =
		    (struct client_tls){.ca_file = ca_file, .cert_file = t->tls.cert_file, .key_file = t->tls.key_file};
	if (options->cert_file != NULL) {
		t->tls.cert_file = options->cert_file;
		t->tls.key_file = options->key_file;
	}
	t->tls.on = true; /* each URL's scheme decides */
	return status == SHELL_OK ? find_token(t, options->token_file, dir) : status;
}

/*
 * check_config.c - `grizzly-supervisor check-config`: is a configuration right, and what does it come to?
 *
 * Reads the file as `run` would, then looks at what the file only names: token files, the archive, the sinks, the ports,
 * the disk, the limit of open files. What stops a start is an error (exit code 2),
 * what an operator should know a warning.
 * Errors, warnings and the sources of the settings go to stderr, the effective values to stdout as JSON that is a
 * configuration itself. Changes nothing.
 */
#include "supervisor/commands/commands.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/archive/target.h"
#include "common/auth/tls_members.h"
#include "common/config/bind.h"
#include "common/config/config_overrides.h"
#include "common/config/config_show.h"
#include "common/config/service_dir.h"
#include "common/file/program.h"
#include "supervisor/commands/other_hosts.h"
#include "supervisor/net/addresses.h"
#include "supervisor/net/host_link.h"
#include "supervisor/process/procfs.h"

#define NODE_DESCRIPTORS 512u /* of a node beside its clients: about what the default settings need */

static PRINTF_LIKE(1, 2) void warn_of(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	fputs("warning: ", stderr);
	vfprintf(stderr, fmt, ap);
	fputc('\n', stderr);
	va_end(ap);
}

static void error_of(unsigned *errors, const char *text)
{
	fprintf(stderr, "error: %s\n", text);
	++*errors;
}

static void check_tokens(unsigned *errors, const struct cluster_config *c, bool in_data_dir)
{
	struct errmsg em = {0};
	char token[HOST_KEY_MAX];

	if (in_data_dir && access(DATADIR_TOKEN, F_OK) == 0 && token_load(token, DATADIR_TOKEN, &em) != DB_OK)
		error_of(errors, em.text);
	/* A node that lacks the token of another one starts all the same. */
	for (size_t i = 0; in_data_dir && i < c->remote.node_count; i++)
		if (token_load(token, c->remote.nodes[i].token_file, &em) != DB_OK)
			warn_of("remote.nodes \"%s\": %s", c->remote.nodes[i].address, em.text);
}

static void warn_of_path(const char *subject, const char *path, const char *failure)
{
	const char *hint = path[0] == '~' ? "; \"~\" is not expanded" : "; a relative path starts at the data directory";

	warn_of("%s \"%s\" %s: %s%s", subject, path, failure, strerror(errno), path[0] == '/' ? "" : hint);
}

/* The archiver creates the directory, but not its parents. */
static void check_archive_dir(const char *dir, bool in_data_dir)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/", dir); /* the slash rejects a file */
	if (strstr(dir, "://") != NULL)
		warn_of("archive.dir is a URL, not a directory: set archive.url for a bucket");
	else if ((in_data_dir || strchr(dir, '/') != NULL) && access(path, W_OK | X_OK) != 0 &&
		 (errno != ENOENT || access(dirname(path), in_data_dir || dir[0] == '/' ? W_OK | X_OK : F_OK) != 0))
		warn_of_path("archive.dir", dir, "cannot be written by this user");
}

static void check_archive(unsigned *errors, const struct cluster_config *c, bool in_data_dir)
{
	const char *dir = c->archive.dir, *key_file = c->archive.key_file;
	const struct bucket_options options = archive_bucket_options(c);
	struct errmsg em = {0};

	if (bucket_check_environment(&options, &em) != DB_OK)
		error_of(errors, em.text);
	if ((in_data_dir || key_file[0] == '/') && archive_target_check(c, &em) != DB_OK)
		error_of(errors, em.text);
	if (service_check_archive_dir(dir, &em) != DB_OK)
		error_of(errors, em.text);
	else if (dir[0] != '\0')
		check_archive_dir(dir, in_data_dir);
}

static void check_sink(const struct json *sink)
{
	static const char *const files[] = {"token_file", "ca_file", "options_file"};
	const char *program = json_as_string(json_first(json_get(sink, "command")));
	char subject[CONFIG_SINK_NAME_MAX + 8];

	snprintf(subject, sizeof(subject), "sink %s:", json_get_string(sink, "name"));
	if (program != NULL && strchr(program, '/') == NULL && !program_is_on_path(program))
		warn_of("%s \"%s\" is not found in PATH", subject, program);
	else if (program != NULL && strchr(program, '/') != NULL && !program_exists(program))
		warn_of_path(subject, program, "cannot be run by this user");
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
		const char *path = json_get_string(sink, files[i]);

		if (path != NULL && access(path, R_OK) != 0)
			warn_of_path(subject, path, "cannot be read by this user");
	}
}

static void check_sinks(unsigned *errors, const struct cluster_config *c)
{
	struct json *sinks = config_sinks(c);

	if (sinks == NULL)
		error_of(errors, "out of memory");
	for (const struct json *sink = json_first(sinks); sink != NULL; sink = json_next(sink))
		check_sink(sink);
	json_free(sinks);
}

/* Only while nothing runs here: the cluster's own sockets are no discovery. */
static void check_address(unsigned *errors, const struct cluster_config *c)
{
	struct errmsg em = {0};

	if (addresses_try_port(c->bind, c->http_port, &em) == DB_OK)
		return;
	errmsg_context(&em, "bind, http_port");
	error_of(errors, em.text);
}

static void check_disk(const struct cluster_config *c)
{
	uint64_t wanted = config_node_count(c) * (c->log.keep_bytes + c->store.checkpoint_bytes);
	struct statvfs disk;
	uint64_t free_bytes;

	if (statvfs(".", &disk) != 0)
		return;
	free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
	if (free_bytes < c->store.low_space_bytes)
		warn_of("%" PRIu64 " bytes are free, less than store.low_space_bytes: no write will be taken",
			free_bytes);
	else if (free_bytes < wanted)
		warn_of("%" PRIu64 " bytes are free; the logs of %u nodes may keep %" PRIu64 " (see log.keep_bytes)",
			free_bytes, config_node_count(c), wanted);
}

static void check_descriptors(const struct cluster_config *c)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_max < NODE_DESCRIPTORS + c->http.connections_max)
		warn_of("the limit of open files is %" PRIu64
			" for this user: nodes will allow fewer connections than http.connections_max %u",
			(uint64_t)limit.rlim_max, c->http.connections_max);
}

static bool has_relative_tls_file(const struct cluster_config *c)
{
	const char *const paths[] = {c->tls.cert_file, c->tls.key_file, c->tls.ca_file, c->tls.client_ca_file};

	for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
		if (paths[i][0] != '\0' && paths[i][0] != '/')
			return true;
	return false;
}

/* Relative files are looked for where the nodes will: in the data directory. */
static void check_tls(unsigned *errors, const struct cluster_config *c, bool in_data_dir)
{
	struct errmsg em = {0};

	if (config_check_exposure(c, DATADIR_CONFIG, &em) != DB_OK)
		error_of(errors, em.text);
	else if (c->insecure && !bind_is_loopback(c->bind) && !config_has_tls(c))
		warn_of("insecure: tokens and data cross the network in the clear");
	if ((in_data_dir || !has_relative_tls_file(c)) && config_has_tls(c) && tls_check(c, &em) != DB_OK)
		error_of(errors, em.text);
}

static void warn_of_retired(const char *sentence)
{
	warn_of("%s", sentence);
}

static void check_safety(const struct cluster_config *c)
{
	config_tell_retired(c, warn_of_retired);
	if (c->durability == DURABILITY_ASYNC)
		warn_of("durability \"async\": a failover may lose writes that were answered with ok");
	if (c->durability == DURABILITY_ASYNC && c->feed.sinks[0] != '\0')
		warn_of("durability \"async\": the receivers of sinks must drop repeated events by id, not by seq");
	if (c->replicas == 1)
		warn_of("replicas 1: with either node gone there is no majority, and no write is taken");
	if (c->http.request_timeout_ms > c->http.idle_timeout_ms)
		warn_of("http.request_timeout_ms is longer than http.idle_timeout_ms, which may end a request first");
}

static enum exit_code print_effective(const struct cluster_config *c)
{
	struct cluster_config shown = *c;
	struct buf text = {0};
	enum exit_code code = EXIT_FAILED;

	config_hide_secrets(&shown);
	config_put_json(&text, &shown);
	if (!text.failed && fwrite(text.data, 1, text.len, stdout) == text.len && fflush(stdout) == 0)
		code = EXIT_OK;
	else
		fputs("grizzly-supervisor: the configuration cannot be printed\n", stderr);
	buf_fini(&text);
	return code;
}

static enum exit_code check(const struct cluster_config *c, bool in_data_dir)
{
	unsigned errors = 0;
	struct errmsg em = {0};

	if (in_data_dir && !config_has_id(c))
		error_of(&errors, DATADIR_CONFIG " has no \"cluster\": 32 hex digits; "
						 "pass the settings for a new cluster with --config FILE");
	check_tokens(&errors, c, in_data_dir);
	check_archive(&errors, c, in_data_dir);
	check_sinks(&errors, c);
	if (!in_data_dir || (datadir_lock_holder() == 0 && !resident_any_node()))
		check_address(&errors, c);
	if (in_data_dir)
		check_disk(c);
	check_descriptors(c);
	check_tls(&errors, c, in_data_dir);
	check_safety(c);
	if (in_data_dir && command_check_extensions(c, &em) != DB_OK)
		error_of(&errors, em.text);
	if (in_data_dir && other_hosts_exist() && other_hosts_check_settings(c, &em) != DB_OK)
		error_of(&errors, em.text);
	if (config_check_sinks(c, &em) != DB_OK)
		error_of(&errors, em.text);
	if (config_check_remote_nodes(c, &em) != DB_OK)
		error_of(&errors, em.text);
	return errors > 0 ? EXIT_USAGE : print_effective(c);
}

static void print_sources(const struct cluster_config *c, const char *path)
{
	struct buf text = {0};

	config_put_sources(&text, c, path);
	if (text.len > 0)
		fwrite(text.data, 1, text.len, stderr);
	buf_fini(&text);
}

enum exit_code command_check_config(const struct arguments *a)
{
	bool in_data_dir = a->data_dir != NULL && a->config.config_path == NULL;
	const char *settings = a->config.settings;
	char path[PATH_MAX] = DATADIR_CONFIG;
	struct cluster_config c;
	struct errmsg em = {0};
	enum db_err err = a->config.config_path != NULL ? datadir_absolute(path, a->config.config_path, &em) : DB_OK;

	if (err == DB_OK && a->data_dir != NULL)
		err = datadir_enter(a->data_dir, false, &em);
	if (in_data_dir && settings[0] == '\0' && access(CONFIG_OVERRIDES_PATH, F_OK) == 0)
		settings = CONFIG_OVERRIDES_PATH;
	config_init(&c);
	if (err == DB_OK)
		err = config_load_overridden(&c, in_data_dir || a->config.config_path != NULL ? path : NULL, settings,
					     &em);
	if (err != DB_OK) {
		fprintf(stderr, "error: %s\n", em.text);
		return EXIT_USAGE;
	}
	if (config_has_overrides(&c))
		print_sources(&c, path);
	return check(&c, in_data_dir);
}

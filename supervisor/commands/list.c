/*
 * list.c - `grizzly-supervisor list`: the clusters that this host's services run.
 *
 * An instance of grizzly@.service counts if it has both its file of options and its data directory, so copies and
 * archives beside the data directories are left out. The command enters each directory in turn, and changes nothing.
 */
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/config/service_dir.h"
#include "common/file/dirs.h"
#include "supervisor/commands/commands.h"
#include "supervisor/commands/status_text.h"
#include "supervisor/process/procfs.h"

static const char *state_of(const struct json *status)
{
	if (json_get_bool(status, "standby"))
		return "joining";
	if (json_get_bool(status, "stopping"))
		return "stopping";
	return json_get_string(status, "master") != NULL ? "running" : "no-master";
}

/* For the current directory, whose supervisor has not responded. */
static const char *state_without_status(void)
{
	if (datadir_lock_holder() > 0)
		return "unresponsive";
	return resident_any_node() ? "unsupervised" : "stopped";
}

/* NULL: the current directory has no valid settings. */
static const char *configured_endpoint(char endpoint[CONFIG_ADDRESS_MAX])
{
	struct cluster_config config;

	if (config_load(&config, DATADIR_CONFIG, NULL) != DB_OK)
		return NULL;
	config_host_address(config_shown_host(&config), config.http_port, endpoint);
	return endpoint;
}

/* Returns false, and has printed why, if the directory cannot be entered. */
static bool add_cluster(struct json *list, const char *name, const char *data_dir)
{
	struct json *row = json_add(list, NULL, json_new_object()), *status = NULL;
	const char *state = "unknown", *endpoint = NULL;
	const bool is_entered = chdir(data_dir) == 0;
	char configured[CONFIG_ADDRESS_MAX];
	struct errmsg em = {0};

	if (!is_entered) {
		command_error(EXIT_FAILED, "cannot enter \"%s\": %s", data_dir,
			      errno == EACCES ? "no permission; use sudo" : strerror(errno));
	} else if (command_ask(STATUS_REQUEST, &status, &em) == DB_OK) {
		state = state_of(status);
		endpoint = json_get_string(status, "endpoint");
	} else {
		if (em.err == DB_TOO_OLD)
			command_error(EXIT_FAILED, "%s: %s", name, em.text);
		state = state_without_status();
		endpoint = configured_endpoint(configured);
	}
	json_add_string(row, "name", name);
	json_add_string(row, "data_dir", data_dir);
	json_add_string(row, "endpoint", endpoint);
	json_add_string(row, "state", state);
	json_add_string(row, "version", json_get_string(status, "version"));
	json_free(status);
	return is_entered;
}

/* The package makes this directory even where the service is masked. A host that waits to join has only run/ in it. */
static bool is_used(const char *data_dir)
{
	return access(dirs_path("%s/" DATADIR_CONFIG, data_dir).text, F_OK) == 0 || errno == EACCES ||
	       access(dirs_path("%s/" DATADIR_RUN, data_dir).text, F_OK) == 0;
}

/* Returns false, and has printed why, if something could not be read. */
static bool add_installation(struct json *list, const struct service_installation *in)
{
	bool is_complete = !is_used(in->data_dir) || add_cluster(list, "grizzly", in->data_dir);
	glob_t found = {0};
	const int rc = glob(dirs_path("%s-*", in->data_dir).text, 0, NULL, &found);

	if (rc != 0 && rc != GLOB_NOMATCH) {
		command_error(EXIT_FAILED, "cannot search for \"%s-*\"", in->data_dir);
		is_complete = false;
	}
	for (size_t i = 0; i < found.gl_pathc; i++) {
		char unit[SERVICE_UNIT_MAX];

		if (service_of_dir(unit, in, found.gl_pathv[i]))
			is_complete &= add_cluster(list, unit, found.gl_pathv[i]);
	}
	globfree(&found);
	return is_complete;
}

static bool print_table(const struct json *list)
{
	struct buf text = {0};
	bool is_printed;

	clusters_text_put(&text, list);
	is_printed = !text.failed && fwrite(text.data, 1, text.len, stdout) == text.len;
	buf_fini(&text);
	return is_printed;
}

enum exit_code command_list(const struct arguments *a)
{
	struct json *list;
	bool is_complete = true, is_printed;

	if (a->data_dir != NULL)
		return options_error("list shows the clusters of all services, so it takes no --data-dir", NULL);
	list = json_new_array();
	for (size_t i = 0; i < SERVICE_INSTALLATIONS; i++)
		is_complete &= add_installation(list, &service_installations[i]);
	is_printed = a->json ? json_print(list) : print_table(list);
	json_free(list);
	if (!is_printed || fflush(stdout) != 0)
		return command_error(EXIT_FAILED, "cannot write the list");
	return is_complete ? EXIT_OK : EXIT_FAILED;
}

/* temporary_settings.c - see temporary_settings.h. */
#include "supervisor/commands/temporary_settings.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/config/config_key.h"
#include "common/config/config_overrides.h"
#include "common/file/textfile.h"

/* A node fills its first log files with zeros, which takes a large part of the start with the usual size. */
#define SEGMENT_SIZE_SETTING CONFIG_VARIABLE_PREFIX "STORE_SEGMENT_SIZE_BYTES=2097152"
/* No replica takes over from a single node, so a busy machine must not get it killed as hung. */
#define MISSES_SETTING CONFIG_VARIABLE_PREFIX "HEARTBEAT_MISSES=100"
#define STALL_SETTING  CONFIG_VARIABLE_PREFIX "HEARTBEAT_STALL_MS=60000"

/* Each list ends with a row without a section. */
struct selection {
	const char *section;
	const char *name; /* NULL: the whole section */
};

static const struct selection for_cluster[] = {
    {"", "commit_pipeline_depth"},
    {"", "commit_timeout_ms"},
    {"", "durability"},
    {"", "mcp"},
    {"", "roles"},
    {"feed", "keep_bytes"},
    {"feed", "keep_s"},
    {"heartbeat", NULL},
    {"http", NULL},
    {"log", NULL},
    {"logging", "audit"},
    {"logging", "format"},
    {"logging", "level"},
    {"logging", "slow_query_ms"},
    {"query", NULL},
    {"replication", NULL},
    {"retries", NULL},
    {"sql", NULL},
    {"store", NULL},
    {NULL, NULL},
};

static const struct selection for_source[] = {
    {"archive", "ca_file"},  {"archive", "credentials_file"}, {"archive", "endpoint"},
    {"archive", "key_file"}, {"archive", "region"},           {NULL, NULL},
};

static bool is_selected(const struct selection *list, const struct config_key *k)
{
	for (; list->section != NULL; list++)
		if (strcmp(list->section, k->section) == 0 && (list->name == NULL || strcmp(list->name, k->name) == 0))
			return true;
	return false;
}

static enum db_err write_selected(const char *path, const struct cluster_config *c, const struct selection *list,
				  struct errmsg *em)
{
	struct json *document = json_new_object();

	for (const struct config_key *k = config_keys; k->name != NULL; k++)
		if (c->sources[k - config_keys] != CONFIG_FROM_DEFAULT && is_selected(list, k))
			config_add_key(document, c, k);
	return textfile_write_json(path, document, &(struct textfile_options){.unsynced = true, .indented = true}, em);
}

/* A relative path would begin in the data directory, where the user can put no file. */
static enum db_err resolve_extensions(struct config_extensions *extensions, struct errmsg *em)
{
	char path[PATH_MAX];

	for (size_t i = 0; i < extensions->count; i++) {
		const enum db_err err = datadir_absolute(path, extensions->paths[i], em);

		if (err != DB_OK)
			return err;
		if (snprintf(extensions->paths[i], CONFIG_PATH_MAX, "%s", path) >= CONFIG_PATH_MAX)
			return errmsg_set(em, DB_INVALID, "sql.extensions: \"%s\" is too long", path);
	}
	return DB_OK;
}

static void remove_variables(void)
{
	char **kept = environ;

	for (char **variable = environ; *variable != NULL; variable++)
		if (strncmp(*variable, CONFIG_VARIABLE_PREFIX, strlen(CONFIG_VARIABLE_PREFIX)) != 0)
			*kept++ = *variable;
	*kept = NULL;
}

static enum db_err set_defaults(struct cluster_config *c, unsigned replicas, struct errmsg *em)
{
	enum db_err err;

	config_init(c);
	err = config_read_variable(c, SEGMENT_SIZE_SETTING, em);
	if (err != DB_OK || replicas > 0)
		return err;
	err = config_read_variable(c, MISSES_SETTING, em);
	return err == DB_OK ? config_read_variable(c, STALL_SETTING, em) : err;
}

/* Unlike the --settings of other commands, the file may have a cluster's id, so it can be production's cluster.json. */
static enum db_err read_file(struct cluster_config *c, const char *path, struct errmsg *em)
{
	if (config_read_file(c, path, CONFIG_FROM_FILE, em) == DB_OK)
		return DB_OK;
	errmsg_context(em, "--settings");
	return DB_INVALID;
}

enum db_err temporary_settings_split(const struct datadir_options *given, const char *cluster_path,
				     const char *source_path, struct errmsg *em)
{
	struct cluster_config config;
	enum db_err err = set_defaults(&config, given->replicas, em);

	if (err == DB_OK && given->settings[0] != '\0')
		err = read_file(&config, given->settings, em);
	if (err == DB_OK)
		err = config_override(&config, NULL, em);
	if (err == DB_OK)
		err = resolve_extensions(&config.sql.extensions, em);
	if (err == DB_OK)
		err = write_selected(cluster_path, &config, for_cluster, em);
	if (err == DB_OK)
		err = write_selected(source_path, &config, for_source, em);
	remove_variables();
	return err;
}

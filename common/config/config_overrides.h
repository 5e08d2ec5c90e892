/*
 * config_overrides.h - settings that override cluster.json: the file of --settings, and GRIZZLY_SET_ variables.
 *
 * A variable overrides the file, and a list or object replaces the whole earlier value. Overrides are never written to
 * cluster.json. The supervisor saves them in run/settings.json, where config_load() finds them for all other programs.
 */
#ifndef GRIZZLY_COMMON_CONFIG_CONFIG_OVERRIDES_H
#define GRIZZLY_COMMON_CONFIG_CONFIG_OVERRIDES_H

#include "common/config/config.h"

#define CONFIG_OVERRIDES_PATH  "run/settings.json"
#define CONFIG_PARTITION_PATH  "partition" /* a number above 1: archive.url continues with /partitionNUMBER */
#define CONFIG_VARIABLE_PREFIX "GRIZZLY_SET_"
#define CONFIG_WITH_OVERRIDES  "with --settings and GRIZZLY_SET_ variables" /* for messages */

/* Applies one "NAME=value" that begins with the prefix. Text needs no quotes, and a list is JSON or has commas between
 * its items. DB_INVALID: the message names the variable. */
enum db_err config_read_variable(struct cluster_config *c, const char *assignment, struct errmsg *em);
/* Applies the file settings, unless it is NULL or "", and then this process's variables. It does not check whether the
 * settings go together. DB_INVALID, also if the file cannot be read. */
enum db_err config_override(struct cluster_config *c, const char *settings, struct errmsg *em);
/* Reads the file path, unless it is NULL, then calls config_override() and checks the result. Errors as
 * config_load(). */
enum db_err config_load_overridden(struct cluster_config *c, const char *path, const char *settings, struct errmsg *em);
/* The settings for a command, from the defaults up: cluster.json, if data_dir has one; settings, or if that is NULL or
 * "", the overrides saved in data_dir; the variables. data_dir may be NULL, and need not exist. */
enum db_err config_load_for_command(struct cluster_config *c, const char *data_dir, const char *settings,
				    struct errmsg *em);

/* Applies the file CONFIG_PARTITION_PATH beside the file path, if there is one, so that the partitions of a group can
 * share their settings. The functions that load settings call it. */
enum db_err config_read_partition(struct cluster_config *c, const char *path, struct errmsg *em);

bool config_has_overrides(const struct cluster_config *c);
/* Saves the overrides of c in the current directory, or removes the saved ones if c has none. */
enum db_err config_save_overrides(const struct cluster_config *c, struct errmsg *em);
/* Appends a line "KEY is set by SOURCE" for each setting that was read. path is the name for cluster.json. */
void config_put_sources(struct buf *out, const struct cluster_config *c, const char *path);

#endif

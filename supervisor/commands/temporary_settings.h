/*
 * temporary_settings.h - which of production's settings a temporary cluster gets.
 *
 * The cluster gets only the settings that are listed as harmless. So a setting that is added later cannot make it write
 * to production, or listen beyond the loopback address.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_TEMPORARY_SETTINGS_H
#define GRIZZLY_SUPERVISOR_COMMANDS_TEMPORARY_SETTINGS_H

#include "supervisor/datadir/datadir.h"

/* Reads the file given->settings, unless it is "", and the GRIZZLY_SET_ variables, and writes two files in the form of
 * cluster.json. cluster_path gets the cluster's settings. source_path gets the archive.* settings that a restore needs
 * to read a bucket. It then removes the variables from this process, which must have no other thread yet. DB_INVALID: a
 * setting is wrong. */
enum db_err temporary_settings_split(const struct datadir_options *given, const char *cluster_path,
				     const char *source_path, struct errmsg *em);

#endif

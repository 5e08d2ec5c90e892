/*
 * options.h - the options of grizzly-supervisor: their names, the values that they take, and the values given.
 *
 * Errors are printed, and say which values are right.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_OPTIONS_H
#define GRIZZLY_SUPERVISOR_COMMANDS_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/archive/replay.h"
#include "supervisor/datadir/datadir.h"

enum exit_code { EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_UNREACHABLE = 3 };

#define EXIT_TEMPORARY_FAILED 125 /* of `temporary`, whose other codes are those of its command */

/* What was given; zero, false or NULL: it was not. */
struct arguments {
	const char *data_dir;
	const char *address; /* or name: what the command is about */
	struct datadir_options config;
	char bind[CONFIG_HOST_MAX];
	char name[CONFIG_NAME_MAX];
	bool accept_loss, all, bootstrap, daemon, follow, force, if_needed, json, keep, offline, progress, readonly,
	    watch;
	bool all_partitions;
	const char *archive;
	const char *from;
	bool from_bucket;    /* from is an s3:// URL */
	bool from_cluster;   /* from is an http:// or https:// URL */
	bool refuses_groups; /* a restore refuses groups, and single partitions of them */
	char from_ca_file[PATH_MAX], from_token_file[PATH_MAX];
	const char *join;
	const char *node;
	const char *partitions_at;
	const char *peers;
	const char *restore_from;
	const char *role;
	const char *to;
	unsigned last;
	unsigned partition;
	unsigned seconds;
	struct replay_goal goal;
	unsigned goals; /* how many of --to-lsn, --to-time, --to-end */
	uint64_t expires_us;
};

/* Prints why, and what, which may be NULL, in quotes. */
enum exit_code options_error(const char *why, const char *what);

/* Reads the words after the command. It accepts --data-dir, and the options that have a line in its help.
 * has_argument: it may have a->address. EXIT_USAGE: an error has been printed. */
enum exit_code options_parse(struct arguments *a, int argc, char **argv, const char *help, bool has_argument);

#endif

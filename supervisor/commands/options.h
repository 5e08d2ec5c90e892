/*
 * options.h - the options of grizzly-supervisor: their names, the values that they take, and the values given.
 *
 * Used by command_line.c. Errors are printed, and say which values are right.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_OPTIONS_H
#define GRIZZLY_SUPERVISOR_COMMANDS_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/archive/replay.h"
#include "common/auth/role.h"
#include "supervisor/commands/commands.h"

enum option_id {
	OPTION_NONE, /* ends a command's list */
	OPTION_DATA_DIR,
	OPTION_ACCEPT_LOSS,
	OPTION_ALL,
	OPTION_ALL_PARTITIONS,
	OPTION_ARCHIVE,
	OPTION_BIND,
	OPTION_BOOTSTRAP,
	OPTION_CA_FILE,
	OPTION_CONFIG,
	OPTION_DAEMON,
	OPTION_EXPIRES,
	OPTION_FOLLOW,
	OPTION_FORCE,
	OPTION_FROM,
	OPTION_HTTP_PORT,
	OPTION_IF_NEEDED,
	OPTION_INSECURE,
	OPTION_JOIN,
	OPTION_JSON,
	OPTION_KEEP,
	OPTION_LAST,
	OPTION_NAME,
	OPTION_NODE,
	OPTION_OFFLINE,
	OPTION_PARTITION,
	OPTION_PARTITIONS_AT,
	OPTION_PEERS,
	OPTION_PROGRESS,
	OPTION_READONLY,
	OPTION_REPLICAS,
	OPTION_RESTORE_FROM,
	OPTION_ROLE,
	OPTION_SECONDS,
	OPTION_SETTINGS,
	OPTION_STANDBY,
	OPTION_TO,
	OPTION_TO_END,
	OPTION_TO_LSN,
	OPTION_TO_TIME,
	OPTION_TOKEN_FILE,
	OPTION_WATCH,
	OPTION_COUNT
};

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
	const char *join;
	const char *node;
	const char *partitions_at;
	const char *peers;
	const char *restore_from;
	const char *to;
	unsigned last;
	unsigned partition;
	unsigned seconds;
	struct replay_goal goal;
	unsigned goals; /* how many of --to-lsn, --to-time, --to-end */
	enum auth_role role;
	uint64_t expires_us;
};

/* Prints why, and what, which may be NULL, in quotes. */
enum exit_code options_error(const char *why, const char *what);

/* Reads the words after the command. ids lists its options beside --data-dir; has_argument: it may have a->address.
 * EXIT_USAGE: an error has been printed. */
enum exit_code options_parse(struct arguments *a, int argc, char **argv, const enum option_id *ids, bool has_argument);

#endif

/*
 * commands.h - the command line: run, status, switchover, add-replica, remove-replica, replicas, backup, restore, stop,
 * events, salvage, rebuild, reinstate, recover, set-address, token, check-config, reload, restart, selftest,
 * temporary. Each returns the exit code of the program.
 *
 * Messages for people go to stderr, results to stdout. Main thread.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_COMMANDS_H
#define GRIZZLY_SUPERVISOR_COMMANDS_COMMANDS_H

#include <sys/types.h>

#include "common/json/json.h"
#include "common/file/dirs.h"
#include "supervisor/cluster/cluster.h"
#include "supervisor/commands/options.h"

#define STATUS_REQUEST "{\"command\":\"status\"}"

struct peer_list;

struct run_options {
	const char *data_dir;
	bool daemon;
	const char *join; /* endpoints with commas; NULL with config.joins: --standby */
	const char *restore_from; /* an s3:// URL; NULL: not given */
	bool bootstrap;   /* with join: make the cluster if all the other hosts wait for one */
	struct peer_list *peers; /* NULL, or as parsed from --peers; config.joins is set then */
	const char *peers_text;  /* NULL, or the value of --peers */
	bool was_removed;        /* with peers, set by `run` itself: the cluster has removed this host's nodes */
	bool founds;             /* likewise: this host makes the cluster */
	struct datadir_options config;
};

/* command_line.c: the whole program */
int command_line(int argc, char **argv);

/* run.c */
enum exit_code command_run(const struct run_options *o);

/* temporary.c. source has the settings and the number of replicas; its `from` is NULL for an empty cluster. words: the
 * command and its arguments, or NULL. Returns the exit code. */
int command_temporary(const struct arguments *source, char **words);

/* first_start.c. Call it in the data directory, with the supervisor's lock held. It does nothing if the directory
 * belongs to a cluster already. restore_from may be NULL. DB_INVALID: the start is refused. DB_CLOSED: the host was
 * stopped. */
enum db_err first_start_prepare(struct cluster_config *config, const char *restore_from, const char *token_file,
				struct errmsg *em) MUST_CHECK;

/* archive.c and round.c */
enum exit_code command_archive_list(const struct arguments *a);
enum exit_code command_archive_verify(const struct arguments *a);
enum exit_code command_archive_backup(const struct arguments *a);
enum exit_code command_archive_cut(const struct arguments *a);

/* commands.c */
enum exit_code command_report(enum db_err err,
			      const struct errmsg *em); /* prints an error; DB_INVALID is exit code 2 */
enum exit_code command_error(enum exit_code code, const char *fmt, ...) PRINTF_LIKE(2, 3); /* returns code */
/* In the data directory: NODE.KIND-TIME, with a number after it if a file has that name. */
struct dirs_path command_aside_name(const char *node, const char *kind);
enum exit_code command_status(const struct arguments *a);
enum exit_code command_switchover(const struct arguments *a);
enum exit_code command_add_replica(const struct arguments *a);
enum exit_code command_remove_replica(const struct arguments *a);
enum exit_code command_replicas(const struct arguments *a);
enum exit_code command_reload(const struct arguments *a);
/* The switchover of a restart, from inside the data directory; data_dir is for messages only. */
enum exit_code command_hand_over(const char *data_dir);

/* Requests to the supervisor, also in commands.c. Enters the data directory; an error has been printed. */
enum exit_code command_enter(const char *data_dir);
/* In the data directory: whether the files of sql.extensions can be loaded. If there are any, the process first becomes
 * the directory's owner for good: root must not run code that another user names. */
enum db_err command_check_extensions(const struct cluster_config *config, struct errmsg *em);
/* As datadir_ask(), of the supervisor and in the user's name. */
enum db_err command_ask(const char *request, struct json **answer, struct errmsg *em);
/* Prints why nobody could be asked. */
enum exit_code command_unreachable(const char *data_dir, enum db_err err, const struct errmsg *em);

/* An answer of supervisor/daemon/answers.h, other than those to status and replicas. */
struct command_result {
	char status[16]; /* "ok", "running", "error" */
	char code[32];
	char message[CLUSTER_TEXT_MAX];
	uint64_t id;
	pid_t pid;
};
enum db_err command_ask_for_result(const char *request, struct command_result *out, struct errmsg *em);
enum db_err command_read_result(const struct json *answer, struct command_result *out, struct errmsg *em);

/* Each of these is in the file of its name. */
enum exit_code command_backup(const struct arguments *a);
enum exit_code command_check_config(const struct arguments *a);
enum exit_code command_events(const struct arguments *a);
enum exit_code command_list(const struct arguments *a);
enum exit_code command_rebuild(const struct arguments *a);
enum exit_code command_recover(const struct arguments *a);
enum exit_code command_reinstate(const struct arguments *a);
enum exit_code command_restart(const struct arguments *a);
enum exit_code command_restore(const struct arguments *a);
enum exit_code command_salvage(const struct arguments *a);
enum exit_code command_scrub(const struct arguments *a);
enum exit_code command_selftest(const struct arguments *a);
enum exit_code command_set_address(const struct arguments *a);
enum exit_code command_stop(const struct arguments *a);
enum exit_code command_token_add(const struct arguments *a);
enum exit_code command_token_list(const struct arguments *a);
enum exit_code command_token_revoke(const struct arguments *a);

#endif

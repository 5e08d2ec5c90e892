/*
 * datadir.h - a cluster's data directory: made at the first start, checked and locked at every one.
 *
 *   cluster.json     configuration, written once        run/   sockets, locks, supervisor.json (mode 0700)
 *   token            the clients' token (mode 0600)     log/   a file for each process
 *   tokens           further tokens, hashed (0600)      node<i>/  a node's own
 *   supervisor.term  term, members                      node<i>.removed  what a member that was removed had
 *   hosts.key        with several hosts: signs what their supervisors send each other (0600)
 *   addresses/       see common/config/address_book.h
 *   founded, outdated  see outdated.h
 *   partition        see common/config/config_overrides.h
 *
 * The process works inside the directory from datadir_enter() on; all other paths of the supervisor are relative.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_DATADIR_H
#define GRIZZLY_SUPERVISOR_DATADIR_DATADIR_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "common/config/config.h"
#include "common/base/err.h"
#include "common/config/members.h"
#include "common/config/term_file.h"
#include "common/json/json.h"

#define DATADIR_CONFIG    "cluster.json"
#define DATADIR_TOKEN     "token"
#define DATADIR_TOKENS    "tokens"
#define DATADIR_TERM      TERM_FILE_PATH
#define DATADIR_HOSTS_KEY "hosts.key"
#define DATADIR_FOUNDED   "founded"
#define DATADIR_OUTDATED  "outdated"
#define DATADIR_LOG_LOST  "log-lost" /* the text of that event, which is a problem until the file is deleted */
#define DATADIR_PLACEMENT "placement.json" /* the suspension and the wait of `preferred_hosts` */
#define DATADIR_ORIGIN     "origin"             /* the cluster in a bucket from which this one was restored */
#define DATADIR_UNFINISHED "restore.unfinished" /* `run --restore-from` is writing the nodes, or was interrupted */
#define DATADIR_RESTORED   "restored"           /* a restore has made the nodes, and they have not started yet */
#define DATADIR_RUN       "run"
#define DATADIR_ROSTER    "run/supervisor.json"
#define DATADIR_LOCK      "run/supervisor.lock"
#define DATADIR_CONTROL   "run/supervisor.ctl"
#define DATADIR_NO_MASTER "run/no-master" /* why there is no master, while there is none */
#define DATADIR_LOG       "log/supervisor.log"
#define DATADIR_RESTORING "restoring" /* a restore works in it, or was interrupted */

#define DATADIR_CONTROL_URL "ipc://" DATADIR_CONTROL
#define DATADIR_ID_CHANGED  "\"cluster\" has changed in " DATADIR_CONFIG ": put back the id that `status` shows"

/* The options about the configuration. All other settings are in cluster.json only. */
struct datadir_options {
	const char *config_path; /* NULL: none */
	int config_dir;          /* where a relative config_path begins; open for the life of the process */
	bool has_replicas;
	bool has_http_port;
	const char *bind; /* NULL: not given */
	const char *name; /* likewise; from bind_take_name() */
	unsigned replicas;
	unsigned http_port;
	bool new_cluster; /* a "cluster" in config_path is replaced by a new one */
	const uint8_t *cluster_id; /* the id of a new cluster; NULL: a random one */
	bool insecure;
	bool joins; /* --join or --standby: cluster.json has the cluster's settings, whatever config_path says */
	char ca_file[PATH_MAX];    /* absolute, with node.pem and node.key beside it; "": not given */
	char settings[PATH_MAX];   /* --settings; "": not given */
	char token_file[PATH_MAX]; /* absolute; "": not given */
};

/* Makes path absolute, so that it stays right after datadir_enter(). */
enum db_err datadir_absolute(char out[PATH_MAX], const char *path, struct errmsg *em);
/* mkdir -p (0700) where create is true, then chdir. DB_NOTFOUND, DB_IO. */
enum db_err datadir_enter(const char *path, bool create, struct errmsg *em);
/* Updates path, where the directory was when it was entered: it may have been moved. DB_NOTFOUND: it was removed. */
enum db_err datadir_follow(char path[PATH_MAX], struct errmsg *em);
/* run/ and log/. */
enum db_err datadir_prepare(struct errmsg *em);

/* Takes run/supervisor.lock for the life of *fd. DB_BUSY: another process has it, *holder is its pid (0: not known
 * yet). If a supervisor was killed while it started a process, waits until that process lets go, usually some
 * milliseconds. */
enum db_err datadir_lock(int *fd, pid_t *holder, struct errmsg *em);
/* The pid of the process that has the lock; 0: none. */
pid_t datadir_lock_holder(void);

/* Sends a JSON text with "command" to the control socket of a node, or with 0 of the supervisor. *answer is for
 * json_free(); it is NULL after an error, and if the reply is no JSON. */
enum db_err datadir_ask(unsigned node, const char *request, uint64_t timeout_ms, struct json **answer,
			struct errmsg *em);
/* The same for the control socket at path, which may be in another data directory. */
enum db_err datadir_ask_at(const char *path, const char *request, uint64_t timeout_ms, struct json **answer,
			   struct errmsg *em);

/* datadir_lock() for a supervisor that starts: it waits for one that is ending. DB_EXISTS: a supervisor runs.
 * DB_BUSY: the holder neither answers nor ends; the message says what to do. DB_IO. */
enum db_err datadir_claim(int *fd, struct errmsg *em);
enum datadir_holder {
	DATADIR_HOLDER_RUNS,   /* it serves */
	DATADIR_HOLDER_PASSES, /* it has not begun to listen, or is ending: look again */
	DATADIR_HOLDER_HANGS,  /* it has the socket, and does not answer */
};
/* Judges the lock's holder by its response to "status"; err is the error of that request. Pure. */
enum datadir_holder datadir_judge_holder(enum db_err err, const struct json *status);
/* Call it with the lock held. DB_BUSY: another supervisor works here, but its lock file was removed. */
enum db_err datadir_check_lost_lock(struct errmsg *em);
/* DB_BUSY: a restore is about to put a directory in the place of path. DB_INVALID: one was interrupted. */
enum db_err datadir_check_restore(const char *path, struct errmsg *em);

/* Whether the files that a first start writes existed before it. */
struct datadir_files {
	bool had_config;
	bool had_token;
	bool had_nodes;
};
void datadir_note_files(struct datadir_files *before);
/* Removes the files that a failed start has written, because the next start may have other options. Lock held. */
void datadir_remove_new_files(const struct datadir_files *before);
/* If options has settings, removes the cluster.json of an earlier start that was refused. The file stays if it was
 * edited since, or if a node has ever run. */
void datadir_remove_refused_config(const struct datadir_options *options);

/* Loads cluster.json with its overrides, after writing it from the options at the first start. DB_INVALID: wrong, or an
 * option contradicts it; the message names the key. */
enum db_err datadir_config(struct cluster_config *config, const struct datadir_options *o, struct errmsg *em);
/* Reads the settings as a new start would. */
enum db_err datadir_reread_config(struct cluster_config *fresh, const struct cluster_config *running, struct errmsg *em);
/* DB_INVALID: a new start with these options would be refused, or would run with other settings. */
enum db_err datadir_check_running(const struct cluster_config *running, const struct datadir_options *o,
				  struct errmsg *em);
/* Appends a line end and a warning for each option that applies only to an empty data directory. */
void datadir_put_ignored(struct buf *out, const struct datadir_options *o);
/* The settings of a host that is about to join: cluster.json or else config_path, the options and the overrides. Writes
 * nothing. */
enum db_err datadir_own_config(struct cluster_config *config, const struct datadir_options *o, struct errmsg *em);
/* Makes the first token's file from token_file, from GRIZZLY_TOKEN or at random, if there is none, and checks the file of further
 * tokens. DB_INVALID: the tokens file cannot be used; or GRIZZLY_TOKEN is the well-known token, and "bind" is an
 * address where that is not accepted. */
enum db_err datadir_token(const struct cluster_config *config, const struct datadir_options *o, struct errmsg *em);
/* Replaces the first token's file by the token of token_file or GRIZZLY_TOKEN. */
enum db_err datadir_renew_token(const struct datadir_options *o, struct errmsg *em);
/* Replaces hosts.key; key NULL: by a random one. */
enum db_err datadir_renew_hosts_key(const char *key, struct errmsg *em);
/* The lowest number above after for which "node<number><suffix>" exists; 0: there is none. */
unsigned datadir_next_node(unsigned after, const char *suffix);
/* Moves node<node>, if it exists, to node<node>.removed (or .removed.2, …): it is kept and not used again. */
enum db_err datadir_retire(unsigned node, struct errmsg *em);
/* Does that for every node whose seat the members have given to a later one. */
enum db_err datadir_retire_former(const struct members *members, struct errmsg *em);
bool datadir_has_node(unsigned node); /* the directory node<node> */
/* Is there any node<i> directory? What a node has set aside, such as node<i>.salvage, does not count. */
bool datadir_has_nodes(void);

#endif

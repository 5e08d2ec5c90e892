/*
 * files.h - loads the files that this host needs at its next start or as master, and makes its report (report.h).
 *
 * The functions can block on a disk or on DNS, so they do not run on the event loop.
 */
#ifndef GRIZZLY_SUPERVISOR_SETUP_FILES_H
#define GRIZZLY_SUPERVISOR_SETUP_FILES_H

#include "common/auth/token_file.h"
#include "common/config/config.h"
#include "supervisor/setup/report.h"

/* The running supervisor's state, with which the files are compared. The pointers are borrowed. */
struct setup_running {
	struct cluster_config config;
	const char *host;
	const char *token_file;            /* the value of --token-file, or "" */
	const char *restore_from;          /* as in env.h */
	bool has_peer_list;                /* it was started with --peers */
	char hosts_key[TOKEN_LEN_MAX + 1]; /* "": the cluster has one host */
};

/* The result of the last inspection. All zero before the first one. */
struct setup_files {
	struct json *report;
	bool has_stored;                 /* the settings in the files are valid */
	int64_t stored[CONFIG_KEYS_MAX]; /* their config_private_hashes() */
	struct json *stamps;             /* setup_file_stamp() by path, taken before the file was read */
	bool needs_token_share;
	uint64_t change_us; /* the report is outdated from this time on; 0: never */
};

/* A report with only the settings, for json_free(). It reads no file. */
struct json *setup_new_report(const struct cluster_config *config);

void setup_files_inspect(struct setup_files *f, const struct setup_running *running);
bool setup_files_have_changed(const struct setup_files *f);
void setup_files_fini(struct setup_files *f);

/* A number that changes with the file's contents, owner or mode. */
int64_t setup_file_stamp(const char *path);

/* The names and addresses that the host's certificates have had: its own ones, and with a prefix all alternative names.
 * Clients may use a load balancer's name, so only the loss of an own one is critical. */
#define SETUP_NAMES_PATH "run/certificate.names"

/* Reads the files of "tls", which have passed tls_check(), and updates SETUP_NAMES_PATH. */
void setup_describe_certificates(struct json *report, const struct cluster_config *config, const char *host,
				 bool has_other_hosts);

#define TOKEN_EXPIRY_NAMED_MAX 10 /* Reports travel with the hosts' heartbeats, so further tokens are only counted. */

/* Adds the faults of tokens that expire soon. Returns the time at which they change by themselves, or 0. Pure. */
uint64_t token_expiry_add_faults(struct json *faults, const struct token_file *file, uint64_t now_us);

#endif

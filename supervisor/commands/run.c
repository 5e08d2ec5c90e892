/*
 * run.c - `grizzly-supervisor run`: enters and locks the data directory, goes to the background if wanted, runs the
 * supervisor.
 *
 * With --daemon all work is done in a child that is forked first, as NNG and libevent start threads and cannot be
 * forked later. The child reports the start through a pipe: one byte, the exit code as a digit, then the text to print.
 * So the waiting parent returns 0 only when the supervisor is up; with --join, when this host's node votes. A host
 * that waits on standby or for its peers reports the start at once, because the other hosts may be started after it.
 */
#include "supervisor/commands/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/archive/target.h"
#include "common/auth/tls_members.h"
#include "common/base/log.h"
#include "common/config/bind.h"
#include "common/config/config_overrides.h"
#include "common/config/service_dir.h"
#include "common/file/audit.h"
#include "common/file/owner.h"
#include "supervisor/commands/join.h"
#include "supervisor/commands/other_hosts.h"
#include "supervisor/daemon/supervisor.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/datadir/membership.h"
#include "supervisor/datadir/timeline.h"
#include "supervisor/join/join_probe.h"
#include "supervisor/join/standby.h"

#define REPORT_MAX 2048

static void print_outcome(enum exit_code code, const char *text)
{
	const char *warnings = strstr(text, "\nwarning: ");

	if (code == EXIT_OK)
		printf("%.*s\n", warnings != NULL ? (int)(warnings - text) : -1, text);
	else
		command_error(code, "%s", text);
	fflush(stdout);
	if (code == EXIT_OK && warnings != NULL)
		fprintf(stderr, "%s\n", warnings + 1);
}

/* Reports how the start went. report_fd -1: to the terminal. */
static enum exit_code report(int report_fd, enum exit_code code, const char *text)
{
	char message[REPORT_MAX];
	int n;

	if (report_fd < 0) {
		print_outcome(code, text);
		return code;
	}
	n = snprintf(message, sizeof(message), "%d%s", (int)code, text);
	if (write(report_fd, message, (size_t)n < sizeof(message) ? (size_t)n : sizeof(message) - 1) < 0)
		log_error("nobody waits for: %s", text);
	close(report_fd);
	return code;
}

/* systemd does not start the service again after EXIT_USAGE, so that code is only for this host's files and options. */
static enum exit_code report_error(int report_fd, enum db_err err, const struct errmsg *em)
{
	if (err == DB_CLOSED) /* it was stopped while it waited */
		return report(report_fd, report_fd < 0 ? EXIT_OK : EXIT_FAILED, em->text);
	return report(report_fd, err == DB_INVALID || err == DB_CORRUPT ? EXIT_USAGE : EXIT_FAILED, em->text);
}

/* A start that the configuration forbids is noted in the timeline, too. */
static void note_refusal(const char *text)
{
	struct timeline_note note = timeline_note_of(TIMELINE_CONFIG_REFUSED);

	timeline_append(NULL, &note, TIMELINE_NOBODY, text);
}

/* A start by hand, without the service's options, must not end the backups. Another variable, such as that of the log's
 * level, does not show that the operator has thought of them. */
static enum db_err check_archive_is_kept(const struct cluster_config *config, struct errmsg *em)
{
	const bool is_meant = config->settings_path[0] != '\0' || getenv("GRIZZLY_SET_ARCHIVE_URL") != NULL ||
			      getenv("GRIZZLY_SET_ARCHIVE_DIR") != NULL;
	struct cluster_config last;

	if (is_meant || config_has_archive(config) || config_load(&last, DATADIR_CONFIG, NULL) != DB_OK ||
	    !config_has_archive(&last))
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			  "the last start had its archive from --settings or a GRIZZLY_SET_ variable, and this one has "
			  "none: give them again. To stop archiving, start once with an empty GRIZZLY_SET_ARCHIVE_URL");
}

/* With the lock held: the configuration, the user, the tokens. */
static enum db_err prepare(struct cluster_config *config, const struct run_options *o, struct errmsg *em)
{
	enum db_err err = datadir_config(config, &o->config, em);

	if (err == DB_OK)
		err = check_archive_is_kept(config, em);
	if (err == DB_OK)
		err = join_check_reach(config, o->peers, em);
	if (err == DB_OK)
		err = owner_become(DATADIR_ROSTER, em);
	if (err == DB_OK && config_has_tls(config)) /* otherwise nodes would be started and end one after the other */
		err = tls_check(config, em);
	if (err == DB_OK)
		err = command_check_extensions(config, em);
	if (err == DB_OK)
		err = archive_target_check(config, em);
	if (err == DB_OK && !datadir_has_nodes() && access(DATADIR_HOSTS_KEY, F_OK) != 0) /* a new cluster */
		err = service_check_archive_dir(config->archive.dir, em);
	if (err == DB_OK)
		err = config_save_overrides(config, em);
	if (err == DB_OK)
		err = other_hosts_check_original(em);
	if (err == DB_OK && o->founds && o->peers != NULL)
		err = membership_found(config, o->peers->count, em);
	if (err != DB_OK)
		return err;
	log_set(config->logging.level, config->logging.format);
	return datadir_token(config, &o->config, em);
}

static void report_started(int report_fd, const struct cluster_config *config, const char *data_dir, const char *by)
{
	char text[CONFIG_ADDRESS_MAX + BIND_TEXT_MAX + PATH_MAX + 64];
	char endpoint[CONFIG_ADDRESS_MAX], address[BIND_TEXT_MAX];

	config_host_address(config_shown_host(config), config->http_port, endpoint);
	bind_explain(address, config->bind);
	snprintf(text, sizeof(text), "supervisor started, pid %d, endpoint %s%s, data directory %s", (int)getpid(),
		 endpoint, address, data_dir);
	log_info("%s", text);
	audit_write("supervisor", "run", data_dir, by, "ok");
	report(report_fd, EXIT_OK, text);
}

static enum db_err wait_on_standby(struct run_options *o, struct cluster_config *config, int *report_fd,
				   struct errmsg *em)
{
	struct standby_options options = {.config = config, .peers = o->peers, .was_removed = o->was_removed};
	struct buf endpoints = {0};
	struct standby *s = NULL;
	enum db_err err = o->join != NULL ? join_find_endpoints(&endpoints, o->join, config, em) : DB_OK;

	options.join = (const char *)endpoints.data;
	if (err == DB_OK)
		err = standby_create(&s, &options, em);
	if (err == DB_OK && o->join == NULL) {
		report(*report_fd, EXIT_OK, standby_text(s));
		*report_fd = -1;
	}
	if (err == DB_OK)
		err = standby_wait(s, &o->founds, em);
	standby_free(s);
	buf_fini(&endpoints);
	return err;
}

/* Returns when the data directory is a member's, or *o has become the options of a new cluster. If the start has been
 * reported meanwhile, *report_fd is -1. */
static enum db_err become_member(struct run_options *o, int *report_fd, struct errmsg *em)
{
	struct cluster_config config;
	bool needed = false;
	enum db_err err = join_prepare(&needed, &config, o, em);

	if (err == DB_OK && needed && o->bootstrap)
		err = join_probe_bootstrap(&o->founds, o->join, &config, em);
	if (err == DB_OK && needed && !o->founds)
		err = wait_on_standby(o, &config, report_fd, em);
	o->config.has_replicas = o->founds; /* 0, as on the hosts that join */
	return err;
}

static enum exit_code run_member(const struct run_options *o, int report_fd, const char *data_dir, bool *rejoins)
{
	char by[AUDIT_BY_MAX];
	struct cluster_config config;
	struct supervisor *s = NULL;
	struct errmsg em = {0};
	struct datadir_files before;
	enum db_err err;
	bool prepared;

	datadir_note_files(&before);
	audit_user(by, sizeof(by));
	err = prepare(&config, o, &em);
	prepared = err == DB_OK;
	if (prepared && (err = first_start_prepare(&config, o->restore_from, o->config.token_file, &em)) == DB_CORRUPT)
		err = DB_REFUSED; /* The damage is in what the store has sent. */
	if (err == DB_OK) {
		other_hosts_keep_settings(&config);
		err =
		    supervisor_create(&s, &config, data_dir, o->peers_text, o->config.token_file, o->restore_from, &em);
	} else if (err != DB_CLOSED) {
		note_refusal(em.text);
	}
	if (err != DB_OK) {
		/* If we wrote cluster.json and the message asks to edit it, it stays. */
		if (prepared || o->config.config_path != NULL)
			datadir_remove_new_files(&before);
		return report_error(report_fd, err, &em);
	}
	report_started(report_fd, &config, data_dir, by);
	err = supervisor_run(s, &em);
	*rejoins = err == DB_NOTFOUND;
	if (err != DB_OK && !*rejoins)
		log_error("%s", em.text);
	supervisor_free(s);
	return err == DB_OK || *rejoins ? EXIT_OK : err == DB_GAP ? EXIT_UNREACHABLE : EXIT_FAILED;
}

/* Sets *rejoins if the supervisor learns at its start that this host was removed. The caller then calls again with that
 * value, and the host joins as a new node. */
static enum exit_code run_locked(const struct run_options *o, int report_fd, const char *data_dir, bool *rejoins)
{
	struct errmsg em = {0};
	struct run_options options = *o;
	enum db_err err = datadir_check_lost_lock(&em);

	options.was_removed = *rejoins;
	*rejoins = false;
	if (err == DB_OK)
		datadir_remove_refused_config(&o->config);
	if (err == DB_OK && o->config.joins)
		err = become_member(&options, &report_fd, &em);
	if (err == DB_OK)
		return run_member(&options, report_fd, data_dir, rejoins);
	if (err != DB_CLOSED)
		note_refusal(em.text);
	return report_error(report_fd, err, &em);
}

/* stdin and stdout away from the terminal, stderr to the log file. */
static enum db_err detach(struct errmsg *em)
{
	int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
	int log_fd = open(DATADIR_LOG, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	enum db_err err = DB_OK;

	if (null_fd < 0 || log_fd < 0 || setsid() < 0 || dup2(null_fd, STDIN_FILENO) < 0 ||
	    dup2(null_fd, STDOUT_FILENO) < 0 || dup2(log_fd, STDERR_FILENO) < 0)
		err = errmsg_errno(em, errno, "cannot go to the background with \"%s\"", DATADIR_LOG);
	if (null_fd > STDERR_FILENO)
		close(null_fd);
	if (log_fd > STDERR_FILENO)
		close(log_fd);
	return err;
}

static enum exit_code report_running(int report_fd, const struct run_options *o, const char *first_line)
{
	struct cluster_config running;
	struct errmsg em = {0};
	struct buf text = {0};

	/* Otherwise the host waits to join, or the file is being edited. */
	const bool has_settings = datadir_has_nodes() && config_load(&running, DATADIR_CONFIG, NULL) == DB_OK;

	if (has_settings && (datadir_check_running(&running, &o->config, &em) != DB_OK ||
			     join_check_reach(&running, o->peers, &em) != DB_OK)) {
		errmsg_context(&em, "%s, and nothing was changed", first_line);
		return report(report_fd, EXIT_USAGE, em.text);
	}
	buf_puts(&text, first_line);
	if (has_settings)
		datadir_put_ignored(&text, &o->config);
	report(report_fd, EXIT_OK, buf_text_or(&text, first_line));
	buf_fini(&text);
	return EXIT_OK;
}

/* In the data directory. */
static enum exit_code run_here(const struct run_options *o, int report_fd)
{
	char data_dir[PATH_MAX];
	struct errmsg em = {0};
	enum exit_code code;
	enum db_err err;
	bool rejoins = false;
	int lock_fd;

	if (getcwd(data_dir, sizeof(data_dir)) == NULL)
		return report(report_fd, EXIT_FAILED, "the data directory has no usable path");
	err = datadir_prepare(&em);
	if (err == DB_OK && o->daemon)
		err = detach(&em);
	if (err == DB_OK)
		err = datadir_claim(&lock_fd, &em);
	if (err == DB_EXISTS)
		return report_running(report_fd, o, em.text);
	if (err != DB_OK)
		return report_error(report_fd, err, &em);
	code = run_locked(o, report_fd, data_dir, &rejoins);
	while (rejoins)
		code = run_locked(o, -1, data_dir, &rejoins);
	close(lock_fd);
	return code;
}

/* The parent prints what the child reports. */
static enum exit_code await_report(int fd)
{
	char message[REPORT_MAX];
	size_t used = 0;
	ssize_t n;

	do {
		n = read(fd, message + used, sizeof(message) - 1 - used);
		used += n > 0 ? (size_t)n : 0;
	} while ((n > 0 && used < sizeof(message) - 1) || (n < 0 && errno == EINTR));
	message[used] = '\0';
	if (used == 0 || message[0] < '0' || message[0] > '3')
		return command_error(EXIT_FAILED, "the supervisor ended before it was up, see %s", DATADIR_LOG);
	print_outcome((enum exit_code)(message[0] - '0'), message + 1);
	return (enum exit_code)(message[0] - '0');
}

static enum exit_code run_in_background(const struct run_options *o)
{
	enum exit_code code;
	int ends[2];
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC) != 0)
		return command_error(EXIT_FAILED, "cannot create a pipe: %s", strerror(errno));
	fflush(NULL);
	pid = fork();
	if (pid == 0) {
		close(ends[0]);
		code = run_here(o, ends[1]);
		fflush(NULL);
		_exit((int)code);
	}
	close(ends[1]);
	code = pid < 0 ? command_error(EXIT_FAILED, "cannot fork: %s", strerror(errno)) : await_report(ends[0]);
	close(ends[0]);
	return code == EXIT_OK && o->join != NULL ? join_await_vote(o->data_dir) : code;
}

static void end_at_once(int)
{
	_exit(EXIT_OK);
}

enum exit_code command_run(const struct run_options *o)
{
	struct errmsg em = {0};
	enum db_err err;

	log_init("supervisor", LOG_LEVEL_INFO);
	/* A peer that goes away is an error of write(), and a terminal that does must not take the cluster along. */
	signal(SIGPIPE, SIG_IGN);
	signal(SIGHUP, SIG_IGN); /* until the loop handles it as a request to reload */
	if (getpid() == 1)       /* which would ignore the signal while no event loop handles it */
		signal(SIGTERM, end_at_once);
	err = datadir_check_restore(o->data_dir, &em);
	if (err == DB_OK)
		err = datadir_enter(o->data_dir, true, &em);
	if (err == DB_OK)
		err = owner_act(DATADIR_ROSTER, &em);
	if (err != DB_OK)
		return report_error(-1, err, &em);
	return o->daemon ? run_in_background(o) : run_here(o, -1);
}

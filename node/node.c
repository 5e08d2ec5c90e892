/*
 * node.c - see node.h: the process and its main thread.
 *
 * The main thread starts the parts (parts.c), then sleeps in poll(): for signals, for role changes, and for a new
 * supervisor that asks for the endpoint's socket. docs/internals/threads.md lists the others.
 *
 * A snapshot from the master replaces the store while nothing has it open: the node stops in order, exchanges the two
 * directories, and ends with code 0; the supervisor starts it again at once.
 */
#include "node/node.h"

#include <errno.h>
#include <event2/event.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/archive/last_stop.h"
#include "common/base/clock.h"
#include "common/base/end_watch.h"
#include "common/wire/drain_mark.h"
#include "common/wire/exit_code.h"
#include "common/wire/fdpass.h"
#include "common/base/log.h"
#include "common/base/wake.h"
#include "common/http/server.h"
#include "gateway/frontend.h"
#include "node/control.h"
#include "node/env.h"
#include "node/health/disk_watch.h"
#include "node/health/exit_reason.h"
#include "node/parts.h"
#include "node/roles.h"
#include "node/settings.h"
#include "node/sinks/sinks.h"
#include "node/sockets.h"
#include "node/tokens.h"

#define STOP_GRACE_MS      3000
#define FAILED_GRACE_MS    100    /* the same when the log cannot be written: a successor is waited for */
#define REPLACE_GRACE_MS   200    /* the same before a snapshot is put in place: long reads are not waited for */
#define STOP_LIMIT_MS      30000u /* the whole end, beyond its grace */
#define UNSTARTED_LIMIT_MS 5000u  /* the same of a node that did not come to serve */

/* ---- starting */

/* The node is started with SIGHUP ignored. A reload that comes once the settings are read must wait for the loop. */
static void hold_reloads(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &set, NULL);
}

static enum db_err open_events(struct node_env *env, struct errmsg *em)
{
	sigset_t set;

	signal(SIGPIPE, SIG_IGN);
	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, DRAIN_MARK_SIGNAL);
	pthread_sigmask(SIG_BLOCK, &set, NULL); /* before any thread: they all inherit it */
	env->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	env->wake_fd = wake_create();
	if (env->signal_fd < 0 || env->wake_fd < 0)
		return errmsg_errno(em, errno, "cannot create event descriptors");
	return DB_OK;
}

static enum db_err start(struct node_env *env, struct errmsg *em)
{
	enum db_err err;

	last_words_init(env->options.id);
	sockets_inherit(env);
	settings_fit_workers(env, settings_fit_descriptors(env));
	settings_fit_memory(env);
	if (mkdir("run", 0700) != 0 && errno != EEXIST)
		return errmsg_errno(em, errno, "cannot create \"run\"");
	err = open_events(env, em);
	return err == DB_OK ? parts_start(env, em) : err;
}

/* ---- running */

/* Writes down what the replica has found out about its store. A disk that is full just now does not end the node: until
 * it is written the node is told again, and stands as badly as before. *snapshot: to be put in the store's place; NULL:
 * none. */
static void follow_news(struct node_env *env, struct snapshot_target **snapshot)
{
	const struct roles_news news = roles_take_news(env->roles);
	struct errmsg em = {0};
	enum db_err err = DB_OK;

	*snapshot = news.snapshot;
	if (news.diverged && !own_store_stands_in(&env->own)) {
		err = own_store_set_standing(&env->own, STANDING_WRONG, &em);
	} else if (news.snapshot == NULL && news.rebuilt) {
		err = own_store_set_standing(&env->own, STANDING_WHOLE, &em);
		if (err == DB_OK) {
			roles_set_rebuilt(env->roles);
			log_info("rebuilt: this node holds all that its master had, and counts again");
		}
	}
	if (err != DB_OK)
		log_error("%s", em.text);
}

/* Updates the endpoint and the sinks for the current role, and notifies the HTTP workers. */
static enum db_err follow_role(struct node_env *env, struct snapshot_target **snapshot, struct errmsg *em)
{
	struct roles_view view;
	enum db_err err;
	bool is_master;

	err = roles_settle(env->roles, em);
	if (err != DB_OK)
		return err;
	follow_news(env, snapshot);
	view = roles_get_view(env->roles);
	is_master = view.role == WIRE_ROLE_MASTER;
	prctl(PR_SET_NAME, is_master ? "grizzly-master" : "grizzly-replica"); /* what ps and top show */
	if (env->endpoint_fd >= 0)
		http_server_set_accepting(env->server, env->endpoint_listener,
					  roles_serves_endpoint(env->roles, &view));
	frontend_on_role_change(env->frontend);
	sinks_set_term(env->sinks, is_master && view.ready ? view.term : 0);
	return DB_OK;
}

/* False: it is time to end. */
static bool take_signals(struct node_env *env)
{
	struct signalfd_siginfo info;

	atomic_store(&env->is_reloading, true);
	while (read(env->signal_fd, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
		if (info.ssi_signo == SIGHUP)
			settings_reload(env);
		else if (info.ssi_signo != DRAIN_MARK_SIGNAL)
			return false;
	}
	atomic_store(&env->is_reloading, false);
	return true;
}

/* Until a signal ends it, a snapshot is there, or an error. */
static enum db_err run_loop(struct node_env *env, struct snapshot_target **snapshot, struct errmsg *em)
{
	struct pollfd fds[] = {{env->wake_fd, POLLIN, 0}, {env->signal_fd, POLLIN, 0}, {env->fdpass_fd, POLLIN, 0}};
	struct errmsg ignored = {0};
	enum db_err err = follow_role(env, snapshot, em);

	while (err == DB_OK && *snapshot == NULL) {
		if (atomic_load(&env->has_old_supervisor))
			return errmsg_set(em, DB_TOO_OLD, "the supervisor " PEER_TOO_OLD);
		atomic_store(&env->host_drains, drain_mark_exists());
		disk_watch_set_deleted(env->disk, store_is_deleted(env->own.store));
		if ((err = sockets_open_to_hosts(env, em)) != DB_OK)
			return err;
		control_open_to_hosts(env->control);
		roles_look_after_hosts(env->roles);
		roles_end_overdue_drain(env->roles);
		if (poll(fds, 3, TOKENS_LOOK_MS) < 0) {
			if (errno == EINTR)
				continue;
			return errmsg_errno(em, errno, "poll");
		}
		tokens_look(env->tokens);
		statement_audit_flush(&env->audit, clock_mono_ms());
		if (fds[1].revents != 0 && !take_signals(env)) {
			log_info("stopping");
			return DB_OK;
		}
		if (fds[2].revents != 0 && fdpass_accept_and_send(env->fdpass_fd, env->endpoint_fd, &ignored) != DB_OK)
			log_debug("endpoint socket not handed out: %s", ignored.text);
		if (fds[0].revents != 0 && wake_clear(env->wake_fd))
			err = follow_role(env, snapshot, em);
	}
	return err;
}

/* ---- ending */

static void say_error(const char *text)
{
	log_error("%s", text);
	last_words_say(text);
}

/* Stops within a limit, and exchanges the store for the snapshot, if there is one. Returns the exit code. A node that
 * did not come to serve has nobody to wait for. */
static int finish(struct node_env *env, struct snapshot_target *snapshot, bool served, bool failed, int exit_code)
{
	uint64_t last_lsn = snapshot != NULL ? store_tip_lsn(env->own.store) : 0;
	unsigned grace_ms = failed ? FAILED_GRACE_MS : snapshot != NULL ? REPLACE_GRACE_MS : STOP_GRACE_MS;
	unsigned limit_ms = served ? grace_ms + STOP_LIMIT_MS : UNSTARTED_LIMIT_MS;
	struct end_watch watch = {.step = "the end", .limit_ms = limit_ms, .exit_code = exit_code};
	struct errmsg em = {0};

	if (last_stop_has_begun())
		watch.limit_ms += LAST_STOP_MS;
	if (exit_code == EXIT_CODE_DONE)
		watch.exit_code = EXIT_CODE_FAILED; /* of an end that hangs */
	if (end_watch_start(&watch, &em) != DB_OK)
		log_warn("%s", em.text);
	parts_stop(env, failed, exit_code == EXIT_CODE_DONE && snapshot == NULL, grace_ms);
	thread_stop(&watch.thread);
	if (exit_code == EXIT_CODE_DONE && snapshot != NULL &&
	    own_store_replace(&env->own, snapshot, last_lsn, &em) != DB_OK) {
		errmsg_context(&em, "the snapshot cannot be put in place");
		say_error(em.text);
		exit_code = EXIT_CODE_FAILED;
	}
	snapshot_target_free(snapshot);
	return exit_code;
}

int node_run(enum node_program program, int argc, char **argv)
{
	struct node_env env = {.started_ms = clock_mono_ms(),
			       .wake_fd = -1,
			       .signal_fd = -1,
			       .endpoint_fd = -1,
			       .fdpass_fd = -1,
			       .http_fd = -1,
			       .read_fd = -1};
	struct snapshot_target *snapshot = NULL;
	struct errmsg em = {0};
	enum db_err err;
	int exit_code = node_options_parse(&env.options, program, argc, argv);
	bool is_configured, served, failed;

	if (exit_code >= 0)
		return exit_code;
	exit_code = EXIT_CODE_DONE;
	/* libevent then avoids calloc(), which bypasses the thread's cache of free blocks in glibc before 2.41. */
	event_set_mem_functions(malloc, realloc, free);
	log_init(env.options.id, LOG_LEVEL_INFO);
	hold_reloads();
	err = settings_load(&env, &em);
	is_configured = err == DB_OK;
	if (is_configured)
		err = start(&env, &em);
	served = err == DB_OK;
	if (served)
		err = run_loop(&env, &snapshot, &em);
	failed = served && err == DB_IO;
	if (!is_configured || err == DB_INVALID)
		exit_code = EXIT_CODE_CONFIG;
	else if (err != DB_OK)
		exit_code = failed ? EXIT_CODE_LOG : err == DB_STALE_TERM ? EXIT_CODE_FORGOT : EXIT_CODE_FAILED;
	if (err != DB_OK)
		say_error(em.text);
	exit_code = finish(&env, snapshot, served, failed, exit_code);
	if (err == DB_OK)
		log_info("stopped");
	return exit_code;
}

/*
 * stop.c - `grizzly-supervisor stop`: afterwards no process of the cluster runs on this host, whatever its state was.
 *
 * Asks the supervisor to end its nodes and itself. A supervisor that does not react is killed. Nodes that run without a
 * supervisor are ended from here. It fails if the stop has left writes that a restore would lack.
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "common/archive/last_stop.h"
#include "common/base/clock.h"
#include "common/file/owner.h"
#include "common/wire/drain_mark.h"
#include "supervisor/commands/commands.h"
#include "supervisor/commands/other_hosts.h"
#include "supervisor/commands/other_partitions.h"
#include "supervisor/datadir/adopt.h"
#include "supervisor/process/procfs.h"

#define ASK_TIMEOUT_MS  5000u
#define STOP_TIMEOUT_MS (CLUSTER_SWITCHOVER_MS + CLUSTER_STOP_MS + LAST_STOP_MS + 10000u)
#define STOP_RETRY_MS   100u
#define KILL_TIMEOUT_MS 5000u

/* Asks until the supervisor answers or the time is over. DB_OK: it is stopping, or gone. */
static enum db_err ask_to_stop(const struct process *supervisor, bool all_hosts, struct errmsg *em)
{
	uint64_t deadline_ms = clock_mono_ms() + ASK_TIMEOUT_MS;
	struct command_result r = {0};
	enum db_err err;

	do {
		err = command_ask_for_result(all_hosts ? STOP_ALL_REQUEST : "{\"command\":\"stop\"}", &r, em);
		/* A supervisor that ends quickly may be gone before its answer was sent; one that has just been started
		 * does not listen yet. */
		if (err != DB_OK && process_await(supervisor, clock_mono_ms() + STOP_RETRY_MS))
			err = DB_OK;
	} while (err == DB_UNAVAILABLE && clock_mono_ms() < deadline_ms);
	return err == DB_TOO_OLD ? DB_OK : err; /* This command is the first step of its upgrade. */
}

/* Ends the supervisor, by force if it does not react. That is safe: nodes run without it, and its term file is durable.
 * EXIT_OK: it is gone, but its nodes may still run. */
static enum exit_code stop_supervisor(pid_t pid, bool all_hosts)
{
	struct process supervisor;
	struct errmsg em = {0};
	enum exit_code code = EXIT_OK;
	bool heard;

	if (process_adopt(&supervisor, pid, 0, &em) != DB_OK)
		return EXIT_OK; /* it has just ended */
	heard = ask_to_stop(&supervisor, all_hosts, &em) == DB_OK;
	if (heard && process_await(&supervisor, clock_mono_ms() + drain_mark_left_ms() + STOP_TIMEOUT_MS))
		goto close_process;
	fprintf(stderr,
		"grizzly-supervisor: the supervisor (pid %d) does not %s: it is killed, its nodes are stopped\n",
		(int)pid, heard ? "come to an end" : "answer");
	/* Only if it still has the lock: another process may have its pid by now. */
	if (datadir_lock_holder() == pid && process_signal(&supervisor, SIGKILL, &em) != DB_OK)
		code = command_error(EXIT_FAILED, "%s", em.text);
	else if (!process_await(&supervisor, clock_mono_ms() + KILL_TIMEOUT_MS))
		code = command_error(EXIT_FAILED, "the supervisor (pid %d) was killed and is not gone yet: try again",
				     (int)pid);
close_process:
	process_close(&supervisor);
	return code;
}

static void signal_node(const struct process *p, int signal)
{
	struct errmsg em = {0};

	if (p->pidfd >= 0 && process_signal(p, signal, &em) != DB_OK)
		fprintf(stderr, "grizzly-supervisor: %s\n", em.text);
}

static void signal_all(const struct process *processes, int signal)
{
	unsigned n;

	for (n = 0; n < CONFIG_NODES_MAX; n++)
		signal_node(&processes[n], signal);
}

static bool await_all(const struct process *processes, uint64_t timeout_ms)
{
	uint64_t deadline_ms = clock_mono_ms() + timeout_ms;
	bool all = true;
	unsigned n;

	for (n = 0; n < CONFIG_NODES_MAX; n++)
		all = process_await(&processes[n], deadline_ms) && all;
	return all;
}

/* The master first, as far as it is known: while its replicas live it can still acknowledge the writes under way. */
static void end_master(const struct process *processes, const struct roster *roster)
{
	unsigned n;

	for (n = 0; n < roster->node_count; n++) {
		if (!roster->nodes[n].master || processes[n].pidfd < 0)
			continue;
		signal_node(&processes[n], SIGTERM);
		if (!process_await(&processes[n], clock_mono_ms() + CLUSTER_STOP_MS / 4))
			return;
	}
}

/* Ends the nodes that an earlier supervisor left running, under its lock. */
static enum exit_code stop_left_nodes(unsigned *count)
{
	struct process processes[CONFIG_NODES_MAX];
	struct roster roster;
	struct errmsg em = {0};
	bool ended = true;
	unsigned n;

	*count = adopt_running(processes, &roster);
	if (*count > 0 && last_stop_begin(true, 0, &em) != DB_OK)
		fprintf(stderr, "grizzly-supervisor: the last writes may not be archived: %s\n", em.text);
	end_master(processes, &roster);
	signal_all(processes, SIGTERM);
	/* A node that is still archiving has noted a failure for now. */
	if (!await_all(processes, CLUSTER_STOP_MS) &&
	    (last_stop_result(NULL, &em) == DB_OK || !await_all(processes, LAST_STOP_MS))) {
		signal_all(processes, SIGKILL);
		ended = await_all(processes, KILL_TIMEOUT_MS);
	}
	for (n = 0; n < CONFIG_NODES_MAX; n++)
		process_close(&processes[n]);
	return ended ? EXIT_OK : command_error(EXIT_FAILED, "not every node has ended");
}

/* True: processes run that the directory's files no longer lead to (resident_left_behind()); prints how to end them. */
static bool report_left_behind(const char *path)
{
	char who[ERRMSG_TEXT_MAX];
	struct resident r;

	if (!resident_left_behind(path, &r))
		return false;
	resident_explain(&r, 0, who, sizeof(who));
	fprintf(stderr, "grizzly-supervisor: %s\n", who);
	return true;
}

/* Enters the directory; false: it is not there, or no process works in it. */
static bool enter_running(const char *path)
{
	return datadir_enter(path, false, NULL) == DB_OK && (datadir_lock_holder() > 0 || resident_any_node());
}

/* Takes the supervisor's lock. If root does, files are still made as the directory's owner. */
static enum db_err lock_as_owner(int *fd, pid_t *holder, struct errmsg *em)
{
	enum db_err err = owner_act(DATADIR_ROSTER, em);

	if (err == DB_OK)
		err = datadir_prepare(em);
	if (err == DB_OK)
		err = datadir_lock(fd, holder, em);
	owner_return();
	return err;
}

static enum exit_code stop_this_host(const char *data_dir, bool all_hosts)
{
	char path[PATH_MAX];
	struct errmsg em = {0};
	enum exit_code code;
	bool had_supervisor = false, left;
	unsigned count;
	enum db_err err;
	pid_t holder;
	int lock_fd;

	resident_plain_path(path, data_dir);
	left = report_left_behind(path);
	if (left && !enter_running(path))
		return EXIT_FAILED;
	code = left ? EXIT_OK : command_enter(data_dir); /* a new cluster was made where the removed one was */
	if (code != EXIT_OK)
		return code;
	if (report_left_behind(NULL))
		return EXIT_FAILED;
	if (access(DATADIR_RUN, F_OK) != 0 && errno == ENOENT && !resident_any_node()) {
		printf("nothing runs\n");
		return EXIT_OK;
	}
	err = lock_as_owner(&lock_fd, &holder, &em);
	if (err == DB_BUSY && holder > 0) {
		had_supervisor = true;
		code = stop_supervisor(holder, all_hosts);
		if (code != EXIT_OK)
			return code;
		err = lock_as_owner(&lock_fd, &holder, &em);
	}
	if (err != DB_OK)
		return command_error(EXIT_FAILED, "%s", em.text);
	code = stop_left_nodes(&count); /* none is left by a supervisor that ended in order */
	close(lock_fd);
	if (code == EXIT_OK && had_supervisor)
		printf("stopped%s\n", all_hosts || !other_hosts_exist()
					  ? ""
					  : " this host; the other hosts go on (--all stops them, too)");
	else if (code == EXIT_OK && count == 0)
		printf("nothing runs\n");
	else if (code == EXIT_OK)
		printf("stopped %u node%s that ran without a supervisor\n", count, count == 1 ? "" : "s");
	if (last_stop_result(NULL, &em) != DB_OK) /* It stands until the next start, so a repetition fails too. */
		return command_error(EXIT_FAILED, "%s", em.text);
	return code;
}

enum exit_code command_stop(const struct arguments *a)
{
	enum exit_code others, own;
	char path[PATH_MAX];

	resident_plain_path(path, a->data_dir);
	if (!a->all || datadir_enter(path, false, NULL) != DB_OK)
		return stop_this_host(a->data_dir, a->all);
	other_partitions_print("still runs; stop it in its own data directory");
	others = other_hosts_stop();
	own = stop_this_host(path, true);
	return own != EXIT_OK ? own : others;
}

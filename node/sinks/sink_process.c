/* sink_process.c - see sink_process.h. */
#include "node/sinks/sink_process.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/file/program.h"

#define PIPE_BYTES   (1 << 20)
#define KILL_WAIT_MS 1000

static void close_fd(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

/* The child's first count descriptors are pipes, whose other ends are put into fds. Returns an errno value. */
static int spawn(pid_t *pid, int *fds, int count, const char *const *argv, const char *const *envp)
{
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attr;
	int theirs[] = {-1, -1, -1}, ends[2], rc = 0;
	sigset_t signals;

	posix_spawn_file_actions_init(&actions);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
	sigemptyset(&signals);
	posix_spawnattr_setsigmask(&attr, &signals);
	sigfillset(&signals);
	posix_spawnattr_setsigdefault(&attr, &signals);
	for (int i = 0; i < count && rc == 0; i++) {
		if (pipe2(ends, O_CLOEXEC) != 0) {
			rc = errno;
			break;
		}
		fds[i] = ends[i == STDIN_FILENO];
		theirs[i] = ends[i != STDIN_FILENO];
		rc = fcntl(fds[i], F_SETFL, O_NONBLOCK) != 0 ? errno
							     : posix_spawn_file_actions_adddup2(&actions, theirs[i], i);
	}
	if (rc == 0)
		rc = posix_spawn_file_actions_addclosefrom_np(&actions, count);
	if (rc == 0)
		rc = posix_spawnp(pid, argv[0], &actions, &attr, (char *const *)argv, (char *const *)envp);
	for (int i = 0; i < count; i++)
		close_fd(&theirs[i]);
	posix_spawnattr_destroy(&attr);
	posix_spawn_file_actions_destroy(&actions);
	return rc;
}

static bool is_inherited(const char *variable)
{
	static const char *const withheld[] = {"GRIZZLY_TOKEN=",     "GRIZZLY_SET_", "GRIZZLY_SINK_URL=", "LISTEN_",
					       "AWS_ACCESS_KEY_ID=", "AWS_SECRET_",  "AWS_SESSION_"};

	for (size_t i = 0; i < sizeof(withheld) / sizeof(withheld[0]); i++)
		if (strncmp(variable, withheld[i], strlen(withheld[i])) == 0)
			return false;
	return true;
}

/* Fills argv, which has room for the words and for a NULL. */
static void put_arguments(const char **argv, const struct json *config, const char *program)
{
	static const char *const options[][2] = {{"token_file", "--token-file"},
						 {"ca_file", "--ca-file"},
						 {"ack_url", "--ack-url"},
						 {"options_file", "--options-file"}};

	if (json_get(config, "url") != NULL)
		*argv++ = program;
	for (const struct json *word = json_first(json_get(config, "command")); word != NULL; word = json_next(word))
		*argv++ = json_as_string(word);
	for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
		if (json_get(config, options[i][0]) != NULL) {
			*argv++ = options[i][1];
			*argv++ = json_get_string(config, options[i][0]);
		}
	}
}

/* A URL is passed in the environment, because ps shows the arguments to every user. */
static enum db_err start_program(struct sink_process *p, const struct json *config, struct errmsg *em)
{
	const char *url = json_get_string(config, "url"), **argv, **envp;
	char program[PATH_MAX], *url_variable = NULL;
	size_t count = 0;
	int rc = ENOMEM;

	if (url != NULL && program_find(program, "grizzly-sink", em) != DB_OK)
		return DB_NOTFOUND;
	while (environ[count] != NULL)
		count++;
	envp = calloc(count + 2, sizeof(*envp));
	argv = calloc(json_count(json_get(config, "command")) + 2 * json_count(config), sizeof(*argv));
	if (envp != NULL && argv != NULL && (url == NULL || asprintf(&url_variable, "GRIZZLY_SINK_URL=%s", url) > 0)) {
		count = 0;
		for (char **variable = environ; *variable != NULL; variable++)
			if (is_inherited(*variable))
				envp[count++] = *variable;
		envp[count] = url_variable;
		put_arguments(argv, config, program);
		rc = spawn(&p->pid, p->fds, 3, argv, envp);
		free(url_variable);
	}
	if (rc != 0)
		errmsg_errno(em, rc, "cannot start \"%s\"", argv != NULL && argv[0] != NULL ? argv[0] : "the program");
	free(argv);
	free(envp);
	return rc == 0 ? DB_OK : DB_IO;
}

static enum db_err watch_program(struct sink_process *p, struct errmsg *em)
{
	char script[64];
	int rc;

	snprintf(script, sizeof(script), "read -r _; kill -s KILL -- -%d", (int)p->pid);
	rc = spawn(&p->watchdog_pid, &p->watchdog_fd, 1, (const char *[]){"/bin/sh", "-c", script, NULL},
		   (const char *[]){NULL});
	if (rc == 0 && (p->fds[SINK_EXIT] = pidfd_open(p->pid, 0)) < 0)
		rc = errno;
	return rc == 0 ? DB_OK : errmsg_errno(em, rc, "cannot watch the program");
}

/* Also for a start that has failed halfway. */
static void release(struct sink_process *p, struct errmsg *em)
{
	siginfo_t info = {0};

	/* Until the program is reaped, no other process can get the number of its group. */
	if (p->pid != 0)
		kill(-p->pid, SIGKILL);
	if (p->watchdog_pid != 0 && kill(p->watchdog_pid, SIGKILL) == 0)
		waitpid(p->watchdog_pid, NULL, 0);
	if (p->pid != 0) {
		/* A program that hangs in the kernel must not delay a change of role for ever. */
		poll(&(struct pollfd){.fd = p->fds[SINK_EXIT], .events = POLLIN}, 1, KILL_WAIT_MS);
		if (waitid(P_PID, (id_t)p->pid, &info, WEXITED | WNOHANG) != 0 || info.si_pid == 0)
			log_warn("process %d of a sink has not ended after SIGKILL", (int)p->pid);
		errmsg_set(em, DB_IO, "the program %s %d",
			   info.si_code == CLD_EXITED ? "exited with code" : "was killed by signal", info.si_status);
	}
	for (int i = 0; i < SINK_FD_COUNT; i++)
		close_fd(&p->fds[i]);
	close_fd(&p->watchdog_fd);
	*p = (struct sink_process){0};
}

enum db_err sink_process_start(struct sink_process *p, const struct json *config, struct errmsg *em)
{
	enum db_err err;

	*p = (struct sink_process){.fds = {-1, -1, -1, -1}, .watchdog_fd = -1};
	err = start_program(p, config, em);
	if (err == DB_OK)
		err = watch_program(p, em);
	if (err != DB_OK)
		release(p, NULL);
	else if (fcntl(p->fds[SINK_STDIN], F_SETPIPE_SZ, PIPE_BYTES) < 0)
		log_debug("a sink's pipe keeps its default size: %s", strerror(errno));
	return err;
}

void sink_process_close(struct sink_process *p, enum sink_fd which)
{
	close_fd(&p->fds[which]);
}

void sink_process_kill(struct sink_process *p, struct errmsg *em)
{
	if (p->pid != 0)
		release(p, em);
}

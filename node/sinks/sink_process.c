/* sink_process.c - see sink_process.h. */
#include "node/sinks/sink_process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/file/program.h"

#define PIPE_BYTES    (1 << 20)
#define KILL_WAIT_MS  1000
#define LOG_LINES     20u /* of standard error in each period */
#define LOG_PERIOD_MS 60000u

/* ---- the processes */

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
static enum db_err start_program(struct sink_process *p, struct errmsg *em)
{
	const struct json *config = p->config;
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

/* Kills the program, and closes the descriptors. A start that has failed halfway also ends here. */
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
	p->pid = p->watchdog_pid = 0;
	p->batch = NULL;
	p->reply_len = 0;
}

static enum db_err start(struct sink_process *p, struct errmsg *em)
{
	enum db_err err;

	p->fds[SINK_STDIN] = p->fds[SINK_STDOUT] = p->fds[SINK_STDERR] = p->fds[SINK_EXIT] = p->watchdog_fd = -1;
	err = start_program(p, em);
	if (err == DB_OK)
		err = watch_program(p, em);
	if (err != DB_OK)
		release(p, NULL);
	else if (fcntl(p->fds[SINK_STDIN], F_SETPIPE_SZ, PIPE_BYTES) < 0)
		log_debug("a sink's pipe keeps its default size: %s", strerror(errno));
	return err;
}

/* ---- the pipes */

/* Returns the number of bytes, and closes the pipe at EOF. */
static size_t read_pipe(int *fd, char *out, size_t size)
{
	ssize_t n = *fd >= 0 ? read(*fd, out, size) : 0;

	if (n == 0 || (n < 0 && errno != EAGAIN))
		close_fd(fd);
	return n > 0 ? (size_t)n : 0;
}

static void flush_log_line(struct sink_process *p)
{
	char text[SINK_LINE_MAX];

	if (p->log_len == 0)
		return;
	if (clock_mono_ms() >= p->log_until_ms) {
		p->log_until_ms = clock_mono_ms() + LOG_PERIOD_MS;
		p->log_lines = 0;
	}
	if (++p->log_lines <= LOG_LINES) {
		sink_copy_text(text, p->log_line, p->log_len);
		log_warn("sink %s prints: %s", json_get_string(p->config, "name"), text);
	} else if (p->log_lines == LOG_LINES + 1) {
		log_warn("sink %s prints too much; further lines are dropped for up to a minute",
			 json_get_string(p->config, "name"));
	}
	p->log_len = 0;
}

static void read_log(struct sink_process *p)
{
	char bytes[65536];
	size_t len = read_pipe(&p->fds[SINK_STDERR], bytes, sizeof(bytes));

	for (size_t i = 0; i < len; i++) {
		if (bytes[i] == '\n')
			flush_log_line(p);
		else if (p->log_len < sizeof(p->log_line))
			p->log_line[p->log_len++] = bytes[i];
	}
}

static bool is_writing(const struct sink_process *p)
{
	return p->batch != NULL && p->sent < p->batch->len;
}

static void write_batch(struct sink_process *p)
{
	int *fd = &p->fds[SINK_STDIN];
	ssize_t n = *fd >= 0 && is_writing(p) ? write(*fd, p->batch->data + p->sent, p->batch->len - p->sent) : 0;

	if (n >= 0)
		p->sent += (size_t)n;
	else if (errno != EAGAIN)
		close_fd(fd); /* the program's exit or the deadline fails the batch */
}

static enum sink_reply read_reply(struct sink_process *p, char error[SINK_LINE_MAX])
{
	int unread = 1;

	p->reply_len += read_pipe(&p->fds[SINK_STDOUT], p->reply + p->reply_len, sizeof(p->reply) - p->reply_len);
	if (p->batch == NULL)
		return p->reply_len > 0 ? SINK_REPLY_BROKEN : SINK_REPLY_INCOMPLETE;
	return sink_parse_reply(p->reply, p->reply_len,
				!is_writing(p) && ioctl(p->fds[SINK_STDIN], FIONREAD, &unread) == 0 && unread == 0,
				error);
}

enum db_err sink_process_send(struct sink_process *p, const struct buf *batch, struct errmsg *em)
{
	enum db_err err = p->pid != 0 ? DB_OK : start(p, em);

	if (err != DB_OK)
		return err;
	p->batch = batch;
	p->sent = 0;
	write_batch(p);
	return DB_OK;
}

void sink_process_prepare_poll(const struct sink_process *p, struct pollfd fds[SINK_FD_COUNT])
{
	for (int i = 0; i < SINK_FD_COUNT; i++) {
		bool is_wanted = p->pid != 0 && (i != SINK_STDIN || is_writing(p));

		fds[i] = (struct pollfd){is_wanted ? p->fds[i] : -1, i == SINK_STDIN ? POLLOUT : POLLIN, 0};
	}
}

enum sink_reply sink_process_serve(struct sink_process *p, const struct pollfd fds[SINK_FD_COUNT],
				   char error[SINK_LINE_MAX])
{
	bool has_batch = p->batch != NULL, has_ended = fds[SINK_EXIT].revents != 0;
	enum sink_reply reply = SINK_REPLY_INCOMPLETE;
	struct errmsg em = {0};

	if (p->pid == 0)
		return SINK_REPLY_INCOMPLETE;
	if (fds[SINK_STDERR].revents != 0)
		read_log(p);
	if (fds[SINK_STDIN].revents != 0)
		write_batch(p);
	if (fds[SINK_STDOUT].revents != 0 || has_ended)
		reply = read_reply(p, error);
	if (has_ended || reply == SINK_REPLY_BROKEN)
		sink_process_kill(p, &em);
	if (has_ended && reply == SINK_REPLY_INCOMPLETE) {
		snprintf(error, SINK_LINE_MAX, "%s", em.text);
		reply = SINK_REPLY_BROKEN;
	}
	if (reply != SINK_REPLY_INCOMPLETE) {
		p->batch = NULL;
		p->reply_len = 0;
	}
	return has_batch ? reply : SINK_REPLY_INCOMPLETE;
}

void sink_process_kill(struct sink_process *p, struct errmsg *em)
{
	if (p->pid == 0)
		return;
	read_log(p);
	flush_log_line(p);
	release(p, em);
}

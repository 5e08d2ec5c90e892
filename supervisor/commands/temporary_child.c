/* temporary_child.c - see temporary_child.h. */
#include "supervisor/commands/temporary_child.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "supervisor/process/launcher.h"

/* ---- signals */

bool temporary_signals_passes_on(int sig)
{
	return sig == SIGHUP || sig == SIGINT || sig == SIGQUIT || sig == SIGTERM || sig == SIGUSR1 || sig == SIGUSR2;
}

enum db_err temporary_signals_init(struct temporary_signals *s, struct errmsg *em)
{
	struct sigaction action;
	sigset_t set;

	sigemptyset(&set);
	for (int sig = 1; sig < NSIG; sig++)
		if (temporary_signals_passes_on(sig) && sigaction(sig, NULL, &action) == 0 &&
		    action.sa_handler != SIG_IGN)
			sigaddset(&set, sig);
	s->fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
	if (s->fd < 0)
		return errmsg_errno(em, errno, "cannot watch for signals");
	sigaddset(&set, SIGPIPE); /* If it were ignored instead, the command would ignore it too. */
	pthread_sigmask(SIG_BLOCK, &set, &s->original_mask);
	signal(SIGCHLD, SIG_DFL); /* While it is ignored, the kernel discards the exit codes of children. */
	return DB_OK;
}

void temporary_signals_fini(struct temporary_signals *s)
{
	if (s->fd >= 0)
		close(s->fd);
	s->fd = -1;
}

static bool read_signal(const struct temporary_signals *s, struct signalfd_siginfo *info)
{
	return read(s->fd, info, sizeof(*info)) == sizeof(*info);
}

int temporary_signals_take(const struct temporary_signals *s, int timeout_ms)
{
	struct signalfd_siginfo info;

	poll(&(struct pollfd){.fd = s->fd, .events = POLLIN}, 1, timeout_ms);
	return read_signal(s, &info) ? (int)info.ssi_signo : 0;
}

/* ---- children */

/* A terminal sends the signals of its keys to the whole process group. Many programs take a second Ctrl-C as an order
 * to skip their cleanup. */
static bool has_reached(const struct signalfd_siginfo *info, pid_t child)
{
	return info->ssi_code == SI_KERNEL && (info->ssi_signo == SIGINT || info->ssi_signo == SIGQUIT) &&
	       getpgid(child) == getpgrp();
}

static enum db_err pass_signals_on(const struct temporary_signals *s, const struct process *child, struct errmsg *em)
{
	struct pollfd events[] = {{.fd = s->fd, .events = POLLIN}, {.fd = child->pidfd, .events = POLLIN}};
	struct signalfd_siginfo info;
	struct errmsg refusal = {0};

	while (!process_gone(child)) {
		if (poll(events, 2, -1) < 0 && errno != EINTR)
			return errmsg_errno(em, errno, "cannot wait for process %d", (int)child->pid);
		/* A command that has changed its user may refuse the signal, and then still needs its cluster. */
		if (read_signal(s, &info) && !has_reached(&info, child->pid) &&
		    process_signal(child, (int)info.ssi_signo, &refusal) != DB_OK)
			fprintf(stderr, "grizzly-supervisor: warning: %s\n", refusal.text);
	}
	return DB_OK;
}

/* pid is the result of fork(). */
static enum db_err await_child(const struct temporary_signals *s, pid_t pid, int *code, struct errmsg *em)
{
	struct process child = {.pid = pid};
	enum db_err err;
	int status;

	if (pid < 0)
		return errmsg_errno(em, errno, "cannot fork");
	child.pidfd = pidfd_open(pid, 0);
	err = child.pidfd >= 0 ? pass_signals_on(s, &child, em)
			       : errmsg_errno(em, errno, "cannot watch process %d", (int)pid);
	process_close(&child);
	if (err != DB_OK)
		kill(pid, SIGKILL);
	if (waitpid(pid, &status, 0) != pid)
		return errmsg_errno(em, errno, "cannot wait for process %d", (int)pid);
	*code = WIFSIGNALED(status) ? EXIT_BY_SIGNAL + WTERMSIG(status) : WEXITSTATUS(status);
	return err;
}

/* Like fork(). The child has the original signal mask, and gets last_signal when this process dies. */
static pid_t fork_tied(const struct temporary_signals *s, int last_signal)
{
	const pid_t parent = getpid(), pid = fork();

	if (pid != 0)
		return pid;
	if (!launcher_tie_to_parent(parent, last_signal))
		_exit(EXIT_TEMPORARY_FAILED);
	pthread_sigmask(SIG_SETMASK, &s->original_mask, NULL);
	return 0;
}

enum db_err temporary_child_restore(const struct temporary_signals *s, const struct arguments *options, int *code,
				    struct errmsg *em)
{
	const pid_t pid = fork_tied(s, SIGKILL);

	if (pid == 0) {
		const enum exit_code result =
		    dup2(STDERR_FILENO, STDOUT_FILENO) < 0 ? EXIT_FAILED : command_restore(options);

		fflush(stdout);
		_exit((int)result);
	}
	return await_child(s, pid, code, em);
}

static _Noreturn void execute(char **words)
{
	int error;

	execvp(words[0], words);
	error = errno;
	command_error(EXIT_FAILED, "cannot run \"%s\": %s", words[0], strerror(error));
	_exit(error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_EXECUTE);
}

enum db_err temporary_child_execute(const struct temporary_signals *s, char **words, int *code, struct errmsg *em)
{
	const pid_t pid = fork_tied(s, SIGTERM);

	if (pid == 0)
		execute(words);
	return await_child(s, pid, code, em);
}

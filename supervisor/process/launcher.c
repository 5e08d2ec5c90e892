/*
 * launcher.c - see launcher.h.
 *
 * The supervisor has threads (NNG's), so between fork() and exec only async-signal-safe calls are allowed: everything
 * that needs memory (arguments, environment, opened log) is prepared before, and the child fills its pid into a place
 * kept free in the environment.
 */
#include "supervisor/process/launcher.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/integer.h"
#include "common/file/textfile.h"
#include "common/json/number.h"

#define LISTEN_FD         3  /* first descriptor of the LISTEN_FDS convention */
#define FIRST_SAFE_FD     10 /* descriptors below are rearranged in the child */
#define EXEC_FAILED_CODE  127

/* Passes ends_with_caller on to the supervisor's nodes, also across `restart supervisor`. */
#define TIED_VARIABLE "GRIZZLY_ENDS_WITH_PARENT"

/* ---- starting */

struct child_plan {
	const struct launch *launch;
	char **envp;      /* owned */
	char listen_pid[sizeof("LISTEN_PID=") + NUMBER_TEXT_MAX]; /* the child appends its pid */
	pid_t tied_to; /* the process with which the child ends; 0: none */
	int null_fd;
	int log_fd;
	int listen_fd; /* duplicate at a safe number; -1: none */
};

static bool is_replaced_variable(const char *entry)
{
	/* LISTEN_* would lie, the nodes read the token and the overrides from files, and the service manager is the
	 * supervisor's. The scratch cluster of selftest must not get overrides either: they may name the real archive. */
	return strncmp(entry, "LISTEN_PID=", 11) == 0 || strncmp(entry, "LISTEN_FDS=", 11) == 0 ||
	       strncmp(entry, "LISTEN_FDNAMES=", 15) == 0 || strncmp(entry, "GRIZZLY_TOKEN=", 14) == 0 ||
	       strncmp(entry, "NOTIFY_SOCKET=", 14) == 0 || strncmp(entry, "WATCHDOG_", 9) == 0 ||
	       strncmp(entry, "GRIZZLY_SET_", 12) == 0;
}

static enum db_err plan_environment(struct child_plan *plan, struct errmsg *em)
{
	static char listen_fds[] = "LISTEN_FDS=1";
	/* A node frees the blocks of many requests at once. By default a thread keeps only 7 of each size for reuse.
	 * A larger cache costs memory: a thread that frees the blocks of others fills it, and each one pins a page. */
	static char tunables[] = "GLIBC_TUNABLES=glibc.malloc.tcache_count=16";
	static char tied[] = TIED_VARIABLE "=1";
	size_t count = 0;
	size_t used = 0;
	size_t i;

	while (environ[count] != NULL)
		count++;
	plan->envp = calloc(count + 6, sizeof(char *));
	if (plan->envp == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for an environment");
	if (plan->launch->variable != NULL) /* first, so that it hides an inherited one */
		plan->envp[used++] = plan->launch->variable;
	for (i = 0; i < count; i++)
		if (!is_replaced_variable(environ[i]))
			plan->envp[used++] = environ[i];
	if (getenv("GLIBC_TUNABLES") == NULL)
		plan->envp[used++] = tunables;
	if (plan->launch->ends_with_caller)
		plan->envp[used++] = tied;
	if (plan->listen_fd < 0)
		return DB_OK;
	plan->envp[used++] = strcpy(plan->listen_pid, "LISTEN_PID=");
	plan->envp[used++] = listen_fds;
	return DB_OK;
}

static void plan_fini(struct child_plan *plan)
{
	free(plan->envp);
	if (plan->null_fd >= 0)
		close(plan->null_fd);
	if (plan->log_fd >= 0)
		close(plan->log_fd);
	if (plan->listen_fd >= 0)
		close(plan->listen_fd);
}

/* Opens path at a number that the child's rearranging cannot overwrite. */
static int open_safely(const char *path, int flags)
{
	int fd = open(path, flags | O_CLOEXEC, 0600);
	int safe;

	if (fd < 0)
		return -1;
	safe = fcntl(fd, F_DUPFD_CLOEXEC, FIRST_SAFE_FD);
	close(fd);
	return safe;
}

/* Call plan_fini() also after an error. */
static enum db_err plan_init(struct child_plan *plan, const struct launch *l, struct errmsg *em)
{
	*plan = (struct child_plan){.launch = l, .null_fd = -1, .log_fd = -1, .listen_fd = -1};
	if (l->ends_with_caller || getenv(TIED_VARIABLE) != NULL)
		plan->tied_to = getpid();
	if (!program_exists(l->program))
		return errmsg_set(em, DB_NOTFOUND, "\"%s\" is not an executable file", l->program);
	plan->null_fd = open_safely("/dev/null", O_RDONLY);
	if (plan->null_fd < 0)
		return errmsg_errno(em, errno, "cannot open /dev/null");
	plan->log_fd = l->log_path != NULL ? open_safely(l->log_path, O_WRONLY | O_APPEND | O_CREAT)
					   : fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, FIRST_SAFE_FD);
	if (plan->log_fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", l->log_path != NULL ? l->log_path : "stderr");
	if (l->listen_fd >= 0 && (plan->listen_fd = fcntl(l->listen_fd, F_DUPFD_CLOEXEC, FIRST_SAFE_FD)) < 0)
		return errmsg_errno(em, errno, "cannot duplicate the listening socket");
	return plan_environment(plan, em);
}

/* ---- the child: async-signal-safe calls only */

static void child_reset_signals(void)
{
	sigset_t none;

	for (int sig = 1; sig < NSIG; sig++)
		signal(sig, SIG_DFL); /* fails for SIGKILL, SIGSTOP and libc's own: as it should */
	/* A node that is told to reload before it can has read the new file anyway. */
	signal(SIGHUP, SIG_IGN);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
}

static _Noreturn void child_fail(const char *what)
{
	static const char prefix[] = "grizzly-supervisor: in the new process: ";
	static const char suffix[] = " failed\n";

	if (write(STDERR_FILENO, prefix, sizeof(prefix) - 1) >= 0 && write(STDERR_FILENO, what, strlen(what)) >= 0 &&
	    write(STDERR_FILENO, suffix, sizeof(suffix) - 1) >= 0)
		_exit(EXEC_FAILED_CODE);
	_exit(EXEC_FAILED_CODE);
}

bool launcher_tie_to_parent(pid_t parent, int signal)
{
	return prctl(PR_SET_PDEATHSIG, (unsigned long)signal) == 0 && getppid() == parent;
}

static _Noreturn void child_run(struct child_plan *plan)
{
	int first_closed = plan->listen_fd >= 0 ? LISTEN_FD + 1 : LISTEN_FD;

	if (dup2(plan->log_fd, STDERR_FILENO) < 0 || dup2(plan->log_fd, STDOUT_FILENO) < 0 ||
	    dup2(plan->null_fd, STDIN_FILENO) < 0)
		child_fail("dup2");
	if (plan->tied_to != 0 && !launcher_tie_to_parent(plan->tied_to, SIGKILL))
		child_fail("the tie to its parent");
	if (plan->listen_fd >= 0 && dup2(plan->listen_fd, LISTEN_FD) < 0)
		child_fail("dup2 of the listening socket");
	if (close_range((unsigned)first_closed, ~0u, 0) != 0)
		child_fail("close_range");
	child_reset_signals();
	if (setsid() < 0)
		child_fail("setsid");
	number_put_int(plan->listen_pid + strlen(plan->listen_pid), getpid());
	execve(plan->launch->program, (char *const *)plan->launch->args, plan->envp);
	child_fail(plan->launch->program);
}

/* ---- the parent */

/* Field 22 of /proc/<pid>/stat. The name in field 2 may hold anything, even ')'. */
static enum db_err read_start_ticks(pid_t pid, uint64_t *ticks, struct errmsg *em)
{
	char path[64];
	char text[1024];
	const char *p;

	snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
	errno = ESRCH; /* stays if the file is empty */
	if (textfile_read_start(text, sizeof(text), path) == 0)
		return errno == ESRCH ? errmsg_set(em, DB_NOTFOUND, "process %d is gone", (int)pid)
				      : errmsg_errno(em, errno, "cannot open \"%s\"", path);
	p = strrchr(text, ')');
	for (int field = 2; field < 22 && p != NULL; field++)
		p = strchr(p + 1, ' ');
	if (p == NULL || integer_take(p + 1, 0, UINT64_MAX, ticks) == NULL)
		return errmsg_set(em, DB_IO, "\"%s\" is not understood", path);
	return DB_OK;
}

static enum db_err fork_child(struct child_plan *plan, pid_t *out, struct errmsg *em)
{
	sigset_t all;
	sigset_t before;
	pid_t pid;

	/* No handler of ours may run in the child. */
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	pid = fork();
	if (pid == 0)
		child_run(plan);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (pid < 0)
		return errmsg_errno(em, errno, "cannot fork");
	*out = pid;
	return DB_OK;
}

enum db_err launcher_spawn(const struct launch *l, struct process *out, struct errmsg *em)
{
	struct child_plan plan;
	enum db_err err;

	*out = PROCESS_NONE;
	err = plan_init(&plan, l, em);
	if (err == DB_OK)
		err = fork_child(&plan, &out->pid, em);
	plan_fini(&plan);
	if (err != DB_OK)
		return err;
	/* Our child stays at least a zombie until we collect it, so its pid cannot mean another process. */
	out->pidfd = pidfd_open(out->pid, 0);
	err = out->pidfd < 0 ? errmsg_errno(em, errno, "cannot watch process %d", (int)out->pid)
			     : read_start_ticks(out->pid, &out->start_ticks, em);
	if (err == DB_OK)
		return DB_OK;
	process_close(out);
	kill(out->pid, SIGKILL);
	while (waitpid(out->pid, NULL, 0) < 0 && errno == EINTR)
		;
	*out = PROCESS_NONE;
	return err;
}

enum db_err process_adopt(struct process *out, pid_t pid, uint64_t start_ticks, struct errmsg *em)
{
	struct process p = PROCESS_NONE;
	enum db_err err;

	*out = PROCESS_NONE;
	if (pid <= 0)
		return errmsg_set(em, DB_NOTFOUND, "there is no process %d", (int)pid);
	p.pid = pid;
	p.pidfd = pidfd_open(pid, 0);
	if (p.pidfd < 0 && (errno == ESRCH || errno == EINVAL))
		return errmsg_set(em, DB_NOTFOUND, "process %d is gone", (int)pid);
	if (p.pidfd < 0)
		return errmsg_errno(em, errno, "cannot watch process %d", (int)pid);
	/* The start time is read after the pidfd was opened: if it matches, the pidfd is of that very process. */
	err = read_start_ticks(pid, &p.start_ticks, em);
	/* A zombie by /proc may be its first thread alone: until the last one has ended it keeps its files and
	 * ports. */
	if (err == DB_OK && process_gone(&p))
		err = errmsg_set(em, DB_NOTFOUND, "process %d has ended", (int)pid);
	if (err == DB_OK && start_ticks != 0 && p.start_ticks != start_ticks)
		err = errmsg_set(em, DB_NOTFOUND, "process %d is another one", (int)pid);
	if (err != DB_OK) {
		close(p.pidfd);
		return err;
	}
	*out = p;
	return DB_OK;
}

enum db_err process_signal(const struct process *p, int signal, struct errmsg *em)
{
	if (p->pidfd < 0 || pidfd_send_signal(p->pidfd, signal, NULL, 0) == 0 || errno == ESRCH)
		return DB_OK;
	return errmsg_errno(em, errno, "cannot send signal %d to process %d", signal, (int)p->pid);
}

bool process_gone(const struct process *p)
{
	struct pollfd pfd = {.fd = p->pidfd, .events = POLLIN};

	return p->pidfd < 0 || poll(&pfd, 1, 0) > 0;
}

bool process_await(const struct process *p, uint64_t deadline_ms)
{
	struct pollfd pfd = {.fd = p->pidfd, .events = POLLIN};

	while (!process_gone(p)) {
		uint64_t now_ms = clock_mono_ms();

		if (now_ms >= deadline_ms)
			return false;
		poll(&pfd, 1, (int)(deadline_ms - now_ms));
	}
	return true;
}

void process_collect(const struct process *p, int *code, int *signal)
{
	siginfo_t info;

	*code = -1;
	*signal = 0;
	memset(&info, 0, sizeof(info));
	if (p->pidfd < 0 || waitid(P_PIDFD, (id_t)p->pidfd, &info, WEXITED | WNOHANG) != 0 || info.si_pid == 0)
		return;
	if (info.si_code == CLD_EXITED)
		*code = info.si_status;
	else
		*signal = info.si_status;
}

void launcher_collect_orphans(pid_t *spared)
{
	siginfo_t info = {0};

	while (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid != 0) {
		if (getsid(info.si_pid) == info.si_pid && info.si_pid != *spared)
			break;
		waitpid(info.si_pid, NULL, WNOHANG);
		info.si_pid = 0;
	}
	*spared = info.si_pid;
}

void process_close(struct process *p)
{
	if (p->pidfd >= 0)
		close(p->pidfd);
	p->pidfd = -1;
}

enum db_err launcher_boot_id(char out[64], struct errmsg *em)
{
	static const char path[] = "/proc/sys/kernel/random/boot_id";

	errno = 0;
	if (textfile_read_start(out, 64, path) == 0)
		return errno != 0 ? errmsg_errno(em, errno, "cannot open \"%s\"", path)
				  : errmsg_set(em, DB_IO, "cannot read \"%s\"", path);
	out[strcspn(out, "\n")] = '\0';
	return DB_OK;
}

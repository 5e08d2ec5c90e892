/*
 * reexec.c - see reexec.h.
 *
 * execve() ends all other threads (NNG's). Every descriptor above stderr is closed by it, whoever opened it: a
 * listening socket left open would keep the new program from binding its own.
 */
#include "supervisor/process/reexec.h"

#include <errno.h>
#include <linux/close_range.h>
#include <signal.h>
#include <stdint.h>
#include <unistd.h>

#include "common/file/program.h"

enum db_err replace_check(const char *program, struct errmsg *em)
{
	if (program[0] != '/')
		return errmsg_set(em, DB_INVALID, "\"%.200s\" is not an absolute path", program);
	if (!program_exists(program))
		return errmsg_set(em, DB_NOTFOUND, "\"%.200s\" is not an executable file", program);
	return DB_OK;
}

enum db_err replace_run(const char *program, const char *data_dir, const struct cluster_config *config,
			const char *peers, const char *token_file, const char *restore_from, struct errmsg *em)
{
	const char *args[15] = {"grizzly-supervisor", "run", "--data-dir", data_dir}, **next = args + 4;
	sigset_t none, before;

	if (config->settings_path[0] != '\0') {
		*next++ = "--settings";
		*next++ = config->settings_path;
	}
	if (token_file[0] != '\0') {
		*next++ = "--token-file";
		*next++ = token_file;
	}
	if (restore_from != NULL) {
		*next++ = "--restore-from";
		*next++ = restore_from;
	}
	if (peers != NULL) {
		*next++ = "--peers";
		*next++ = peers;
	}
	if (peers != NULL && config->name[0] != '\0') { /* The machine's own name may fit another entry of the list. */
		*next++ = "--name";
		*next++ = config->name;
	}
	if (close_range(STDERR_FILENO + 1, ~0u, CLOSE_RANGE_CLOEXEC) != 0)
		return errmsg_errno(em, errno, "cannot give up the descriptors");
	sigemptyset(&none); /* the new program would inherit blocked signals */
	pthread_sigmask(SIG_SETMASK, &none, &before);
	execve(program, (char *const *)(uintptr_t)args, environ);
	errmsg_errno(em, errno, "cannot run \"%.200s\"", program);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return DB_IO;
}

/*
 * commands.h - the shell's commands, such as .tables and .mode: their table, and those that change the session.
 */
#ifndef GRIZZLY_SHELL_SESSION_COMMANDS_H
#define GRIZZLY_SHELL_SESSION_COMMANDS_H

#include "shell/session/session.h"

#define COMMAND_WORDS_MAX 128

struct command_line {
	char *words[COMMAND_WORDS_MAX + 1]; /* the command, its arguments without their quotes, then NULLs */
	int count;
	const char *rest; /* behind the command, as typed */
};

struct command {
	const char *name, *arguments, *help;
	int arguments_min, arguments_max; /* max -1: it takes the rest of the line as it is */
	/* SHELL_USAGE: the caller reports the usage. NULL: it is the subcommand of this name. */
	enum shell_status (*run)(struct session *s, const struct command_line *line);
};

extern const struct command commands[]; /* ends with a NULL name */

enum shell_status commands_run(struct session *s, const char *line, size_t len);

#endif

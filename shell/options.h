/*
 * options.h - the command line of `grizzly`.
 */
#ifndef GRIZZLY_SHELL_OPTIONS_H
#define GRIZZLY_SHELL_OPTIONS_H

#include "common/base/time_text.h"
#include "shell/session/session.h"

struct options {
	struct target_options target;
	const char *timeout, *retry, *consistency, *as_of; /* NULL: not given */
	char as_of_time[TIME_TEXT_MAX];
	struct output_style style;
	bool keep_going, help, version;
	const struct subcommand *subcommand; /* NULL: the shell */
	char **words; /* the subcommand's arguments; or the shell's SQL texts and pairs of "-f" and a file */
	int word_count;
};

/* subcommands ends with a NULL name. Reuses argv for o->words. Reports its errors. */
enum shell_status options_parse(struct options *o, const struct subcommand *subcommands, int argc, char **argv);
/* Gives the client its timeout, retry time, consistency and --as-of. Reports its errors. */
enum shell_status options_apply(const struct options *o, struct client *client);
/* Rewrites a time in RFC 3339, so that "-5m" is one moment for all requests. Returns other positions as they are. */
const char *options_fix_position(const char *position, char time[TIME_TEXT_MAX]);
void options_print_help(void);

#endif

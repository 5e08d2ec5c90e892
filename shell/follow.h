/*
 * follow.h - the commands `grizzly changes` and `grizzly watch`, which print a response that stays open.
 *
 * Both reconnect when the response is interrupted, and resume from there. Their arguments are those of a
 * struct subcommand.
 */
#ifndef GRIZZLY_SHELL_FOLLOW_H
#define GRIZZLY_SHELL_FOLLOW_H

#include "shell/client/client.h"

enum shell_status changes_command(struct client *client, int argc, char **argv);
enum shell_status watch_command(struct client *client, int argc, char **argv);

#endif

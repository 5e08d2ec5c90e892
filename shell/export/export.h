/* export.h - `grizzly export` and `grizzly dump`, and the shell's .export and .dump. Each reads one snapshot. */
#ifndef GRIZZLY_SHELL_EXPORT_EXPORT_H
#define GRIZZLY_SHELL_EXPORT_EXPORT_H

#include "shell/client/client.h"

enum shell_status export_command(struct client *client, int argc, char **argv); /* argv[0] tells which */

#endif

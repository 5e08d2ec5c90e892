/*
 * import.h - `grizzly import` and the shell's .import.
 *
 * read/ turns a file into cells or statements, types/ chooses columns and types, load/ writes to the cluster.
 */
#ifndef GRIZZLY_SHELL_IMPORT_IMPORT_H
#define GRIZZLY_SHELL_IMPORT_IMPORT_H

#include "shell/client/client.h"

enum shell_status import_command(struct client *client, int argc, char **argv);

#endif

/*
 * inspect.h - the commands that ask the server about the schema and the cluster. See commands.h.
 */
#ifndef GRIZZLY_SHELL_SESSION_INSPECT_H
#define GRIZZLY_SHELL_SESSION_INSPECT_H

#include "shell/session/commands.h"

/* A condition on sqlite_schema that leaves out what SQLite and the cluster keep for themselves. */
#define INSPECT_USER_OBJECTS                                                                                           \
	"tbl_name NOT GLOB 'sqlite_*' AND tbl_name NOT GLOB '_grizzly_*' AND tbl_name <> 'grizzly_import'"

enum shell_status inspect_tables(struct session *s, const struct command_line *line);
enum shell_status inspect_schema(struct session *s, const struct command_line *line);
enum shell_status inspect_describe(struct session *s, const struct command_line *line);
enum shell_status inspect_indexes(struct session *s, const struct command_line *line);
enum shell_status inspect_status(struct session *s, const struct command_line *line);
enum shell_status inspect_events(struct session *s, const struct command_line *line);
enum shell_status inspect_backup(struct session *s, const struct command_line *line);

#endif

/*
 * remote.h - requests of import and export to the cluster, with errors as struct errmsg.
 *
 * DB_UNAVAILABLE: no server answers. DB_BUSY: the database changed meanwhile, and starting over may help.
 * Nothing is sent while em has an error. Formats are those of sqlite3_mprintf(): %Q for a text, "%w" for a name.
 */
#ifndef GRIZZLY_SHELL_TRANSFER_REMOTE_H
#define GRIZZLY_SHELL_TRANSFER_REMOTE_H

#include "shell/client/client.h"

/* Converts the outcome of a client's call. An error that a sink has put into *em stays. */
enum db_err remote_error(enum shell_status status, const struct query_error *error, struct errmsg *em);
/* Prints the error, if any, and returns the exit code for it. */
enum shell_status remote_report(const char *subject, const struct errmsg *em);

enum db_err remote_query(struct client *c, const struct result_sink *sink, struct errmsg *em, const char *fmt, ...);
/* The integer that a query gives; 0 without a row. */
int64_t remote_integer(struct client *c, struct errmsg *em, const char *fmt, ...);
/* The same with the server's own error. Without a row, *value stays. */
enum shell_status remote_read_integer(struct client *c, const char *sql, int64_t *value, struct query_error *error);
/* Whether a table, view or index has this name. */
bool remote_exists(struct client *c, const char *name, struct errmsg *em);
/* Whether the table is known to have no rows. False also if the server refuses to tell. */
bool remote_is_empty(struct client *c, const char *table, struct errmsg *em);

/* The bytes of the texts and blobs among the values. */
size_t remote_bytes(const struct query_value *values, size_t count);

#endif

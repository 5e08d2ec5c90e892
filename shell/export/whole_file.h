/*
 * whole_file.h - a file that gets its name only when it is whole and synced. A name that ends with .gz compresses it.
 *
 * While one is open, a signal that ends the process first removes it. So only one may be open at a time.
 */
#ifndef GRIZZLY_SHELL_EXPORT_WHOLE_FILE_H
#define GRIZZLY_SHELL_EXPORT_WHOLE_FILE_H

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>

#include "common/base/buf.h"

struct whole_file {
	FILE *stream;
	char temporary[PATH_MAX + 16]; /* its name until then; "": it is an open descriptor, a pipe or a device */
	bool is_terminal;
	/* The rest is private. */
	char path[PATH_MAX];
	int fd;
};

bool whole_file_is_gzip(const char *path);
/* path NULL: stdout. whole_file_close() must follow in any case. */
enum db_err whole_file_open(struct whole_file *f, const char *path, struct errmsg *em);
/* The same for a SQLite file. Fails if the old file has a journal, which SQLite would apply to the new one. */
enum db_err whole_file_open_database(struct whole_file *f, const char *path, struct errmsg *em);
/* Writes the text; to a terminal with its control characters escaped. */
enum db_err whole_file_write(struct whole_file *f, const struct buf *text, struct errmsg *em);
/* The error for a write that failed. DB_CLOSED: the reader of standard output has left. */
enum db_err whole_file_fail(const struct whole_file *f, int saved_errno, struct errmsg *em);
/* Gives the file its name, or removes it if em has an error. */
enum db_err whole_file_close(struct whole_file *f, struct errmsg *em);

#endif

/*
 * input.h - the file of an import: makes it readable several times, and tells its format from its content.
 *
 * A pipe, and a compressed SQLite file, are copied to a temporary file in $TMPDIR, else /var/tmp, which is on a disk
 * where /tmp may be in memory.
 */
#ifndef GRIZZLY_SHELL_IMPORT_READ_INPUT_H
#define GRIZZLY_SHELL_IMPORT_READ_INPUT_H

#include <limits.h>
#include <sqlite3.h>
#include <sys/stat.h>

#include "shell/import/read/text_stream.h"
#include "shell/transfer/file_format.h"

#define INPUT_PIPE_PREFIX "pipe:"

struct input {
	enum file_format format;
	char identity[PATH_MAX]; /* the absolute path; of a pipe INPUT_PIPE_PREFIX and a hash of its bytes */
	struct text_stream text; /* unless FILE_SQLITE */
	sqlite3 *db;             /* FILE_SQLITE: within a read transaction */
	bool has_gzip_tail;      /* the bytes after the compressed data are not read */
	/* The rest is private. */
	int fd;
	struct stat opened;
};

/* path "-" is standard input. format and encoding: what the user said, if anything; is_csv_likely: the user
 * has given an option for CSV. input_close() must follow, also after an error. */
enum db_err input_open(struct input *in, const char *path, enum file_format format, const char *encoding,
		       bool is_csv_likely, struct errmsg *em);
/* After a failed import: adds to the message if the file is SQL for another system. */
void input_explain(struct input *in, struct errmsg *em);
void input_close(struct input *in);
/* Fails if a text file has been written to since it was opened. */
enum db_err input_check_unchanged(const struct input *in, struct errmsg *em);

#endif

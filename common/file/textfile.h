/*
 * textfile.h - small files that are read in one piece and replaced atomically.
 */
#ifndef GRIZZLY_COMMON_FILE_TEXTFILE_H
#define GRIZZLY_COMMON_FILE_TEXTFILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/json/json.h"

/* Reads into out, which is empty. dir: where a relative path begins; AT_FDCWD. DB_NOTFOUND; DB_INVALID: larger than
 * bytes_max; DB_IO; DB_NOMEM. */
enum db_err textfile_read(struct buf *out, int dir, const char *path, size_t bytes_max, struct errmsg *em);
/* The same for a file that a user has written: it converts UTF-16 to UTF-8, and removes a byte-order mark. */
enum db_err textfile_read_utf8(struct buf *out, int dir, const char *path, size_t bytes_max, struct errmsg *em);

/* Reads once, allocates nothing, and ends out with a NUL. Returns the length, which is 0 after any error. */
size_t textfile_read_start(char *out, size_t size, const char *path);

/* The defaults, all zero, replace the file durably and give it mode 0600. */
struct textfile_options {
	bool exclusive;        /* an existing file stays as it is, and the result is DB_EXISTS */
	bool unsynced;         /* for files that are written often or during a failover: a power cut may empty them */
	bool not_secret;       /* mode 0666, less the umask */
	bool indented;         /* for JSON that people read; it ends with a newline */
	const char *owner_dir; /* if not NULL, a file that root writes is given to the owner of this directory */
	uint64_t modified_us;  /* the time of modification; 0: now */
};

/* Writes a temporary file, syncs it, moves it to path and syncs the directory. Readers see the old content or the new
 * one; after an error either may be in place, and the temporary file is gone. Writers of one path must not run
 * concurrently, unless they are exclusive and in different processes. options may be NULL. DB_NOMEM: content->failed.
 */
enum db_err textfile_write(const char *path, const struct buf *content, const struct textfile_options *options,
			   struct errmsg *em) MUST_CHECK;
/* The same for a document, which it frees, and for a formatted text. */
enum db_err textfile_write_json(const char *path, struct json *document, const struct textfile_options *options,
				struct errmsg *em) MUST_CHECK;
enum db_err textfile_printf(const char *path, const struct textfile_options *options, struct errmsg *em,
			    const char *fmt, ...) PRINTF_LIKE(4, 5) MUST_CHECK;

#endif

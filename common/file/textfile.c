/* textfile.c - see textfile.h. */
#include "common/file/textfile.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/file/dirs.h"
#include "common/file/owner.h"
#include "common/file/write_all.h"

enum db_err textfile_read(struct buf *out, int dir, const char *path, size_t bytes_max, struct errmsg *em)
{
	int fd = openat(dir, path, O_RDONLY | O_CLOEXEC);
	enum db_err err = DB_OK;
	ssize_t n = 1;

	if (fd < 0)
		return errmsg_errno(em, errno, "cannot read \"%s\"", path);
	if (!buf_reserve(out, bytes_max + 1))
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	while (err == DB_OK && n > 0 && out->len <= bytes_max) {
		n = read(fd, out->data + out->len, bytes_max + 1 - out->len);
		if (n < 0)
			err = errmsg_errno(em, errno, "cannot read \"%s\"", path);
		else
			out->len += (size_t)n;
	}
	if (err == DB_OK && out->len > bytes_max)
		err = errmsg_set(em, DB_INVALID, "\"%s\" is larger than %zu bytes", path, bytes_max);
	close(fd);
	return err;
}

size_t textfile_read_start(char *out, size_t size, const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t len = fd < 0 ? 0 : read(fd, out, size - 1);

	if (fd >= 0)
		close(fd);
	out[MAX(len, 0)] = '\0';
	return (size_t)MAX(len, 0);
}

/* Returns false and sets errno if it fails. */
static bool fill(int fd, const struct buf *content, const struct textfile_options *o)
{
	const struct timespec times[2] = {
	    {0, UTIME_OMIT}, {(time_t)(o->modified_us / 1000000), (long)(o->modified_us % 1000000 * 1000)}};

	return (o->owner_dir == NULL || owner_give(fd, o->owner_dir)) && write_all(fd, content->data, content->len) &&
	       (o->modified_us == 0 || futimens(fd, times) == 0) && (o->unsynced || fsync(fd) == 0);
}

static enum db_err write_temporary(const char *path, const struct buf *content, const struct textfile_options *o,
				   struct errmsg *em)
{
	enum db_err err = DB_OK;
	int fd = -1;

	/* A file that a crash has left may have another mode or owner, or be a link. */
	if (unlink(path) == 0 || errno == ENOENT)
		fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, o->not_secret ? 0666 : 0600);
	if (fd < 0)
		return errmsg_errno(em, errno, "cannot create \"%s\"", path);
	if (!fill(fd, content, o))
		err = errmsg_errno(em, errno, "cannot write \"%s\"", path);
	if (close(fd) != 0 && err == DB_OK)
		err = errmsg_errno(em, errno, "cannot write \"%s\"", path);
	return err;
}

enum db_err textfile_write(const char *path, const struct buf *content, const struct textfile_options *options,
			   struct errmsg *em)
{
	const struct textfile_options o = options != NULL ? *options : (struct textfile_options){0};
	char temporary[PATH_MAX];
	enum db_err err;
	int len;

	assert(!(o.exclusive && o.unsynced)); /* a file that a power cut has emptied could never be written again */
	if (content->failed)
		return errmsg_set(em, DB_NOMEM, "no memory to write \"%s\"", path);
	len = o.exclusive ? snprintf(temporary, sizeof(temporary), "%s.new.%d", path, (int)getpid())
			  : snprintf(temporary, sizeof(temporary), "%s.new", path);
	if (len >= (int)sizeof(temporary))
		return errmsg_set(em, DB_INVALID, "path too long: \"%s\"", path);
	err = write_temporary(temporary, content, &o, em);
	/* Unlike rename(), link() does not replace a file that another process has created meanwhile. */
	if (err == DB_OK && (o.exclusive ? link(temporary, path) : rename(temporary, path)) != 0)
		err = errmsg_errno(em, errno, "cannot %s \"%s\"", o.exclusive ? "create" : "replace", path);
	if (err != DB_OK || o.exclusive)
		unlink(temporary);
	return err == DB_OK && !o.unsynced ? dirs_sync_parent(path, em) : err;
}

enum db_err textfile_write_json(const char *path, struct json *document, const struct textfile_options *options,
				struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err;

	if (options != NULL && options->indented) {
		json_write_indented(&text, document);
		buf_puts(&text, "\n");
	} else {
		json_write(&text, document);
	}
	json_free(document);
	err = textfile_write(path, &text, options, em);
	buf_fini(&text);
	return err;
}

enum db_err textfile_printf(const char *path, const struct textfile_options *options, struct errmsg *em,
			    const char *fmt, ...)
{
	enum db_err err;
	va_list ap;
	char *text;
	int len;

	va_start(ap, fmt);
	len = vasprintf(&text, fmt, ap);
	va_end(ap);
	if (len < 0)
		return errmsg_set(em, DB_NOMEM, "no memory to write \"%s\"", path);
	err = textfile_write(path, &(struct buf){.data = (uint8_t *)text, .len = (size_t)len}, options, em);
	free(text);
	return err;
}

enum db_err textfile_read_utf8(struct buf *out, int dir, const char *path, size_t bytes_max, struct errmsg *em)
{
	struct buf content = {0}, converted = {0};
	enum db_err err = textfile_read(&content, dir, path, bytes_max, em);
	const void *text = content.data;
	size_t len = content.len;

	if (err == DB_OK && text_to_utf8(&text, &len, &converted, em) != DB_OK)
		err = errmsg_context(em, "%s", path);
	if (err == DB_OK)
		buf_put(out, text, len);
	buf_fini(&content);
	buf_fini(&converted);
	return out->failed ? errmsg_set(em, DB_NOMEM, "out of memory") : err;
}

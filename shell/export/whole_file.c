/* whole_file.c - see whole_file.h. */
#include "shell/export/whole_file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include "common/base/integer.h"
#include "common/file/dirs.h"
#include "shell/base/screen_text.h"

static const char *_Atomic unfinished; /* the temporary name, for the signal handler */

static void remove_and_die(int number)
{
	if (unfinished != NULL)
		unlink(unfinished);
	signal(number, SIG_DFL);
	raise(number);
}

/* SIGINT needs no handler: it makes the export fail. A signal that is ignored, as under nohup, stays so. */
static void remove_at_signals(const char *path)
{
	static const int signals[] = {SIGTERM, SIGHUP, SIGQUIT, SIGXCPU, SIGXFSZ};
	struct sigaction before;

	unfinished = path;
	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		if (sigaction(signals[i], NULL, &before) == 0 && before.sa_handler == SIG_DFL)
			signal(signals[i], remove_and_die);
}

bool whole_file_is_gzip(const char *path)
{
	const char *dot = strrchr(path, '.');

	return dot != NULL && strcasecmp(dot, ".gz") == 0;
}

static ssize_t write_gzip(void *gzip, const char *bytes, size_t len)
{
	return gzfwrite(bytes, 1, len, gzip);
}

static int close_gzip(void *gzip)
{
	return gzclose(gzip) == Z_OK ? 0 : EOF;
}

/* On a descriptor of its own, so that fd can be synced after the stream is closed. */
static FILE *open_stream(int fd, bool compress)
{
	int own = dup(fd);
	gzFile gzip = compress ? gzdopen(own, "wb") : NULL;
	FILE *stream = compress ? NULL : fdopen(own, "w");

	if (gzip != NULL)
		stream = fopencookie(gzip, "w", (cookie_io_functions_t){.write = write_gzip, .close = close_gzip});
	if (stream == NULL && gzip != NULL)
		gzclose(gzip);
	else if (stream == NULL && own >= 0)
		close(own);
	return stream;
}

/* The open descriptor that a path such as /dev/fd/3 names, or -1. */
static int descriptor_named(const char *path)
{
	static const char *const folders[] = {"/dev/fd/", "/proc/self/fd/"};
	uint64_t number;

	for (size_t i = 0; i < sizeof(folders) / sizeof(folders[0]); i++)
		if (strncmp(path, folders[i], strlen(folders[i])) == 0 &&
		    integer_parse(path + strlen(folders[i]), 0, INT_MAX, &number))
			return (int)number;
	return strcmp(path, "/dev/stderr") == 0 ? STDERR_FILENO : -1;
}

/* descriptor: the one that path names, to write at its position and leave its file in place; or -1. */
static enum db_err open_file(struct whole_file *f, const char *path, int descriptor, struct errmsg *em)
{
	struct stat old = {.st_mode = S_IFREG | 0666};

	*f = (struct whole_file){.stream = stdout, .is_terminal = isatty(STDOUT_FILENO), .fd = -1};
	if (path == NULL || strcmp(path, "/dev/stdout") == 0)
		return DB_OK;
	if (stat(path, &old) != 0 || realpath(path, f->path) == NULL)
		snprintf(f->path, sizeof(f->path), "%s", path);
	if (S_ISREG(old.st_mode) && descriptor >= 0) {
		f->fd = fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
	} else if (S_ISREG(old.st_mode)) {
		snprintf(f->temporary, sizeof(f->temporary), "%s.part-%08x", f->path, arc4random());
		remove_at_signals(f->temporary);
		f->fd = open(f->temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, old.st_mode & 0666);
	} else {
		f->fd = open(path, O_WRONLY | O_CLOEXEC);
	}
	f->is_terminal = f->fd >= 0 && isatty(f->fd);
	f->stream = f->fd >= 0 ? open_stream(f->fd, whole_file_is_gzip(path)) : NULL;
	return f->stream != NULL ? DB_OK : errmsg_errno(em, errno, "cannot create %s", path);
}

enum db_err whole_file_open(struct whole_file *f, const char *path, struct errmsg *em)
{
	return open_file(f, path, path != NULL ? descriptor_named(path) : -1, em);
}

/* A journal lies beside the file itself, not beside a link to it. */
static bool has_journal(const struct whole_file *f, const char *suffix)
{
	return f->temporary[0] != '\0' && access(dirs_path("%s%s", f->path, suffix).text, F_OK) == 0;
}

enum db_err whole_file_open_database(struct whole_file *f, const char *path, struct errmsg *em)
{
	if (open_file(f, path, -1, em) == DB_OK && (has_journal(f, "-wal") || has_journal(f, "-journal")))
		errmsg_set(em, DB_EXISTS, "%s has a journal and may be in use; choose another name", path);
	return em->err;
}

enum db_err whole_file_fail(const struct whole_file *f, int saved_errno, struct errmsg *em)
{
	errmsg_errno(em, saved_errno, "cannot write");
	if (saved_errno == EPIPE && f->fd < 0)
		em->err = DB_CLOSED;
	return em->err;
}

enum db_err whole_file_write(struct whole_file *f, const struct buf *text, struct errmsg *em)
{
	struct buf escaped = {.failed = text->failed};

	if (f->is_terminal) {
		screen_put_escaped(&escaped, (const char *)text->data, text->len);
		text = &escaped;
	}
	if (text->failed)
		errmsg_set(em, DB_NOMEM, "out of memory");
	else if (text->len > 0 && fwrite(text->data, 1, text->len, f->stream) != text->len)
		whole_file_fail(f, errno, em);
	buf_fini(&escaped);
	return em->err;
}

enum db_err whole_file_close(struct whole_file *f, struct errmsg *em)
{
	bool failed = f->stream == NULL || ferror(f->stream);

	if (f->stream != NULL)
		failed |= (f->stream == stdout ? fflush(stdout) : fclose(f->stream)) != 0;
	if (em->err == DB_OK &&
	    (failed || (f->temporary[0] != '\0' && (fsync(f->fd) != 0 || rename(f->temporary, f->path) != 0))))
		whole_file_fail(f, errno, em);
	if (f->fd >= 0 && em->err != DB_OK && f->temporary[0] != '\0')
		unlink(f->temporary);
	unfinished = NULL;
	if (f->fd >= 0)
		close(f->fd);
	return em->err;
}

/*
 * events.c - `grizzly-supervisor events`: prints the timeline's two files, whether or not a supervisor runs.
 *
 * Lines that are no JSON object (torn by a power cut) are skipped and counted on stderr. With follow the file is
 * checked a few times a second; a new file of that name is read from its beginning.
 */
#include "supervisor/commands/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/json/json.h"
#include "supervisor/datadir/timeline.h"

#define READ_BYTES     65536u
#define HOST_KEY       ",\"host\":"
#define FOLLOW_POLL_MS 200

struct shown {
	bool json;
	bool hosts; /* the table has a column for the host that noted an event */
	size_t damaged;
};

/* ---- a line */

static void put_cell(const struct json *event, const char *key, int width)
{
	const struct json *v = json_get(event, key);

	if (json_type_of(v) == JSON_INTEGER)
		printf("  %*" PRId64, width, json_as_int(v));
	else
		printf("  %*s", width, "-");
}

static void put_row(const struct json *event, bool hosts)
{
	printf("%-24s  %-17s  %-6s", json_get_string_or(event, "time", "-"), json_get_string_or(event, "event", "-"),
	       json_get_string_or(event, "node", "-"));
	put_cell(event, "term", 5);
	put_cell(event, "lsn", 9);
	if (hosts)
		printf("  %-15s", json_get_string_or(event, "host", "-"));
	printf("  %s\n", json_get_string_or(event, "text", "-"));
}

static void show_line(struct shown *s, const char *line, size_t len)
{
	struct json *event = json_parse(line, len, NULL);

	if (json_type_of(event) != JSON_OBJECT)
		s->damaged += len > 0;
	else if (s->json)
		printf("%.*s\n", (int)len, line);
	else
		put_row(event, s->hosts);
	json_free(event);
}

static void put_titles(bool hosts)
{
	printf("%-24s  %-17s  %-6s  %5s  %9s  %s%s\n", "TIME (UTC)", "EVENT", "NODE", "TERM", "LSN",
	       hosts ? "SEEN ON HOST     " : "", "WHAT HAPPENED");
}

/* ---- files */

static enum db_err read_more(struct buf *b, int fd, struct errmsg *em)
{
	ssize_t n;

	do {
		if (!buf_reserve(b, READ_BYTES))
			return errmsg_set(em, DB_NOMEM, "no memory for the timeline");
		n = read(fd, b->data + b->len, READ_BYTES);
		if (n < 0)
			return errmsg_errno(em, errno, "cannot read \"%s\"", TIMELINE_PATH);
		b->len += (size_t)n;
	} while (n > 0);
	return DB_OK;
}

/* Also true if path is missing: the file is between two names, and the caller looks again later. */
static bool same_file(int fd, const char *path)
{
	struct stat ours, named;

	return stat(path, &named) != 0 || fstat(fd, &ours) != 0 ||
	       (ours.st_dev == named.st_dev && ours.st_ino == named.st_ino);
}

/* The older file, if there is one; not if it is the one that was the current a moment ago. */
static enum db_err read_old(struct buf *b, int current, struct errmsg *em)
{
	int fd = open(TIMELINE_PATH_OLD, O_RDONLY | O_CLOEXEC);
	enum db_err err;

	if (fd < 0)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot open \"%s\"", TIMELINE_PATH_OLD);
	err = same_file(current, TIMELINE_PATH_OLD) ? DB_OK : read_more(b, fd, em);
	close(fd);
	if (err == DB_OK && b->len > 0 && b->data[b->len - 1] != '\n')
		buf_puts(b, "\n");
	return err;
}

/* Where the last lines of b begin; last 0: all of it. A line without its end does not count yet. */
static size_t start_of_last(const struct buf *b, size_t last)
{
	size_t at = b->len;
	size_t lines = 0;

	if (last == 0)
		return 0;
	while (at > 0) {
		if (b->data[at - 1] == '\n' && lines++ == last)
			return at;
		at--;
	}
	return 0;
}

/* Shows the whole lines of b from at on, and leaves the rest in it. */
static void show_lines(struct shown *s, struct buf *b, size_t at)
{
	const uint8_t *end;

	while (at < b->len && (end = memchr(b->data + at, '\n', b->len - at)) != NULL) {
		show_line(s, (const char *)b->data + at, (size_t)(end - b->data) - at);
		at = (size_t)(end - b->data) + 1;
	}
	if (at > 0) {
		memmove(b->data, b->data + at, b->len - at);
		b->len -= at;
	}
	fflush(stdout);
}

/* Until it is interrupted, or its output is closed. */
static enum db_err follow(struct shown *s, struct buf *b, int *fd, struct errmsg *em)
{
	enum db_err err = DB_OK;
	bool same;

	while (err == DB_OK && !ferror(stdout)) {
		poll(NULL, 0, FOLLOW_POLL_MS);
		same = same_file(*fd, TIMELINE_PATH); /* before reading, or the last lines would be missed */
		err = read_more(b, *fd, em);
		show_lines(s, b, 0);
		if (err != DB_OK || same)
			continue;
		close(*fd);
		buf_clear(b);
		*fd = open(TIMELINE_PATH, O_RDONLY | O_CLOEXEC);
		if (*fd < 0)
			err = errmsg_errno(em, errno, "cannot open \"%s\"", TIMELINE_PATH);
	}
	return err;
}

static enum db_err show(const struct arguments *a, struct errmsg *em)
{
	struct shown s = {.json = a->json};
	struct buf b = {0};
	enum db_err err;
	int fd;

	fd = open(TIMELINE_PATH, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOENT ? errmsg_set(em, DB_NOTFOUND, "nothing was ever recorded in this directory")
				       : errmsg_errno(em, errno, "cannot open \"%s\"", TIMELINE_PATH);
	err = read_old(&b, fd, em);
	if (err == DB_OK)
		err = read_more(&b, fd, em);
	if (err == DB_OK && b.failed)
		err = errmsg_set(em, DB_NOMEM, "no memory for the timeline");
	s.hosts = b.len > 0 && memmem(b.data, b.len, HOST_KEY, strlen(HOST_KEY)) != NULL;
	if (err == DB_OK && !a->json)
		put_titles(s.hosts);
	if (err == DB_OK)
		show_lines(&s, &b, start_of_last(&b, a->last));
	if (err == DB_OK && a->follow)
		err = follow(&s, &b, &fd, em);
	if (s.damaged > 0)
		fprintf(stderr, "grizzly-supervisor: %zu damaged line%s skipped\n", s.damaged,
			s.damaged == 1 ? "" : "s");
	if (err == DB_OK && ferror(stdout))
		err = errmsg_set(em, DB_IO, "cannot write the events");
	if (fd >= 0)
		close(fd);
	buf_fini(&b);
	return err;
}

enum exit_code command_events(const struct arguments *a)
{
	struct errmsg em = {0};

	if (datadir_enter(a->data_dir, false, &em) != DB_OK || show(a, &em) != DB_OK)
		return command_error(EXIT_FAILED, "%s", em.text);
	return EXIT_OK;
}

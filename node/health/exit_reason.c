/* exit_reason.c - see exit_reason.h. */
#include "node/health/exit_reason.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/hex.h"
#include "common/json/number.h"
#include "common/wire/exit_code.h"
#include "common/base/log.h"
#include "engine/query/crash_list.h"
#include "common/file/mapped.h"

#define LINE_MAX_BYTES 1024u

static char name[33];
static char why_path[64];
static char mark_path[64];

static const int fatal[] = {SIGSEGV, SIGBUS, SIGABRT, SIGFPE, SIGILL};
#define FATAL_COUNT (sizeof(fatal) / sizeof(fatal[0]))
static struct sigaction before[FATAL_COUNT]; /* the handlers before ours: a sanitizer's, or none */

/* ---- async-signal-safe helpers */

struct line {
	char text[LINE_MAX_BYTES]; /* zero at first, so it is always terminated */
	size_t len;
};

static void put(struct line *l, const char *s)
{
	while (*s != '\0' && l->len < sizeof(l->text) - 2)
		l->text[l->len++] = *s++;
}

static void put_number(struct line *l, uint64_t n)
{
	char digits[NUMBER_TEXT_MAX];

	digits[number_put_uint(digits, n)] = '\0';
	put(l, digits);
}

/* False: it could not be written; there is nobody left to tell. */
static bool write_file(const char *path, const char *text, size_t len, bool durable)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	bool ok;

	if (fd < 0)
		return false;
	ok = write(fd, text, len) == (ssize_t)len && (!durable || fsync(fd) == 0);
	close(fd);
	return ok;
}

/* ---- which file an address belongs to */

static uint64_t parse_hex(const char **p)
{
	uint64_t n = 0;

	for (; hex_digit(**p) >= 0; (*p)++)
		n = n * 16 + (uint64_t)hex_digit(**p);
	return n;
}

/* A line of /proc/self/maps: "start-end perms offset dev inode   /path". The path when address lies in it, else
 * NULL. */
static const char *match(const char *text, uint64_t address, uint64_t *file_offset)
{
	const char *p = text;
	uint64_t start = parse_hex(&p), end;

	if (*p++ != '-')
		return NULL;
	end = parse_hex(&p);
	if (address < start || address >= end || strlen(p) < 7)
		return NULL;
	p += 6; /* " r--p " */
	*file_offset = parse_hex(&p) + (address - start);
	return strchr(p, '/');
}

/* Puts the file and the place in it; false: the address belongs to none. */
static bool put_place(struct line *out, uint64_t address)
{
	char chunk[512], text[768];
	size_t used = 0;
	const char *path = NULL;
	uint64_t offset = 0;
	ssize_t n, i;
	int fd = open("/proc/self/maps", O_RDONLY | O_CLOEXEC);

	while (fd >= 0 && path == NULL && (n = read(fd, chunk, sizeof(chunk))) > 0) {
		for (i = 0; i < n && path == NULL; i++) {
			if (chunk[i] != '\n') {
				if (used < sizeof(text) - 1)
					text[used++] = chunk[i];
				continue;
			}
			text[used] = '\0';
			used = 0;
			path = match(text, address, &offset);
		}
	}
	if (fd >= 0)
		close(fd);
	if (path == NULL)
		return false;
	put(out, "byte ");
	put_number(out, offset);
	put(out, " of \"");
	put(out, path);
	put(out, "\"");
	return true;
}

/* False: the log cannot be written. */
static bool put_log(const struct line *why)
{
	struct line log = {.len = 0};

	put(&log, name); /* without the time: what formats it is not to be called here */
	put(&log, " error ");
	put(&log, why->text);
	put(&log, "; the process ends");
	log.text[log.len++] = '\n';
	return write(STDERR_FILENO, log.text, log.len) >= 0;
}

/* The process dies as it would have without us, with a core file where they are wanted. */
static void on_crash(int number, siginfo_t *info, void *)
{
	bool by_itself = info->si_code > 0 || (info->si_code == SI_TKILL && info->si_pid == getpid());
	const char *sql = by_itself ? crash_list_note() : NULL;
	struct line why = {.len = 0};

	if (sql != NULL) {
		put(&why, "crashed on a statement that every node refuses from now on: ");
		put(&why, sql);
		put_log(&why); /* nobody is left to tell that it failed */
		write_file(why_path, why.text, why.len, false);
	}
	for (size_t i = 0; i < FATAL_COUNT; i++)
		if (fatal[i] == number)
			sigaction(number, &before[i], NULL);
	if (info->si_code <= 0)
		raise(number); /* a fault comes again by itself, at the same instruction */
}

static void on_bus_error(int number, siginfo_t *info, void *context)
{
	struct line why = {.len = 0};

	if (info->si_code > 0)
		mapped_on_bus_error();
	put(&why, "the disk did not deliver ");
	if (info->si_code <= 0 || !put_place(&why, (uint64_t)(uintptr_t)info->si_addr)) {
		on_crash(number, info, context); /* sent by somebody, or a fault of our own */
		return;
	}
	if (!put_log(&why))
		put(&why, " (and its log cannot be written)");
	if (!write_file(mark_path, why.text, why.len, true))
		put(&why, " (and no mark of it be left)");
	write_file(why_path, why.text, why.len, false);
	_exit(EXIT_CODE_READ);
}

/* ---- */

void last_words_init(const char *id)
{
	struct sigaction action = {.sa_flags = SA_SIGINFO | SA_ONSTACK};
	struct errmsg em = {0};

	snprintf(name, sizeof(name), "%s", id);
	snprintf(why_path, sizeof(why_path), "run/%.32s.why", id);
	snprintf(mark_path, sizeof(mark_path), "%.32s.unreadable", id);
	if (unlink(why_path) != 0 && errno != ENOENT)
		log_warn("\"%s\" cannot be removed: %s", why_path, strerror(errno));
	if (crash_list_open(CRASH_LIST_PATH, id, &em) != DB_OK)
		log_warn("a statement that crashes a node will not be refused afterwards: %s", em.text);
	for (size_t i = 0; i < FATAL_COUNT; i++) {
		action.sa_sigaction = fatal[i] == SIGBUS ? on_bus_error : on_crash;
		sigaction(fatal[i], &action, &before[i]); /* fails for bad arguments only */
	}
}

void last_words_say(const char *text)
{
	if (!write_file(why_path, text, strlen(text), false))
		log_debug("\"%s\" cannot be written: %s", why_path, strerror(errno));
}

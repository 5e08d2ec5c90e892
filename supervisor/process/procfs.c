/* procfs.c - see procfs.h. */
#include "supervisor/process/procfs.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/config/seats.h"
#include "common/file/dirs.h"
#include "common/file/textfile.h"

#define LISTENING        0x0a
#define OTHER_PORT       "choose another port (keep clusters 400 ports apart)"
#define ADVICE_ROOM      100 /* for that advice, and for the context that callers add */
/* A removed lock file: only a running supervisor has it open, not the program's other commands. */
#define LOST_LOCK "?*/run/supervisor.lock (deleted)"

/* ---- one process */

/* Reads the words of its command line, each ended by a zero byte, with one more at the end. */
static bool read_command_line(pid_t pid, char out[COMMAND_LINE_MAX])
{
	memset(out, 0, COMMAND_LINE_MAX);
	return textfile_read_start(out, COMMAND_LINE_MAX - 1, dirs_path("/proc/%d/cmdline", (int)pid).text) > 0;
}

const char *resident_option(pid_t pid, const char *option, char words[COMMAND_LINE_MAX])
{
	const size_t len = strlen(option);

	if (read_command_line(pid, words))
		for (const char *w = words; *w != '\0'; w += strlen(w) + 1)
			if (strncmp(w, option, len) == 0 && (w[len] == '\0' || w[len] == '='))
				return w + len + 1;
	return "";
}

static void look_at_directory(struct resident *r)
{
	static const char mark[] = " (deleted)";
	char link[64];
	struct stat there, own;
	ssize_t n;
	size_t len;

	snprintf(link, sizeof(link), "/proc/%d/cwd", (int)r->pid);
	n = readlink(link, r->dir, sizeof(r->dir) - 1);
	r->dir[n > 0 ? n : 0] = '\0';
	if (n <= 0 || stat(link, &there) != 0)
		return;
	r->here = stat(".", &own) == 0 && own.st_dev == there.st_dev && own.st_ino == there.st_ino;
	r->removed = there.st_nlink == 0;
	len = strlen(r->dir);
	if (r->removed && len > strlen(mark) && strcmp(r->dir + len - strlen(mark), mark) == 0)
		r->dir[len - strlen(mark)] = '\0';
}

bool resident_look(pid_t pid, struct resident *out)
{
	char words[COMMAND_LINE_MAX];
	const char *name;

	memset(out, 0, sizeof(*out));
	if (!read_command_line(pid, words))
		return false;
	out->pid = pid;
	name = strrchr(words, '/');
	snprintf(out->program, sizeof(out->program), "%.31s", name == NULL ? words : name + 1);
	snprintf(out->pids, sizeof(out->pids), "%d", (int)pid);
	out->supervisor = strcmp(out->program, "grizzly-supervisor") == 0;
	out->grizzly = out->supervisor || strcmp(out->program, "grizzly-master") == 0 ||
		       strcmp(out->program, "grizzly-replica") == 0;
	look_at_directory(out);
	return true;
}

void resident_add(struct resident *sum, const struct resident *r)
{
	size_t len = strlen(sum->pids);

	if (sum->pid == 0 || r->supervisor)
		*sum = *r;
	else if (!sum->supervisor)
		snprintf(sum->pids + len, sizeof(sum->pids) - len, " %d", (int)r->pid);
}

bool resident_is_elsewhere(pid_t pid)
{
	struct resident r;

	return resident_look(pid, &r) && r.dir[0] != '\0' && !r.here;
}

/* ---- all of them */

/* Finds the next process of /proc, other than this one. After the last it closes proc, which may be NULL. */
static bool next_process(DIR *proc, pid_t *pid)
{
	for (const char *name; dirs_next(proc, &name);)
		if ((*pid = atoi(name)) > 0 && *pid != getpid())
			return true;
	return false;
}

/* Whether the process has something open whose name, as /proc shows it, matches the pattern. */
static bool has_open(pid_t pid, const char *pattern)
{
	char target[PATH_MAX];
	const char *name;
	bool found = false;

	for (DIR *fds = opendir(dirs_path("/proc/%d/fd", (int)pid).text); dirs_next(fds, &name);) {
		const ssize_t n = found ? 0 : readlinkat(dirfd(fds), name, target, sizeof(target) - 1);

		target[n > 0 ? n : 0] = '\0';
		found |= fnmatch(pattern, target, FNM_EXTMATCH) == 0;
	}
	return found;
}

void resident_nodes(struct resident_node *out)
{
	char words[COMMAND_LINE_MAX];
	struct resident r;
	unsigned number;
	pid_t pid;

	memset(out, 0, CONFIG_NODES_MAX * sizeof(*out));
	for (DIR *proc = opendir("/proc"); next_process(proc, &pid);) {
		if (!resident_look(pid, &r) || !r.grizzly || r.supervisor || !r.here)
			continue;
		number = seats_parse_id(resident_option(pid, "--id", words), "");
		if (number > 0 && number > out[members_seat(number)].number)
			out[members_seat(number)] = (struct resident_node){pid, number};
	}
}

bool resident_any_node(void)
{
	struct resident_node found[CONFIG_NODES_MAX];
	unsigned n = 0;

	resident_nodes(found);
	while (n < CONFIG_NODES_MAX && found[n].pid == 0)
		n++;
	return n < CONFIG_NODES_MAX;
}

pid_t resident_find_in(const char *dir)
{
	struct resident r;
	pid_t pid, found = 0;

	for (DIR *proc = opendir("/proc"); next_process(proc, &pid);)
		if (found == 0 && resident_look(pid, &r) && r.grizzly && strcmp(r.dir, dir) == 0)
			found = pid;
	return found;
}

bool resident_has_cluster(const char *id)
{
	struct resident r;
	bool found = false;
	pid_t pid;

	for (DIR *proc = opendir("/proc"); next_process(proc, &pid);) {
		struct buf text = {0};

		if (!found && resident_look(pid, &r) && r.grizzly && !r.supervisor && !r.here &&
		    textfile_read(&text, AT_FDCWD, dirs_path("/proc/%d/cwd/cluster.json", (int)pid).text,
				  CONFIG_FILE_BYTES_MAX, NULL) == DB_OK)
			found = text.len > 0 &&
				memmem(text.data, text.len, dirs_path("\"%s\"", id).text, strlen(id) + 2) != NULL;
		buf_fini(&text);
	}
	return found;
}

bool resident_left_behind(const char *dir, struct resident *out)
{
	struct resident r;
	bool was_there;
	pid_t pid;

	memset(out, 0, sizeof(*out));
	for (DIR *proc = opendir("/proc"); next_process(proc, &pid);) {
		if (!resident_look(pid, &r) || !r.grizzly)
			continue;
		was_there = dir != NULL && r.removed && strcmp(r.dir, dir) == 0;
		if (r.supervisor ? (r.here || was_there) && has_open(pid, LOST_LOCK) : was_there)
			resident_add(out, &r);
	}
	return out->pid != 0;
}

/* ---- ports */

/* Adds the inodes that listen at port to a pattern. The columns of the kernel's table are those of proc(5). Its
 * listeners come first, and the connections behind them may be very many. */
static void find_sockets(struct buf *pattern, const char *table, unsigned port)
{
	FILE *f = fopen(table, "re");
	char line[512];
	unsigned local, state = LISTENING;
	unsigned long inode;

	while (f != NULL && state == LISTENING && fgets(line, sizeof(line), f) != NULL)
		if (sscanf(line, " %*u: %*[0-9A-Fa-f]:%x %*[0-9A-Fa-f]:%*x %x %*x:%*x %*x:%*x %*x %*u %*u %lu", &local,
			   &state, &inode) == 3 &&
		    local == port && state == LISTENING)
			buf_printf(pattern, "%s%lu", pattern->len == 0 ? "socket:\\[@(" : "|", inode);
	if (f != NULL)
		fclose(f);
}

/* Makes a pattern for has_open() that matches the listeners at a TCP port. False: there are none, or no memory. */
static bool find_listeners(struct buf *pattern, unsigned port)
{
	find_sockets(pattern, "/proc/net/tcp", port);
	find_sockets(pattern, "/proc/net/tcp6", port);
	if (pattern->len > 0)
		buf_put(pattern, ")]", sizeof(")]"));
	return pattern->len > 0 && !pattern->failed;
}

bool resident_others_listen(unsigned port, const struct process nodes[CONFIG_NODES_MAX])
{
	struct buf pattern = {0};
	bool is_foreign = find_listeners(&pattern, port);

	for (unsigned n = 0; n < CONFIG_NODES_MAX && is_foreign; n++)
		is_foreign = nodes[n].pidfd < 0 || !has_open(nodes[n].pid, (const char *)pattern.data);
	buf_fini(&pattern);
	return is_foreign;
}

/* Finds the process that listens at a TCP port, a supervisor rather than its nodes. False: there is none, or we may not
 * see it. */
static bool find_at_port(unsigned port, struct resident *out)
{
	struct buf pattern = {0};
	struct resident r;
	pid_t pid;

	memset(out, 0, sizeof(*out));
	for (DIR *proc = find_listeners(&pattern, port) ? opendir("/proc") : NULL; next_process(proc, &pid);)
		if (!out->supervisor && has_open(pid, (const char *)pattern.data) && resident_look(pid, &r))
			resident_add(out, &r);
	buf_fini(&pattern);
	return out->pid != 0;
}

/* ---- words */

void resident_plain_path(char out[PATH_MAX], const char *path)
{
	char copy[PATH_MAX], above[PATH_MAX];
	char *slash;
	size_t len;

	snprintf(copy, sizeof(copy), "%s", path);
	for (len = strlen(copy); len > 1 && copy[len - 1] == '/'; len--)
		copy[len - 1] = '\0';
	if (realpath(copy, out) != NULL)
		return;
	slash = strrchr(copy, '/');
	if (slash != NULL)
		*slash = '\0';
	out[0] = '\0';
	if (realpath(slash == NULL     ? "."
		     : copy[0] == '\0' ? "/"
				       : copy,
		     above) != NULL &&
	    snprintf(out, PATH_MAX, "%s/%s", strcmp(above, "/") == 0 ? "" : above, slash == NULL ? copy : slash + 1) >=
		PATH_MAX)
		out[0] = '\0';
}

void shell_word(char *out, size_t size, const char *text)
{
	size_t used = 0;

	if (text[0] != '\0' &&
	    strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_./:=@%+,-") == strlen(text)) {
		snprintf(out, size, "%s", text);
		return;
	}
	out[used++] = '\'';
	for (; *text != '\0' && used + 6 < size; text++) {
		if (*text == '\'') {
			memcpy(out + used, "'\\''", 4);
			used += 4;
		} else {
			out[used++] = *text;
		}
	}
	out[used++] = '\'';
	out[used] = '\0';
}

void resident_explain(const struct resident *r, unsigned port, char *out, size_t size)
{
	char word[PATH_MAX + 8];
	const char *does = port != 0 ? "listens there" : "runs";

	shell_word(word, sizeof(word), r->dir);
	if (!r->grizzly || r->dir[0] == '\0')
		snprintf(out, size, "process %d (%s) %s", (int)r->pid, r->program, does);
	else if (r->removed)
		snprintf(out, size,
			 "%s (pid %d) of a cluster whose directory \"%s\" was removed still %s: end it with kill %s",
			 r->program, (int)r->pid, r->dir, does, r->pids);
	else if (r->here)
		snprintf(out, size, "%s (pid %d) of this data directory still %s: end it with kill %s", r->program,
			 (int)r->pid, does, r->pids);
	else
		snprintf(out, size,
			 "the cluster in \"%s\" (%s, pid %d) %s; grizzly-supervisor stop --data-dir %s ends it", r->dir,
			 r->program, (int)r->pid, does, word);
}

enum db_err resident_blame(struct errmsg *em, unsigned port)
{
	enum db_err err = em->err;
	char said[ERRMSG_TEXT_MAX], who[ERRMSG_TEXT_MAX];
	struct resident r;

	if (err != DB_BUSY)
		return err;
	snprintf(said, sizeof(said), "%s", em->text);
	if (!find_at_port(port, &r))
		return errmsg_set(em, err, "%s: " OTHER_PORT, said);
	resident_explain(&r, port, who, sizeof(who));
	/* Another port would not help against this cluster's own processes. A cut command would be worse than no advice. */
	if (!(r.grizzly && (r.here || r.removed)) && strlen(said) + strlen(who) < ERRMSG_TEXT_MAX - ADVICE_ROOM)
		return errmsg_set(em, err, "%s: " OTHER_PORT ", because %s", said, who);
	return errmsg_set(em, err, "%s: %s", said, who);
}

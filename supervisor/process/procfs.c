/* procfs.c - see procfs.h. */
#include "supervisor/process/procfs.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/config/seats.h"

#define COMMAND_LINE_MAX 4096
#define INODES_MAX       8 /* sockets that listen at one port, at several addresses */
#define LISTENING        0x0a

/* ---- one process */

/* Reads the words of its command line, each ended by a zero byte, with one more at the end. */
static bool read_command_line(pid_t pid, char out[COMMAND_LINE_MAX])
{
	char path[64];
	ssize_t n;
	int fd;

	snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	n = read(fd, out, COMMAND_LINE_MAX - 2);
	close(fd);
	out[n > 0 ? n : 0] = out[n > 0 ? n + 1 : 1] = '\0';
	return n > 0;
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

/* Calls use() for each process until that says false. */
static void for_processes(bool (*use)(void *arg, pid_t pid), void *arg)
{
	DIR *proc = opendir("/proc");
	struct dirent *entry;
	bool more = true;

	while (proc != NULL && more && (entry = readdir(proc)) != NULL)
		if (isdigit((unsigned char)entry->d_name[0]))
			more = use(arg, (pid_t)strtol(entry->d_name, NULL, 10));
	if (proc != NULL)
		closedir(proc);
}

/* True: is() accepts the name, as /proc shows it, of something that the process has open. */
static bool has_open(pid_t pid, bool (*is)(const void *arg, const char *target), const void *arg)
{
	char path[64], target[PATH_MAX];
	struct dirent *entry;
	bool found = false;
	DIR *fds;
	ssize_t n;

	snprintf(path, sizeof(path), "/proc/%d/fd", (int)pid);
	fds = opendir(path);
	while (fds != NULL && !found && (entry = readdir(fds)) != NULL) {
		n = readlinkat(dirfd(fds), entry->d_name, target, sizeof(target) - 1);
		target[n > 0 ? n : 0] = '\0';
		found = is(arg, target);
	}
	if (fds != NULL)
		closedir(fds);
	return found;
}

static bool note_node(void *arg, pid_t pid)
{
	struct resident_node *found = arg;
	char words[COMMAND_LINE_MAX];
	struct resident r;
	const char *w;
	unsigned number;

	if (!resident_look(pid, &r) || !r.grizzly || r.supervisor || !r.here || !read_command_line(pid, words))
		return true;
	for (w = words; *w != '\0' && strcmp(w, "--id") != 0; w += strlen(w) + 1)
		;
	w += *w == '\0' ? 0 : strlen(w) + 1;
	number = seats_parse_id(w, "");
	if (number > 0 && number > found[members_seat(number)].number)
		found[members_seat(number)] = (struct resident_node){pid, number};
	return true;
}

void resident_nodes(struct resident_node *out)
{
	memset(out, 0, CONFIG_NODES_MAX * sizeof(*out));
	for_processes(note_node, out);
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

struct left_search {
	const char *dir;
	struct resident *found;
};

/* A removed lock file: only a running supervisor has it open, not the program's other commands. */
static bool is_lost_lock(const void *arg, const char *target)
{
	static const char mark[] = "/run/supervisor.lock (deleted)";
	size_t len = strlen(target);

	(void)arg;
	return len >= sizeof(mark) && strcmp(target + len - strlen(mark), mark) == 0;
}

static bool note_left(void *arg, pid_t pid)
{
	const struct left_search *s = arg;
	struct resident r;
	bool was_there;

	if (pid == getpid() || !resident_look(pid, &r) || !r.grizzly)
		return true;
	was_there = s->dir != NULL && r.removed && strcmp(r.dir, s->dir) == 0;
	if (r.supervisor ? (r.here || was_there) && has_open(pid, is_lost_lock, NULL) : was_there)
		resident_add(s->found, &r);
	return true;
}

bool resident_left_behind(const char *dir, struct resident *out)
{
	struct left_search s = {.dir = dir, .found = out};

	memset(out, 0, sizeof(*out));
	for_processes(note_left, &s);
	return out->pid != 0;
}

/* ---- ports */

struct port_search {
	unsigned long inodes[INODES_MAX];
	size_t count;
	struct resident *found;
};

/* Finds the sockets that listen at port in a table of the kernel; its columns are those of proc(5). */
static void find_sockets(struct port_search *s, const char *table, unsigned port)
{
	FILE *f = fopen(table, "re");
	char line[512];
	unsigned local, state;
	unsigned long inode;

	while (f != NULL && s->count < INODES_MAX && fgets(line, sizeof(line), f) != NULL)
		if (sscanf(line, " %*u: %*[0-9A-Fa-f]:%x %*[0-9A-Fa-f]:%*x %x %*x:%*x %*x:%*x %*x %*u %*u %lu", &local,
			   &state, &inode) == 3 &&
		    local == port && state == LISTENING)
			s->inodes[s->count++] = inode;
	if (f != NULL)
		fclose(f);
}

static bool is_socket(const void *arg, const char *target)
{
	const struct port_search *s = arg;
	unsigned long inode;
	size_t i;

	if (sscanf(target, "socket:[%lu]", &inode) != 1)
		return false;
	for (i = 0; i < s->count; i++)
		if (s->inodes[i] == inode)
			return true;
	return false;
}

static bool note_owner(void *arg, pid_t pid)
{
	struct port_search *s = arg;
	struct resident r;

	if (pid != getpid() && has_open(pid, is_socket, s) && resident_look(pid, &r))
		resident_add(s->found, &r);
	return !s->found->supervisor;
}

/* Finds the process that listens at a TCP port, a supervisor rather than its nodes. False: there is none, or we may not
 * see it. */
static bool find_at_port(unsigned port, struct resident *out)
{
	struct port_search s = {.found = out};

	memset(out, 0, sizeof(*out));
	find_sockets(&s, "/proc/net/tcp", port);
	find_sockets(&s, "/proc/net/tcp6", port);
	if (s.count > 0)
		for_processes(note_owner, &s);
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

	if (err != DB_BUSY || !find_at_port(port, &r))
		return err;
	snprintf(said, sizeof(said), "%s", em->text);
	resident_explain(&r, port, who, sizeof(who));
	return errmsg_set(em, err, "%s: %s", said, who);
}

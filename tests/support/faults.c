/*
 * faults.c - a disk and a clock that fail when told to: a library to be preloaded into a node.
 *
 * Built by tests/support/faults.py. $GRIZZLY_FAULTS names a directory. A file in it switches one fault on for as
 * long as it is there; its first line is what the fault does, its second the path below which it does it.
 * Further pairs of lines are for other paths:
 *
 *   sync    fdatasync(), fsync()             hang | errno NUMBER | delay MILLISECONDS
 *   write   pwrite(), pwritev(), write()     hang | errno NUMBER
 *   read    pread()                          hang | errno NUMBER
 *   open    open(), openat() for writing     errno NUMBER
 *   space   statvfs(), fstatvfs()            free BYTES
 *   sparse  posix_fallocate()                on                         (no path; it only sets the size, as on ZFS)
 *   wall    clock_gettime(CLOCK_REALTIME)    offset SECONDS             (no path: every process)
 *   mono    clock_gettime(CLOCK_MONOTONIC)   offset SECONDS             (no path; only in the shell)
 *   boot    clock_gettime(CLOCK_BOOTTIME)    stop SECONDS               (no path; the clock stops at that value)
 *   busy    clock_gettime() of a thread's CPU clock by its id   on      (no path; the clock follows the time)
 *   exchange  renameat2(RENAME_EXCHANGE)     errno NUMBER             (no path)
 *   tmpfile open(), openat() with O_TMPFILE  errno NUMBER             (no path)
 *   getfd   pidfd_getfd()                    errno NUMBER             (no path)
 *   acks    sendmsg()                        swallow             (instead of a path: a TCP port; what the first
 *   connection to it
 *                                                                sends is lost, as if a network ate it; later ones
 *                                                                work)
 *   close   nng_close()                      hang                     (instead of a path: the pid)
 *   stick   clock_gettime(CLOCK_REALTIME)    thread NAME                (that thread hangs there; instead of a path:
 *   the pid)
 *
 * What hangs waits for the lock that the test holds on the file. Every call that a fault hit adds a byte to the file
 * "<fault>.hits", so a test can wait for that.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define DELAY_STEP_MS 10

struct fault {
	char verb[16];
	char word[64];
	char place[PATH_MAX];
};

/* System calls made directly: never through what is interposed below. */
static long raw_open(const char *path, int flags)
{
	return syscall(SYS_openat, AT_FDCWD, path, flags | O_CLOEXEC, 0600);
}

static bool fault_path(char out[PATH_MAX], const char *name, const char *suffix)
{
	const char *dir = getenv("GRIZZLY_FAULTS");

	return dir != NULL && snprintf(out, PATH_MAX, "%s/%s%s", dir, name, suffix) < PATH_MAX;
}

/* Reads the pair of lines with that index. False: there is none. */
static bool load_pair(struct fault *f, const char *name, unsigned index)
{
	char path[PATH_MAX], text[PATH_MAX + 128], *rest = text, *what = NULL, *line = NULL;
	long fd, n;

	if (!fault_path(path, name, ""))
		return false;
	fd = raw_open(path, O_RDONLY);
	if (fd < 0)
		return false;
	n = syscall(SYS_read, fd, text, sizeof(text) - 1);
	syscall(SYS_close, fd);
	if (n <= 0)
		return false;
	text[n] = '\0';
	for (unsigned i = 0; i <= index; i++) {
		what = strsep(&rest, "\n");
		line = strsep(&rest, "\n");
	}
	f->word[0] = '\0';
	if (line == NULL || sscanf(what, "%15s %63s", f->verb, f->word) < 1)
		return false;
	snprintf(f->place, sizeof(f->place), "%s", line);
	return true;
}

/* False: the fault is off. */
static bool load(struct fault *f, const char *name)
{
	return load_pair(f, name, 0);
}

static void hit(const char *name)
{
	char path[PATH_MAX];
	long fd;

	if (!fault_path(path, name, ".hits"))
		return;
	fd = raw_open(path, O_WRONLY | O_CREAT | O_APPEND);
	if (fd < 0)
		return;
	syscall(SYS_write, fd, "x", 1);
	syscall(SYS_close, fd);
}

static bool below(const char *path, const char *place)
{
	size_t len = strlen(place);

	return len > 0 && strncmp(path, place, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

/* False: the fault is off for this path. */
static bool load_for(struct fault *f, const char *name, const char *path)
{
	for (unsigned i = 0; load_pair(f, name, i); i++)
		if (below(path, f->place))
			return true;
	return false;
}

static bool path_of(int fd, char out[PATH_MAX])
{
	char link[64];
	long n;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	n = syscall(SYS_readlinkat, AT_FDCWD, link, out, PATH_MAX - 1);
	if (n <= 0)
		return false;
	out[n] = '\0';
	return true;
}

/* Waits, in the kernel and without using the processor, until the fault is switched off. */
static void hang(const char *name)
{
	char path[PATH_MAX];
	long fd;

	hit(name);
	if (!fault_path(path, name, ""))
		return;
	fd = raw_open(path, O_RDONLY);
	if (fd < 0)
		return;
	while (flock((int)fd, LOCK_SH) != 0 && errno == EINTR)
		;
	syscall(SYS_close, fd);
}

/* Ends early if the fault is switched off. */
static void delay(const char *name, const char *path)
{
	struct fault f;

	hit(name);
	for (int waited_ms = 0; load_for(&f, name, path) && waited_ms < atoi(f.word); waited_ms += DELAY_STEP_MS) {
		int left_ms = atoi(f.word) - waited_ms;

		usleep(1000 * (left_ms < DELAY_STEP_MS ? left_ms : DELAY_STEP_MS));
	}
}

/* The errno that the call shall fail with, or 0; waits while the fault hangs. */
static int suffer_path(const char *name, const char *path)
{
	struct fault f;

	if (!load_for(&f, name, path))
		return 0;
	if (strcmp(f.verb, "delay") == 0) {
		delay(name, path);
		return 0;
	}
	if (strcmp(f.verb, "hang") == 0) {
		hang(name);
		return 0;
	}
	hit(name);
	return atoi(f.word);
}

static int suffer(const char *name, int fd)
{
	char path[PATH_MAX];
	struct fault f;

	return load(&f, name) && path_of(fd, path) ? suffer_path(name, path) : 0;
}

static int refusal(const char *name)
{
	struct fault f;

	if (!load(&f, name))
		return 0;
	hit(name);
	return atoi(f.word);
}

#define REAL(type, function, ...) ((type(*)(__VA_ARGS__))dlsym(RTLD_NEXT, function))

#define FAIL_IF(error, result)                                                                                         \
	do {                                                                                                           \
		int fail_errno = (error);                                                                              \
		if (fail_errno != 0) {                                                                                 \
			errno = fail_errno;                                                                            \
			return result;                                                                                 \
		}                                                                                                      \
	} while (0)

int fdatasync(int fd)
{
	FAIL_IF(suffer("sync", fd), -1);
	return (int)syscall(SYS_fdatasync, fd);
}

int fsync(int fd)
{
	FAIL_IF(suffer("sync", fd), -1);
	return (int)syscall(SYS_fsync, fd);
}

ssize_t pwrite(int fd, const void *bytes, size_t len, off_t at)
{
	FAIL_IF(suffer("write", fd), -1);
	return syscall(SYS_pwrite64, fd, bytes, len, at);
}

ssize_t pwritev(int fd, const struct iovec *pieces, int count, off_t at)
{
	FAIL_IF(suffer("write", fd), -1);
	return REAL(ssize_t, "pwritev", int, const struct iovec *, int, off_t)(fd, pieces, count, at);
}

ssize_t write(int fd, const void *bytes, size_t len)
{
	if (fd > STDERR_FILENO)
		FAIL_IF(suffer("write", fd), -1);
	return syscall(SYS_write, fd, bytes, len);
}

ssize_t pread(int fd, void *bytes, size_t len, off_t at)
{
	FAIL_IF(suffer("read", fd), -1);
	return syscall(SYS_pread64, fd, bytes, len, at);
}

/* ---- connections that lose what is sent */

/* The port at one end of a TCP connection; 0: it is none. */
static unsigned port_of(int fd, int (*end)(int, struct sockaddr *, socklen_t *))
{
	struct sockaddr_in a = {0};
	socklen_t len = sizeof(a);

	return end(fd, (struct sockaddr *)&a, &len) == 0 && a.sin_family == AF_INET ? ntohs(a.sin_port) : 0;
}

/* The handshake, of eight bytes, gets through: the connection looks well. */
static bool swallowed(int fd, size_t len)
{
	static unsigned victim; /* the local port of the first connection */
	struct fault f;
	unsigned port;

	if (len <= 8 || !load(&f, "acks") || port_of(fd, getpeername) != (unsigned)atoi(f.place))
		return false;
	port = port_of(fd, getsockname);
	if (victim == 0)
		victim = port;
	if (port == victim)
		hit("acks");
	return port == victim;
}

ssize_t sendmsg(int fd, const struct msghdr *msg, int flags)
{
	size_t len = 0, i;

	for (i = 0; i < (size_t)msg->msg_iovlen; i++)
		len += msg->msg_iov[i].iov_len;
	if (swallowed(fd, len))
		return (ssize_t)len;
	return REAL(ssize_t, "sendmsg", int, const struct msghdr *, int)(fd, msg, flags);
}

/* nng_socket is a struct of one uint32_t, and is passed like one. */
int nng_close(unsigned sock)
{
	struct fault f;

	if (load(&f, "close") && atol(f.place) == (long)getpid())
		hang("close");
	return REAL(int, "nng_close", unsigned)(sock);
}

/* ---- opening for writing: a read-only file system */

static int open_fault(int dir, const char *path, int flags)
{
	char base[PATH_MAX], full[PATH_MAX * 2];
	struct fault f;

	if ((flags & O_TMPFILE) == O_TMPFILE && load(&f, "tmpfile"))
		return refusal("tmpfile");
	if ((flags & (O_WRONLY | O_RDWR | O_CREAT)) == 0 || !load(&f, "open"))
		return 0;
	if (path[0] == '/') {
		snprintf(full, sizeof(full), "%s", path);
	} else {
		if (dir == AT_FDCWD ? getcwd(base, sizeof(base)) == NULL : !path_of(dir, base))
			return 0;
		snprintf(full, sizeof(full), "%s/%s", base, path);
	}
	return suffer_path("open", full);
}

int open(const char *path, int flags, ...)
{
	va_list ap;
	int mode;

	va_start(ap, flags);
	mode = va_arg(ap, int);
	va_end(ap);
	FAIL_IF(open_fault(AT_FDCWD, path, flags), -1);
	return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

int openat(int dir, const char *path, int flags, ...)
{
	va_list ap;
	int mode;

	va_start(ap, flags);
	mode = va_arg(ap, int);
	va_end(ap);
	FAIL_IF(open_fault(dir, path, flags), -1);
	return (int)syscall(SYS_openat, dir, path, flags, mode);
}

/* ---- what a file system or a sandbox does not allow */

int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
	if (flags != 0)
		FAIL_IF(refusal("exchange"), -1);
	return (int)syscall(SYS_renameat2, from_dir, from, to_dir, to, flags);
}

int pidfd_getfd(int pidfd, int fd, unsigned flags)
{
	FAIL_IF(refusal("getfd"), -1);
	return (int)syscall(SYS_pidfd_getfd, pidfd, fd, flags);
}

/* ---- space */

int posix_fallocate(int fd, off_t at, off_t len)
{
	struct fault f;

	if (!load(&f, "sparse"))
		return REAL(int, "posix_fallocate", int, off_t, off_t)(fd, at, len);
	hit("sparse");
	return ftruncate(fd, at + len) == 0 ? 0 : errno;
}

static void shrink(struct statvfs *fs, const char *path)
{
	struct fault f;
	fsblkcnt_t blocks;

	if (!load_for(&f, "space", path))
		return;
	hit("space");
	blocks = (fsblkcnt_t)(strtoull(f.word, NULL, 10) / fs->f_frsize);
	if (blocks < fs->f_bavail)
		fs->f_bavail = blocks;
}

int statvfs(const char *path, struct statvfs *fs)
{
	char base[PATH_MAX], full[PATH_MAX * 2];
	int rc = REAL(int, "statvfs", const char *, struct statvfs *)(path, fs);

	if (rc == 0 && path[0] == '/')
		shrink(fs, path);
	else if (rc == 0 && getcwd(base, sizeof(base)) != NULL) {
		snprintf(full, sizeof(full), "%s/%s", base, path);
		shrink(fs, full);
	}
	return rc;
}

int fstatvfs(int fd, struct statvfs *fs)
{
	char path[PATH_MAX];
	int rc = REAL(int, "fstatvfs", int, struct statvfs *)(fd, fs);

	if (rc == 0 && path_of(fd, path))
		shrink(fs, path);
	return rc;
}

/* ---- the clock */

static void stick(void)
{
	char name[16] = "";
	struct fault f;

	if (!load(&f, "stick") || atol(f.place) != (long)getpid())
		return;
	prctl(PR_GET_NAME, name);
	if (strcmp(f.word, name) == 0)
		hang("stick");
}

/* Nodes read that clock so often that looking for the switch would slow them down. */
static bool has_mono_switch(void)
{
	return strcmp(program_invocation_short_name, "grizzly") == 0;
}

int clock_gettime(clockid_t id, struct timespec *ts)
{
	int rc = (int)syscall(SYS_clock_gettime, id, ts);
	struct fault f;

	if (rc == 0 && id == CLOCK_REALTIME) {
		stick();
		if (load(&f, "wall"))
			ts->tv_sec += atol(f.word);
	}
	if (rc == 0 && id == CLOCK_MONOTONIC && has_mono_switch() && load(&f, "mono"))
		ts->tv_sec += atol(f.word);
	if (rc == 0 && id == CLOCK_BOOTTIME && load(&f, "boot") && ts->tv_sec >= atol(f.word)) {
		*ts = (struct timespec){.tv_sec = atol(f.word)};
		hit("boot");
	}
	if (rc == 0 && id < 0 && load(&f, "busy"))
		rc = (int)syscall(SYS_clock_gettime, CLOCK_MONOTONIC, ts);
	return rc;
}

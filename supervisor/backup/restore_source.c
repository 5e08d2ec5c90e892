/* restore_source.c - see restore_source.h. */
#include "supervisor/backup/restore_source.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/client/http_blocking.h"
#include "common/file/dirs.h"
#include "common/file/owner.h"
#include "common/file/write_all.h"
#include "common/sql/cursor.h"
#include "common/store/checksum.h"
#include "engine/query/idempotency/receipts.h"
#include "supervisor/backup/online.h"
#include "supervisor/backup/restore_indexes.h"
#include "supervisor/backup/sqlite_check.h"

#define WORK_FILE      "restoring.db" /* a download, or a copy that is converted or moved forward */
#define WORK_DIR       "source"       /* the file with its journal, for SQLite to roll back */
#define PIECE_PAGES    256u
#define DB_HEADER_SIZE 100
#define REAL_LSN_MAX   (1ll << 52) /* no log gets this long */
#define STORED_LSN_SQL "SELECT max(lsn) FROM %s WHERE typeof(lsn) = 'integer' AND lsn BETWEEN 1 AND %lld"

/* The bytes that SQLite's connections lock, by its file format: pending, reserved, and 510 for readers. */
#define LOCKS_FIRST   0x40000000
#define LOCKS_COUNT   512
#define READERS_FIRST (LOCKS_FIRST + 2)
#define READERS_COUNT 510

static const char *const companions[] = {"-journal", "-wal"};

static enum db_err read_pages(int fd, uint8_t *pages, uint32_t first_pgno, uint32_t count, struct errmsg *em)
{
	if (!read_all_at(fd, pages, (size_t)count * WAL_PAGE_SIZE, (off_t)(first_pgno - 1) * WAL_PAGE_SIZE))
		return errmsg_errno(em, errno, "cannot read page %" PRIu32 " of the database", first_pgno);
	return DB_OK;
}

enum db_err restore_source_pages(const struct restore_source *s, restore_pages_fn use, void *arg, struct errmsg *em)
{
	uint8_t *pages = malloc((size_t)PIECE_PAGES * WAL_PAGE_SIZE);
	enum db_err err = pages == NULL ? errmsg_set(em, DB_NOMEM, "out of memory") : DB_OK;
	uint32_t pgno, count;

	for (pgno = 1; pgno <= s->db_size_pages && err == DB_OK; pgno += count) {
		count = s->db_size_pages - pgno + 1 < PIECE_PAGES ? s->db_size_pages - pgno + 1 : PIECE_PAGES;
		err = read_pages(s->fd, pages, pgno, count, em);
		if (err == DB_OK)
			err = use(arg, pgno, pages, count, em);
	}
	free(pages);
	return err;
}

static enum db_err add_checksum(void *arg, uint32_t first_pgno, const uint8_t *pages, uint32_t count, struct errmsg *)
{
	uint64_t *checksum = arg;

	*checksum ^= checksum_pages(first_pgno, pages, count);
	return DB_OK;
}

/* Whether a journal or a WAL lies beside the file. path is without links, as SQLite looks for it. */
static bool has_companion(const char *path)
{
	struct stat st;

	for (size_t i = 0; i < sizeof(companions) / sizeof(companions[0]); i++) {
		/* If it cannot be looked at it may be there: copying it will say why it cannot be read. */
		if (stat(dirs_path("%s%s", path, companions[i]).text, &st) == 0 ? st.st_size > 0 : errno != ENOENT)
			return true;
	}
	return false;
}

static bool is_open_elsewhere(int fd)
{
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = LOCKS_FIRST, .l_len = LOCKS_COUNT};

	return fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

/* Copies the file with its journal or WAL to WORK_DIR, so that SQLite can finish an interrupted transaction. In place
 * that would change the original, and is impossible in a read-only directory. */
static enum db_err copy_with_companions(const char *path, int fd, struct errmsg *em)
{
	struct flock reader = {
	    .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = READERS_FIRST, .l_len = READERS_COUNT};
	const char *slash = strrchr(path, '/');
	char from[PATH_MAX];
	enum db_err err;

	/* As a reader we keep others from writing to it meanwhile; the lock ends with the next close() of the file. */
	if (fcntl(fd, F_SETLK, &reader) != 0)
		return errmsg_set(em, DB_BUSY, "\"%s\" is being written by another program", path);
	snprintf(from, sizeof(from), "%.*s", slash == path ? 1 : (int)(slash - path), path);
	if (mkdir(WORK_DIR, 0700) != 0)
		return errmsg_errno(em, errno, "cannot create \"%s\"", WORK_DIR);
	err = dirs_copy_file(from, WORK_DIR, slash + 1, em);
	for (size_t i = 0; i < sizeof(companions) / sizeof(companions[0]) && err == DB_OK; i++)
		err = dirs_copy_file(from, WORK_DIR, dirs_path("%s%s", slash + 1, companions[i]).text, em);
	if (err == DB_OK && is_open_elsewhere(fd))
		err = errmsg_set(em, DB_BUSY, "\"%s\" was opened by another program while it was copied", path);
	return err;
}

/* *fits: the store can take the file as it is. */
static enum db_err look_at_form(const struct restore_source *s, bool *fits, struct errmsg *em)
{
	uint8_t header[DB_HEADER_SIZE];
	char real[PATH_MAX];
	struct stat st;
	ssize_t n;

	if (fstat(s->fd, &st) != 0)
		return errmsg_errno(em, errno, "cannot stat \"%s\"", s->path);
	n = pread(s->fd, header, sizeof(header), 0);
	if (n < 0)
		return errmsg_errno(em, errno, "cannot read \"%s\"", s->path);
	if (n != (ssize_t)sizeof(header) || memcmp(header, "SQLite format 3", 16) != 0)
		return errmsg_set(em, DB_INVALID, "\"%s\" is not a SQLite database", s->path);
	*fits = (header[16] << 8 | header[17]) == WAL_PAGE_SIZE && header[18] == 1 && header[19] == 1 &&
		header[20] == 0 && st.st_size % WAL_PAGE_SIZE == 0 && realpath(s->path, real) != NULL &&
		!has_companion(real);
	return DB_OK;
}

/* Finds the path at which SQLite can read the file: a copy if a transaction has to be finished first. *copied: it may
 * be written. */
static enum db_err find_readable(const struct restore_source *s, char path[PATH_MAX], bool *copied, struct errmsg *em)
{
	uint8_t header[DB_HEADER_SIZE] = {0};
	char real[PATH_MAX];
	enum db_err err;

	if (realpath(s->path, real) == NULL || pread(s->fd, header, sizeof(header), 0) < 0)
		return errmsg_errno(em, errno, "cannot read \"%s\"", s->path);
	memcpy(path, real, sizeof(real));
	/* In WAL mode (2), SQLite writes beside the file even to read it. A file in use must be read where it is. */
	*copied = (has_companion(real) || header[18] != 1) && !is_open_elsewhere(s->fd);
	err = *copied ? copy_with_companions(real, s->fd, em) : DB_OK;
	if (err == DB_OK && *copied && snprintf(path, PATH_MAX, WORK_DIR "%s", strrchr(real, '/')) >= PATH_MAX)
		err = errmsg_set(em, DB_INVALID, "\"%s\" is too long", real);
	return err;
}

/* The pages are read without SQLite, so a reader's lock must keep other programs from writing uncommitted ones. Unlike
 * a lock of the process, this one survives when SQLite closes the file. */
static enum db_err lock_until_closed(const struct restore_source *s, struct errmsg *em)
{
	struct flock reader = {
	    .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = READERS_FIRST, .l_len = READERS_COUNT};

	if (fcntl(s->fd, F_OFD_SETLK, &reader) == 0 || (errno != EAGAIN && errno != EACCES))
		return DB_OK; /* SQLite's check decides about a file system without these locks */
	return errmsg_set(em, DB_CORRUPT, "database is locked: another program is writing to it");
}

/* Finds the highest LSN in Grizzly's own tables, which the file has if it is a backup without its .json. */
static enum db_err read_stored_lsn(struct restore_source *s, sqlite3 *db, struct errmsg *em)
{
	static const char *const tables[] = {RECEIPTS_TABLE, RECEIPTS_KEYS_TABLE, "_grizzly_feed", "_grizzly_changes"};
	int rc = SQLITE_OK;

	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
		int64_t lsn;

		if (sqlite3_table_column_metadata(db, "main", tables[i], "lsn", NULL, NULL, NULL, NULL, NULL) !=
		    SQLITE_OK)
			continue;
		lsn = sql_query_int(db, &rc, STORED_LSN_SQL, tables[i], REAL_LSN_MAX);
		s->stored_lsn = MAX(s->stored_lsn, (uint64_t)lsn);
	}
	if (rc == SQLITE_OK)
		return DB_OK;
	return errmsg_set(em, DB_CORRUPT, "cannot read its idempotency records or its feed: %s", sqlite3_errstr(rc));
}

/* Has SQLite check the file, and rewrite it if its form does not fit: s->fd is then that of the new file. */
static enum db_err take_foreign(struct restore_source *s, bool fits, struct errmsg *em)
{
	char path[PATH_MAX];
	struct sqlite_file file = {0};
	bool copied = false;
	enum db_err err = find_readable(s, path, &copied, em);

	fits = fits && !copied; /* a journal may have appeared meanwhile */
	if (err == DB_OK && fits)
		err = lock_until_closed(s, em);
	if (err == DB_OK)
		err = sqlite_file_open(&file, path, copied, s->extensions, em);
	if (err == DB_OK)
		err = sqlite_check(file.db, false, em);
	if (err == DB_OK)
		err = read_stored_lsn(s, file.db, em);
	if (err == DB_OK && !fits) { /* without the collations that stood in for the check */
		sqlite_file_close(&file);
		err = sqlite_file_open(&file, path, copied, s->extensions, em);
	}
	if (err == DB_OK && !fits &&
	    sqlite3_exec(file.db, "PRAGMA page_size=4096; VACUUM INTO '" WORK_FILE "'", NULL, NULL, NULL) != SQLITE_OK)
		err = errmsg_set(em, DB_CORRUPT, "SQLite: %s", sqlite3_errmsg(file.db));
	sqlite_file_close(&file);
	if (err == DB_OK && copied)
		err = dirs_remove(WORK_DIR, em);
	if (err != DB_OK)
		return errmsg_context(em, "cannot restore \"%s\"", s->path);
	if (fits)
		return DB_OK;
	fprintf(stderr, "grizzly-supervisor: \"%s\" is rewritten with pages of %u bytes\n", s->path, WAL_PAGE_SIZE);
	close(s->fd);
	s->fd = open(WORK_FILE, O_RDWR | O_CLOEXEC);
	return s->fd >= 0 ? DB_OK : errmsg_errno(em, errno, "cannot open \"%s\"", WORK_FILE);
}

enum db_err restore_source_measure(struct restore_source *s, struct errmsg *em)
{
	struct stat st;

	if (fstat(s->fd, &st) != 0)
		return errmsg_errno(em, errno, "cannot stat \"%s\"", s->path);
	if (st.st_size % WAL_PAGE_SIZE != 0 || (uint64_t)st.st_size / WAL_PAGE_SIZE > UINT32_MAX)
		return errmsg_set(em, DB_CORRUPT, "\"%s\" has %lld bytes, which is not a whole number of pages",
				  s->path, (long long)st.st_size);
	s->db_size_pages = (uint32_t)((uint64_t)st.st_size / WAL_PAGE_SIZE);
	s->origin.is_unchanged = false;
	s->db_checksum = 0;
	return restore_source_pages(s, add_checksum, &s->db_checksum, em);
}

static bool matches_info(const struct restore_source *s)
{
	return (uint64_t)s->db_size_pages * WAL_PAGE_SIZE == s->info.size_bytes &&
	       s->db_checksum == s->info.db_checksum;
}

static enum db_err check_backup(const struct restore_source *s, struct errmsg *em)
{
	if (matches_info(s))
		return DB_OK;
	return errmsg_set(
	    em, DB_CORRUPT,
	    "\"%s\" is not the database that \"%s.json\" describes: it is damaged, or was changed. To restore "
	    "it nevertheless, as an ordinary file, move the .json away",
	    s->path, s->path);
}

/* A node's database lacks the log since its last checkpoint, and may be in the middle of the next one. */
static enum db_err refuse_node_file(const char *path, struct errmsg *em)
{
	static const char *const signs[] = {"store.meta", "main.sums"};
	char real[PATH_MAX];
	const char *slash = realpath(path, real) != NULL ? strrchr(real, '/') : NULL;

	for (size_t i = 0; slash != NULL && i < sizeof(signs) / sizeof(signs[0]); i++)
		if (access(dirs_path("%.*s/%s", (int)(slash - real), real, signs[i]).text, F_OK) == 0)
			return errmsg_set(em, DB_INVALID,
					  "\"%s\" is among a node's files, and lacks the writes in its log: run "
					  "`grizzly-supervisor backup --offline` for that data directory, and restore "
					  "the backup",
					  path);
	return DB_OK;
}

enum db_err restore_source_open(struct restore_source *s, struct errmsg *em)
{
	bool fits = true;
	enum db_err err = backup_info_load(&s->info, s->path, em);

	if (err != DB_OK && err != DB_NOTFOUND)
		return err;
	s->is_backup = err == DB_OK;
	s->fd = open(s->path, O_RDONLY | O_CLOEXEC);
	if (s->fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", s->path);
	err = s->is_backup ? DB_OK : refuse_node_file(s->path, em);
	if (err == DB_OK && !s->is_backup)
		err = look_at_form(s, &fits, em);
	if (err == DB_OK && !s->is_backup)
		err = take_foreign(s, fits, em);
	if (err == DB_OK)
		err = restore_source_measure(s, em);
	if (err == DB_OK)
		err = s->is_backup ? check_backup(s, em) : restore_indexes_check(s, em);
	return err;
}

/* ---- a running cluster */

static enum db_err append_bytes(void *arg, const void *bytes, size_t len, struct errmsg *em)
{
	const int *fd = arg;

	return write_all(*fd, bytes, len) ? DB_OK : errmsg_errno(em, errno, "cannot write the download");
}

static enum db_err download(struct restore_source *s, const struct online *cluster, const char *url, struct errmsg *em)
{
	struct online_source node = {.id = "the source"};
	enum db_err err;

	if (!http_url_address(url, node.address))
		return errmsg_set(em, DB_INVALID, "the URL is not like https://HOST:PORT");
	s->fd = open(WORK_FILE, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (s->fd < 0)
		return errmsg_errno(em, errno, "cannot create a file for the download");
	err = online_fetch_current(cluster, &node, &s->info, append_bytes, &s->fd, em);
	/* The advice in a partition's own refusal is for a backup, and not for a restore. */
	if (err == DB_INVALID && online_look(cluster, &node, &(struct errmsg){0}) == DB_OK && node.has_other_partitions)
		return errmsg_set(em, DB_INVALID, ONLINE_GROUP_REFUSAL);
	return err;
}

enum db_err restore_source_download(struct restore_source *s, const char *url, const char *token_file,
				    const char *ca_file, struct errmsg *em)
{
	struct online cluster = {
	    .tls = {.on = strncmp(url, "https:", 6) == 0, .ca_file = ca_file[0] != '\0' ? ca_file : NULL}};
	enum db_err err;

	if (token_load(cluster.token, token_file, em) != DB_OK) {
		errmsg_context(em, "--from-token-file");
		return DB_INVALID;
	}
	snprintf(s->path, sizeof(s->path), "%s", url);
	s->is_backup = true;
	err = download(s, &cluster, url, em);
	online_fini(&cluster);
	if (err == DB_OK)
		err = restore_source_measure(s, em);
	if (err == DB_OK && !matches_info(s))
		err = errmsg_set(em, DB_CORRUPT, "the download is damaged: it does not have the announced checksum");
	if (err != DB_OK)
		errmsg_context(em, "cannot copy %s", url);
	return err;
}

/* ---- archived log */

static enum db_err copy_piece(void *arg, uint32_t first_pgno, const uint8_t *pages, uint32_t count, struct errmsg *em)
{
	const int *fd = arg;

	if (!write_all_at(*fd, pages, (size_t)count * WAL_PAGE_SIZE, (off_t)(first_pgno - 1) * WAL_PAGE_SIZE))
		return errmsg_errno(em, errno, "cannot write the copy");
	return DB_OK;
}

enum db_err restore_source_make_writable(struct restore_source *s, struct errmsg *em)
{
	enum db_err err;
	int fd;

	if ((fcntl(s->fd, F_GETFL) & O_ACCMODE) == O_RDWR)
		return DB_OK;
	fd = open(WORK_FILE, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return errmsg_errno(em, errno, "cannot create a copy of \"%s\"", s->path);
	err = restore_source_pages(s, copy_piece, &fd, em);
	close(s->fd);
	s->fd = fd;
	return err;
}

static void take_state(struct restore_source *s, const struct replay_state *state)
{
	s->db_checksum = state->db_checksum;
	s->db_size_pages = state->db_size_pages;
	s->info.pos = state->pos;
	s->info.time_us = state->time_us;
}

enum db_err restore_source_replay(struct restore_source *s, const char *archive, const struct replay_goal *goal,
				  struct errmsg *em)
{
	struct replay_state state;
	enum db_err err;

	if (!s->is_backup)
		return errmsg_set(em, DB_INVALID, "\"%s.json\" is missing: it says which archived records come next",
				  s->path);
	err = restore_source_make_writable(s, em);
	if (err != DB_OK)
		return err;
	state = replay_state_of(&s->info, s->fd);
	err = archive_replay(&state, archive_path(archive, s->info.cluster_id).text, s->info.cluster_id, goal, em);
	take_state(s, &state);
	return err;
}

enum db_err restore_source_take(struct restore_source *s, struct replayed *from, struct errmsg *em)
{
	take_state(s, &from->state);
	s->origin = from->origin;
	s->origin.restored_lsn = from->state.pos.lsn;
	s->origin.is_unchanged = true;
	s->fd = from->state.fd;
	from->state.fd = -1;
	return owner_give(s->fd, ".")
		   ? DB_OK
		   : errmsg_errno(em, errno, "cannot give the download to the owner of the data directory");
}

enum db_err restore_source_close(struct restore_source *s, struct errmsg *em)
{
	if (s->fd >= 0)
		close(s->fd);
	s->fd = -1;
	token_file_fini(&s->tokens);
	return unlink(WORK_FILE) == 0 || errno == ENOENT ? DB_OK
							 : errmsg_errno(em, errno, "cannot remove \"%s\"", WORK_FILE);
}

/* commit_mark.c - see commit_mark.h. */
#include "common/wal/commit_mark.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/base/buf.h"
#include "common/base/log.h"
#include "common/file/dirs.h"
#include "common/file/mapped.h"

#define PATH_FORMAT "%s/committed"
#define HASH_AT     16u
#define SLOT_BYTES  24u
#define FILE_BYTES  (2 * SLOT_BYTES)

struct commit_mark {
	atomic_bool is_ahead;
	pthread_mutex_t mutex; /* guards the rest */
	uint8_t *map;
	struct wal_pos pos;
	unsigned slot;  /* the one that was written last */
	bool is_behind; /* it does not have pos */
};

static struct wal_pos decode(const uint8_t *file, unsigned slot)
{
	const uint8_t *p = file + slot * SLOT_BYTES;

	if (load_u64le(p + HASH_AT) != XXH3_64bits(p, HASH_AT))
		return (struct wal_pos){0};
	return (struct wal_pos){.term = load_u64le(p), .lsn = load_u64le(p + 8)};
}

static unsigned newer_slot(const uint8_t *file)
{
	return wal_pos_cmp(decode(file, 1), decode(file, 0)) > 0 ? 1 : 0;
}

enum db_err commit_mark_read(const char *dir, struct wal_pos *out, struct errmsg *em)
{
	const int fd = open(dirs_path(PATH_FORMAT, dir).text, O_RDONLY | O_CLOEXEC);
	uint8_t file[FILE_BYTES] = {0};
	enum db_err err = DB_OK;

	*out = (struct wal_pos){0};
	if (fd < 0)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot open \"" PATH_FORMAT "\"", dir);
	if (read(fd, file, sizeof(file)) < 0)
		err = errmsg_errno(em, errno, "cannot read \"" PATH_FORMAT "\"", dir);
	else
		*out = decode(file, newer_slot(file));
	close(fd);
	return err;
}

/* It reads and writes the bytes first, because through the map a bad sector or a full disk would be a SIGBUS. */
static enum db_err map_file(uint8_t **out, const char *path, struct errmsg *em)
{
	const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	uint8_t file[FILE_BYTES] = {0};
	enum db_err err = DB_OK;

	if (fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", path);
	if (read(fd, file, sizeof(file)) < 0 || pwrite(fd, file, sizeof(file), 0) != (ssize_t)sizeof(file))
		err = errmsg_errno(em, errno, "cannot rewrite \"%s\"", path);
	else if ((*out = mmap(NULL, FILE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
		err = errmsg_errno(em, errno, "cannot map \"%s\"", path);
	close(fd);
	return err;
}

enum db_err commit_mark_open(struct commit_mark **out, const char *dir, struct wal_pos last, struct errmsg *em)
{
	struct commit_mark *m = calloc(1, sizeof(*m));
	enum db_err err;

	*out = NULL;
	if (m == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	err = map_file(&m->map, dirs_path(PATH_FORMAT, dir).text, em);
	if (err != DB_OK) {
		free(m);
		return err;
	}
	m->slot = newer_slot(m->map);
	m->pos = decode(m->map, m->slot);
	atomic_init(&m->is_ahead, commit_mark_is_beyond(m->pos, last));
	pthread_mutex_init(&m->mutex, NULL);
	*out = m;
	return DB_OK;
}

/* An older mark is safe, as it is after a power cut. The next commit tries again. */
static void write_slot(struct commit_mark *m)
{
	const unsigned slot = 1 - m->slot;
	const bool was_behind = m->is_behind;
	uint8_t bytes[SLOT_BYTES];

	store_u64le(bytes, m->pos.term);
	store_u64le(bytes + 8, m->pos.lsn);
	store_u64le(bytes + HASH_AT, XXH3_64bits(bytes, HASH_AT));
	m->is_behind = !mapped_copy(m->map + slot * SLOT_BYTES, bytes, sizeof(bytes));
	if (!m->is_behind)
		m->slot = slot;
	else if (!was_behind)
		log_warn("only the supervisor records the committed position: the disk is full, or fails");
}

void commit_mark_raise(struct commit_mark *m, struct wal_pos committed)
{
	if (m == NULL)
		return;
	pthread_mutex_lock(&m->mutex);
	if (wal_pos_cmp(committed, m->pos) >= 0) {
		m->pos = committed;
		write_slot(m);
		atomic_store(&m->is_ahead, false);
	}
	pthread_mutex_unlock(&m->mutex);
}

bool commit_mark_is_ahead(const struct commit_mark *m)
{
	return m != NULL && atomic_load(&m->is_ahead);
}

void commit_mark_close(struct commit_mark *m)
{
	if (m == NULL)
		return;
	munmap(m->map, FILE_BYTES);
	pthread_mutex_destroy(&m->mutex);
	free(m);
}

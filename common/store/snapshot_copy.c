/*
 * snapshot_copy.c - see snapshot_copy.h.
 *
 * The swap is one renameat2(RENAME_EXCHANGE): a crash leaves either the old store in place and the copy beside it, or
 * the other way round. The copy is complete before: base file synced, meta written with the copy's position as its
 * checkpoint, an empty log. Of what stands beside, the next attempt keeps main.db and nothing else: whatever it is,
 * each of its pages counts only after its hash was compared.
 */
#include "common/store/snapshot_copy.h"

#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/base/buf.h"
#include "common/base/log.h"
#include "common/file/dirs.h"
#include "common/store/store_internal.h"

/* Pages go to the disk as they come, so that the last sync, while others wait, has little left to do: the disk writes
 * one stretch of so many pages while the next is being received, and is waited for when that is complete. */
#define STRETCH_PAGES ((uint32_t)((2u << 20) / WAL_PAGE_SIZE))
#define WRITE_PAGES   256u /* handed to the base file at a time */

struct snapshot_target {
	struct dirs_path dir;      /* the place of the store */
	struct dirs_path incoming; /* where the copy is made */
	struct base_file base;
	struct snapshot_source *old; /* of the store to be replaced; NULL: none, or no longer needed */
	struct meta meta;
	struct sums sums; /* of the pages that it has */
	uint8_t *have; /* bit (pgno - 1) % 8 of byte (pgno - 1) / 8: the page is in base */
	size_t have_capacity;
	uint32_t missing;
	uint32_t replaced;   /* pages that came again since it last moved */
	uint32_t written;    /* pages of this stretch */
	uint32_t first, end; /* their numbers lie in [first, end) */
	uint32_t disk_first; /* the stretch that the disk writes */
	uint32_t disk_count;
	bool fresh;        /* there was no earlier attempt: base has nothing but what we wrote */
	bool moved;        /* to another LSN since it was begun: pages that are there may come again */
	uint64_t checksum; /* of the pages so far */
	bool complete;     /* checked and durable */
};

/* What stands in dir may be replaced if it is nothing, unreadable, or a store of the same cluster. */
static enum db_err check_old(const struct snapshot_target *t, struct errmsg *em)
{
	static const uint8_t zero[16];
	const struct dirs_path path = dirs_path("%s/store.meta", t->dir.text);
	struct slotfile f;
	struct meta old;
	bool found = false;

	if (access(path.text, F_OK) == 0 && meta_open(&f, path.text, &old, &found, NULL) == DB_OK)
		slotfile_close(&f);
	if (found && memcmp(old.cluster_id, zero, 16) != 0 && memcmp(old.cluster_id, t->meta.cluster_id, 16) != 0)
		return errmsg_set(em, DB_INVALID, "\"%s\" belongs to another cluster", t->dir.text);
	return DB_OK;
}

static enum db_err make_incoming(struct snapshot_target *t, struct errmsg *em)
{
	static const char *const names[] = {"", "/wal", "/tmp"};
	const struct dirs_path base = dirs_path("%s/main.db", t->incoming.text);
	enum db_err err = dirs_clear(t->incoming.text, "main.db", em); /* an earlier attempt's pages stay */

	if (err != DB_OK)
		return err;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (mkdir(dirs_path("%s%s", t->incoming.text, names[i]).text, 0700) != 0 && errno != EEXIST)
			return errmsg_errno(em, errno, "cannot create \"%s%s\"", t->incoming.text, names[i]);
	t->fresh = access(base.text, F_OK) != 0;
	err = base_file_open(&t->base, base.text, em);
	return err == DB_OK ? base_file_resize(&t->base, t->meta.db_size_pages, em) : err;
}

/* A header is input from outside. */
static enum db_err check_header(const struct snapshot_header *header, struct errmsg *em)
{
	if (header->db_size_pages > PAGE_INDEX_PGNO_MAX || (header->pos.lsn == 0 && header->db_size_pages != 0))
		return errmsg_set(em, DB_CORRUPT, "a snapshot cannot have %u pages", header->db_size_pages);
	if (header->pos.lsn > WAL_LSN_MAX || header->pos.term > WAL_TERM_MAX)
		return errmsg_set(em, DB_CORRUPT, "a snapshot at (%" PRIu64 ", %" PRIu64 ") cannot be",
				  header->pos.term, header->pos.lsn);
	return DB_OK;
}

enum db_err snapshot_target_create(struct snapshot_target **out, const char *dir, const struct snapshot_header *header,
				   const uint8_t cluster_id[16], struct store *old, struct errmsg *em)
{
	struct snapshot_target *t;
	enum db_err err;

	*out = NULL;
	err = check_header(header, em);
	if (err != DB_OK)
		return err;
	t = calloc(1, sizeof(*t));
	if (t == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for a snapshot");
	t->base.fd = -1;
	memcpy(t->meta.cluster_id, cluster_id, 16);
	meta_set_checkpoint(&t->meta, header);
	t->missing = header->db_size_pages;
	t->dir = dirs_path("%s", dir);
	t->incoming = dirs_path("%s.incoming", dir);
	t->have_capacity = header->db_size_pages / 8 + 1;
	t->have = calloc(1, t->have_capacity);
	if (t->have == NULL || !sums_reserve(&t->sums, header->db_size_pages))
		err = errmsg_set(em, DB_NOMEM, "no memory for a snapshot");
	if (err == DB_OK)
		err = check_old(t, em);
	if (err == DB_OK)
		err = make_incoming(t, em);
	if (err == DB_OK && old != NULL)
		err = snapshot_source_open(&t->old, old, em);
	if (err != DB_OK) {
		snapshot_target_free(t);
		return err;
	}
	*out = t;
	return DB_OK;
}

static bool has_page(const struct snapshot_target *t, uint32_t pgno)
{
	return (t->have[(pgno - 1) / 8] >> ((pgno - 1) % 8) & 1) != 0;
}

static void note_page(struct snapshot_target *t, uint32_t pgno, uint64_t hash)
{
	t->have[(pgno - 1) / 8] |= (uint8_t)(1u << ((pgno - 1) % 8));
	t->missing--;
	t->checksum ^= hash;
	sums_set(&t->sums, pgno, hash);
	if (pgno == 1)
		t->meta.page1_hash = hash;
}

/* The page is to be replaced, or to go. */
static void forget_page(struct snapshot_target *t, uint32_t pgno)
{
	t->have[(pgno - 1) / 8] &= (uint8_t) ~(1u << ((pgno - 1) % 8));
	t->missing++;
	t->checksum ^= sums_get(&t->sums, pgno);
}

enum db_err snapshot_target_move(struct snapshot_target *t, const struct snapshot_header *header, struct errmsg *em)
{
	const size_t old_bytes = t->meta.db_size_pages / 8 + 1, new_bytes = header->db_size_pages / 8 + 1;
	enum db_err err = check_header(header, em);
	uint32_t pgno;

	if (err == DB_OK && header->pos.lsn < t->meta.checkpoint.lsn)
		err = errmsg_set(em, DB_INVALID, "a snapshot cannot go back to lsn=%" PRIu64, header->pos.lsn);
	if (err != DB_OK)
		return err;
	if (!ARRAY_RESERVE(t->have, t->have_capacity, new_bytes) || !sums_reserve(&t->sums, header->db_size_pages))
		return errmsg_set(em, DB_NOMEM, "no memory for a snapshot");
	if (new_bytes > old_bytes)
		memset(t->have + old_bytes, 0, new_bytes - old_bytes);
	for (pgno = t->meta.db_size_pages; pgno > header->db_size_pages; pgno--)
		if (has_page(t, pgno))
			forget_page(t, pgno);
	t->missing = t->missing + header->db_size_pages - t->meta.db_size_pages;
	meta_set_checkpoint(&t->meta, header);
	t->moved = true;
	t->replaced = 0;
	return base_file_resize(&t->base, header->db_size_pages, em);
}

static enum db_err check_range(const struct snapshot_target *t, uint32_t first_pgno, size_t count, struct errmsg *em)
{
	if (first_pgno < 1 || first_pgno > t->meta.db_size_pages || count > t->meta.db_size_pages - (first_pgno - 1))
		return errmsg_set(em, DB_CORRUPT, "%zu pages from page %u of a snapshot of %u pages", count, first_pgno,
				  t->meta.db_size_pages);
	return DB_OK;
}

/* After count pages from first_pgno were written. */
static enum db_err note_written(struct snapshot_target *t, uint32_t first_pgno, uint32_t count, struct errmsg *em)
{
	enum db_err err;

	if (t->written == 0 || first_pgno < t->first)
		t->first = first_pgno;
	if (t->written == 0 || first_pgno + count > t->end)
		t->end = first_pgno + count;
	t->written += count;
	if (t->written < STRETCH_PAGES)
		return DB_OK;
	err = base_file_write_wait(&t->base, t->disk_first, t->disk_count, em);
	if (err != DB_OK)
		return err;
	t->disk_first = t->first;
	t->disk_count = t->end - t->first;
	t->written = 0;
	return base_file_write_begin(&t->base, t->disk_first, t->disk_count, em);
}

/* Takes a page with this hash from an earlier attempt or from the old store, if one of them has it. */
static enum db_err take_over(struct snapshot_target *t, uint32_t pgno, uint64_t hash, struct errmsg *em)
{
	uint8_t copy[WAL_PAGE_SIZE];
	enum db_err err = DB_OK;

	if (t->fresh || !checksum_verify(pgno, base_file_page(&t->base, pgno), hash)) {
		if (t->old == NULL || !snapshot_source_copy(t->old, pgno, hash, copy))
			return DB_OK;
		err = base_file_write(&t->base, &(struct base_write){.pgno = pgno, .data = copy}, 1, em);
		if (err == DB_OK)
			err = note_written(t, pgno, 1, em);
	}
	if (err == DB_OK)
		note_page(t, pgno, hash);
	return err;
}

enum db_err snapshot_target_compare(struct snapshot_target *t, uint32_t first_pgno, uint32_t count,
				    const uint8_t *hashes, uint8_t *want, struct errmsg *em)
{
	enum db_err err = check_range(t, first_pgno, count, em);

	for (uint32_t i = 0; i < count && err == DB_OK; i++) {
		if (!has_page(t, first_pgno + i))
			err = take_over(t, first_pgno + i, load_u64le(hashes + (size_t)i * 8), em);
		if (err == DB_OK && !has_page(t, first_pgno + i))
			want[i / 8] |= (uint8_t)(1u << (i % 8));
	}
	return err;
}

void snapshot_target_accept(struct snapshot_target *t, uint32_t first_pgno, const uint8_t *bytes, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		note_page(t, first_pgno + i, checksum_page(first_pgno + i, bytes + (size_t)i * WAL_PAGE_SIZE));
}

/* At most WRITE_PAGES neighbouring pages. */
static enum db_err write_pages(struct snapshot_target *t, uint32_t first_pgno, const uint8_t *bytes, uint32_t count,
			       struct errmsg *em)
{
	struct base_write pages[WRITE_PAGES] = {{0}};
	enum db_err err;
	uint32_t i;

	for (i = 0; i < count; i++) {
		pages[i] = (struct base_write){.pgno = first_pgno + i, .data = bytes + (size_t)i * WAL_PAGE_SIZE};
		if (!has_page(t, pages[i].pgno))
			continue;
		if (!t->moved)
			return errmsg_set(em, DB_GAP, "page %u of the snapshot came twice", pages[i].pgno);
		forget_page(t, pages[i].pgno);
		t->replaced++;
	}
	err = base_file_write(&t->base, pages, count, em);
	if (err != DB_OK)
		return err;
	snapshot_target_accept(t, first_pgno, bytes, count);
	return note_written(t, first_pgno, count, em);
}

enum db_err snapshot_target_write(struct snapshot_target *t, uint32_t first_pgno, const uint8_t *bytes, size_t len,
				  struct errmsg *em)
{
	size_t i, part, count = len / WAL_PAGE_SIZE;
	enum db_err err;

	err = len % WAL_PAGE_SIZE == 0 ? check_range(t, first_pgno, count, em)
				       : errmsg_set(em, DB_CORRUPT, "%zu bytes are not whole pages", len);
	for (i = 0; i < count && err == DB_OK; i += part) {
		part = count - i < WRITE_PAGES ? count - i : WRITE_PAGES;
		err = write_pages(t, first_pgno + (uint32_t)i, bytes + i * WAL_PAGE_SIZE, (uint32_t)part, em);
	}
	return err;
}

uint64_t snapshot_target_lsn(const struct snapshot_target *t)
{
	return t->meta.checkpoint.lsn;
}

uint32_t snapshot_target_missing(const struct snapshot_target *t)
{
	return t->missing;
}

uint32_t snapshot_target_replaced(const struct snapshot_target *t)
{
	return t->replaced;
}

enum db_err snapshot_target_complete(struct snapshot_target *t, struct errmsg *em)
{
	struct slotfile f;
	struct meta blank;
	bool found;
	enum db_err err;

	if (t->complete)
		return DB_OK;
	if (t->missing > 0)
		return errmsg_set(em, DB_CORRUPT, "the snapshot lacks %u of its %u pages", t->missing,
				  t->meta.db_size_pages);
	if (t->checksum != t->meta.db_checksum)
		return errmsg_set(em, DB_CORRUPT, "the snapshot's pages do not have the checksum it announced: its source is damaged");
	snapshot_source_close(t->old);
	t->old = NULL;
	err = base_file_sync(&t->base, em);
	if (err == DB_OK)
		err = sums_save(&t->sums, t->incoming.text, t->meta.db_size_pages, NULL, em);
	if (err == DB_OK)
		err = meta_open(&f, dirs_path("%s/store.meta", t->incoming.text).text, &blank, &found, em);
	if (err != DB_OK)
		return err;
	err = meta_write(&f, &t->meta, em);
	slotfile_close(&f);
	if (err == DB_OK)
		err = dirs_sync(t->incoming.text, em);
	t->complete = err == DB_OK;
	return err;
}

enum db_err snapshot_target_keep(struct snapshot_target *t, const char *name, struct errmsg *em)
{
	enum db_err err = dirs_copy_file(t->dir.text, t->incoming.text, name, em);

	return err == DB_OK ? dirs_sync(t->incoming.text, em) : err;
}

enum db_err snapshot_target_finish(struct snapshot_target *t, struct errmsg *em)
{
	const struct dirs_path old_path = dirs_path("%s/main.db", t->dir.text);
	struct base_file old = {.fd = -1};
	struct errmsg why = {0};
	enum db_err err;

	err = snapshot_target_complete(t, em);
	if (err == DB_OK && access(old_path.text, F_OK) == 0) /* takes the lock that an open store would hold */
		err = base_file_open(&old, old_path.text, em);
	if (err == DB_OK)
		err = dirs_exchange(t->incoming.text, t->dir.text, em);
	base_file_close(&old);
	if (err != DB_OK)
		return err;
	log_info("store \"%s\" replaced by a snapshot of %u pages", t->dir.text, t->meta.db_size_pages);
	if (dirs_remove(t->incoming.text, &why) != DB_OK) /* what was replaced */
		log_warn("store: %s", why.text);
	return DB_OK;
}

void snapshot_target_free(struct snapshot_target *t)
{
	if (t == NULL)
		return;
	snapshot_source_close(t->old);
	base_file_close(&t->base);
	sums_fini(&t->sums);
	free(t->have);
	free(t);
}

enum db_err snapshot_target_discard(const char *dir, struct errmsg *em)
{
	return dirs_remove(dirs_path("%s.incoming", dir).text, em);
}

/*
 * copies.c - see integrity.h: pages and checksums for a node that repairs its own.
 *
 * Any version since the checkpoint can be had: as it lies in a file or an image, or made again from the deltas in the
 * log. Only bytes with the requested checksum leave, so a checkpoint that overwrites a page meanwhile does no harm.
 */
#include "common/store/integrity.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/file/dirs.h"
#include "common/file/mapped.h"
#include "common/store/store_internal.h"
#include "common/wal/page_delta.h"

/* Turns page into version v. If the log is damaged the result is wrong, which its checksum shows. */
static void redo(uint8_t *page, const struct version *v)
{
	uint8_t delta[PAGE_DELTA_MAX];

	if (v->delta == NULL) {
		checksum_copy(page, v->data);
		return;
	}
	if (mapped_copy(delta, v->delta, v->delta_len) && page_delta_is_valid(delta, v->delta_len))
		page_delta_apply(page, delta, v->delta_len);
}

/* Pinned at pinned_lsn, under copy_lock. */
static bool find_version(struct store *s, uint32_t pgno, uint64_t hash, uint64_t pinned_lsn, uint8_t *out)
{
	const struct version *v = page_index_find(&s->index, pgno, UINT64_MAX);
	struct buf chain = {0}; /* of pointers to versions, newest first */
	bool found = false, has_image = true;

	for (; v != NULL && !found; v = atomic_load(&v->older)) {
		found = has_image && v->hash == hash && checksum_copy(out, v->data) && checksum_page(pgno, out) == hash;
		has_image = v->lsn > pinned_lsn; /* older images may have been recycled */
		buf_put(&chain, &v, sizeof(v));
	}
	found = found || (base_file_read(&s->base, pgno, true, out) == DB_OK && checksum_page(pgno, out) == hash);
	while (!found && chain.len > 0 && !chain.failed) {
		chain.len -= sizeof(v);
		memcpy(&v, chain.data + chain.len, sizeof(v));
		redo(out, v);
		found = v->hash == hash && checksum_page(pgno, out) == hash;
	}
	buf_fini(&chain);
	return found;
}

bool store_copy_page(struct store *s, uint32_t pgno, uint64_t hash, uint8_t *out)
{
	struct pin_slot *pin = snapshots_slot_acquire(&s->snapshots);
	bool found;

	if (pin == NULL)
		return false;
	pthread_mutex_lock(&s->copy_lock);
	found = find_version(s, pgno, hash, snapshots_pin(&s->snapshots, pin).lsn, out);
	pthread_mutex_unlock(&s->copy_lock);
	snapshots_slot_release(pin);
	return found;
}

static void copy_sums(struct store *s, uint32_t pgno, uint64_t lsn, struct buf *out)
{
	struct pin_slot *pin = snapshots_slot_acquire(&s->snapshots);

	if (pin == NULL)
		return;
	snapshots_pin_memory(&s->snapshots, pin);
	for (; sums_has(&s->sums, pgno) && out->len < COPY_BYTES_MAX && !out->failed; pgno++)
		buf_put_u64le(out, store_sum_at(s, pgno, lsn));
	snapshots_slot_release(pin);
}

void store_copy(struct store *s, const struct copy_request *request, struct buf *out)
{
	uint32_t pgno = (uint32_t)request->number;
	uint8_t page[WAL_PAGE_SIZE];

	if (pgno != request->number || !sums_has(&s->sums, pgno))
		return;
	if (request->kind == COPY_PAGE && store_copy_page(s, pgno, request->detail, page))
		buf_put(out, page, sizeof(page));
	else if (request->kind == COPY_SUMS && atomic_load(&s->sums_state) != STORE_SUMS_MISSING)
		copy_sums(s, pgno, request->detail, out);
}

void store_copy_unopened(const char *dir, const struct copy_request *request, struct buf *out)
{
	const uint32_t pgno = (uint32_t)request->number;
	uint8_t page[WAL_PAGE_SIZE];
	int fd;

	if (request->kind != COPY_PAGE || pgno != request->number || pgno == 0 ||
	    (fd = open(dirs_path("%s/main.db", dir).text, O_RDONLY | O_CLOEXEC)) < 0)
		return;
	if (pread(fd, page, sizeof(page), (off_t)(pgno - 1) * WAL_PAGE_SIZE) == WAL_PAGE_SIZE &&
	    checksum_page(pgno, page) == request->detail)
		buf_put(out, page, sizeof(page));
	close(fd);
}

/* positions_file.c - see positions_file.h. */
#include "supervisor/datadir/positions_file.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/config/seats.h"
#include "common/file/dirs.h"
#include "common/file/slotfile.h"
#include "supervisor/datadir/datadir.h"

#define LEDGER_VERSION 1u
#define ENTRY_SIZE     32u
#define FLOOR_SIZE     16u
#define MEMBERS_SIZE   8u
#define NUMBERS_SIZE   8u
#define SEAT_SIZE_MAX  (ENTRY_SIZE + FLOOR_SIZE + MEMBERS_SIZE + NUMBERS_SIZE)
#define BOOK_SIZE_MAX  (8u + CONFIG_NODES_MAX * SEAT_SIZE_MAX)

struct ledger {
	struct slotfile file;
	struct thread thread;
	pthread_mutex_t mutex; /* guards everything below */
	struct ledger_book book;
	bool changed;
	bool idle; /* the thread waits for a change; otherwise it pauses after a write, and is not woken */
};

/* ---- the blob */

static size_t encode(const struct ledger_book *book, uint8_t bytes[BOOK_SIZE_MAX])
{
	bool has_numbers = false, has_floors;
	uint8_t *p = bytes + 8;
	unsigned n;

	for (n = 0; n < book->node_count; n++)
		has_numbers = has_numbers || book->nodes[n].generation > 0 || book->floors[n].generation > 0;
	has_floors = book->has_floors || has_numbers;
	store_u32le(bytes, LEDGER_VERSION);
	store_u32le(bytes + 4, book->node_count);
	for (n = 0; n < book->node_count; n++, p += ENTRY_SIZE) {
		store_u64le(p, book->nodes[n].last.term);
		store_u64le(p + 8, book->nodes[n].last.lsn);
		store_u64le(p + 16, book->nodes[n].committed_lsn);
		store_u64le(p + 24, book->nodes[n].seen_us);
	}
	for (n = 0; has_floors && n < book->node_count; n++, p += FLOOR_SIZE) {
		store_u64le(p, book->floors[n].promised_term);
		store_u64le(p + 8, book->floors[n].lsn);
	}
	for (n = 0; has_floors && n < book->node_count; n++, p += MEMBERS_SIZE)
		store_u64le(p, book->floors[n].members_version);
	for (n = 0; has_numbers && n < book->node_count; n++, p += NUMBERS_SIZE) {
		store_u32le(p, book->nodes[n].generation);
		store_u32le(p + 4, book->floors[n].generation);
	}
	return (size_t)(p - bytes);
}

static enum db_err decode(struct ledger_book *book, const uint8_t *bytes, size_t len, struct errmsg *em)
{
	const uint8_t *p = bytes + 8;
	bool has_numbers = len > 8 && len == 8 + load_u32le(bytes + 4) * SEAT_SIZE_MAX;
	bool has_members =
	    has_numbers || (len > 8 && len == 8 + load_u32le(bytes + 4) * (SEAT_SIZE_MAX - NUMBERS_SIZE));
	unsigned n;

	memset(book, 0, sizeof(*book));
	if (len == 0)
		return DB_OK;
	if (len >= 4 && load_u32le(bytes) > LEDGER_VERSION)
		return errmsg_newer(em, LEDGER_PATH, load_u32le(bytes), LEDGER_VERSION);
	book->has_floors = has_members || (len > 8 && len == 8 + load_u32le(bytes + 4) * (ENTRY_SIZE + FLOOR_SIZE));
	if (len < 8 || load_u32le(bytes) != LEDGER_VERSION || load_u32le(bytes + 4) > CONFIG_NODES_MAX ||
	    (!book->has_floors && len != 8 + load_u32le(bytes + 4) * ENTRY_SIZE))
		return errmsg_set(em, DB_CORRUPT, "\"%s\" is not understood", LEDGER_PATH);
	book->node_count = load_u32le(bytes + 4);
	for (n = 0; n < book->node_count; n++, p += ENTRY_SIZE)
		book->nodes[n] = (struct ledger_entry){.last = {load_u64le(p), load_u64le(p + 8)},
						       .committed_lsn = load_u64le(p + 16),
						       .seen_us = load_u64le(p + 24)};
	for (n = 0; book->has_floors && n < book->node_count; n++, p += FLOOR_SIZE)
		book->floors[n] = (struct floor){.promised_term = load_u64le(p), .lsn = load_u64le(p + 8)};
	for (n = 0; has_members && n < book->node_count; n++, p += MEMBERS_SIZE)
		book->floors[n].members_version = load_u64le(p);
	for (n = 0; has_numbers && n < book->node_count; n++, p += NUMBERS_SIZE) {
		book->nodes[n].generation = load_u32le(p);
		book->floors[n].generation = load_u32le(p + 4);
	}
	return DB_OK;
}

static enum db_err open_book(struct slotfile *f, struct ledger_book *book, struct errmsg *em)
{
	uint8_t bytes[BOOK_SIZE_MAX];
	size_t len = 0;
	enum db_err err = slotfile_open(f, LEDGER_PATH, bytes, sizeof(bytes), &len, em);

	if (err != DB_OK)
		return err;
	err = decode(book, bytes, len, em);
	if (err != DB_OK)
		slotfile_close(f);
	return err;
}

static enum db_err write_book(struct slotfile *f, const struct ledger_book *book, struct errmsg *em)
{
	uint8_t bytes[BOOK_SIZE_MAX];

	f->is_dispensable = true;
	return slotfile_write(f, bytes, encode(book, bytes), em);
}

enum db_err ledger_read(struct ledger_book *out, struct errmsg *em)
{
	struct slotfile f;
	enum db_err err;

	memset(out, 0, sizeof(*out));
	if (access(LEDGER_PATH, F_OK) != 0 && errno == ENOENT)
		return DB_OK;
	err = open_book(&f, out, em);
	if (err == DB_OK)
		slotfile_close(&f);
	return err;
}

struct known_commits ledger_committed(unsigned number)
{
	uint8_t bytes[BOOK_SIZE_MAX];
	struct ledger_book book;
	struct errmsg em = {0};
	struct known_commits known = {0};
	size_t len;

	if (commit_mark_read(dirs_path("node%u", number).text, &known.marked, &em) != DB_OK)
		log_warn("%s", em.text);
	if (slotfile_peek(LEDGER_PATH, bytes, sizeof(bytes), &len, &em) != DB_OK ||
	    decode(&book, bytes, len, &em) != DB_OK) {
		log_warn("%s", em.text);
		return known;
	}
	for (unsigned n = 0; n < book.node_count; n++) {
		const struct wal_pos seen = {.term = book.nodes[n].last.term, .lsn = book.nodes[n].committed_lsn};

		if (seats_number(n, book.nodes[n].generation) == number && commit_mark_is_beyond(seen, known.marked))
			known.reported = seen;
	}
	return known;
}

uint64_t ledger_lacked_lsn(struct wal_pos last)
{
	uint64_t lsn = 0;

	for (unsigned n = datadir_next_node(0, ""); n != 0; n = datadir_next_node(n, "")) {
		const uint64_t lacked_lsn = known_commits_lacked_lsn(ledger_committed(n), last);

		if (lacked_lsn > lsn)
			lsn = lacked_lsn;
	}
	return lsn;
}

enum db_err ledger_write(const struct ledger_book *book, struct errmsg *em)
{
	struct ledger_book old;
	struct slotfile f;
	enum db_err err = open_book(&f, &old, em);

	if (err == DB_CORRUPT) {
		if (unlink(LEDGER_PATH) != 0)
			return errmsg_errno(em, errno, "cannot remove \"%s\"", LEDGER_PATH);
		err = open_book(&f, &old, em);
	}
	if (err != DB_OK)
		return err;
	err = write_book(&f, book, em);
	slotfile_close(&f);
	return err;
}

/* ---- the thread */

/* Returns false if the book has not changed. */
static bool write_if_changed(struct ledger *l, bool *failing)
{
	struct ledger_book book;
	struct errmsg em = {0};
	bool changed;

	pthread_mutex_lock(&l->mutex);
	book = l->book;
	changed = l->changed;
	l->changed = false;
	l->idle = !changed;
	pthread_mutex_unlock(&l->mutex);
	if (!changed)
		return false;
	if (write_book(&l->file, &book, &em) != DB_OK && !*failing)
		log_error("the nodes' positions are not recorded: %s", em.text);
	*failing = em.err != DB_OK;
	return true;
}

static void run(void *arg)
{
	struct ledger *l = arg;
	bool failing = false, wrote;

	do
		wrote = write_if_changed(l, &failing);
	while (thread_wait(&l->thread, wrote ? LEDGER_WRITE_MS : THREAD_FOREVER));
	write_if_changed(l, &failing);
}

/* The caller holds the mutex. */
static void mark_changed(struct ledger *l)
{
	if (l->idle)
		thread_wake(&l->thread);
	l->idle = false;
	l->changed = true;
}

enum db_err ledger_create(struct ledger **out, unsigned node_count, struct errmsg *em)
{
	struct ledger *l = calloc(1, sizeof(*l));
	enum db_err err;

	*out = NULL;
	if (l == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the ledger");
	err = open_book(&l->file, &l->book, em);
	if (err != DB_OK) {
		free(l);
		return err;
	}
	l->book.node_count = node_count;
	pthread_mutex_init(&l->mutex, NULL);
	err = thread_start(&l->thread, "positions", 0, run, l, em);
	if (err == DB_OK)
		*out = l;
	else
		ledger_free(l);
	return err;
}

void ledger_note(struct ledger *l, unsigned node, const struct ledger_entry *now)
{
	struct ledger_entry *known = &l->book.nodes[node];

	pthread_mutex_lock(&l->mutex);
	if (now->generation != known->generation ||
	    (now->last.lsn > 0 && wal_pos_cmp(now->last, known->last) >= 0 &&
	     (wal_pos_cmp(now->last, known->last) > 0 || now->committed_lsn > known->committed_lsn))) {
		*known = *now;
		mark_changed(l);
	}
	pthread_mutex_unlock(&l->mutex);
}

void ledger_note_floors(struct ledger *l, const struct floor floors[CONFIG_NODES_MAX])
{
	pthread_mutex_lock(&l->mutex);
	if (memcmp(l->book.floors, floors, sizeof(l->book.floors)) != 0) {
		memcpy(l->book.floors, floors, sizeof(l->book.floors));
		l->book.has_floors = true;
		mark_changed(l);
	}
	pthread_mutex_unlock(&l->mutex);
}

void ledger_free(struct ledger *l)
{
	if (l == NULL)
		return;
	thread_stop(&l->thread);
	pthread_mutex_destroy(&l->mutex);
	slotfile_close(&l->file);
	free(l);
}

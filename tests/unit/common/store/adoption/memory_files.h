/* memory_files.h - runs the pure parts of an adoption on SQLite files in memory, for a unit test and a fuzz target. */
#ifndef GRIZZLY_TESTS_UNIT_COMMON_STORE_ADOPTION_MEMORY_FILES_H
#define GRIZZLY_TESTS_UNIT_COMMON_STORE_ADOPTION_MEMORY_FILES_H

#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "common/store/adoption/relocation.h"
#include "common/store/adoption/root_marks.h"

/* Each page is an allocation of its own, so that a sanitizer sees a read beyond its end. */
struct memory_file {
	struct db_view view;
	uint8_t *pages[]; /* by page number */
};

static inline void memory_require(bool holds)
{
	if (!holds)
		abort();
}

static inline uint8_t *memory_file_edit(void *arg, uint32_t pgno)
{
	struct memory_file *f = arg;

	memory_require(pgno >= 1 && pgno <= f->view.size_pages);
	return f->pages[pgno];
}

static inline const uint8_t *memory_file_read(void *arg, uint32_t pgno)
{
	return memory_file_edit(arg, pgno);
}

static inline void memory_file_write(struct memory_file *f, uint32_t pgno, const uint8_t *page)
{
	memcpy(memory_file_edit(f, pgno), page, f->view.format.page_size);
}

static inline struct memory_file *memory_file_create(struct page_format format, uint32_t size_pages)
{
	struct memory_file *f = calloc(1, sizeof(*f) + (size_pages + 1) * sizeof(f->pages[0]));

	memory_require(f != NULL);
	for (uint32_t pgno = 1; pgno <= size_pages; pgno++)
		memory_require((f->pages[pgno] = calloc(1, format.page_size)) != NULL);
	f->view = (struct db_view){format, size_pages, memory_file_read, f, f->pages[1]};
	return f;
}

/* The copy may be longer. */
static inline struct memory_file *memory_file_copy(const struct memory_file *f, uint32_t size_pages)
{
	struct memory_file *copy = memory_file_create(f->view.format, size_pages);

	for (uint32_t pgno = 1; pgno <= f->view.size_pages; pgno++)
		memory_file_write(copy, pgno, f->pages[pgno]);
	return copy;
}

static inline void memory_file_free(struct memory_file *f)
{
	for (uint32_t pgno = 1; f != NULL && pgno <= f->view.size_pages; pgno++)
		free(f->pages[pgno]);
	free(f);
}

/* ---- to and from SQLite */

/* Opens a copy of the file. */
static inline sqlite3 *memory_file_connect(const struct memory_file *f)
{
	const sqlite3_int64 page_size = f->view.format.page_size, size = page_size * f->view.size_pages;
	const unsigned flags = SQLITE_DESERIALIZE_FREEONCLOSE | SQLITE_DESERIALIZE_RESIZEABLE;
	uint8_t *bytes = sqlite3_malloc64(size);
	sqlite3 *db = NULL;

	memory_require(bytes != NULL && sqlite3_open(":memory:", &db) == SQLITE_OK);
	for (uint32_t i = 0; i < f->view.size_pages; i++)
		memcpy(bytes + i * page_size, f->pages[i + 1], page_size);
	memory_require(sqlite3_deserialize(db, "main", bytes, size, size, flags) == SQLITE_OK);
	memory_require(sqlite3_exec(db, "PRAGMA secure_delete = OFF", NULL, NULL, NULL) == SQLITE_OK);
	return db;
}

static inline sqlite3 *memory_file_connect_new(struct page_format format)
{
	char *pragma = sqlite3_mprintf("PRAGMA page_size = %u", format.page_size);
	int reserved_bytes = (int)format.reserved_bytes;
	sqlite3 *db = NULL;

	memory_require(sqlite3_open(":memory:", &db) == SQLITE_OK);
	memory_require(sqlite3_exec(db, pragma, NULL, NULL, NULL) == SQLITE_OK);
	memory_require(sqlite3_file_control(db, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved_bytes) == SQLITE_OK);
	sqlite3_free(pragma);
	return db;
}

/* Closes db and returns its file. */
static inline struct memory_file *memory_file_take(sqlite3 *db, struct page_format format)
{
	sqlite3_int64 size = 0;
	uint8_t *bytes = sqlite3_serialize(db, "main", &size, 0);
	struct memory_file *f;

	memory_require(bytes != NULL && sqlite3_close(db) == SQLITE_OK);
	f = memory_file_create(format, (uint32_t)(size / format.page_size));
	for (uint32_t i = 0; i < f->view.size_pages; i++)
		memory_file_write(f, i + 1, bytes + (size_t)i * format.page_size);
	sqlite3_free(bytes);
	return f;
}

/* The same after it has marked the new roots and committed db's transaction, which began at `before`. */
static inline struct memory_file *memory_file_commit(sqlite3 *db, const struct memory_file *before)
{
	struct schema_roots old = {0};

	memory_require(schema_roots_read(&old, &before->view, &(struct refusal){0}));
	memory_require(root_marks_add(db, &old.roots) == SQLITE_OK);
	memory_require(sqlite3_exec(db, "COMMIT", NULL, NULL, NULL) == SQLITE_OK);
	schema_roots_fini(&old);
	return memory_file_take(db, before->view.format);
}

/* The file after a transaction with this SQL. */
static inline struct memory_file *memory_file_after(const struct memory_file *before, const char *sql)
{
	sqlite3 *db = memory_file_connect(before);

	memory_require(sqlite3_exec(db, "BEGIN", NULL, NULL, NULL) == SQLITE_OK);
	memory_require(sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK);
	return memory_file_commit(db, before);
}

/* ---- the adoption */

struct memory_adoption {
	struct memory_file *before, *after, *tip;
	uint32_t exempt_root;
	struct refusal why;
};

static inline bool memory_pages_differ(const struct memory_file *a, const struct memory_file *b, uint32_t pgno)
{
	return pgno > a->view.size_pages || pgno > b->view.size_pages ||
	       memcmp(a->pages[pgno], b->pages[pgno], a->view.format.page_size) != 0;
}

/* A free page may have been written with the bytes that it had, so all of them count as written. */
static inline bool memory_adoption_diff(struct memory_adoption *m, struct page_diff *diff)
{
	struct pgno_set written = {0}, read = {0};
	const struct page_txn txn = {&m->before->view, &m->after->view, &written, &read, m->exempt_root};
	bool ok = free_list_collect(&m->before->view, &written, &m->why);

	for (uint32_t pgno = 1; pgno <= m->after->view.size_pages; pgno++)
		if (memory_pages_differ(m->before, m->after, pgno))
			memory_require(pgno_set_add(&written, pgno));
	ok = ok && page_diff_compute(diff, &txn, &m->why);
	pgno_set_fini(&written);
	return ok;
}

static inline bool memory_adoption_validate(struct memory_adoption *m, const struct page_diff *diff)
{
	if (!db_view_has_same_first_page(&m->before->view, &m->tip->view))
		return refuse(&m->why, ADOPTION_SCHEMA_CHANGED, "page 1 differs");
	for (size_t i = 0; i < diff->dependencies.count; i++)
		if (memory_pages_differ(m->before, m->tip, diff->dependencies.pages[i]))
			return refuse(&m->why, ADOPTION_PAGE_CHANGED, "page %u differs", diff->dependencies.pages[i]);
	return true;
}

/* Returns the new file, or NULL after a refusal. It leaves the three files as they are. */
static inline struct memory_file *memory_adoption_run(struct memory_adoption *m)
{
	struct memory_file *moved = memory_file_copy(m->after, m->after->view.size_pages), *result = NULL;
	struct page_diff diff = {0};
	struct relocation r = {.diff = &diff, .after = &moved->view, .tip = &m->tip->view, .edit = memory_file_edit};

	if (db_view_open(&m->before->view, &m->why) && db_view_open(&m->after->view, &m->why) &&
	    db_view_open(&m->tip->view, &m->why) && memory_adoption_diff(m, &diff) &&
	    memory_adoption_validate(m, &diff) && relocation_run(&r, &m->why)) {
		result = memory_file_copy(m->tip, r.size_pages);
		for (uint32_t pgno = 1; pgno <= moved->view.size_pages; pgno++)
			if (page_diff_has_image(&diff, pgno))
				memory_file_write(result, relocation_new_pgno(&r, pgno), moved->pages[pgno]);
		for (size_t i = 0; i < r.trunks.count; i++)
			memory_file_write(result, r.trunks.pgnos[i],
					  r.trunks.images + i * result->view.format.page_size);
	}
	relocation_fini(&r);
	page_diff_fini(&diff);
	memory_file_free(moved);
	return result;
}

static inline void memory_adoption_fini(struct memory_adoption *m)
{
	memory_file_free(m->before);
	memory_file_free(m->after);
	memory_file_free(m->tip);
}

#endif

/* changed_rows.c - see changed_rows.h. Offsets and limits are those of SQLite's file format. */
#include "replica/salvage/changed_rows.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/store/adoption/btree.h"
#include "common/store/db_header.h"
#include "common/wal/record.h"

#define DEPTH_MAX 20 /* SQLite's own limit */

struct node {
	struct btree_page page;
	uint32_t next; /* the next cell to look at; on an inner page also the next child */
	uint8_t bytes[WAL_PAGE_SIZE];
};

struct changed_rows {
	sqlite3_file *file;
	struct page_set *changed;
	struct page_set *long_values;
	uint64_t deadline_ms;
	uint32_t size_pages;
	uint32_t first_free; /* a free page that lists others; 0: none is free */
	uint32_t usable;     /* bytes of a page */
	int encoding;        /* of text: SQLITE_UTF8, … */
	enum rows_wanted wanted;
	bool has_rowids;
	int leaf_depth;
	int depth; /* of the page being looked at; -1: the table is done */
	struct btree_cell cell; /* of the row found last */
	const uint8_t *record;  /* the part of its record that lies on the page */
	uint32_t overflow;      /* the page that holds more of it; 0: none does */
	struct refusal why;     /* only takes the messages of btree.h */
	struct buf key; /* of the row found last, where it does not lie on one page */
	struct node nodes[DEPTH_MAX];
};

/* ---- sets of pages */

enum db_err page_set_init(struct page_set *s, uint32_t max, struct errmsg *em)
{
	s->max = max;
	s->bits = calloc((size_t)max / 8 + 1, 1);
	return s->bits == NULL ? errmsg_set(em, DB_NOMEM, "no memory for a page map") : DB_OK;
}

void page_set_fini(struct page_set *s)
{
	free(s->bits);
	s->bits = NULL;
}

static bool page_set_has(const struct page_set *s, uint32_t pgno)
{
	return pgno <= s->max && (s->bits[pgno / 8] >> pgno % 8 & 1) != 0;
}

void page_set_add(struct page_set *s, uint32_t pgno)
{
	s->bits[pgno / 8] |= (uint8_t)(1u << pgno % 8);
}

static void page_set_remove(struct page_set *s, uint32_t pgno)
{
	if (pgno <= s->max)
		s->bits[pgno / 8] &= (uint8_t) ~(1u << pgno % 8);
}

bool page_set_is_empty(const struct page_set *s)
{
	return s->bits[0] == 0 && memcmp(s->bits, s->bits + 1, s->max / 8) == 0;
}

/* ---- pages */

static enum db_err damaged(uint32_t pgno, struct errmsg *em)
{
	return errmsg_set(em, DB_CORRUPT, "page %" PRIu32 " is not what its table expects", pgno);
}

static enum db_err read_page(struct changed_rows *c, uint32_t pgno, uint8_t *out, struct errmsg *em)
{
	if (clock_mono_ms() >= c->deadline_ms)
		return errmsg_set(em, DB_TIMEOUT, "comparing the two states takes too long");
	if (pgno == 0 || pgno > c->size_pages)
		return damaged(pgno, em);
	if (c->file->pMethods->xRead(c->file, out, (int)WAL_PAGE_SIZE, (sqlite3_int64)(pgno - 1) * WAL_PAGE_SIZE) !=
	    SQLITE_OK)
		return errmsg_set(em, DB_IO, "page %" PRIu32 " cannot be read", pgno);
	return DB_OK;
}

static enum db_err read_node(struct changed_rows *c, uint32_t pgno, int depth, struct errmsg *em)
{
	struct node *n = &c->nodes[depth];
	enum db_err err = read_page(c, pgno, n->bytes, em);

	if (err != DB_OK)
		return err;
	n->next = 0;
	if (!btree_parse_page(&n->page, n->bytes, pgno, c->usable, &c->why) || n->page.type == BTREE_OVERFLOW)
		return damaged(pgno, em);
	if (c->long_values != NULL)
		page_set_remove(c->long_values, pgno);
	return DB_OK;
}

/* The i-th child of an inner page, the last one behind all cells; 0: the page is damaged. */
static uint32_t child_at(struct changed_rows *c, const struct node *n, uint32_t i)
{
	struct btree_cell cell = {.child_at = n->page.cell_offsets_at - PGNO_BYTES};

	if (i < n->page.cell_count && !btree_read_cell(&n->page, i, &cell, &c->why))
		return 0;
	return load_u32be(n->bytes + cell.child_at);
}

/* ---- rows */

static enum db_err parse_cell(struct changed_rows *c, struct node *n, uint32_t i, struct errmsg *em)
{
	if (!btree_read_cell(&n->page, i, &c->cell, &c->why) || c->cell.payload_size / WAL_PAGE_SIZE > c->size_pages)
		return damaged(n->page.pgno, em);
	c->record = n->bytes + c->cell.payload_at;
	c->overflow = c->cell.overflow_at != 0 ? load_u32be(n->bytes + c->cell.overflow_at) : 0;
	return DB_OK;
}

/* Takes the pages with the rest of the row out of long_values. *any: some were in it. */
static enum db_err claim_long_value(struct changed_rows *c, bool *any, struct errmsg *em)
{
	uint8_t page[WAL_PAGE_SIZE];
	uint32_t pgno = c->overflow;
	uint64_t left = c->cell.payload_size - c->cell.local_size;
	enum db_err err = DB_OK;

	*any = false;
	while (pgno != 0) {
		*any = *any || page_set_has(c->long_values, pgno);
		page_set_remove(c->long_values, pgno);
		if (left <= c->usable - 4)
			break;
		left -= c->usable - 4;
		err = read_page(c, pgno, page, em);
		if (err != DB_OK)
			break;
		pgno = load_u32be(page);
	}
	return err;
}

static enum db_err is_wanted(struct changed_rows *c, const struct node *n, bool *wanted, struct errmsg *em)
{
	bool any = false;
	enum db_err err = DB_OK;

	*wanted = c->wanted == ROWS_ALL || page_set_has(c->changed, n->page.pgno);
	if (c->long_values != NULL && c->overflow != 0 && (*wanted || c->wanted == ROWS_WITH_LONG_VALUES))
		err = claim_long_value(c, &any, em);
	if (c->wanted == ROWS_WITH_LONG_VALUES)
		*wanted = any;
	return err;
}

/* ---- a table from its first row to its last */

/* Reads the i-th child of the inner page at c->depth, unless nothing on it can be wanted, and goes there. */
static enum db_err descend(struct changed_rows *c, struct node *n, uint32_t i, struct errmsg *em)
{
	uint32_t pgno = child_at(c, n, i);
	enum db_err err;

	if (c->depth + 1 == c->leaf_depth && c->wanted == ROWS_ON_CHANGED_PAGES && !page_set_has(c->changed, pgno))
		return DB_OK;
	err = read_node(c, pgno, c->depth + 1, em);
	if (err == DB_OK && btree_is_interior(&c->nodes[c->depth + 1].page) != (c->depth + 1 < c->leaf_depth))
		err = damaged(pgno, em);
	c->depth += err == DB_OK;
	return err;
}

enum db_err changed_rows_begin(struct changed_rows *c, uint32_t root, enum rows_wanted wanted, struct errmsg *em)
{
	enum db_err err = read_node(c, root, 0, em);
	const enum btree_type type = c->nodes[0].page.type;

	c->has_rowids = type == BTREE_TABLE_INTERIOR || type == BTREE_TABLE_LEAF;
	c->wanted = wanted;
	c->depth = 0;
	/* All leaves are at one depth. */
	for (c->leaf_depth = 0; err == DB_OK && btree_is_interior(&c->nodes[c->leaf_depth].page); c->leaf_depth++) {
		if (c->leaf_depth + 1 == DEPTH_MAX)
			return damaged(root, em);
		err = read_node(c, child_at(c, &c->nodes[c->leaf_depth], 0), c->leaf_depth + 1, em);
	}
	return err;
}

enum db_err changed_rows_next(struct changed_rows *c, bool *found, struct errmsg *em)
{
	enum db_err err = DB_OK;
	struct node *n;
	bool leaf;
	uint32_t i;

	*found = false;
	while (err == DB_OK && !*found && c->depth >= 0) {
		n = &c->nodes[c->depth];
		leaf = c->depth == c->leaf_depth;
		if (n->next > n->page.cell_count || (leaf && n->next == n->page.cell_count)) {
			c->depth--;
			continue;
		}
		i = n->next++;
		if (!leaf)
			err = descend(c, n, i, em);
		if (err != DB_OK || i == n->page.cell_count ||
		    (!leaf && c->has_rowids)) /* there inner pages hold no rows */
			continue;
		err = parse_cell(c, n, i, em);
		if (err == DB_OK)
			err = is_wanted(c, n, found, em);
	}
	return err;
}

/* ---- keys */

/* The first len bytes of the present row's record. */
static enum db_err record_begin(struct changed_rows *c, uint64_t len, const uint8_t **out, struct errmsg *em)
{
	uint8_t page[WAL_PAGE_SIZE];
	uint32_t pgno = c->overflow;
	enum db_err err;
	size_t part;

	*out = c->record;
	if (len <= c->cell.local_size)
		return DB_OK;
	if (len > c->cell.payload_size)
		return damaged(c->nodes[c->depth < 0 ? 0 : c->depth].page.pgno, em);
	buf_clear(&c->key);
	buf_put(&c->key, c->record, c->cell.local_size);
	while (c->key.len < len && !c->key.failed) {
		err = read_page(c, pgno, page, em);
		if (err != DB_OK)
			return err;
		part = len - c->key.len < c->usable - 4 ? len - c->key.len : c->usable - 4;
		buf_put(&c->key, page + 4, part);
		pgno = load_u32be(page);
	}
	*out = c->key.data;
	return c->key.failed ? errmsg_set(em, DB_NOMEM, "no memory for a key") : DB_OK;
}

/* Bytes of a value whose type in the record's header this is. */
static uint64_t value_bytes(uint64_t type)
{
	static const uint8_t fixed[12] = {0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0};

	return type < 12 ? fixed[type] : (type - 12) / 2;
}

static int bind_field(const struct changed_rows *c, sqlite3_stmt *stmt, int i, uint64_t type, const uint8_t *bytes)
{
	uint64_t len = value_bytes(type), number = len > 0 && bytes[0] >= 0x80 ? UINT64_MAX : 0;
	double real;
	uint64_t k;

	if (type >= 12)
		return type % 2 == 0 ? sqlite3_bind_blob64(stmt, i, bytes, len, SQLITE_STATIC)
				     : sqlite3_bind_text64(stmt, i, (const char *)bytes, len, SQLITE_STATIC,
							   (unsigned char)c->encoding);
	if (type == 0)
		return sqlite3_bind_null(stmt, i);
	if (type == 8 || type == 9)
		return sqlite3_bind_int64(stmt, i, (sqlite3_int64)type - 8);
	for (k = 0; k < len; k++)
		number = number << 8 | bytes[k];
	memcpy(&real, &number, sizeof(real));
	return type == 7 ? sqlite3_bind_double(stmt, i, real) : sqlite3_bind_int64(stmt, i, (sqlite3_int64)number);
}

/* Where in the record the values begin that follow the first key_count ones. */
static bool key_end(const uint8_t *record, uint32_t types_at, uint32_t header_len, int key_count, uint64_t *at)
{
	uint64_t type;

	for (int i = 0; i < key_count; i++) {
		if (!btree_read_varint(record, &types_at, header_len, &type))
			return false;
		*at += value_bytes(type);
	}
	return true;
}

enum db_err changed_rows_bind_key(struct changed_rows *c, sqlite3_stmt *stmt, int key_count, struct errmsg *em)
{
	const uint8_t *record;
	uint32_t at = 0;
	uint64_t header_len, end, type;
	enum db_err err;
	int i, rc = SQLITE_OK;

	if (c->has_rowids)
		return sqlite3_bind_int64(stmt, 1, (sqlite3_int64)c->cell.rowid) == SQLITE_OK
			   ? DB_OK
			   : errmsg_set(em, DB_NOMEM, "no memory for a key");
	if (!btree_read_varint(c->record, &at, c->cell.local_size, &header_len) || header_len > c->cell.payload_size)
		return errmsg_set(em, DB_CORRUPT, "a row has no header");
	end = header_len;
	err = record_begin(c, header_len, &record, em);
	if (err == DB_OK && !key_end(record, at, (uint32_t)header_len, key_count, &end))
		err = errmsg_set(em, DB_CORRUPT, "a row is shorter than its key");
	if (err == DB_OK)
		err = record_begin(c, end, &record, em);
	if (err != DB_OK)
		return err;
	end = header_len;
	for (i = 0; i < key_count && rc == SQLITE_OK && btree_read_varint(record, &at, (uint32_t)header_len, &type);
	     i++) {
		rc = bind_field(c, stmt, i + 1, type, record + end);
		end += value_bytes(type);
	}
	return rc == SQLITE_OK ? DB_OK : errmsg_set(em, DB_NOMEM, "no memory for a key");
}

/* ---- the database */

enum db_err changed_rows_create(struct changed_rows **out, sqlite3 *db, struct page_set *changed,
				struct page_set *long_values, uint64_t deadline_ms, struct errmsg *em)
{
	struct changed_rows *c = *out = calloc(1, sizeof(*c));
	sqlite3_int64 size = 0;
	uint8_t page[WAL_PAGE_SIZE] = {0}; /* a database may have no page yet */
	enum db_err err = DB_OK;

	if (c == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory to look through tables");
	c->changed = changed;
	c->long_values = long_values;
	c->deadline_ms = deadline_ms;
	if (sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &c->file) != SQLITE_OK ||
	    c->file->pMethods->xFileSize(c->file, &size) != SQLITE_OK)
		err = errmsg_set(em, DB_IO, "the database's file cannot be read");
	c->size_pages = (uint32_t)(size / WAL_PAGE_SIZE);
	if (err == DB_OK && size > 0)
		err = read_page(c, 1, page, em);
	c->usable = WAL_PAGE_SIZE - page[DB_HEADER_RESERVED_BYTES];
	c->encoding = (int)load_u32be(page + 56);
	c->first_free = load_u32be(page + DB_HEADER_FIRST_TRUNK);
	return err;
}

void changed_rows_free(struct changed_rows *c)
{
	if (c == NULL)
		return;
	buf_fini(&c->key);
	free(c);
}

uint32_t changed_rows_db_size(const struct changed_rows *c)
{
	return c->size_pages;
}

static enum db_err find_long_values(struct changed_rows *c, struct errmsg *em)
{
	uint8_t page[WAL_PAGE_SIZE];
	enum db_err err = DB_OK;
	uint32_t pgno;

	for (pgno = 1; err == DB_OK && pgno <= c->changed->max && pgno <= c->size_pages; pgno++) {
		if (!page_set_has(c->changed, pgno))
			continue;
		err = read_page(c, pgno, page, em);
		if (err == DB_OK && load_u32be(page) <= c->size_pages) /* the page with the value's next part */
			page_set_add(c->long_values, pgno);
	}
	return err;
}

static bool add_unused(struct changed_rows *c, uint32_t pgno)
{
	if (pgno > c->changed->max)
		return false;
	page_set_add(c->changed, pgno);
	page_set_remove(c->long_values, pgno);
	return true;
}

/* A free page may list others: the next such page, how many it lists, their numbers. */
static enum db_err add_list(struct changed_rows *c, uint32_t *pgno, struct errmsg *em)
{
	uint8_t page[WAL_PAGE_SIZE];
	uint32_t i, count;
	enum db_err err = read_page(c, *pgno, page, em);

	if (err != DB_OK)
		return err;
	count = load_u32be(page + 4);
	if (!add_unused(c, *pgno) || count > WAL_PAGE_SIZE / 4 - 2)
		return damaged(*pgno, em);
	for (i = 0; i < count; i++)
		if (!add_unused(c, load_u32be(page + 8 + 4 * (size_t)i)))
			return damaged(*pgno, em);
	*pgno = load_u32be(page);
	return DB_OK;
}

enum db_err changed_rows_sort_pages(struct changed_rows *c, struct errmsg *em)
{
	uint32_t pgno = c->first_free, lists;
	enum db_err err = find_long_values(c, em);

	for (lists = 0; err == DB_OK && pgno != 0 && lists < c->size_pages; lists++) /* a damaged list may be a ring */
		err = add_list(c, &pgno, em);
	for (pgno = c->size_pages + 1; pgno <= c->changed->max; pgno++)
		add_unused(c, pgno);
	return err;
}

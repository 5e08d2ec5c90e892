/*
 * schema_roots.c - see schema_roots.h.
 *
 * A row has a header, with its own size and a serial type for each column, and then the values. The columns are type,
 * name, tbl_name, rootpage and sql. That header is so short that it never reaches an overflow page.
 */
#include "common/store/adoption/schema_roots.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/store/adoption/btree.h"

#define TEXTS_BEFORE_ROOT 3

/* Serial types. Type 0 is NULL, and types 1 to 4 are integers of that many bytes. */
#define SERIAL_ZERO         8u
#define SERIAL_FIRST_STRING 12u

struct schema_row {
	const struct db_view *view;
	struct btree_page page;
	struct btree_cell cell;
};

/* Finds the rootpage column in the row's payload. It has no bytes for a view, a trigger or a virtual table. */
static bool find_root_column(const struct schema_row *row, uint64_t *offset, uint32_t *size)
{
	const uint32_t end = row->cell.payload_at + row->cell.local_size;
	uint32_t at = row->cell.payload_at;
	uint64_t type;

	if (!btree_read_varint(row->page.bytes, &at, end, offset) || *offset > row->cell.local_size)
		return false;
	for (int i = 0; i < TEXTS_BEFORE_ROOT; i++) {
		if (!btree_read_varint(row->page.bytes, &at, end, &type) || type < SERIAL_FIRST_STRING ||
		    type > UINT32_MAX)
			return false;
		*offset += (type - SERIAL_FIRST_STRING) / 2;
	}
	if (!btree_read_varint(row->page.bytes, &at, end, &type) || (type > PGNO_BYTES && type != SERIAL_ZERO))
		return false;
	*size = type == SERIAL_ZERO ? 0 : (uint32_t)type;
	return true;
}

/* Finds a byte of the row's payload. The chain ends, because btree_collect_tree() has found no cycle. */
static const uint8_t *find_byte(const struct schema_row *row, uint64_t offset, struct byte_position *position,
				struct refusal *why)
{
	const uint32_t bytes_per_page = row->page.usable_size - PGNO_BYTES;
	uint32_t pgno = row->cell.overflow_at != 0 ? load_u32be(row->page.bytes + row->cell.overflow_at) : 0;

	if (offset < row->cell.local_size) {
		*position = (struct byte_position){row->page.pgno, row->cell.payload_at + (uint32_t)offset};
		return row->page.bytes + position->at;
	}
	for (offset -= row->cell.local_size;; offset -= bytes_per_page) {
		const uint8_t *overflow = db_view_page(row->view, pgno, why);

		if (overflow == NULL)
			return NULL;
		if (offset < bytes_per_page) {
			*position = (struct byte_position){pgno, PGNO_BYTES + (uint32_t)offset};
			return overflow + position->at;
		}
		pgno = load_u32be(overflow);
	}
}

static bool read_row(struct schema_roots *s, const struct schema_row *row, struct refusal *why)
{
	struct marked_root found = {0};
	uint32_t size, value = 0;
	uint64_t offset;

	if (!find_root_column(row, &offset, &size))
		return refuse(why, ADOPTION_BAD_STRUCTURE, "page %u has a malformed row of the schema", row->page.pgno);
	for (uint32_t i = 0; i < size; i++) {
		const uint8_t *byte = find_byte(row, offset + i, &found.bytes[i], why);

		if (byte == NULL)
			return false;
		value = value << 8 | *byte;
	}
	if (value == 0)
		return true;
	found.root = value & ~ROOT_MARK;
	if (value & ROOT_MARK) {
		if (!ARRAY_RESERVE(s->marked, s->marked_capacity, s->marked_count + 1))
			return refuse_for_memory(why);
		s->marked[s->marked_count++] = found;
	}
	return db_view_check_pointer(row->view, found.root, why) && collect_page_once(&s->roots, found.root, why);
}

static bool read_page(struct schema_roots *s, const struct db_view *v, uint32_t pgno, struct refusal *why)
{
	struct schema_row row = {.view = v};

	if (!btree_open_page(&row.page, v, pgno, why))
		return false;
	if (row.page.type != BTREE_TABLE_LEAF)
		return true;
	for (uint32_t i = 0; i < row.page.cell_count; i++)
		if (!btree_read_cell(&row.page, i, &row.cell, why) || !read_row(s, &row, why))
			return false;
	return true;
}

bool schema_roots_read(struct schema_roots *s, const struct db_view *v, struct refusal *why)
{
	if (!btree_collect_tree(v, 1, &s->pages, why))
		return false;
	for (size_t i = 0; i < s->pages.count; i++)
		if (!read_page(s, v, s->pages.pages[i], why))
			return false;
	return true;
}

void schema_roots_fini(struct schema_roots *s)
{
	pgno_set_fini(&s->pages);
	pgno_set_fini(&s->roots);
	free(s->marked);
	*s = (struct schema_roots){0};
}

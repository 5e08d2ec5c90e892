/* btree.c - see btree.h. */
#include "common/store/adoption/btree.h"

#include <assert.h>

#define CELL_COUNT_AT     3u /* in the page's header */
#define LEAF_HEADER_BYTES 8u /* The header of an interior page adds its rightmost child. */
#define CELL_OFFSET_BYTES 2u
#define VARINT_BYTES_MAX  9u

bool btree_is_interior(const struct btree_page *p)
{
	return p->type == BTREE_INDEX_INTERIOR || p->type == BTREE_TABLE_INTERIOR;
}

static uint32_t cell_offsets_end(const struct btree_page *p)
{
	return p->cell_offsets_at + p->cell_count * CELL_OFFSET_BYTES;
}

bool btree_parse_page(struct btree_page *p, const uint8_t *bytes, uint32_t pgno, uint32_t usable_size,
		      struct refusal *why)
{
	const uint32_t header_at = pgno == 1 ? DB_HEADER_BYTES : 0;

	*p = (struct btree_page){.bytes = bytes, .pgno = pgno, .usable_size = usable_size, .type = BTREE_OVERFLOW};
	if (pgno != 1 && load_u32be(bytes) <= DB_VIEW_PAGES_MAX)
		return true;
	p->type = bytes[header_at];
	if (!btree_is_interior(p) && p->type != BTREE_INDEX_LEAF && p->type != BTREE_TABLE_LEAF)
		return refuse(why, ADOPTION_BAD_STRUCTURE, "page %u has the unknown type %u", pgno, bytes[header_at]);
	p->cell_count = load_u16be(bytes + header_at + CELL_COUNT_AT);
	p->cell_offsets_at = header_at + LEAF_HEADER_BYTES + (btree_is_interior(p) ? PGNO_BYTES : 0);
	if (cell_offsets_end(p) > p->usable_size)
		return refuse(why, ADOPTION_BAD_STRUCTURE, "page %u has no room for %u cells", pgno, p->cell_count);
	return true;
}

bool btree_open_page(struct btree_page *p, const struct db_view *v, uint32_t pgno, struct refusal *why)
{
	const uint8_t *bytes = db_view_page(v, pgno, why);

	return bytes != NULL && btree_parse_page(p, bytes, pgno, page_format_usable_size(v->format), why);
}

bool btree_read_varint(const uint8_t *bytes, uint32_t *at, uint32_t end, uint64_t *value)
{
	uint64_t sum = 0;

	for (uint32_t length = 1, next = *at; next < end; length++) {
		const uint8_t byte = bytes[next++];
		const bool has_eight_bits = length == VARINT_BYTES_MAX;

		sum = has_eight_bits ? sum << 8 | byte : sum << 7 | (byte & 0x7f);
		if (has_eight_bits || byte < 0x80) {
			*at = next;
			*value = sum;
			return true;
		}
	}
	return false;
}

/* The file format fixes these formulas. */
static uint32_t local_size(const struct btree_page *p, uint64_t payload_size)
{
	const uint32_t usable = p->usable_size;
	const uint32_t most = p->type == BTREE_TABLE_LEAF ? usable - 35 : (usable - 12) * 64 / 255 - 23;
	const uint32_t least = (usable - 12) * 32 / 255 - 23;
	uint32_t beside_full_pages;

	if (payload_size <= most)
		return (uint32_t)payload_size;
	beside_full_pages = least + (uint32_t)((payload_size - least) % (usable - PGNO_BYTES));
	return beside_full_pages <= most ? beside_full_pages : least;
}

/* A cell has these fields, as far as its page's type uses them: child, payload size, rowid, payload, overflow page. */
static bool parse_cell(const struct btree_page *p, uint32_t at, struct btree_cell *cell)
{
	const bool has_rowid = p->type == BTREE_TABLE_LEAF || p->type == BTREE_TABLE_INTERIOR;

	if (btree_is_interior(p)) {
		cell->child_at = at;
		at += PGNO_BYTES;
	}
	if (p->type != BTREE_TABLE_INTERIOR && !btree_read_varint(p->bytes, &at, p->usable_size, &cell->payload_size))
		return false;
	if (has_rowid && !btree_read_varint(p->bytes, &at, p->usable_size, &cell->rowid))
		return false;
	cell->payload_at = at;
	cell->local_size = local_size(p, cell->payload_size);
	at += cell->local_size;
	if (cell->local_size < cell->payload_size) {
		cell->overflow_at = at;
		at += PGNO_BYTES;
	}
	return at <= p->usable_size;
}

bool btree_read_cell(const struct btree_page *p, uint32_t index, struct btree_cell *cell, struct refusal *why)
{
	uint32_t at;

	assert(index < p->cell_count);
	at = load_u16be(p->bytes + p->cell_offsets_at + index * CELL_OFFSET_BYTES);
	*cell = (struct btree_cell){0};
	if (at < cell_offsets_end(p) || !parse_cell(p, at, cell))
		return refuse(why, ADOPTION_BAD_STRUCTURE, "cell %u of page %u is out of bounds", index, p->pgno);
	return true;
}

static bool visit_at(const struct btree_page *p, uint32_t at, btree_visitor *visit, void *arg, struct refusal *why)
{
	return visit(arg, at, load_u32be(p->bytes + at), why);
}

bool btree_visit_pointers(const struct db_view *v, uint32_t pgno, btree_visitor *visit, void *arg, struct refusal *why)
{
	struct btree_page p;

	if (!btree_open_page(&p, v, pgno, why))
		return false;
	if (p.type == BTREE_OVERFLOW) /* The last page of a chain begins with 0. */
		return load_u32be(p.bytes) == 0 || visit_at(&p, 0, visit, arg, why);
	for (uint32_t i = 0; i < p.cell_count; i++) {
		struct btree_cell cell;

		if (!btree_read_cell(&p, i, &cell, why))
			return false;
		if (cell.child_at != 0 && !visit_at(&p, cell.child_at, visit, arg, why))
			return false;
		if (cell.overflow_at != 0 && !visit_at(&p, cell.overflow_at, visit, arg, why))
			return false;
	}
	return !btree_is_interior(&p) || visit_at(&p, p.cell_offsets_at - PGNO_BYTES, visit, arg, why);
}

struct collector {
	const struct db_view *view;
	struct pgno_set *targets;
};

static bool collect_target(void *arg, uint32_t, uint32_t target, struct refusal *why)
{
	const struct collector *c = arg;

	return db_view_check_pointer(c->view, target, why) && collect_page_once(c->targets, target, why);
}

bool btree_collect_targets(const struct db_view *v, uint32_t pgno, struct pgno_set *targets, struct refusal *why)
{
	return btree_visit_pointers(v, pgno, collect_target, &(struct collector){v, targets}, why);
}

bool btree_collect_tree(const struct db_view *v, uint32_t root, struct pgno_set *tree, struct refusal *why)
{
	assert(tree->count == 0);
	if (!collect_page(tree, root, why))
		return false;
	for (size_t i = 0; i < tree->count; i++) /* The set's list is the queue of a breadth-first search. */
		if (!btree_collect_targets(v, tree->pages[i], tree, why))
			return false;
	return true;
}

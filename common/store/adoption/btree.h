/*
 * btree.h - finds the page numbers in SQLite's b-tree pages and overflow pages. Pure, and safe on any bytes.
 *
 * The format is described at https://www.sqlite.org/fileformat2.html.
 */
#ifndef GRIZZLY_COMMON_STORE_ADOPTION_BTREE_H
#define GRIZZLY_COMMON_STORE_ADOPTION_BTREE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/store/adoption/db_view.h"

enum btree_type {
	BTREE_OVERFLOW = 0, /* has no type byte in the file */
	BTREE_INDEX_INTERIOR = 2,
	BTREE_TABLE_INTERIOR = 5,
	BTREE_INDEX_LEAF = 10,
	BTREE_TABLE_LEAF = 13,
};

/* Each field that ends in _at is an offset in the page. */
struct btree_page {
	const uint8_t *bytes;
	uint32_t pgno;
	uint32_t usable_size;
	enum btree_type type;
	uint32_t cell_count;
	uint32_t cell_offsets_at;
};

struct btree_cell {
	uint32_t child_at; /* 0 in a leaf */
	uint64_t rowid, payload_size;
	uint32_t payload_at;
	uint32_t local_size;  /* of the part of the payload that is in this page */
	uint32_t overflow_at; /* 0 if that part is the whole payload */
};

/* Reads the header of a page that is in use. */
bool btree_open_page(struct btree_page *p, const struct db_view *v, uint32_t pgno, struct refusal *why) MUST_CHECK;
bool btree_parse_page(struct btree_page *p, const uint8_t *bytes, uint32_t pgno, uint32_t usable_size,
		      struct refusal *why) MUST_CHECK;
bool btree_is_interior(const struct btree_page *p);
bool btree_read_cell(const struct btree_page *p, uint32_t index, struct btree_cell *cell,
		     struct refusal *why) MUST_CHECK;
/* Reads the varint at *at and moves *at behind it. Returns false if it does not fit before end. */
bool btree_read_varint(const uint8_t *bytes, uint32_t *at, uint32_t end, uint64_t *value) MUST_CHECK;

/* Calls visit for each pointer to a child or an overflow page, with its offset and its unchecked value. */
typedef bool btree_visitor(void *arg, uint32_t at, uint32_t target, struct refusal *why);
bool btree_visit_pointers(const struct db_view *v, uint32_t pgno, btree_visitor *visit, void *arg,
			  struct refusal *why) MUST_CHECK;

/* Adds the targets of those pointers to a set, which must not have any of them yet. */
bool btree_collect_targets(const struct db_view *v, uint32_t pgno, struct pgno_set *targets,
			   struct refusal *why) MUST_CHECK;
/* Fills an empty set with all pages of a b-tree, including its overflow pages. */
bool btree_collect_tree(const struct db_view *v, uint32_t root, struct pgno_set *tree, struct refusal *why) MUST_CHECK;

#endif

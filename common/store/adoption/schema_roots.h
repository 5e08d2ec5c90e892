/*
 * schema_roots.h - finds the root page numbers in the pages of sqlite_schema. Pure, and safe on any bytes.
 *
 * Every other pointer has four bytes, but a root is an integer in a row, which SQLite stores in as few bytes as it can.
 * So the trial adds ROOT_MARK to each new root before it commits (root_marks.h). A marked root has four bytes, and any
 * page number can replace it in place.
 */
#ifndef GRIZZLY_COMMON_STORE_ADOPTION_SCHEMA_ROOTS_H
#define GRIZZLY_COMMON_STORE_ADOPTION_SCHEMA_ROOTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/store/adoption/db_view.h"

#define ROOT_MARK (1u << 30)

struct byte_position {
	uint32_t pgno;
	uint32_t at;
};

struct marked_root {
	uint32_t root;                          /* without the mark */
	struct byte_position bytes[PGNO_BYTES]; /* Behind a long name, they can lie in two pages. */
};

/* All zero at first. */
struct schema_roots {
	struct pgno_set pages; /* of sqlite_schema itself */
	struct pgno_set roots; /* of all tables and indexes, without their marks */
	struct marked_root *marked;
	size_t marked_count, marked_capacity;
};

bool schema_roots_read(struct schema_roots *s, const struct db_view *v, struct refusal *why) MUST_CHECK;
void schema_roots_fini(struct schema_roots *s);

#endif

/*
 * name_set.h - the schema objects that some statements read and write, by the hashes of their names. Pure.
 *
 * No function fails: a set that is too large, or lacks memory, stands for a write of everything.
 */
#ifndef GRIZZLY_PARTITION_PLAN_NAME_SET_H
#define GRIZZLY_PARTITION_PLAN_NAME_SET_H

#include "common/base/buf.h"
#include "common/sql/name_hash.h"

#define NAME_SET_MAX   1024
#define NAME_OF_SCHEMA 0 /* stands for sqlite_schema and the PRAGMAs, so all DDL writes it */

struct name_use {
	uint64_t name;
	bool is_written;
};

/* Zero-initialise it. A name that is read first and written later occurs twice, so that uses are only appended. */
struct name_set {
	struct name_use *items;
	size_t count, capacity;
	bool is_everything;
};

void name_set_add(struct name_set *set, uint64_t name, bool is_written);
void name_set_add_all(struct name_set *set, const struct name_set *other);
/* Adds the tables and views that the text names, even if they do not exist. */
void name_set_add_tables(struct name_set *set, struct sql_lexer text);
void name_set_fini(struct name_set *set); /* leaves it empty */

bool name_set_has(const struct name_set *set, uint64_t name);
bool name_sets_conflict(const struct name_set *a, const struct name_set *b); /* one writes a name of the other */

void name_set_encode(struct buf *out, const struct name_set *set);
struct name_set name_set_decode(struct rd *in); /* Malformed input gives everything. */

#endif

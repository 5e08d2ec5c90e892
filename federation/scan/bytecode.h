/*
 * bytecode.h - finds the scans and loops in the program that EXPLAIN lists for a statement. Pure.
 *
 * SQLite does not promise that programs keep their form, so the findings may only decide how rows are fetched.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_BYTECODE_H
#define GRIZZLY_FEDERATION_SCAN_BYTECODE_H

#include <sqlite3.h>

#include "common/api/request.h"
#include "engine/query/bind.h"

enum instruction_kind {
	INSTRUCTION_OTHER,
	INSTRUCTION_SCAN,     /* begins a scan of a remote table */
	INSTRUCTION_LOOP,     /* jumps back to p2 */
	INSTRUCTION_SKIP,     /* always jumps forward to p2 */
	INSTRUCTION_GATHER,   /* adds a row to an aggregate */
	INSTRUCTION_CALL,     /* calls p2 */
	INSTRUCTION_RETURN,   /* ends a subroutine */
	INSTRUCTION_OPEN,     /* opens cursor p1 on root page p2 of database p3 */
	INSTRUCTION_REWIND,   /* moves cursor p1 to one end of its b-tree */
	INSTRUCTION_LIMIT,    /* counts register p1 down, and jumps to p2 at zero */
	INSTRUCTION_OFFSET,   /* adds the OFFSET in register p3 to the LIMIT in register p1 */
	INSTRUCTION_INTEGER,  /* sets register p2 to p1 */
	INSTRUCTION_VARIABLE, /* sets register p2 to parameter p1 */
};

struct instruction {
	enum instruction_kind kind;
	int p1, p2, p3;
	size_t scan; /* the id, for INSTRUCTION_SCAN */
};

struct bytecode {
	const struct statement *statement; /* has the names of the parameters; borrowed */
	struct binder binder;              /* has their values */
	struct instruction *all;           /* for free() */
	size_t count, room;
};

/* Appends the current row of an EXPLAIN. False: no memory. */
bool bytecode_add(struct bytecode *b, sqlite3_stmt *explain);
/* Whether the instruction may run more than once. In doubt it may. */
bool bytecode_repeats(const struct bytecode *b, size_t at);
/* LIMIT plus OFFSET, if these end all loops around the instruction; otherwise, or if they are unknown, 0. */
uint64_t bytecode_page_rows(const struct bytecode *b, size_t at);
/* Whether all loops around the instruction end after one row, because it has their min() or max(). */
bool bytecode_seeks_extreme(const struct bytecode *b, size_t at);

/* Whether the cursor that this INSTRUCTION_OPEN opens reads its whole b-tree. */
bool bytecode_scans_all(const struct bytecode *b, size_t at);

#endif

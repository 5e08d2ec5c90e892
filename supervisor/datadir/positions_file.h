/*
 * positions_file.h - the last known position of each node, kept outside of its directory, which may be lost.
 *
 * D/supervisor.positions (common/file/slotfile.h): version u32, node count u32, then for each node term u64 and lsn u64
 * of its highest durable record, committed_lsn u64 as the node knew it, wall time of that in microseconds u64. A node
 * that comes back with less (an empty directory) does not lower its entry: an operator who gives the node up wants to
 * know what it had acknowledged. A higher term does replace the entry, as the old tail was then cut in order.
 * With several hosts the floors follow (common/config/floor.h): promised term u64 and lsn u64 for each node, then
 * members_version u64 for each node, which older files lack. Nodes are listed by seat. Once a node has a number above
 * MEMBERS_MAX, all of these are written, and then for each seat the generations u32 of its position and of its floor.
 *
 * The loop thread notes positions, and a thread of the ledger writes them, at most every LEDGER_WRITE_MS, so that a
 * stalled disk does not stall the supervisor. After a crash the last second may be missing.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_POSITIONS_FILE_H
#define GRIZZLY_SUPERVISOR_DATADIR_POSITIONS_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/config/config.h"
#include "common/base/err.h"
#include "common/config/floor.h"
#include "common/wal/commit_mark.h"

#define LEDGER_PATH     "supervisor.positions"
#define LEDGER_WRITE_MS 1000u

struct ledger_entry {
	struct wal_pos last;    /* {0, 0}: it has never answered */
	uint64_t committed_lsn; /* as the node knew it then */
	uint64_t seen_us;       /* wall clock */
	uint32_t generation;    /* of the node in this seat */
};

struct ledger_book {
	unsigned node_count;
	struct ledger_entry nodes[CONFIG_NODES_MAX];
	bool has_floors;
	struct floor floors[CONFIG_NODES_MAX];
};

/* What is recorded; all zero when nothing ever was. DB_CORRUPT, DB_IO. */
enum db_err ledger_read(struct ledger_book *out, struct errmsg *em);
/* The newest commit that the node has seen, according to this file or to its own mark (common/wal/commit_mark.h).
 * A file that cannot be read is logged and left out. It writes nothing, so a ledger may be open. */
struct known_commits ledger_committed(unsigned number);
/* The highest such LSN, among the nodes with a directory, that a log which ends at `last` lacks; 0: it lacks none. */
uint64_t ledger_lacked_lsn(struct wal_pos last);
/* Replaces what is recorded, durably. Only while no ledger is open. */
enum db_err ledger_write(const struct ledger_book *book, struct errmsg *em);

struct ledger; /* body in positions_file.c */

enum db_err ledger_create(struct ledger **out, unsigned node_count, struct errmsg *em);
void ledger_note(struct ledger *l, unsigned node, const struct ledger_entry *now);
void ledger_note_floors(struct ledger *l, const struct floor floors[CONFIG_NODES_MAX]);
void ledger_free(struct ledger *l); /* writes what was noted; NULL is fine */

#endif

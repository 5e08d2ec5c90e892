/*
 * commit_mark.h - nodeN/committed: the newest record that the node has seen committed.
 *
 * A log whose last files were deleted looks intact, so the position is kept outside of it. The file is mapped and never
 * synced, so that a commit needs no system call for it. It is exact after a kill, and may be older after a power cut
 * or on a full copy-on-write file system.
 *
 * It has two slots, which are written in turn. Each has, little-endian: term u64, lsn u64, XXH3_64 of these 16 bytes.
 */
#ifndef GRIZZLY_COMMON_WAL_COMMIT_MARK_H
#define GRIZZLY_COMMON_WAL_COMMIT_MARK_H

#include <stdbool.h>

#include "common/base/err.h"
#include "common/wal/record.h"

struct commit_mark;

/* Whether a log that ends at `last` lacks the record. A later term has a history of its own, which is shorter only if
 * `recover` or "async" durability has allowed that. */
static inline bool commit_mark_is_beyond(struct wal_pos committed, struct wal_pos last)
{
	return last.term <= committed.term && last.lsn < committed.lsn;
}

/* The newest commits that a node is known to have seen. */
struct known_commits {
	struct wal_pos marked;   /* by the node itself */
	struct wal_pos reported; /* to its supervisor, if that is newer; the term is only an upper bound */
};

/* The LSN of the newest one that a log which ends at `last` lacks; 0: it lacks neither. */
static inline uint64_t known_commits_lacked_lsn(struct known_commits known, struct wal_pos last)
{
	if (commit_mark_is_beyond(known.reported, last))
		return known.reported.lsn;
	return wal_pos_cmp(last, known.marked) < 0 ? known.marked.lsn : 0;
}

/* dir is the node's directory. *out is zero without a file or an intact slot, and after an error. */
enum db_err commit_mark_read(const char *dir, struct wal_pos *out, struct errmsg *em);

/* Opens or creates the file of a node whose log ends at `last`. */
enum db_err commit_mark_open(struct commit_mark **out, const char *dir, struct wal_pos last, struct errmsg *em);

/* The functions below accept NULL. Any thread may call the first two. */
void commit_mark_raise(struct commit_mark *m, struct wal_pos committed);
/* Whether the mark was beyond the log when it was opened, and the node has not caught up yet. */
bool commit_mark_is_ahead(const struct commit_mark *m);
void commit_mark_close(struct commit_mark *m);

#endif

/*
 * marks.h - high-water marks: how far a partition knows the logs of the others to be committed.
 *
 * A record whose effect depends on another partition's log stores a mark for that partition. So a set of LSNs is
 * consistent if no mark is beyond one of them, and a partition whose log lacks a mark has lost writes.
 *
 * An old disk uses the lost LSNs again. So each cold start begins a generation, whose number is the time, and a mark
 * names its generation. A clock that goes back can hide a loss, but cannot cause a false alarm. Pure.
 */
#ifndef GRIZZLY_COMMON_PARTITION_MARKS_H
#define GRIZZLY_COMMON_PARTITION_MARKS_H

#include "common/base/buf.h"
#include "common/partition/claim.h"

/* _grizzly_marks keeps a mark of an older generation until its partition has verified it. _grizzly_starts has this
 * partition's generations, each with the last LSN before it; marks from before the first are void. `witness` is the
 * partition that has shown this one to be outdated. */
#define MARKS_TABLES_SQL                                                                                               \
	"CREATE TABLE IF NOT EXISTS _grizzly_marks(number, generation, lsn, PRIMARY KEY (number, generation)) "        \
	"WITHOUT ROWID; CREATE TABLE IF NOT EXISTS _grizzly_starts(generation INTEGER PRIMARY KEY, lsn, witness);"     \
	"INSERT INTO _grizzly_starts SELECT 1, 0, 0 WHERE NOT EXISTS (SELECT 1 FROM _grizzly_starts);"

/* Begins a generation above `after`. */
#define MARKS_START_SQL(after, lsn, witness)                                                                           \
	"INSERT INTO _grizzly_starts SELECT max(max(generation), " after                                               \
	", CAST((julianday() - 2440587.5) * 864e5 AS INTEGER)) + 1, " lsn ", " witness " FROM _grizzly_starts;"        \
	"UPDATE _grizzly_group SET revision = revision + 1;"

/* Voids all marks that the others have for this partition. */
#define MARKS_ACCEPT_SQL                                                                                               \
	MARKS_TABLES_SQL MARKS_START_SQL(                                                                              \
	    "0", "0",                                                                                                  \
	    "0") "DELETE FROM _grizzly_starts WHERE generation < (SELECT max(generation) FROM _grizzly_starts);"       \
		 "DELETE FROM _grizzly_marks WHERE number = (SELECT self FROM _grizzly_group);"

/* For a cluster that joins a group. */
#define MARKS_RESET_SQL MARKS_ACCEPT_SQL "DELETE FROM _grizzly_marks;"

struct step;

struct mark {
	uint64_t generation; /* 0: there is no mark */
	uint64_t lsn;
};

/* False: *mark is at least as new, and stays. */
bool mark_raise(struct mark *mark, struct mark to);
/* Whether a partition's log lacked the mark when the generation `start` began. */
bool mark_is_lost(struct mark mark, struct mark start);
/* The partitions on whose logs the effect of a step depends. */
struct partition_set marks_needed(const struct step *step, struct partition_set members);

#define MARK_SIZE 17 /* bytes of one in a list */

/* Appends a mark to a list, unless there is none. */
void mark_put(struct buf *out, unsigned partition, struct mark mark);
/* Returns the partition of the list's next mark; 0 at its end, and for bad input. */
unsigned mark_read(struct rd *in, struct mark *mark);

#endif

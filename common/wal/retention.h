/*
 * retention.h - how much of the log a node keeps, and when those are cut off who hold more.
 *
 * The newest log.keep_bytes are kept for replicas that come back. More is kept as long as somebody needs it: a
 * replica that is behind (its walsender's cursor), a snapshot that is being sent, a backup, and the archive, which has
 * yet to copy it. That ends near log.max_bytes: before a full disk stops the writes of all, those who hold the oldest
 * part are cut off, down to log.keep_bytes or half of the cap, whichever is less. A replica then gets a snapshot, a
 * backup is broken off, and the archive has a hole, which it says.
 *
 * A node also keeps some headroom free above store.low_space_bytes. As that is used up, it gives up its oldest log, then
 * all log that nobody needs, and last what slow replicas and readers hold. The archive keeps its log: a gap is for ever.
 *
 * Nobody is cut off from the records that a commit waits for. They cannot be trimmed, and each transfer would start again.
 *
 * What a reader's snapshot or a checkpoint under way still needs cannot be given up: the former ends with its query's
 * time. Pure. Used by node/checkpointer.c and master/replication/sender.c.
 */
#ifndef GRIZZLY_COMMON_WAL_RETENTION_H
#define GRIZZLY_COMMON_WAL_RETENTION_H

#include <stdbool.h>
#include <stdint.h>

struct retention_policy {
	uint64_t keep_bytes;
	uint64_t max_bytes; /* >= keep_bytes and >= 4 segments: common/config/config.c sees to it */
	uint64_t segment_size_bytes;
	uint64_t low_space_bytes;
};

/* Files may have so many bytes before somebody is cut off: what is written meanwhile has room below max_bytes. */
uint64_t retention_limit(const struct retention_policy *p);
/* How many bytes stay when somebody is. */
uint64_t retention_after_cut(const struct retention_policy *p);

struct retention_facts {
	uint64_t log_bytes;    /* of all files */
	uint64_t keep_lsn;     /* oldest LSN within keep_bytes */
	uint64_t cut_lsn;      /* oldest LSN within retention_after_cut() */
	uint64_t needed_lsn;   /* first LSN of the segment with the last committed record */
	bool archiving;        /* the log is archived */
	uint64_t archived_lsn; /* up to here */
};

struct retention_plan {
	uint64_t keep_lsn; /* nothing from here on is trimmed */
	bool over;         /* whoever holds a record below keep_lsn is to be cut off */
};

void retention_decide(const struct retention_policy *p, const struct retention_facts *f, struct retention_plan *out);

struct retention_disk {
	uint64_t free_bytes;
	uint64_t growth_bytes;  /* that the next checkpoint adds to the base file */
	uint64_t segment_bytes; /* of the log without its spares */
	uint64_t db_bytes;
	bool is_low; /* writes are refused, until an eighth more than the mark is free */
};

enum retention_pressure {
	RETENTION_ROOM,     /* the headroom is free */
	RETENTION_SHORT,    /* half of it is */
	RETENTION_TIGHT,    /* a quarter is */
	RETENTION_CRITICAL, /* writes are about to fail */
};

struct retention_budget {
	enum retention_pressure pressure;
	uint64_t keep_bytes; /* replaces log.keep_bytes */
	uint64_t hold_bytes; /* with RETENTION_CRITICAL, a replica or reader that holds more log is cut off */
};

struct retention_budget retention_budget(const struct retention_policy *p, const struct retention_disk *d);
/* Whether to warn of a full disk. needed_bytes is the part of the log that cannot be given up. */
bool retention_disk_is_filling(const struct retention_policy *p, const struct retention_disk *d, uint64_t needed_bytes);

#endif

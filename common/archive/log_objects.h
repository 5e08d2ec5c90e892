/*
 * log_objects.h - the log in a bucket: the names of its objects, and which of them a restore reads.
 *
 * CLUSTER/log/LAST-FIRST-TERM-CHECKSUM.gza.gz is an archive file (archive.h), packed as object.h describes. LAST leads
 * the name, so a listing can start after an LSN. TERM is the term of the master that wrote the object, and CHECKSUM is
 * that of the last record. The LSNs and the term have 20 decimal digits, and the checksum has 16 hex digits.
 *
 * Objects may overlap, and with durability "async" those of different terms may disagree. At each LSN, the object with
 * the highest term counts. All functions except log_objects_list() are pure.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_LOG_OBJECTS_H
#define GRIZZLY_COMMON_ARCHIVE_LOG_OBJECTS_H

#include "common/archive/archive.h"
#include "common/archive/object.h"
#include "common/bucket/bucket.h"

/* Both names are relative to PREFIX. The parser sets the LSNs, the term and the checksum, or returns false. */
void log_object_name(const uint8_t cluster_id[16], const struct archive_entry *entry, char out[OBJECT_NAME_MAX]);
bool log_object_parse(const char *name, struct archive_entry *entry);

/* Lists the objects whose last LSN is above after_lsn, and ignores other names. The errors are bucket_list()'s. */
enum db_err log_objects_list(struct archive_list *list, struct bucket *bucket, const uint8_t cluster_id[16],
			     uint64_t after_lsn, struct errmsg *em) MUST_CHECK;

/* One object of a restore. It supplies the records after those of the step before, up to last_lsn. */
struct log_step {
	const struct archive_entry *entry;
	uint64_t last_lsn;
	const struct archive_entry *near; /* this part of the list has all objects that hold any of those records */
	size_t near_count;
};

struct log_plan {
	struct log_step *steps; /* the caller frees them; they point into the list */
	size_t count, capacity;
};

/* Replaces the steps of *plan with those that follow the record at pos, until one reaches goal_lsn or no object holds
 * the next record. Objects of a term below that of pos cannot continue it, and are left out. False: out of memory. */
bool log_plan_make(struct log_plan *plan, const struct archive_list *list, struct wal_pos pos,
		   uint64_t goal_lsn) MUST_CHECK;

/* How far the log continues after pos without a hole, judged by the names alone. The term is the last object's. */
struct wal_pos log_objects_reach(const struct archive_list *list, struct wal_pos pos);
/* The object behind the hole that follows pos; NULL: the log ends at pos. Objects of lower terms do not count. */
const struct archive_entry *log_objects_after_hole(const struct archive_list *list, struct wal_pos pos);
/* Whether a master of a later term has archived LSNs up to that of pos. Its history may lack the record at pos. */
bool log_objects_supersede(const struct archive_list *list, struct wal_pos pos);

/* An object of the step's own term that ends at this record's LSN with another record; NULL: there is none. */
const struct archive_entry *log_step_rival(const struct log_step *step, const struct wal_record *record);
/* Downloads the object, and passes its archive file to the sink. */
enum db_err log_object_read(struct bucket *b, const struct object_keys *keys, const uint8_t cluster_id[16],
			    const struct archive_entry *entry, struct byte_sink sink, struct errmsg *em);

#endif

/*
 * catalog.h - the backups of one cluster in a bucket, and how far its log reaches.
 *
 * A backup consists of these objects below CLUSTER/backups/, where STEM is the LSN and the checksum of its last record:
 *   STEM/000001.gz …  the SQLite file in pieces (pieces.h)
 *   STEM.json         its description, written last: backup_file.h's keys, "pieces", "created_us" and "origin"
 *   STEM.proved       written after the backup was downloaded and matched its description
 * The description is neither compressed nor encrypted. Its last key, "checksum", is XXH3_64 of the text before it.
 *
 * One thread uses a catalog. The errors of bucket.h can occur in every function that sends a request.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_CATALOG_H
#define GRIZZLY_COMMON_ARCHIVE_CATALOG_H

#include "common/archive/backup_file.h"
#include "common/archive/object.h"
#include "common/archive/ownership.h"
#include "common/bucket/bucket.h"

#define CATALOG_PIECE_BYTES ((size_t)8 << 20)

/* The cluster from which another one was restored. */
struct catalog_origin {
	uint8_t cluster_id[16];
	uint64_t lsn;          /* its last LSN in the bucket at the time of the restore; 0: there is no origin */
	uint64_t restored_lsn; /* the two clusters have the same history up to here; 0: unknown */
	uint64_t restored_us;  /* when the restore ran; 0: unknown */
	uint64_t data_us;      /* the time of the last restored record; 0: unknown */
	bool has_target;       /* --to-lsn or --to-time has left out later writes on purpose */
	bool is_unchanged;     /* the restore has changed no page, so the new log continues the origin's database */
	bool is_foreign;       /* the origin has another owner */
};

/* What a cluster says of itself (cluster_record.h). */
struct cluster_record {
	bool loaded; /* false: it has none, or a damaged one */
	struct catalog_origin origin;
	/* The cluster that a restore had chosen until this one started, and its last LSN then; 0: there was none. */
	uint8_t replaced_id[16];
	uint64_t replaced_lsn;
	uint64_t started_us;
	uint64_t term; /* of the master whose host has stored it and the tokens */
	struct owner_hashes owner;
};

struct catalog_backup {
	struct backup_info info; /* until it is loaded: only cluster_id, pos.lsn and record_checksum */
	bool proved, loaded;
	uint64_t created_us, modified_us; /* by the writer's clock, and of the description by the store's */
	struct catalog_origin origin;
	/* Set by catalog_measure(): */
	uint64_t to_lsn; /* the log continues the backup without a gap up to this LSN */
	bool superseded; /* a failover may have discarded its last records; see log_objects_supersede() */
};

struct catalog_backups {
	struct catalog_backup *items; /* sorted by LSN */
	size_t count, capacity;
};

struct catalog {
	struct bucket *bucket; /* borrowed */
	uint8_t cluster_id[16];
	struct catalog_backups backups;
	struct catalog_backups leftovers; /* without a description: being written, or partly deleted */
	/* Set by catalogs_read(): */
	struct cluster_record record;
	const struct catalog *base; /* its origin, on whose database the log is replayed until there is a backup */
	bool is_only_base;          /* it was read for that purpose alone */
	/* Set by catalog_measure(): */
	size_t usable;     /* a restore chooses among so many of the first backups; the others are superseded */
	uint64_t from_lsn; /* the earliest LSN that can be restored; 0: none can */
	uint64_t to_lsn;   /* where a restore to the end arrives, unless the log has a gap */
	uint64_t last_lsn; /* the highest LSN in any object; above to_lsn if the log has a gap */
	uint64_t last_term;
	uint64_t uploaded_us; /* of the newest object, by the store's clock; 0: there is none */
	uint64_t written_us;  /* the time of the newest backup's last record, or the last upload of log after it */
	bool has_gap;         /* after the last usable backup */
	bool has_log;         /* false where only `backup --all-partitions` writes */
};

/* ---- pure */

/* Writes the name of a backup's object, relative to PREFIX. ending: ".json", ".proved", "/" and so on. */
void catalog_name(const struct backup_info *info, const char *ending, char out[OBJECT_NAME_MAX]);
size_t catalog_pieces(const struct backup_info *info);
/* Replaces the backups and leftovers with those of a listing of CLUSTER/backups/. Returns false if memory is short. */
bool catalog_take_listing(struct catalog *c, const struct bucket_listing *listing) MUST_CHECK;
void catalog_encode(struct buf *out, const struct catalog_backup *b);
/* Loads b from the text of its description. DB_CORRUPT. DB_INVALID: it has a later format. */
enum db_err catalog_decode(struct catalog_backup *b, const struct buf *text, struct errmsg *em) MUST_CHECK;
struct json *catalog_origin_to_json(const struct catalog_origin *origin); /* an object or null, for json_free() */
bool catalog_origin_parse(struct catalog_origin *origin, const struct json *json);
struct catalog_backup *catalog_newest(const struct catalog *c); /* the one with the highest LSN, or NULL */
/* The origin in the record, or else in the newest loaded backup, or NULL. */
const struct catalog_origin *catalog_origin_of(const struct catalog *c);
/* Appends json, an object, with a last key "checksum". The parser returns NULL if that does not fit. */
void catalog_seal(struct buf *out, const struct json *json);
struct json *catalog_unseal(const struct buf *text);
/* Whether an object is at fault, so that a retry would fail too. */
bool catalog_is_damage(enum db_err err);
void catalog_fini(struct catalog *c);

/* ---- requests */

enum db_err catalog_list(struct catalog *c, struct errmsg *em) MUST_CHECK;
/* Reads the description, unless b is loaded already. */
enum db_err catalog_load(const struct catalog *c, struct catalog_backup *b, struct errmsg *em) MUST_CHECK;
/* Loads the newest description that is not damaged, or all of those. */
enum db_err catalog_load_intact(const struct catalog *c, bool all, struct errmsg *em) MUST_CHECK;
/* Lists the log, and calls catalog_load_intact(). That also loads all backups if the newest is superseded. */
enum db_err catalog_measure(struct catalog *c, bool all, struct errmsg *em) MUST_CHECK;

#endif

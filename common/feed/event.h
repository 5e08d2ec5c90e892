/*
 * event.h - the stored format of the change feed's events: the column `data` of _grizzly_changes.
 *
 *	data    = version entry*
 *	entry   = op, four bytes little-endian with the length of body, body
 *	'T'     = name has_rowid count (name key_position)*count [flags [statement]]
 *	'I' 'D' = row
 *	'U'     = row row                  old and new; a new value that equals the old one is FEED_SAME_VALUE
 *	'S'     = change type name sql
 *	'C'     = request_id [id parts]    NULL if there is none; the rest is for one part of a group's transaction
 *	'B'     = partitions empty id      a barrier (common/partition/merge.h), as six raw u64; never sent to clients
 *	keys    = 'T' of _grizzly_keys, whose body goes on with: version ('T' 'D'* 'T' 'I'* | 'T')
 *	row     = rowid value*count        the rowid is NULL in a table WITHOUT ROWID
 *
 * Every field of a body is a value of typed_value.h. 'T' is not an event: it describes the table of the rows that
 * follow it in the same `data`. Directly before an 'S', it describes a table that this statement drops or renames
 * without events for its rows. `statement` is a raw u32, which releases up to 0.7.0 omit: in a transaction with a
 * barrier, the number from 1 of the client's statement that has changed the rows.
 *
 * `keys` follow the 'S' of an ALTER that changes a key's name or type, one for each partition. They have the rows with
 * their old and their new key, or a lone 'T' if those did not fit. They are only for Kafka, so they take no seq. They
 * end the `data`.
 *
 * Pure; out->failed reports a lack of memory.
 */
#ifndef GRIZZLY_COMMON_FEED_EVENT_H
#define GRIZZLY_COMMON_FEED_EVENT_H

#include "common/api/typed_value.h"

#define FEED_VERSION       1
#define FEED_ENTRY_HEAD    5
#define FEED_SAME_VALUE    0x05
#define FEED_BARRIER_BYTES 48
#define FEED_CHUNK_BYTES   (32 << 10) /* a stored row ends with the event that reaches this size */

enum feed_op {
	FEED_TABLE = 'T',
	FEED_INSERT = 'I',
	FEED_UPDATE = 'U',
	FEED_DELETE = 'D',
	FEED_SCHEMA = 'S',
	FEED_COMMIT = 'C',
	FEED_BARRIER = 'B',
};

/* One raw byte about the rows after a 'T'. */
enum feed_flag {
	FEED_MOVED = 1,       /* a move between partitions has changed them */
	FEED_PARTITIONED = 2, /* this and the next are only set for a group's feed */
	FEED_LOCAL_ROWID = 4, /* their rowids repeat in other partitions, and change in a move */
	FEED_RENAMED = 8,     /* only their table's name has changed */
};

enum feed_change { FEED_CREATE, FEED_ALTER, FEED_DROP };
enum feed_object { FEED_OF_TABLE, FEED_OF_VIEW, FEED_OF_INDEX, FEED_OF_TRIGGER };
/* The stored type of an ALTER TABLE under PRAGMA legacy_alter_table. There is no ALTER VIEW. */
#define FEED_OF_LEGACY_TABLE FEED_OF_VIEW

/* Begins an entry, and returns its offset for feed_entry_end(). The caller appends the body in between. */
size_t feed_entry_begin(struct buf *out, enum feed_op op);
void feed_entry_end(struct buf *out, size_t offset);
/* Ends an update instead: it first replaces each unchanged value of the new row. columns excludes the rowid. */
void feed_update_end(struct buf *out, size_t offset, size_t columns);

void feed_put_integer(struct buf *out, int64_t integer);
void feed_put_text(struct buf *out, const char *text); /* appends NULL for a null pointer */
void feed_put_schema(struct buf *out, enum feed_change change, enum feed_object type, const char *name,
		     const char *sql);
void feed_put_commit(struct buf *out, const char *request_id);
void feed_put_keys(struct buf *out, const struct buf *entries); /* those after the version */
/* Replaces the optional fields of the 'T' entry that is all of out. len is its length without them. */
void feed_description_set_flags(struct buf *out, size_t len, unsigned flags, uint32_t statement);

/* A decoded 'T' entry. Its texts are not NUL-terminated. */
struct feed_description {
	struct query_value name;
	bool has_rowid;
	unsigned flags;
	uint32_t statement; /* 0: unknown */
	size_t count;
	struct feed_described_column {
		struct query_value name;
		int64_t key_position; /* in the primary key, from 1; 0 for other columns */
	} * columns;
};

/* Holds the current entry. Zero-initialise it; it can decode one `data` after another. Values borrow from `data`. */
struct feed_decoder {
	enum feed_op op;
	struct feed_description table;
	struct query_value *old, *new; /* the rowid, then table.count values; NULL if the event has no such row */
	enum feed_change change;
	enum feed_object type;
	struct query_value name, sql; /* of FEED_SCHEMA */
	bool omits_rows;              /* of FEED_SCHEMA: it drops or renames `table`, whose rows made no events */
	struct rd keys;               /* of FEED_SCHEMA: its `keys`, which are also the end of `entry` */
	struct query_value request_id, transaction;
	int64_t parts; /* of FEED_COMMIT; 0: it is a whole transaction */
	struct rd entry, body;

	/* Private. */
	struct rd in;
	struct query_value *values;
	size_t value_capacity, column_capacity;
};

void feed_decoder_start(struct feed_decoder *d, const void *data, size_t len);
/* Advances to the next entry, and sets op, or table for a description. Returns false at the end or after an error. */
bool feed_decoder_next(struct feed_decoder *d);
/* Decodes the other fields of the current event; a caller that skips the event need not. Returns false on an error. */
bool feed_decoder_load(struct feed_decoder *d);
/* Returns QUERY_OK, or INTERNAL if the data is malformed or of a later version, or if memory ran out. */
enum query_code feed_decoder_error(const struct feed_decoder *d, struct query_error *error);
void feed_decoder_fini(struct feed_decoder *d);

/* Takes the next of feed_decoder.keys, and sets *data to its content, which another decoder reads. False: none is left. */
bool feed_take_keys(struct rd *keys, struct rd *data);

/* Compares a decoded name with a C string as SQLite does, ignoring the case of ASCII letters. */
bool feed_name_is(const struct query_value *name, const char *other);

#endif

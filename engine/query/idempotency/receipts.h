/*
 * receipts.h - what was answered to writes that carried a request_id, so that a repeat changes nothing.
 *
 * A receipt is a row of the table _grizzly_receipts in the database itself, written in the savepoint of its request: it
 * is there exactly when the write is, and goes wherever the log goes (replicas, snapshots, backups, restarts). Clients
 * may read the table; the authorizer and statement_cache.c keep them from writing it. It is made by the first
 * request_id.
 *
 * Rows are numbered without gaps (seq) and carry the running sum of their sizes, so that the first and the last row
 * tell how many there are and how large: no look beyond them is ever needed. The oldest ones go when there are too
 * many, too large or too old, a few with each new one: as many as give back what the new one takes, at least
 * PRUNE_ROWS_MIN. But a client may still retry a young one, so that stays whatever the count and the size. Beyond the
 * size it loses a large response, and a repeat then fails with GONE.
 *
 * The idempotency keys of pipelines (keys.h) have a second table with the same bounds, _grizzly_keys, so that a driver
 * which gives each write a key evicts no request_id. That table also knows up to which time it has discarded keys.
 *
 * A tombstone is a row without a response, which only refuses its id. It belongs to an id that was revoked, or to a
 * discarded key whose time was ahead of the master's clock.
 *
 * On the connection's thread, inside the transaction of its caller; nothing is remembered outside the table but
 * prepared statements and the receipts' ages (receipt_ages.h), and a rollback needs no care.
 */
#ifndef GRIZZLY_ENGINE_QUERY_IDEMPOTENCY_RECEIPTS_H
#define GRIZZLY_ENGINE_QUERY_IDEMPOTENCY_RECEIPTS_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/api/answer.h"
#include "common/api/request.h"
#include "common/base/buf.h"
#include "common/base/err.h"
#include "engine/query/idempotency/receipt_ages.h"

#define RECEIPTS_PREFIX     "_grizzly_"       /* names that begin so are not the clients' to make or change */
#define RECEIPTS_ANSWER_MAX ((size_t)1 << 20) /* bytes of an answer that are kept; larger: TOO_LARGE, nothing is done */
#define RECEIPTS_COUNT_MAX  100000
#define RECEIPTS_AGE_MAX_MS ((uint64_t)86400000)
#define RECEIPTS_BYTES_MAX  ((uint64_t)64 << 20)
#define RECEIPTS_ROW_BYTES  64 /* what a row counts for besides its request_id and its answer */

#define RECEIPTS_TABLE      RECEIPTS_PREFIX "receipts"
#define RECEIPTS_KEYS_TABLE RECEIPTS_PREFIX "keys"

/* The first byte of an answer that is no JSON, but a record of engine/transaction/commit_record.h. */
#define RECEIPTS_PIPELINE_MARK 0xff

static inline bool receipts_is_of_pipeline(const void *answer, size_t len)
{
	return len > 0 && *(const uint8_t *)answer == RECEIPTS_PIPELINE_MARK;
}

/* All zeros: a lookup with it finds the receipt of any request. */
extern const uint8_t receipts_any_fingerprint[QUERY_FINGERPRINT_SIZE];

/* A request or a `resolve` step with this fingerprint asks for receipts_revoke(). */
extern const uint8_t receipts_revoked_fingerprint[QUERY_FINGERPRINT_SIZE];
bool receipts_is_revocation(const struct query_request *request);

/* The answers of receipts_revoke(), without their trailer. */
#define RECEIPTS_REVOKED   "{\"status\":\"ok\",\"state\":\"revoked\""
#define RECEIPTS_COMMITTED "{\"status\":\"ok\",\"state\":\"committed\""

#define RECEIPTS_NO_TOMBSTONE "length(answer) > 1" /* a condition in SQL */

/* How long receipts stay; a maximum of 0 means its default above. */
struct receipts_bounds {
	uint64_t count_max;
	uint64_t age_max_ms;
	uint64_t bytes_max;
	uint64_t age_min_ms; /* a receipt is young for this long */
};

/* The receipt of a private run, which the writer stores. All zero: none. The owner frees the answer. */
struct deferred_receipt {
	uint8_t fingerprint[QUERY_FINGERPRINT_SIZE];
	struct buf answer;
};

struct query_conn;

/* The state of one connection, whose statements are made when first needed; part of query_conn. */
enum receipts_statement {
	RECEIPTS_FIND,
	RECEIPTS_LAST,
	RECEIPTS_OLDEST,
	RECEIPTS_INSERT,
	RECEIPTS_DELETE,
	RECEIPTS_NEXT,
	RECEIPTS_DROP_ANSWER,
	RECEIPTS_STATEMENT_COUNT
};
struct receipts {
	struct receipt_table {
		const char *name;
		sqlite3_stmt *statements[RECEIPTS_STATEMENT_COUNT];
		struct receipt_ages ages, youth; /* by age_max_ms, and by age_min_ms */
		int64_t trimmed_seq;             /* the rows up to it have no large response, unless after a rollback */
	} of_ids, of_keys;
	sqlite3_stmt *find_copy;           /* in RECEIPT_COPIES */
	struct deferred_receipt *deferred; /* if set, receipts_find() finds nothing, and receipts_keep() fills this */
};
void receipts_init(struct receipts *r, const struct receipts_bounds *bounds);
void receipts_fini(struct receipts *r);

enum receipt_lookup {
	LOOKUP_TO_DECIDE, /* the caller commits the write here, after it has verified request->claim */
	LOOKUP_ONLY,
};

/* Looks for the receipt of request->request_id. *found: the answer (without trailer) is appended to out and *lsn is
 * the write's. BAD_REQUEST: the id belongs to a request that asked something else, or it was revoked and this partition
 * decides the write. GONE: the id is of a key whose receipt may have been discarded; with *found, only its answer was. */
enum query_code receipts_find(struct query_conn *c, const struct query_request *request, enum receipt_lookup lookup,
			      struct buf *out, bool *found, uint64_t *lsn, struct query_error *error);
/* False: the id has a row or may have had one, or the lookup has failed. */
bool receipts_prove_unused(struct query_conn *c, const char *id);
/* Sets and returns BAD_REQUEST for an idempotency key with which another request has committed. */
enum query_code receipts_refuse_reused_key(struct query_error *error);
/* Stores a tombstone unless the id has a row, and appends the answer to out. GONE: as for receipts_find(). */
enum query_code receipts_revoke(struct query_conn *c, const char *id, struct buf *out, struct query_error *error);
/* Keeps the receipt of a request that was just done and has none, and removes old ones. TOO_LARGE: see
 * RECEIPTS_ANSWER_MAX. After an error the request must be undone. */
enum query_code receipts_keep(struct query_conn *c, const struct query_request *request, const void *answer, size_t len,
			      struct query_error *error);
/* The same for a deferred receipt, if it is not empty. */
enum query_code receipts_keep_deferred(struct query_conn *c, const char *id, const struct deferred_receipt *receipt,
				       struct query_error *error);
/* Sets the error of an answer with more than RECEIPTS_ANSWER_MAX bytes. */
enum query_code receipts_refuse_size(size_t len, struct query_error *error);
/* Keeps a receipt that has moved from another partition, unless it is here already. It removes none, so that this
 * partition's own receipts go only gradually, with later writes. */
enum query_code receipts_adopt(struct query_conn *c, const struct query_request *request, const void *answer,
			       size_t len, struct query_error *error);

/* Appends an entry for receipts_adopt(), as three blobs, that says up to which time db has discarded keys. It appends
 * nothing if db has all keys after seq. db must have their table. Returns SQLite's result code. */
int receipts_put_horizon(sqlite3 *db, int64_t seq, struct buf *out);

/* Calls each(arg, id, len, lsn) for every receipt of a record after lsn that db sees, newest first. For a store that
 * is about to lose those records. DB_OK also when there are none. */
enum db_err receipts_after(sqlite3 *db, uint64_t lsn, void (*each)(void *arg, const char *id, size_t len, uint64_t lsn),
			   void *arg, struct errmsg *em);

#endif

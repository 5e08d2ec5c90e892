/*
 * replay_value.h - a statement's clock, random bytes and first generated key, as a text that the client keeps.
 *
 * A driver that replays a lost transaction sends it back, so that the statement has the same result on another master.
 * It is signed, because a client could otherwise choose the time that a trigger records. It is valid for one token, one
 * text with its parameters, and REPLAY_VALUE_AGE_MAX_US. The text is the hex of
 *
 *   signature (16 bytes of HMAC-SHA256), u64 time_us, u64 first_rowid, the random bytes [, "rowterm\0", u64 term]
 *
 * The term is that in which an AUTOINCREMENT key was reserved.
 * If the statement locks rows, that part is optional, and follows a lock receipt, which has no age limit:
 *
 *   "lock:", the hex of: signature, struct lock_receipt as five u64, the picks of SKIP LOCKED; ":"
 *
 * A write at READ COMMITTED always has this part, after any such receipt:
 *
 *   "lock:write:", the hex of: signature, u64 hash of its rows, struct lock_receipt, the picks of its WHERE; ":"
 *
 * A SELECT with a row proof (engine/locks/row_proof.h) has the same with "lock:rows:" and its queries, as its receipt.
 * Any other receipt at READ COMMITTED is followed by "lock:values:", with the hash of the locked rows, if there is one.
 *
 * Pure, and the text is hostile.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_REPLAY_VALUE_H
#define GRIZZLY_ENGINE_TRANSACTION_REPLAY_VALUE_H

#include "common/api/request.h"
#include "engine/claims/rules/lock_grants.h"
#include "engine/query/functions/random_tape.h"

#define REPLAY_VALUE_AGE_MAX_US ((uint64_t)300 * 1000000)
#define REPLAY_VALUE_RANDOM_MAX ((size_t)64 << 10) /* A statement that draws more bytes gets no value. */
#define REPLAY_SECRET_SIZE      32

struct replay_signer {
	uint8_t secret[REPLAY_SECRET_SIZE]; /* the same on all nodes */
	const char *token_name;
	bool encrypts; /* the parts with locks, whose hashes cover tables that the role may not read */
};

/* Appends the text, or nothing if there is no value. Memory: out->failed. */
void replay_value_format(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
			 uint64_t time_us, const struct random_tape *tape);

/* *time_us is the present time, and the tape is empty. Both get the value's contents, unless it is invalid or has
 * expired. The statement then runs with new ones, and the driver compares the results in any case. */
bool replay_value_read(const char *text, const struct replay_signer *signer, const struct query_statement *s,
		       uint64_t *time_us, struct random_tape *tape);

/* The same for the parts with a lock receipt. hash is NULL exactly for REPLAY_OF_LOCKS; the others are of READ
 * COMMITTED. Reading also fails if memory is short. */
#define REPLAY_OF_LOCKS  "lock:"
#define REPLAY_OF_WRITE  "lock:write:"
#define REPLAY_OF_ROWS   "lock:rows:"
#define REPLAY_OF_VALUES "lock:values:"
void replay_value_format_locks(const char *prefix, struct buf *out, const struct replay_signer *signer,
			       const struct query_statement *s, const uint64_t *hash,
			       const struct lock_receipt *receipt, const struct buf *picks);
bool replay_value_read_locks(const char *prefix, const char *text, const struct replay_signer *signer,
			     const struct query_statement *s, uint64_t *hash, struct lock_receipt *receipt,
			     struct buf *picks);

/* The same for a part with any contents, such as the receipts of a group's partitions (group_value.h). */
#define REPLAY_OF_GROUP "lock:group:"
void replay_value_format_part(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
			      const char *prefix, const struct buf *contents);
bool replay_value_read_part(const char *text, const struct replay_signer *signer, const struct query_statement *s,
			    const char *prefix, struct buf *contents);
bool replay_value_has_locks(const char *text); /* of either kind, valid or not */
bool replay_value_has_group_locks(const char *text);

/* A receipt and its picks without a signature, as a partition and a router exchange them. */
void replay_value_put_receipt(struct buf *out, const struct lock_receipt *receipt, const struct buf *picks);
bool replay_value_read_receipt(struct rd in, struct lock_receipt *receipt, struct buf *picks);

#endif

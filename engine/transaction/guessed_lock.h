/*
 * guessed_lock.h - the write lock that a transaction takes before a read, because it will probably write (lock_guess.h).
 *
 * The transaction stays a reader on a snapshot, and the writer only keeps other writes back for it. So the writer can
 * end the guess at any time without telling it. Its first write then waits for the lock as usual.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_GUESSED_LOCK_H
#define GRIZZLY_ENGINE_TRANSACTION_GUESSED_LOCK_H

#include "engine/transaction/segment.h"

/* Before each statement that is not known to write: whether the run must go to PLACE_GUESS first. */
bool guessed_lock_is_wanted(const struct segment *g, const struct query_statement *statement, enum sql_kind kind);

/* On the writer's connection, in a batch that is then rolled back: whether the earlier reads are still valid. */
bool guessed_lock_is_useful(const struct stream_run *run, struct query_conn *c);

/* These leave PLACE_GUESS. lsn is the last record before the lock was granted, and is visible. */
void guessed_lock_grant(struct stream_run *run, uint64_t lsn);
void guessed_lock_refuse(struct stream_run *run);

/* The transaction has come to the writer. outdated is the read that makes it fail there, or NULL. */
void guessed_lock_note_write(const struct segment *g, const struct query_statement *outdated);
/* True: the segment must end, so that its caller releases the lock. */
bool guessed_lock_end_transaction(const struct segment *g);

/* Call it after each segment, and now and then while the stream is idle. True: the caller must release the lock. */
bool guessed_lock_update(struct stream *s);

#endif

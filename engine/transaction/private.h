/*
 * private.h - how long a transaction stays private instead of taking the write lock, and which connection it has.
 *
 * Beyond the limits of txn_log.h, a transaction is large. Its stream then keeps the connection, because each eviction
 * from the pool would cost a replay. All large transactions share one bound on memory.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_PRIVATE_H
#define GRIZZLY_ENGINE_TRANSACTION_PRIVATE_H

#include "engine/transaction/stream.h"

size_t private_bytes_max(void); /* of all large transactions */

/* Whether the transaction may stay private after the statements in its log; and whether it may then write more. */
bool private_may_stay(const struct stream_run *run, const struct txn_log *log);
bool private_may_write(const struct stream_run *run, const struct txn_log *log);

/* Whether the holder of the write lock should now give it back, and go on privately (new_tables.h). */
bool private_is_due(const struct stream_run *run, const struct txn_log *log, uint64_t now_ms);

/* Around a private segment. NULL: error is set. is_intact: the connection has exactly the statements of the log. */
struct pooled_conn *private_take_conn(struct stream *s, struct query_error *error);
void private_return_conn(const struct stream_run *run, struct pooled_conn *p, bool is_intact);

/* Whether the next segment is the transaction's COMMIT, and its connection could run that without a replay. */
bool private_may_commit_in_place(const struct stream_run *run);
/* Takes that connection, for conn_pool_close(). NULL: the transaction has lost it. */
struct pooled_conn *private_take_for_commit(struct stream *s);

/* The stream's transaction has ended, or has taken the write lock. Call it before s->state shows that. */
void private_end(struct stream *s);

#endif

/*
 * temporaries.h - a stream's temporary tables, views, indexes and triggers, while it is on no connection.
 *
 * They are copied out when the stream leaves the writer's connection, and created again on each connection that needs
 * them. Both take time in proportion to their size. On the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_TEMPORARIES_H
#define GRIZZLY_ENGINE_TRANSACTION_TEMPORARIES_H

#include "engine/transaction/stream.h"

/* Copies what is temporary on c into saved, which stays empty if there is nothing. It may fail with TOO_LARGE. */
enum query_code temporaries_save(struct query_conn *c, struct buf *saved, struct query_error *error);

/* Creates them on c, whose foreign keys and checks are left switched off. Outside a transaction they stay for good. */
enum query_code temporaries_restore(struct query_conn *c, const struct buf *saved, struct query_error *error);

/* Whether the stream has any that the rest of the request, or a replay of its transaction, might use on c. */
bool temporaries_may_be_used(const struct stream_run *run, const struct query_conn *c);

#endif

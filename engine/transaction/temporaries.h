/*
 * temporaries.h - a stream's temporary tables, views, indexes and triggers, while it is on no connection.
 *
 * They are copied out when the stream leaves the writer's connection, and made again when it comes back. On the
 * connection's thread, inside its transaction.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_TEMPORARIES_H
#define GRIZZLY_ENGINE_TRANSACTION_TEMPORARIES_H

#include "engine/query/conn.h"

#define TEMPORARIES_BYTES_MAX ((size_t)1 << 20)

/* Appends what is temporary on c to saved; nothing when there is none. TOO_LARGE: more than TEMPORARIES_BYTES_MAX. */
enum query_code temporaries_save(struct query_conn *c, struct buf *saved, struct query_error *error);

/* Makes them on c, whose foreign keys and checks are left switched off. */
enum query_code temporaries_restore(struct query_conn *c, const struct buf *saved, struct query_error *error);

#endif

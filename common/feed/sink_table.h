/*
 * sink_table.h - the table _grizzly_sinks(name, state, position, error), with a row for each sink.
 *
 * The master's sink thread writes it (node/sinks/sinks.h). `position` is the id up to which the receiver has confirmed
 * the feed, or NULL before the sink has begun.
 */
#ifndef GRIZZLY_COMMON_FEED_SINK_TABLE_H
#define GRIZZLY_COMMON_FEED_SINK_TABLE_H

#include <sqlite3.h>

#include "common/json/json.h"

/* Returns an array of objects with the columns of SHOW SINKS, for json_free(). db is outside a transaction. NULL: em
 * says why.
 *
 * listed is "feed.sinks", or NULL for the rows as they are stored. A listed sink without a row is `waiting`. A sink
 * that is not listed is `unconfigured` if it has a position, and is otherwise left out. */
struct json *sink_table_read(sqlite3 *db, const struct json *listed, struct errmsg *em);
const struct json *sink_table_find(const struct json *rows, const char *name);

/* These append SQL statements. */

/* Appends nothing if the row is up to date. old is the row as it was read, or NULL. A row that has been removed since
 * then stays removed. Empty texts become NULL. */
void sink_table_put_row(struct buf *sql, const struct json *old, const char *name, const char *state,
			const char *position, const char *error);
void sink_table_put_removal(struct buf *sql, const char *name);

#endif

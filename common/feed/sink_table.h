/*
 * sink_table.h - the table _grizzly_sinks(name, state, position, error), with a row for each sink.
 *
 * The master's sink thread writes it (node/sinks/sinks.h). `position` is the id up to which the receiver has confirmed
 * the feed, or NULL before the sink has begun. If it ends with SINK_STOPPED_TAG, only REMOVE SINK starts
 * the sink again. With SINK_RECOVERED_TAG it is GONE.
 *
 * _grizzly_sink_filters(name, tables) has the "tables" that belong to a sink's position, as JSON.
 * _grizzly_sink_topics(name) lists the tables that may have rows in Kafka. Each table is created when it is needed.
 */
#ifndef GRIZZLY_COMMON_FEED_SINK_TABLE_H
#define GRIZZLY_COMMON_FEED_SINK_TABLE_H

#include <sqlite3.h>

#include "common/json/json.h"

#define SINK_STOPPED_TAG "-00000000"
#define SINK_STOPPED_ADVICE                                                                                            \
	", so the position is GONE and events may be lost; if the receiver belongs to this cluster, set \"from\": "    \
	"\"snapshot\" and run REMOVE SINK"
#define SINK_RESTORED_ERROR  "the cluster was restored" SINK_STOPPED_ADVICE
#define SINK_RECOVERED_TAG   "-ffffffff"
#define SINK_RECOVERED_ERROR "recover may have given up delivered events, and reuses their seq numbers"
#define SINK_TABLE_CREATE                                                                                              \
	"CREATE TABLE IF NOT EXISTS _grizzly_sinks(name TEXT PRIMARY KEY, state TEXT, position TEXT, error TEXT) "     \
	"WITHOUT ROWID;"

/* Returns an array of objects with the columns of SHOW SINKS and `tables`, for json_free(). db is outside a
 * transaction. NULL: em says why.
 *
 * listed is "feed.sinks", or NULL for the rows as they are stored. A listed sink without a row is `waiting`. A sink
 * that is not listed is `unconfigured` if it has a position, and is otherwise left out. With a group's feed, only
 * partition 1 has sinks. */
struct json *sink_table_read(sqlite3 *db, const struct json *listed, struct errmsg *em);
const struct json *sink_table_find(const struct json *rows, const char *name);
/* Opens a cursor (common/sql/cursor.h) on the present and former tables that may have a topic. */
struct sql_cursor sink_table_select_topics(sqlite3 *db);

/* These append SQL statements. */

/* Appends nothing if the row is up to date. old is the row as it was read, or NULL. A row that has been removed since
 * then stays removed. Empty texts become NULL. */
void sink_table_put_row(struct buf *sql, const struct json *old, const char *name, const char *state,
			const char *position, const char *error);
void sink_table_put_filter(struct buf *sql, const struct json *old, const char *name, const char *tables);
void sink_table_put_topics(struct buf *sql); /* adds the present tables */
void sink_table_put_removal(struct buf *sql, const char *name);

#endif

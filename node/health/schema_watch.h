/*
 * schema_watch.h - checks that this node's SQLite can read the schema that the log has brought.
 *
 * A master with a newer SQLite, or a restored file, may define something that this one cannot parse: then every
 * statement that names a table fails on this node, though it streams and acknowledges as ever. A thread of its own
 * checks whenever the visible database has changed, on a connection set up like those for clients. GET /ready and the
 * node's status show the result. If the database has a catalog of partitions, the thread also marks the store as such.
 */
#ifndef GRIZZLY_NODE_HEALTH_SCHEMA_WATCH_H
#define GRIZZLY_NODE_HEALTH_SCHEMA_WATCH_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/err.h"
#include "common/store/store.h"

struct extensions;
struct schema_watch;

/* DB_NOMEM, or what store_open_reader() returns. Free *out also then. store outlives the watch. */
enum db_err schema_watch_create(struct schema_watch **out, struct store *store, const struct extensions *extensions,
				struct errmsg *em);
void schema_watch_free(struct schema_watch *w); /* NULL is fine */

/* Any thread. Whether the schema could be read at the last look; if not, text says what is wrong. w NULL: true. */
bool schema_watch_is_readable(struct schema_watch *w, char *text, size_t size);
/* Any thread. Describes an index that was stale at the last look; empty if there was none, or if w is NULL. */
void schema_watch_say_stale(struct schema_watch *w, char *text, size_t size);

#endif

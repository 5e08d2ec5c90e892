/*
 * sinks.h - the master's thread that delivers the change feed to the sinks of "feed.sinks" (docs/data/sinks.md).
 *
 * The thread polls the pipes of all programs. It compares _grizzly_sinks with the sinks' states, and stores the
 * differences at most once a second, with a write that waits for clients' transactions. There is no thread without
 * sinks.
 *
 * Unless noted, the node's main thread calls these functions, without holding the lock of the roles. It stops the
 * thread before it changes anything.
 */
#ifndef GRIZZLY_NODE_SINKS_SINKS_H
#define GRIZZLY_NODE_SINKS_SINKS_H

#include "common/config/config.h"
#include "node/sinks/sink.h"

struct sinks;

/* Free *out also after an error. */
enum db_err sinks_create(struct sinks **out, const struct sink_node *node, const struct cluster_config *config,
			 struct errmsg *em);
void sinks_free(struct sinks *s); /* after the roles have stopped; NULL is fine */

/* term is that of a ready master, or else 0. A change kills all programs. NULL is fine. */
void sinks_set_term(struct sinks *s, uint64_t term);
/* Applies a new "feed.sinks". Unchanged sinks are not interrupted. */
void sinks_reload(struct sinks *s, const struct cluster_config *config);
void sinks_on_visible(struct sinks *s); /* any thread; never blocks */
/* Whether "feed.sinks" lists any sink. Any thread. */
bool sinks_are_listed(struct sinks *s);
/* Calls sink_table_read() with the current "feed.sinks". Any thread. */
struct json *sinks_describe(struct sinks *s, sqlite3 *db, struct errmsg *em);

#endif

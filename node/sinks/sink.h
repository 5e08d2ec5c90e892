/*
 * sink.h - one sink: reads batches from the change feed for its program, and keeps its position and state.
 *
 * One batch is in flight at a time, and the position advances only when the program has confirmed it. A failed batch is
 * read again, in a smaller size. No call waits for the program. One thread at a time.
 */
#ifndef GRIZZLY_NODE_SINKS_SINK_H
#define GRIZZLY_NODE_SINKS_SINK_H

#include "common/feed/retention.h"
#include "common/feed/snapshot.h"
#include "node/sinks/sink_process.h"

#define SINK_NEVER UINT64_MAX

struct roles;
struct write_job;

/* The parts of the node that all sinks use. All pointers are borrowed. */
struct sink_node {
	struct store *store;
	const struct extensions *extensions;
	const struct feed_settings *feed;
	uint64_t snapshot_limit_ms;
	uint64_t snapshot_log_bytes; /* a snapshot gets more time until the log has grown by this much */
	struct roles *roles;
	/* Whether no later master existed at this time of clock_boot_us(). If that is not known yet, it asks the others. */
	bool (*confirm_lease)(struct roles *r, uint64_t at_us);
	enum db_err (*submit)(struct roles *r, struct write_job *job, struct errmsg *em);
	/* Returns DB_BUSY until the archiver has compared the archive in this term, and DB_CORRUPT if that or the group
	 * has another history. DB_DIVERGED: the data directory is a copy that nobody has confirmed. */
	enum db_err (*check_history)(void *arg, uint64_t term);
	/* As group_feed_snapshot() of partition/entry_points.h. */
	enum query_code (*pin_group)(void *arg, sqlite3 *db, struct feed_group_rows **out, struct query_error *error);
	void *arg;
	enum db_err history;       /* its last result */
	struct feed_reader reader; /* zero at first; the sinks' thread opens it */
};

struct sink *sink_create(uint64_t visible_lsn); /* NULL: memory is short */
void sink_free(struct sink *s);                 /* kills the program; NULL is fine */
/* Copies config, an entry of the list "feed.sinks". If it differs from the previous one, the program restarts at the
 * same position. False: memory is short, and the sink must be freed. */
bool sink_configure(struct sink *s, const struct json *list, const struct json *config);
const char *sink_name(const struct sink *s);

/* row is the sink's committed row in _grizzly_sinks, or NULL. The first call sets the position, and nothing is sent
 * before it. If the row disappears later, the sink starts over. */
void sink_on_row(struct sink *s, const struct json *row, uint64_t visible_lsn);
/* Appends the SQL that brings the row up to date. */
void sink_put_row(const struct sink *s, struct buf *sql, const struct json *row);

/* Fills fds for poll(), and returns the time at which sink_run() is due even if no descriptor is ready. SINK_NEVER:
 * only after the next commit. */
uint64_t sink_prepare_poll(const struct sink *s, struct pollfd fds[SINK_FD_COUNT], uint64_t visible_lsn);
/* Handles the results of poll(), and sends the next batch if it is due. */
void sink_run(struct sink *s, struct sink_node *node, const struct pollfd fds[SINK_FD_COUNT]);

#endif

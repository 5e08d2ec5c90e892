/*
 * past.h - "as_of": shows a request the database as it was at a position of the change feed.
 *
 * The events since then are undone, newest first, in a transaction that is never committed. Only the tables that the
 * request names are changed. query_read() does this for a request with as_of, which therefore needs a connection of
 * store_open_trial(). That connection no longer enforces triggers and constraints afterwards, and must be closed.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FEED_PAST_H
#define GRIZZLY_ENGINE_QUERY_FEED_PAST_H

#include "engine/query/exec.h"

/* Returns BAD_REQUEST unless as_of is an LSN, an id or a time. */
enum query_code past_check(const char *as_of, struct query_error *error);

/* Whether the feed is on, but the master of this term has not yet confirmed that it is complete. This master or the
 * previous one may run a release that records no events. */
bool past_may_have_gap(struct query_conn *c, uint64_t term);
/* Whether c has every event up to as_of. For an LSN, the caller must have waited for it. */
bool past_has_position(struct query_conn *c, const char *as_of);

/* Returns BAD_REQUEST if as_of is an LSN and c is in a group, because nothing tells which partition it is from. */
enum query_code past_check_lsn(struct query_conn *c, const char *as_of, struct query_error *error);

/* Begins a transaction and undoes the events in it. The caller has armed the guard, and rolls back in any case. *lsn is
 * the last log record that the state includes, wholly or in part. */
enum query_code past_enter(struct query_conn *c, const struct query_request *request, uint64_t *lsn,
			   struct query_error *error);

#endif

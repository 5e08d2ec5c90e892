/*
 * snapshot_use.h - decides how a statement gets all its rows of one remote cluster from one snapshot. Pure.
 *
 * A request or a response is refused if the rows could then come from two snapshots. The statement must restart or
 * fail.
 */
#ifndef GRIZZLY_FEDERATION_REMOTE_SNAPSHOT_USE_H
#define GRIZZLY_FEDERATION_REMOTE_SNAPSHOT_USE_H

#include <stdbool.h>
#include <stdint.h>

#define SNAPSHOT_LOSSES_MAX 3 /* A balancer that spreads the requests would cause any number. */

enum snapshot_mode {
	SNAPSHOT_UNUSED,   /* no rows were requested yet */
	SNAPSHOT_SINGLE,   /* no snapshot is kept, so the first request must be the only one */
	SNAPSHOT_CREATING, /* no response has come, so any of the requests may be the first to arrive */
	SNAPSHOT_KEPT,
};

/* Zero-initialise it. */
struct snapshot_use {
	enum snapshot_mode mode;
	bool was_named; /* this run has asked for a snapshot */
	bool has_response;
	uint32_t tag; /* of the first response */
	bool needs_release;
	/* These outlast a restart. */
	bool needs_several_requests;
	unsigned losses; /* the runs that have lost a snapshot which they had asked for */
};

/* Before each request for rows, but not before its retries. is_single: probably no other request follows. */
bool snapshot_use_request(struct snapshot_use *u, bool is_single);
/* Before the first result of a response is used. */
bool snapshot_use_response(struct snapshot_use *u, uint32_t tag);
/* Call it once for each run that has failed for its snapshot. Returns whether a restart may help. */
bool snapshot_use_loss(struct snapshot_use *u);
void snapshot_use_restart(struct snapshot_use *u);
/* Whether requests name the snapshot now. */
bool snapshot_use_is_named(const struct snapshot_use *u);

#endif

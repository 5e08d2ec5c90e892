/*
 * snapshot_use.h - decides how a statement gets all its rows of one remote cluster from one snapshot. Pure.
 *
 * The functions that take may_restart return false if the statement must restart. A statement that may not restart goes
 * on with several snapshots, so these rules never make it fail.
 */
#ifndef GRIZZLY_FEDERATION_REMOTE_SNAPSHOT_USE_H
#define GRIZZLY_FEDERATION_REMOTE_SNAPSHOT_USE_H

#include <stdbool.h>
#include <stdint.h>

#define SNAPSHOT_LOSSES_MAX 3 /* A balancer that spreads the requests would cause any number. */

enum snapshot_mode {
	SNAPSHOT_UNUSED,   /* no rows were requested yet */
	SNAPSHOT_SINGLE,   /* the first request is expected to be the only one, so it needs no kept snapshot */
	SNAPSHOT_CREATING, /* no response has come, so any of the requests may be the first to arrive */
	SNAPSHOT_KEPT,
	SNAPSHOT_UNKEPT, /* each request reads the present state */
};

/* Zero-initialise it. */
struct snapshot_use {
	enum snapshot_mode mode;
	bool has_response;
	uint32_t tag;  /* of the first response */
	bool is_mixed; /* the rows may come from several snapshots */
	bool needs_release;
	/* These outlast a restart. */
	bool needs_several_requests;
	unsigned losses;
};

/* Before each request for rows, but not before its retries. is_single: probably no other request follows. */
bool snapshot_use_request(struct snapshot_use *u, bool is_single, bool may_restart);
/* Before the first result of a response is used. */
bool snapshot_use_response(struct snapshot_use *u, uint32_t tag, bool may_restart);
/* The cluster could not read the snapshot. If this returns true, the request is sent again. */
bool snapshot_use_loss(struct snapshot_use *u, bool may_restart);
void snapshot_use_restart(struct snapshot_use *u);
/* Whether requests name the snapshot now. */
bool snapshot_use_is_named(const struct snapshot_use *u);

#endif

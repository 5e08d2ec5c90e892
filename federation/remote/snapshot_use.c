/* snapshot_use.c - see snapshot_use.h. */
#include "federation/remote/snapshot_use.h"

#include <assert.h>

bool snapshot_use_request(struct snapshot_use *u, bool is_single)
{
	if (u->mode != SNAPSHOT_UNUSED)
		return u->mode != SNAPSHOT_SINGLE;
	u->was_named = u->needs_release = !is_single || u->needs_several_requests;
	u->mode = u->was_named ? SNAPSHOT_CREATING : SNAPSHOT_SINGLE;
	return true;
}

bool snapshot_use_response(struct snapshot_use *u, uint32_t tag)
{
	assert(u->mode != SNAPSHOT_UNUSED);
	if (u->has_response) {
		u->needs_release |= tag != 0;
		return tag != 0 && tag == u->tag;
	}
	u->has_response = true;
	u->tag = tag;
	u->needs_release = tag != 0;
	u->mode = tag != 0 ? SNAPSHOT_KEPT : SNAPSHOT_SINGLE;
	return true;
}

bool snapshot_use_loss(struct snapshot_use *u)
{
	u->needs_several_requests = true;
	u->losses += u->was_named;
	return u->losses <= SNAPSHOT_LOSSES_MAX;
}

void snapshot_use_restart(struct snapshot_use *u)
{
	*u = (struct snapshot_use){.needs_several_requests = u->needs_several_requests, .losses = u->losses};
}

bool snapshot_use_is_named(const struct snapshot_use *u)
{
	return u->mode == SNAPSHOT_CREATING || u->mode == SNAPSHOT_KEPT;
}

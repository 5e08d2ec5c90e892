/* snapshot_use.c - see snapshot_use.h. */
#include "federation/remote/snapshot_use.h"

#include <assert.h>

static enum snapshot_mode first_mode(const struct snapshot_use *u, bool is_single)
{
	if (u->losses >= SNAPSHOT_LOSSES_MAX)
		return SNAPSHOT_UNKEPT;
	return is_single && !u->needs_several_requests ? SNAPSHOT_SINGLE : SNAPSHOT_CREATING;
}

bool snapshot_use_request(struct snapshot_use *u, bool is_single, bool may_restart)
{
	if (u->mode == SNAPSHOT_UNUSED) {
		u->mode = first_mode(u, is_single);
		u->needs_release = u->mode == SNAPSHOT_CREATING;
	} else if (u->mode == SNAPSHOT_SINGLE) {
		u->needs_several_requests = true;
		u->mode = SNAPSHOT_UNKEPT;
		return !may_restart;
	}
	return true;
}

bool snapshot_use_response(struct snapshot_use *u, uint32_t tag, bool may_restart)
{
	assert(u->mode != SNAPSHOT_UNUSED);
	if (u->mode == SNAPSHOT_CREATING) {
		u->mode = tag != 0 ? SNAPSHOT_KEPT : SNAPSHOT_UNKEPT;
		u->needs_release = false;
	}
	u->needs_release |= tag != 0;
	if (!u->has_response) {
		u->has_response = true;
		u->tag = tag;
		return true;
	}
	if (tag != 0 && tag == u->tag)
		return true;
	u->is_mixed = true;
	return snapshot_use_loss(u, may_restart);
}

bool snapshot_use_loss(struct snapshot_use *u, bool may_restart)
{
	if (!snapshot_use_is_named(u))
		return true;
	u->mode = SNAPSHOT_UNKEPT;
	u->losses++;
	return !may_restart;
}

void snapshot_use_restart(struct snapshot_use *u)
{
	*u = (struct snapshot_use){.needs_several_requests = u->needs_several_requests, .losses = u->losses};
}

bool snapshot_use_is_named(const struct snapshot_use *u)
{
	return u->mode == SNAPSHOT_CREATING || u->mode == SNAPSHOT_KEPT;
}

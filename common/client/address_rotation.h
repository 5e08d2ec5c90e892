/*
 * address_rotation.h - which of a cluster's addresses is used. It stays the same until it fails. Any thread.
 */
#ifndef GRIZZLY_COMMON_CLIENT_ADDRESS_ROTATION_H
#define GRIZZLY_COMMON_CLIENT_ADDRESS_ROTATION_H

#include "common/client/remote_request.h"

struct address_rotation {
	const char *addresses; /* with commas between them; borrowed */
	unsigned count;
	_Atomic unsigned current;
	_Atomic bool knows_cluster; /* until the next reload */
	char cluster[2 * 16 + 1];   /* the id in hex of the one that has responded; only for the pool's thread */
};

void address_rotation_init(struct address_rotation *r, const char *addresses);
void address_rotation_get(const struct address_rotation *r, unsigned index, char out[REMOTE_ADDRESS_MAX]);
bool address_rotation_has(const struct address_rotation *r, const char *address);
bool address_rotation_is_at(const struct address_rotation *r, const char *address);
/* These two do nothing if another request has already left the address `from`. */
void address_rotation_move(struct address_rotation *r, const char *from, unsigned index);
void address_rotation_advance(struct address_rotation *r, const char *from);

#endif

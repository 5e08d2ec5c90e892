/* address_rotation.c - see address_rotation.h. */
#include "common/client/address_rotation.h"

#include <assert.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/param.h>

void address_rotation_init(struct address_rotation *r, const char *addresses)
{
	*r = (struct address_rotation){.addresses = addresses, .count = 1};
	for (const char *at = addresses; *at != '\0'; at++)
		r->count += *at == ',';
}

void address_rotation_get(const struct address_rotation *r, unsigned index, char out[REMOTE_ADDRESS_MAX])
{
	const char *at = r->addresses;

	assert(index < r->count);
	while (index-- > 0)
		at = strchr(at, ',') + 1;
	*(char *)mempcpy(out, at, MIN(strcspn(at, ","), REMOTE_ADDRESS_MAX - 1)) = '\0';
}

static bool is_address(const struct address_rotation *r, unsigned index, const char *address)
{
	char one[REMOTE_ADDRESS_MAX];

	address_rotation_get(r, index, one);
	return strcmp(one, address) == 0;
}

bool address_rotation_has(const struct address_rotation *r, const char *address)
{
	for (unsigned i = 0; i < r->count; i++)
		if (is_address(r, i, address))
			return true;
	return false;
}

bool address_rotation_is_at(const struct address_rotation *r, const char *address)
{
	return is_address(r, r->current, address);
}

void address_rotation_move(struct address_rotation *r, const char *from, unsigned index)
{
	unsigned current = r->current;

	assert(index < r->count);
	if (is_address(r, current, from))
		atomic_compare_exchange_strong(&r->current, &current, index);
}

void address_rotation_advance(struct address_rotation *r, const char *from)
{
	address_rotation_move(r, from, (r->current + 1) % r->count);
}

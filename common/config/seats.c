/* seats.c - see seats.h. */
#include "common/config/seats.h"

#include <stdio.h>
#include <string.h>

#include "common/base/integer.h"

unsigned seats_number(unsigned seat, uint32_t generation)
{
	return generation * MEMBERS_MAX + seat + 1;
}

uint32_t seats_generation(unsigned number)
{
	return (number - 1) / MEMBERS_MAX;
}

struct seats_id seats_id(unsigned number)
{
	struct seats_id id;

	snprintf(id.text, sizeof(id.text), "node%u", number);
	return id;
}

unsigned seats_parse_id(const char *text, const char *suffix)
{
	uint64_t number;
	const char *rest = strncmp(text, "node", 4) == 0 ? integer_take(text + 4, 1, SEATS_NUMBER_MAX, &number) : NULL;

	return rest != NULL && text[4] != '0' && strcmp(rest, suffix) == 0 ? (unsigned)number : 0;
}

const struct members_entry *seats_find(const struct members *m, unsigned number)
{
	return number > 0 && members_number(m, members_seat(number)) == number ? &m->entries[members_seat(number)]
									       : NULL;
}

uint32_t seats_unchanged(const struct members *a, const struct members *b)
{
	uint32_t seats = 0;
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++)
		seats |= (uint32_t)(a->entries[n].generation == b->entries[n].generation) << n;
	return seats;
}

unsigned seats_next_number(const struct members *m)
{
	unsigned highest = 0, n;

	for (n = 0; n < MEMBERS_MAX; n++)
		if (m->entries[n].state != MEMBERS_NONE && members_number(m, n) > highest)
			highest = members_number(m, n);
	for (n = highest + 1; n <= highest + MEMBERS_MAX && n <= SEATS_NUMBER_MAX; n++)
		if (!members_present(m->entries[members_seat(n)].state))
			return n;
	return 0;
}

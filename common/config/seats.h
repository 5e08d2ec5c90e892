/*
 * seats.h - node numbers, and the seats that they take among the members.
 *
 * Node numbers are never reused, but there are only MEMBERS_MAX seats, so a new node may inherit the seat of a removed
 * one (members_seat()). Masks, arrays, standard ports and terms go by seat. Names, directories and sockets go by
 * number. State that is kept for a seat must be cleared when the seat's number changes. Pure, any thread.
 */
#ifndef GRIZZLY_COMMON_CONFIG_SEATS_H
#define GRIZZLY_COMMON_CONFIG_SEATS_H

#include "common/config/members.h"

#define SEATS_NUMBER_MAX ((MEMBERS_GENERATION_MAX + 1) * MEMBERS_MAX)

unsigned seats_number(unsigned seat, uint32_t generation);
uint32_t seats_generation(unsigned number);
/* Returns "nodeN". */
struct seats_id {
	char text[16];
};
struct seats_id seats_id(unsigned number);
/* Returns N if text is "nodeN" followed by suffix, and otherwise 0. */
unsigned seats_parse_id(const char *text, const char *suffix);

/* The entry of that node, in whatever state. NULL: its seat has another number, or number is 0. */
const struct members_entry *seats_find(const struct members *m, unsigned number);
/* The mask of the seats that have the same number in both. */
uint32_t seats_unchanged(const struct members *a, const struct members *b);
/* The lowest number above all used ones whose seat is free. 0: there is none. */
unsigned seats_next_number(const struct members *m);

#endif

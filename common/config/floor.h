/*
 * floor.h - the least that a voter's files must hold, because a supervisor has seen it there.
 *
 * An emptied directory or an older copy of a disk holds less. Such a node may have forgotten a promise or an
 * acknowledged write, so in a cluster over several hosts it must never serve under its number again. Pure values.
 */
#ifndef GRIZZLY_COMMON_CONFIG_FLOOR_H
#define GRIZZLY_COMMON_CONFIG_FLOOR_H

#include <stdint.h>

struct floor {
	uint64_t promised_term;
	uint64_t lsn; /* durable on the node and committed, so no later master cuts it */
	/* The same for the members in its log. An old copy that has served alone may have outgrown the other two. */
	uint64_t members_version;
	uint32_t generation; /* floors are kept by seat; this one is about the node of that generation */
};

#endif

/* container.h - from a member to the struct that it is embedded in, for callbacks that are handed the member. */
#ifndef GRIZZLY_COMMON_BASE_CONTAINER_H
#define GRIZZLY_COMMON_BASE_CONTAINER_H

#include <stddef.h>

/* The struct `type` whose `member` ptr points to. */
#define CONTAINER_OF(ptr, type, member) ((type *)(void *)((char *)(ptr)-offsetof(type, member)))

#endif

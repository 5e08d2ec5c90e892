/* disk_use.h - measures what a node keeps on its disk, and tells an operator what fills that disk. Any thread. */
#ifndef GRIZZLY_NODE_DISK_USE_H
#define GRIZZLY_NODE_DISK_USE_H

#include "common/wal/retention.h"

#define DISK_USE_TEXT_MAX 512

struct node_env;

struct retention_policy disk_use_policy(const struct node_env *env);
struct retention_disk disk_use_measure(const struct node_env *env, uint64_t free_bytes);
/* Whether the disk will soon be full, even without the log that nobody needs. Never waits for the disk. */
bool disk_use_is_filling(const struct node_env *env);
/* Reads the sizes of all files in the data directory. */
void disk_use_describe(const struct node_env *env, char text[DISK_USE_TEXT_MAX]);

#endif

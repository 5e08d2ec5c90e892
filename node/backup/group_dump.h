/*
 * group_dump.h - reads the rows of a dump from all partitions, at one cut. It blocks the dump's thread.
 */
#ifndef GRIZZLY_NODE_BACKUP_GROUP_DUMP_H
#define GRIZZLY_NODE_BACKUP_GROUP_DUMP_H

#include "engine/query/dump/load.h"

struct frontend;

/* As query_dump(), or as query_load_from() if there is a copy. It sets dump.read_group itself. */
enum query_code group_dump(struct frontend *f, struct query_conn *c, struct query_dump dump, struct query_conn *copy,
			   struct query_error *error);

#endif

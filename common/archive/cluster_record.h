/*
 * cluster_record.h - the object CLUSTER/record, in which a cluster names its owner and its predecessors.
 *
 * A restored cluster stores it before its first write, so no restore overlooks that cluster while its first backup is
 * under way. It has a checksum like the description of a backup, and is not encrypted. Clusters of 0.8.0 have none.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_CLUSTER_RECORD_H
#define GRIZZLY_COMMON_ARCHIVE_CLUSTER_RECORD_H

#include "common/archive/catalog.h"

void cluster_record_encode(struct buf *out, const struct cluster_record *r);
/* DB_CORRUPT. DB_INVALID: it has a later format. */
enum db_err cluster_record_decode(struct cluster_record *r, const struct buf *text, struct errmsg *em) MUST_CHECK;

/* Sets c->record. A missing or damaged one is no error. The errors of bucket.h can occur in both. */
enum db_err cluster_record_load(struct catalog *c, struct errmsg *em) MUST_CHECK;
enum db_err cluster_record_store(const struct catalog *c, struct errmsg *em) MUST_CHECK;

#endif

/*
 * record_copies.h - gives every partition copies of the others' idempotency records (RECEIPT_COPIES in catalog.h).
 *
 * A retry looks for its record only in the partitions of its plan, and DDL may change that plan. A copy only states a
 * fact, so it is written outside the DDL's transaction, and does no harm if that fails. These functions block.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_RECORD_COPIES_H
#define GRIZZLY_PARTITION_TRANSACTION_RECORD_COPIES_H

#include "partition/transaction/group_io.h"

/* Copies the records of the sources that no earlier call has copied. io->deadline_ms must be set. */
enum query_code record_copies_spread(struct group_io *io, const struct catalog *catalog, struct partition_set sources);
/* Deletes some of this partition's copies that are older than retries.age_max_ms. io must be connected. */
enum query_code record_copies_expire(struct group_io *io);

#endif

/*
 * group_replay.h - the replay value (replay_value.h) of a statement in a group of partitions.
 *
 * In place of the random bytes it has "grouped\0", u64 seed, u64 catalog version, and the generated ids. Its lock part
 * has the catalog version, and then for each partition a u8 number and a blob from replay_value_put_receipt(). Pure.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_GROUP_REPLAY_H
#define GRIZZLY_ENGINE_TRANSACTION_GROUP_REPLAY_H

#include "engine/transaction/replay_value.h"

/* One run of a statement. All zero: nothing is known about it. */
struct group_replay {
	uint64_t catalog_version; /* The ids and receipts are void under another, because rows may have moved. */
	uint64_t time_us;         /* 0: the statement has used none of the next four either */
	uint64_t seed;
	int64_t first_rowid;
	uint64_t rowid_term;
	struct buf ids;      /* of u64: those that a partitioned table's rows have got */
	struct buf receipts; /* only for the functions below */
};

void group_replay_fini(struct group_replay *r);

/* A later receipt replaces an earlier one of its partition. Memory: group_replay_format() reports it. */
void group_replay_add_receipt(struct group_replay *r, unsigned partition, struct rd receipt);
struct rd group_replay_find_receipt(const struct group_replay *r, unsigned partition); /* empty: there is none */

/* Appends the text, or nothing if the statement needs none. Memory: out->failed. */
void group_replay_format(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
			 const struct group_replay *r);
/* Leaves out the parts that are invalid. A value from before the cluster became a partition gives its time and rowid. */
struct group_replay group_replay_read(const char *text, const struct replay_signer *signer,
				      const struct query_statement *s, uint64_t now_us);

#endif

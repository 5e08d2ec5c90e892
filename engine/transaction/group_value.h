/*
 * group_value.h - the replay value (replay_value.h) of a statement in a group of partitions.
 *
 * In place of the random bytes it has "grouped\0", u64 seed, u64 catalog version, and the generated ids. Its lock part
 * has the catalog version, and then for each partition a u8 number and a blob from replay_value_put_receipt(). Pure.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_GROUP_VALUE_H
#define GRIZZLY_ENGINE_TRANSACTION_GROUP_VALUE_H

#include "engine/transaction/replay_value.h"

/* One run of a statement. All zero: nothing is known about it. */
struct group_value {
	uint64_t catalog_version; /* Under another, the ids are void, and the rows of the receipts may have moved. */
	uint64_t time_us;         /* 0: the statement has used none of the next four either */
	uint64_t seed;
	int64_t first_rowid;
	uint64_t rowid_term;
	struct buf ids;      /* of u64: those that a partitioned table's rows have got */
	struct buf receipts; /* only for the functions below */
};

void group_value_fini(struct group_value *r);

/* A later receipt replaces an earlier one of its partition. Memory: group_value_format() reports it. */
void group_value_add_receipt(struct group_value *r, unsigned partition, struct rd receipt);
struct rd group_value_find_receipt(const struct group_value *r, unsigned partition); /* empty: there is none */

/* Appends the text, or nothing if the statement needs none. Memory: out->failed. */
void group_value_format(struct buf *out, const struct replay_signer *signer, const struct query_statement *s,
			const struct group_value *r);
/* Leaves out the parts that are invalid. A value from before the cluster became a partition gives its time and rowid. */
struct group_value group_value_read(const char *text, const struct replay_signer *signer,
				    const struct query_statement *s, uint64_t now_us);

#endif

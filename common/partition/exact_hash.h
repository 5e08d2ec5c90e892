/*
 * exact_hash.h - carries the second hash of the rows that a transaction changes in reference tables.
 *
 * Unlike copied_hash, it tells apart the rows of a table without a primary key, and covers their rowids
 * (engine/query/partition_rules/group_rows.c). It has no field of its own, and is compared among the partitions that
 * have it. 0 stands for none. Pure.
 */
#ifndef GRIZZLY_COMMON_PARTITION_EXACT_HASH_H
#define GRIZZLY_COMMON_PARTITION_EXACT_HASH_H

#include "common/partition/step.h"

#define EXACT_HASH_DIFFERS                                                                                             \
	STEP_COPIES_DIFFER " and not on the order of rows, or compare the copies with REBALANCE PARTITIONS CHECK"

#define EXACT_HASH_BIT (UINT64_C(1) << 63) /* every such hash has it, and no time does */

/* A successful `prepare` has it in place of horizon_us, which only FORGOTTEN needs. */
static inline void exact_hash_put_in_reply(struct step_reply *reply, uint64_t hash)
{
	if (reply->status == STEP_STATUS_OK && hash != 0)
		reply->horizon_us = hash;
}

static inline uint64_t exact_hash_of_reply(const struct step_reply *reply)
{
	return reply->horizon_us & EXACT_HASH_BIT ? reply->horizon_us : 0;
}

/* `decide` has it as the parameter of a last, empty statement. The result points to *param. */
static inline struct step_statement exact_hash_statement(uint64_t hash, struct query_param *param)
{
	*param = (struct query_param){.value = {QUERY_INTEGER, .integer = (int64_t)hash}};
	return (struct step_statement){{"", 0, param, 1}, .is_trusted = true};
}

static inline uint64_t exact_hash_of_step(const struct step *step)
{
	const struct step_statement *last =
	    step->statement_count > 0 ? &step->statements[step->statement_count - 1] : NULL;

	if (last == NULL || !last->is_trusted || last->statement.sql_len > 0 || last->statement.param_count != 1 ||
	    last->statement.params->value.type != QUERY_INTEGER)
		return 0;
	return (uint64_t)last->statement.params->value.integer;
}

static inline bool exact_hashes_differ(uint64_t a, uint64_t b)
{
	return a != 0 && b != 0 && a != b;
}

#endif

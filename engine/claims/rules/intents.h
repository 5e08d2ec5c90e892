/*
 * intents.h - remembers how transactions have gone on after a statement.
 *
 * Two transactions deadlock if both read a row and then write it, or both write it and then read it. Applications do
 * not announce the second step, so the first one claims it too, once any transaction has taken it. A key stands for a
 * statement's form and one of its tables. The cache has a fixed size, and forgets the least recently used keys. Pure.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_RULES_INTENTS_H
#define GRIZZLY_ENGINE_CLAIMS_RULES_INTENTS_H

#include "engine/claims/rules/row_claim.h"

#define INTENT_GUESSED_USES 8    /* until then, a read is assumed to precede a write */
#define INTENT_KEPT_USES    1000 /* an intent is forgotten if so many transactions in a row have not needed it */
#define INTENT_READS_MAX    2
#define INTENT_SCORE_MAX    4

#define INTENT_SETS 1024
#define INTENT_WAYS 8

struct intent {
	bool is_known;   /* it has had INTENT_GUESSED_USES */
	uint64_t writes; /* the columns that were written after this read */
	struct intended_read {
		uint64_t columns;  /* 0: none */
		uint64_t pinned;   /* to the values of the written row */
	} reads[INTENT_READS_MAX]; /* after this write */
};

/* All zero at first. */
struct intents {
	uint64_t clock;
	struct intent_slot {
		uint64_t key, used_at, last_transaction;
		unsigned uses, needless_uses;
		struct intent intent;
		bool was_followed; /* by another statement with claims */
		int write_score;   /* rises with each transaction that has written, and falls with each other */
	} slots[INTENT_SETS][INTENT_WAYS];
};

struct intent intents_get(struct intents *all, uint64_t key);
/* A transaction has made a claim that conflicts with an earlier one of its own. One of them is a read. */
void intents_learn(struct intents *all, const struct row_claim *earlier, const struct row_claim *later);
/* A transaction that has used the key has ended. Repeated calls count once. */
void intents_count_use(struct intents *all, uint64_t key, uint64_t transaction, bool has_written);

/* These are for the reads of transactions that had not written yet. */
void intents_note_followed(struct intents *all, uint64_t key);
bool intents_is_always_last(struct intents *all, uint64_t key);
bool intents_usually_writes(struct intents *all, uint64_t key, bool if_unknown);

#endif

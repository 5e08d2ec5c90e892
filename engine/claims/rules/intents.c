/* intents.c - see intents.h. */
#include "engine/claims/rules/intents.h"

#include <assert.h>
#include <sys/param.h>

static struct intent_slot *slot_for(struct intents *all, uint64_t key)
{
	struct intent_slot *set = all->slots[key % INTENT_SETS], *slot = set;

	assert(key != 0);
	for (size_t i = 1; i < INTENT_WAYS && slot->key != key; i++)
		if (set[i].key == key || set[i].used_at < slot->used_at)
			slot = &set[i];
	if (slot->key != key)
		*slot = (struct intent_slot){.key = key};
	slot->used_at = ++all->clock;
	return slot;
}

struct intent intents_get(struct intents *all, uint64_t key)
{
	return slot_for(all, key)->intent;
}

/* If there is no room for another read, it replaces the last one. */
static void learn_read(struct intent *intent, const struct claim_shape *shape)
{
	struct intended_read *r = intent->reads;

	while (r < &intent->reads[INTENT_READS_MAX - 1] && r->columns != 0 && r->pinned != shape->pinned)
		r++;
	r->columns = shape->columns | (r->pinned == shape->pinned ? r->columns : 0);
	r->pinned = shape->pinned;
}

void intents_learn(struct intents *all, const struct row_claim *earlier, const struct row_claim *later)
{
	struct intent_slot *slot = slot_for(all, earlier->form);

	slot->needless_uses = 0;
	if (earlier->shape.kind == CLAIM_READ)
		slot->intent.writes |= later->shape.columns & earlier->shape.columns;
	else
		learn_read(&slot->intent, &later->shape);
}

void intents_count_use(struct intents *all, uint64_t key, uint64_t transaction, bool has_written)
{
	struct intent_slot *slot = slot_for(all, key);

	if (slot->last_transaction == transaction)
		return;
	slot->last_transaction = transaction;
	slot->write_score = MAX(-INTENT_SCORE_MAX, MIN(slot->write_score + (has_written ? 1 : -1), INTENT_SCORE_MAX));
	if (++slot->uses >= INTENT_GUESSED_USES)
		slot->intent.is_known = true;
	if (++slot->needless_uses > INTENT_KEPT_USES)
		slot->intent = (struct intent){.is_known = true};
}

void intents_note_followed(struct intents *all, uint64_t key)
{
	slot_for(all, key)->was_followed = true;
}

bool intents_is_always_last(struct intents *all, uint64_t key)
{
	const struct intent_slot *slot = slot_for(all, key);

	return slot->intent.is_known && !slot->was_followed;
}

bool intents_usually_writes(struct intents *all, uint64_t key, bool if_unknown)
{
	const int score = slot_for(all, key)->write_score;

	return score != 0 ? score > 0 : if_unknown;
}

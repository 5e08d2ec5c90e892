/* lock_guess.c - see lock_guess.h. A race between threads or two keys in one slot only spoil a score. */
#include "engine/transaction/lock_guess.h"

#include <xxhash.h>

#include "common/sql/form.h"

#define SCORE_MAX 16

/* NULL: such a read has not been outdated. */
static struct lock_guess_slot *find(struct lock_guesses *all, uint32_t key)
{
	struct lock_guess_slot *s = &all->slots[key % LOCK_GUESS_SLOTS];

	return key != 0 && s->key == key ? s : NULL;
}

bool lock_guess_read(struct lock_guesses *all, struct lock_guess *g, size_t position, const char *sql, size_t len)
{
	uint32_t earlier = 0;
	const struct lock_guess_slot *s;
	uint64_t form;

	if (position >= LOCK_GUESS_STATEMENTS)
		return false;
	for (size_t i = position; i > 0 && earlier == 0; i--)
		earlier = g->keys[i - 1];
	form = sql_form_hash(sql, len, 0);
	g->keys[position] = (uint32_t)XXH3_64bits_withSeed(&form, sizeof(form), earlier) | UINT32_C(1) << 31;
	s = find(all, g->keys[position]);
	return s != NULL && s->score > 0;
}

void lock_guess_end(struct lock_guesses *all, struct lock_guess *g, bool has_written)
{
	for (size_t i = 0; i < LOCK_GUESS_STATEMENTS; i++) {
		struct lock_guess_slot *s = find(all, g->keys[i]);

		if (s != NULL && has_written && s->score < SCORE_MAX)
			s->score++;
		else if (s != NULL && !has_written && s->score > -SCORE_MAX)
			s->score--;
	}
	*g = (struct lock_guess){0};
}

void lock_guess_fail(struct lock_guesses *all, struct lock_guess *g, size_t outdated_position)
{
	const uint32_t key = outdated_position < LOCK_GUESS_STATEMENTS ? g->keys[outdated_position] : 0;

	if (key != 0 && find(all, key) == NULL) {
		all->slots[key % LOCK_GUESS_SLOTS].score = 0;
		all->slots[key % LOCK_GUESS_SLOTS].key = key;
	}
	lock_guess_end(all, g, true);
}

/* volatile_values.c - see volatile_values.h. */
#include "federation/volatile_values.h"

#include <assert.h>

#include "common/base/clock.h"
#include "common/store/store.h"

#define UNUSED_BLOCKS (SIZE_MAX / 2) /* A transaction's own tape never gets so far. */

/* The values of a transaction must follow from its seed, so that a replay gets them too. */
static void choose(struct volatile_values *v, const struct random_tape *of_transaction)
{
	assert(of_transaction == NULL || of_transaction->is_seeded);
	v->in_use = &v->tape;
	if (of_transaction != NULL) {
		v->tape = *of_transaction;
		v->first_block = UNUSED_BLOCKS + of_transaction->read;
		return;
	}
	v->tape = (struct random_tape){.is_seeded = true};
	sqlite3_randomness(sizeof(v->tape.seed), v->tape.seed);
	if (v->time_us == 0)
		v->time_us = clock_wall_us();
}

void volatile_values_begin(struct volatile_values *v, struct query_conn *c)
{
	if (v->in_use == NULL)
		choose(v, c->random);
	v->tape.read = v->first_block;
	if (c->random != NULL) {
		c->randomness.tape = &v->in_use;
	} else {
		c->randomness.source = &v->tape;
		store_stop_clock(v->time_us);
	}
}

void volatile_values_end(struct volatile_values *v, struct query_conn *c)
{
	if (c->random != NULL) {
		c->randomness.tape = &c->random;
		c->random->read += v->tape.read - v->first_block;
	} else {
		c->randomness.source = NULL;
		store_stop_clock(0);
	}
}

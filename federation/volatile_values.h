/*
 * volatile_values.h - gives all passes of a read the same random values and the same time.
 *
 * Only a pass that misses no key counts. If each drew anew, rows that need no lookup would be chosen too often, and the
 * bounds of a range might never repeat.
 */
#ifndef GRIZZLY_FEDERATION_VOLATILE_VALUES_H
#define GRIZZLY_FEDERATION_VOLATILE_VALUES_H

#include "engine/query/conn.h"

/* Zero-initialise it, except for time_us if the time is given. */
struct volatile_values {
	struct random_tape tape;
	struct random_tape *in_use; /* that tape, which takes the place of a transaction's; NULL: no pass has begun */
	size_t first_block;
	uint64_t time_us;
};

/* Around a pass, on the connection's thread. A transaction has stopped the clock already. */
void volatile_values_begin(struct volatile_values *v, struct query_conn *c);
void volatile_values_end(struct volatile_values *v, struct query_conn *c);

#endif

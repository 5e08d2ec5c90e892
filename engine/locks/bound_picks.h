/*
 * bound_picks.h - turns the keys that restrict a write (write_targets.h) into parameters.
 *
 * With literals, each run would have a new text, which the worker and the writer would both compile.
 */
#ifndef GRIZZLY_ENGINE_LOCKS_BOUND_PICKS_H
#define GRIZZLY_ENGINE_LOCKS_BOUND_PICKS_H

#include "engine/query/bind.h"

/* All zero: empty. */
struct bound_picks {
	struct query_statement statement; /* has numbered parameters; its values are the client's, and then the keys */
	struct buf picks;                 /* the condition, which refers to the latter */

	/* Private. */
	struct buf sql, params, bytes;
};

/* `prepared` is the UPDATE or DELETE of `text`, and the binder has not bound it yet. The result borrows the binder's
 * values. False: the literals must stay, or memory is short. */
bool bound_picks_make(struct bound_picks *out, const struct query_statement *text, const struct statement *prepared,
		      const struct binder *binder, const struct buf *picks);
void bound_picks_fini(struct bound_picks *b);

#endif

/*
 * write_targets.h - restricts an UPDATE or DELETE to the keys of the rows that its WHERE selects now.
 *
 * Those rows get locks, so each replay of the restricted statement writes the same ones. Its WHERE then needs no
 * claims, and others may insert or change rows that would match it, as at PostgreSQL's READ COMMITTED.
 */
#ifndef GRIZZLY_ENGINE_LOCKS_WRITE_TARGETS_H
#define GRIZZLY_ENGINE_LOCKS_WRITE_TARGETS_H

#include "engine/claims/finder/finder.h"
#include "engine/query/executor.h"

/* r is admitted, and its statement has a target (struct committed_statement). Appends a condition on the keys to
 * `picks`, and gives the claimant their locks for its next request. It does neither if there are too many rows, or if
 * no condition would select exactly them. */
enum execution_end write_targets_find(struct statement_run *r, struct claim_finder *finder, struct claimant *claimant,
				      struct buf *picks);

/* Appends the statement with that condition. A NUL follows, outside the length. keeps_where: the original one stays true
 * for locked rows, so it goes on deciding the plan, and with it the order of the rows. */
void write_targets_put_restricted(struct buf *out, const struct query_statement *s, const struct buf *picks,
				  bool keeps_where);

/* Whether the statement's text and its table allow that. */
bool write_targets_are_possible(const struct query_statement *s, const struct claim_table *t);

#endif

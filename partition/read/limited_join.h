/*
 * limited_join.h - replaces the first table of a page by the subquery of select_page.h, if that table is partitioned.
 *
 * subqueries.h then splits the subquery, and the router looks up only these rows' partners.
 */
#ifndef GRIZZLY_PARTITION_READ_LIMITED_JOIN_H
#define GRIZZLY_PARTITION_READ_LIMITED_JOIN_H

#include "federation/select/select_page.h"
#include "partition/read/rooted_select.h"

/* Fills an empty buffer with the new text of a plain SELECT that has numbered parameters and no random value. Its
 * columns may have other names. Sets *rows_needed to the LIMIT if the text is a guess, and otherwise to 0. False: the
 * SELECT has another form, or memory is short. */
bool limited_join_rewrite(struct buf *out, uint64_t *rows_needed, const struct select_context *context,
			  struct sql_lexer select);

#endif

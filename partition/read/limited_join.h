/*
 * limited_join.h - applies the LIMIT of a page to the first table of its joins.
 *
 * Each row of that table gives at least one row of a LEFT JOIN. If WHERE and ORDER BY need no other table, the page
 * thus comes from its first LIMIT + OFFSET rows:
 *
 *	SELECT p.title, a.name FROM post p LEFT JOIN author a ON a.id = p.author WHERE p.likes > 3 ORDER BY p.id LIMIT 20
 *	SELECT p.title, a.name FROM (SELECT id, author, likes, title FROM post p WHERE p.likes > 3 ORDER BY p.id LIMIT 20)
 *	    AS p LEFT JOIN author a ON a.id = p.author ORDER BY p.id LIMIT 20
 *
 * subqueries.h then splits the subquery, and the router looks up only these rows' partners.
 *
 * An inner join may drop rows. The new text then takes twice as many, and is only a guess: it is right if it fills the
 * page, and otherwise the original must run. Both must agree on the order of all rows, or two pages could overlap. So a
 * guess needs ORDER BY with the table's primary key, and joins that find at most one partner.
 */
#ifndef GRIZZLY_PARTITION_READ_LIMITED_JOIN_H
#define GRIZZLY_PARTITION_READ_LIMITED_JOIN_H

#include "partition/read/select_scope.h"

#define GUESSED_ROWS_MAX 1000

/* Fills an empty buffer with the new text of a valid SELECT with numbered parameters. Its columns may have other names.
 * Sets *rows_needed to the LIMIT if the text is a guess, and otherwise to 0. False: the SELECT has another form, or
 * memory is short. */
bool limited_join_rewrite(struct buf *out, uint64_t *rows_needed, const struct select_context *context,
			  struct sql_lexer select);

#endif

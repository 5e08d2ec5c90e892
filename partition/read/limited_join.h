/*
 * limited_join.h - applies the LIMIT of a page to the first table of its LEFT JOINs.
 *
 * Each row of that table gives at least one row of the join. If WHERE and ORDER BY need no other table, the page thus
 * comes from its first LIMIT + OFFSET rows:
 *
 *	SELECT p.title, a.name FROM post p LEFT JOIN author a ON a.id = p.author WHERE p.likes > 3 ORDER BY p.id LIMIT 20
 *	SELECT p.title, a.name FROM (SELECT id, author, likes, title FROM post p WHERE p.likes > 3 ORDER BY p.id LIMIT 20)
 *	    AS p LEFT JOIN author a ON a.id = p.author ORDER BY p.id LIMIT 20
 *
 * subqueries.h then splits the subquery, and the router looks up only these rows' partners.
 */
#ifndef GRIZZLY_PARTITION_READ_LIMITED_JOIN_H
#define GRIZZLY_PARTITION_READ_LIMITED_JOIN_H

#include "partition/read/select_scope.h"

/* Fills an empty buffer with the new text of a valid SELECT with numbered parameters. Its columns may have other names.
 * False: the SELECT has another form, or memory is short. */
bool limited_join_rewrite(struct buf *out, const struct select_context *context, struct sql_lexer select);

#endif

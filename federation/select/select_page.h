/*
 * select_page.h - applies the LIMIT of a page to the first table of its joins.
 *
 * Each row of that table gives at least one row of a LEFT JOIN. If WHERE and ORDER BY need no other table, the page
 * thus comes from its first LIMIT + OFFSET rows:
 *
 *	SELECT p.title, a.name FROM post p LEFT JOIN author a ON a.id = p.author WHERE p.likes > 3 ORDER BY p.id LIMIT 20
 *	SELECT p.title, a.name FROM (SELECT id, author, likes, title FROM post p WHERE p.likes > 3 ORDER BY p.id LIMIT 20)
 *	    AS p LEFT JOIN author a ON a.id = p.author ORDER BY p.id LIMIT 20
 *
 * An inner join may drop rows. The new text then takes twice as many, and is only a guess: it is right if it fills the
 * page, and otherwise the original must run. Both must agree on the order of all rows, or two pages could overlap. So a
 * guess needs joins that find at most one partner, and ORDER BY with the table's primary key unless ties are stable.
 */
#ifndef GRIZZLY_FEDERATION_SELECT_SELECT_PAGE_H
#define GRIZZLY_FEDERATION_SELECT_SELECT_PAGE_H

#include "federation/select/select_scope.h"

#define GUESSED_ROWS_MAX 1000

enum page_ties {
	PAGE_TIES_VARY,   /* the first table's rows come from several partitions */
	PAGE_TIES_STABLE, /* one database sorts them, and breaks ties alike for any LIMIT */
};

/* Whether a plain SELECT has a LIMIT, and no DISTINCT or groups. The other functions need such a form. */
bool page_has_form(const struct select_form *f);
bool page_is_guess(const struct select_form *f);
/* Fills an empty buffer with the subquery. The first table is known. The caller rules out random functions, and uses a
 * guess only if page_read_limit() accepts its LIMIT. False: the LIMIT cannot be applied, or memory is short. */
bool page_put_subquery(struct buf *out, sqlite3 *db, const struct select_scope *scope, enum page_ties ties);

/* Takes an integer of LIMIT or OFFSET, or a parameter that has one as its value. params may be NULL. */
bool page_take_integer(struct sql_lexer *l, const struct query_param *params, int64_t *number);
/* The value of LIMIT or OFFSET. params may be NULL. 0: it is not a plain number, or is too large for a guess. */
uint64_t page_read_limit(struct sql_lexer text, const struct query_param *params);

#endif

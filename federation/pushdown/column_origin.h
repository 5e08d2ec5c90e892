/* column_origin.h - follows a column through subqueries, CTEs and local views, to find out how it compares. */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_COLUMN_ORIGIN_H
#define GRIZZLY_FEDERATION_PUSHDOWN_COLUMN_ORIGIN_H

#include "federation/pushdown/part.h"

struct column_origin {
	const struct select_table *table; /* that has it in the scope */
	enum remote_affinity affinity;
	bool is_stored;               /* in a table, so its values are sure to have that affinity already */
	const char *type, *collation; /* static; only if it is stored */
};

/* `name` is in the tokens of f. Only a qualified one may belong to a parent of the scope. False: it is unknown. */
bool column_origin_find(struct column_origin *out, struct pushdown *p, struct outer_scope *scope,
			const struct select_form *f, struct token_range name);

#endif

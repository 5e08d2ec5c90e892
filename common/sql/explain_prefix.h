/* explain_prefix.h - finds the statement behind EXPLAIN. Pure. */
#ifndef GRIZZLY_COMMON_SQL_EXPLAIN_PREFIX_H
#define GRIZZLY_COMMON_SQL_EXPLAIN_PREFIX_H

#include "common/sql/lexer.h"

/* Takes each EXPLAIN, EXPLAIN QUERY PLAN and EXPLAIN PARTITIONS that comes next. */
static inline void sql_take_explain(struct sql_lexer *l)
{
	while (sql_take_keyword(l, "EXPLAIN"))
		if (!sql_take_keyword(l, "QUERY PLAN"))
			sql_take_keyword(l, "PARTITIONS");
}

#endif

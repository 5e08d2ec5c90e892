/*
 * column_texts.h - tells whether a quoted name can mean a result column without an alias.
 *
 * SQLite names such a column after its text, so rewriting the text renames it. A use of the old name in double quotes
 * would then silently become a string. Pure; any text is safe, and time is nearly linear.
 */
#ifndef GRIZZLY_ENGINE_PROBE_COLUMN_TEXTS_H
#define GRIZZLY_ENGINE_PROBE_COLUMN_TEXTS_H

#include "common/sql/lexer.h"

/* Set the statement, and zero the rest. */
struct column_texts {
	struct sql_lexer statement;
	bool only_subqueries; /* optional: the main SELECT does not count */

	/* Private. The statement is read when the first name needs it. */
	struct sql_lexer *texts; /* sorted */
	size_t count, capacity;
	bool is_read, is_incomplete;
};

/* Whether a SELECT in the statement has a column with this text. Also true if that is unknown, for a lack of memory
 * or for extreme nesting. */
bool column_texts_has(struct column_texts *c, const char *name);
void column_texts_fini(struct column_texts *c);

/* Whether the statement may change its meaning if its parameters get numbers (parameters.h), because a name in double
 * quotes or a NATURAL join uses a column that is named after one. */
bool column_texts_need_parameters(struct sql_lexer statement);

#endif

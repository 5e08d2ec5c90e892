/* part_calls.h - finds the calls of a part of a SELECT, which SQLite may be unable to compile alone. */
#ifndef GRIZZLY_PARTITION_READ_PART_CALLS_H
#define GRIZZLY_PARTITION_READ_PART_CALLS_H

#include "engine/query/functions/sql_functions.h"
#include "partition/read/rooted_select.h"

/* Whether the part or one of its views has a call of these kinds. The answer is yes if a lookup fails. */
bool part_calls(const struct select_context *context, struct sql_lexer part, unsigned kinds);

#endif

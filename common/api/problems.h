/*
 * problems.h - decides what is wrong with a cluster, from the document of `status --json`. Pure.
 *
 * `status`, the console and the metric grizzly_problems all show this list, and docs/reference/problems.md has its
 * codes. A `read` token may see it, so no message quotes a client's SQL. Messages have no control characters.
 *
 * A notice is advice about a cluster that works. It has the fields of a problem, but is listed apart and not counted.
 */
#ifndef GRIZZLY_COMMON_API_PROBLEMS_H
#define GRIZZLY_COMMON_API_PROBLEMS_H

#include "common/json/json.h"

/* Adds the arrays "problems", critical ones first, and "notices". Any key of status may be missing. warning_codes has
 * the code of each of the "warnings". is_async: a failover may lose acknowledged writes. now_us is the wall clock. */
void problems_add(struct json *status, const struct json *warning_codes, bool is_async, uint64_t now_us);

#endif

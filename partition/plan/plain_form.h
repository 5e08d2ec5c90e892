/* plain_form.h - checks a statement over several partitions against the list of plain statements. */
#ifndef GRIZZLY_PARTITION_PLAN_PLAIN_FORM_H
#define GRIZZLY_PARTITION_PLAN_PLAIN_FORM_H

#include "common/sql/plain/plain.h"
#include "partition/plan/plan.h"

/* The router reads every table through a virtual one, so a random lookup in any of them is refused. */
enum query_code plain_form_check(struct planner *p, const struct query_statement *s, struct plain_verdict *out,
				 struct query_error *error);

#endif

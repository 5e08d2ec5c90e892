/*
 * wide_scans.h - finds the statements whose effect may depend on rows that they do not lock.
 *
 * A **wide scan** reads a partitioned table without an index that limits it to the key. SQLite may then evaluate the
 * rest of the condition on the rows of other keys. That matters if a function in it can fail, or draws random numbers.
 */
#ifndef GRIZZLY_PARTITION_PLAN_WIDE_SCANS_H
#define GRIZZLY_PARTITION_PLAN_WIDE_SCANS_H

#include "common/partition/step.h"
#include "engine/query/conn.h"

/* Whether a statement, or the definition of a view, may call such a function while it searches for rows. */
bool wide_scans_may_call(const struct extensions *extensions, struct sql_lexer text);

/* Whether a replay of the step may call one in a wide scan, by the query plans of c. It is yes if the lookup fails. */
bool wide_scans_affect(struct query_conn *c, const struct step *step);

#endif

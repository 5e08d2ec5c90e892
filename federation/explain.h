/*
 * explain.h - writes the result of EXPLAIN FEDERATED: the SQL that a statement would send to other clusters.
 */
#ifndef GRIZZLY_FEDERATION_EXPLAIN_H
#define GRIZZLY_FEDERATION_EXPLAIN_H

#include "engine/query/run.h"
#include "federation/scan/query.h"

/* Writes the result of q's statement, which remote_study() has seen: a row for each chosen scan. */
enum query_outcome remote_explain(struct remote_query *q, struct run *r);

#endif

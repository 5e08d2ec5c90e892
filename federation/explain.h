/*
 * explain.h - writes the result of EXPLAIN FEDERATED: the SQL that a statement would send to other clusters.
 */
#ifndef GRIZZLY_FEDERATION_EXPLAIN_H
#define GRIZZLY_FEDERATION_EXPLAIN_H

#include "engine/query/run.h"
#include "federation/plan/federated_request.h"
#include "federation/scan/query.h"

/* Whether the request is EXPLAIN FEDERATED. It may be NULL. */
bool remote_is_explained(const struct federated_request *fr);
/* Whether it is, and its statement would be sent whole. It then needs no remote schemas, and no rewrite. */
bool remote_explains_whole(const struct federated_request *fr);

/* Takes the place of remote_run(). Writes one row for the whole statement, or one for each scan. */
enum query_outcome remote_explain(struct remote_query *q, struct run *r, const struct federated_request *fr);

#endif

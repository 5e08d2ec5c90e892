/*
 * join_order.h - corrects SQLite's plan if that fetches many remote rows which a lookup by keys could avoid.
 *
 * Without statistics, SQLite assumes a million rows in each local table, and it never knows how selective a filter is.
 * So the statement is planned again with a penalty on large scans. That plan is a trial: if a pass then collects too
 * many keys, scan_keys.c sets query->replan, and SQLite's own plan runs. The choice never changes the set of rows.
 *
 * A group's router needs no trial, because all its tables are virtual ones with known sizes.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_JOIN_ORDER_H
#define GRIZZLY_FEDERATION_SCAN_JOIN_ORDER_H

#include "engine/query/run.h"
#include "federation/scan/query.h"

/* Calls remote_study() up to seven times, and sets q->prefer_keys and q->trial. It fails as remote_study() does. */
enum query_code remote_choose_join_order(struct remote_query *q, struct query_conn *c,
					 const struct query_request *request, struct query_error *error);

#endif

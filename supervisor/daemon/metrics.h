/*
 * metrics.h - the supervisor's own figures for /metrics: failovers, their outages, the processes.
 *
 * The supervisor has no HTTP port, so it writes the figures to run/metrics, in Prometheus' text format, and every node
 * of the host adds that file to its own /metrics (node/monitoring/metrics.h); all nodes show the same. The file is replaced after
 * each event, and every few seconds, so grizzly_supervisor_seen_timestamp_seconds shows whether a supervisor is alive.
 * Counters begin at the supervisor's start, except the number of failovers, which is the cluster's. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_METRICS_H
#define GRIZZLY_SUPERVISOR_DAEMON_METRICS_H

#include "supervisor/env.h"

#define METRICS_PATH "run/metrics"

struct metrics; /* body in metrics.c */

enum db_err metrics_create(struct metrics **out, struct supervisor_env *env, struct errmsg *em);
/* Counts an event of the timeline. */
void metrics_note(struct metrics *m, const struct timeline_note *note);
void metrics_free(struct metrics *m); /* removes the file; NULL is fine */

#endif

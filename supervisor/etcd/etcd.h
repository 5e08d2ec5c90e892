/*
 * etcd.h - the supervisor's use of etcd: claims the terms of its elections, and publishes what the core knows.
 *
 * Two threads talk to etcd, so that the loop waits for neither, and a claim not for a publication. The functions here,
 * and tell(), run on the loop's thread.
 */
#ifndef GRIZZLY_SUPERVISOR_ETCD_ETCD_H
#define GRIZZLY_SUPERVISOR_ETCD_ETCD_H

#include "supervisor/env.h"

struct etcd;

/* The settings must name an etcd. */
enum db_err etcd_create(struct etcd **out, struct supervisor_env *env, struct errmsg *em);
/* Removes this host's keys, if etcd answers within a moment. NULL is fine. */
void etcd_free(struct etcd *e);

/* Asks until etcd answers, which is told as CLUSTER_CLAIMED, or until the next claim. */
void etcd_claim(struct etcd *e, uint64_t term);
/* After steps of the core: publishes what has changed. NULL is fine. */
void etcd_follow(struct etcd *e);

#endif

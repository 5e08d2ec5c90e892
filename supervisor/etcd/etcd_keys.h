/*
 * etcd_keys.h - a cluster's keys below /grizzly/CLUSTER/ (docs/internals/etcd-keys.md). Blocks, see etcd_client.h.
 *
 * `term` only grows, by compare-and-swap. The other keys are for other programs and for hosts that join: no member of
 * the cluster decides anything by them, or by the end of their lease.
 */
#ifndef GRIZZLY_SUPERVISOR_ETCD_ETCD_KEYS_H
#define GRIZZLY_SUPERVISOR_ETCD_ETCD_KEYS_H

#include "common/config/members.h"
#include "supervisor/etcd/etcd_client.h"

/* Claims the term for this host; may be repeated. *taken_term 0: it is ours; else etcd's term, which is not lower.
 * DB_BUSY: another host claimed at the same time, try again. */
enum db_err etcd_claim_term(struct etcd_client *c, const struct cluster_config *config, uint64_t term,
			    uint64_t *taken_term, struct errmsg *em);

/* What a host publishes. */
struct etcd_report {
	struct members members;
	unsigned master; /* its entry, if it serves on this host; else MEMBERS_NOBODY */
	uint64_t term;   /* of that master; else 0 */
};

/* What it has published; begins as zero. */
struct etcd_publication {
	struct etcd_report report;
	int64_t lease; /* of its keys; 0: none */
};

bool etcd_report_equal(const struct etcd_report *a, const struct etcd_report *b);
/* Writes the keys, or renews their lease if the report is unchanged and no key is missing. Due every ETCD_RENEW_MS. */
#define ETCD_RENEW_MS 1000u
enum db_err etcd_publish(struct etcd_client *c, const struct cluster_config *config, struct etcd_publication *p,
			 const struct etcd_report *report, struct errmsg *em);

/* Puts the endpoints of the other hosts, "host:port,host:port", NUL-terminated. If config has no cluster id, etcd must
 * list exactly one cluster. DB_NOTFOUND: no host. DB_INVALID: several clusters. */
enum db_err etcd_find_hosts(struct etcd_client *c, const struct cluster_config *config, struct buf *out,
			    struct errmsg *em);

#endif

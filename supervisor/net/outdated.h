/*
 * outdated.h - how a cluster tells its first host that it has come back with an old or an empty data directory.
 *
 * Such a host runs as a cluster on one host, and lacks hosts.key. When it refuses a member's request, the member sends
 * a "claim", signed with a secret that the host may have (host_link_outsider_key()). The host yields if
 *   - it has the caller's cluster id and older members, so its disk went back; or
 *   - it has another id, was founded from an empty directory, and never had another host.
 * A cluster over several hosts, a restored one and a recovered one never yield.
 *
 * A host that has yielded keeps the reason in D/outdated, and starts no node while that file exists.
 */
#ifndef GRIZZLY_SUPERVISOR_NET_OUTDATED_H
#define GRIZZLY_SUPERVISOR_NET_OUTDATED_H

#include "common/json/json.h"
#include "supervisor/cluster/cluster.h"

/* For json_free(). m: the caller's committed members. is_probe: the host only says whether it would yield. */
struct json *outdated_claim(const struct cluster_config *config, const struct members *m, const char *own_host,
			    const char *called_host, bool is_probe);
/* The answer to a claim; NULL: the request is no claim. If this host yields, why gets the reason, which is also stored.
 * Otherwise why stays as it is. */
struct json *outdated_answer(const struct json *request, const struct cluster_config *config, const struct members *m,
			     char why[CLUSTER_TEXT_MAX]);

/* The stored reason; "": there is none. */
enum db_err outdated_read(char why[CLUSTER_TEXT_MAX], struct errmsg *em);
/* At the first start of a cluster that was not restored from a backup. */
enum db_err outdated_note_founding(struct errmsg *em);

#endif

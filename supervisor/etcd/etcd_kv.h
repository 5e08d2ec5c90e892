/*
 * etcd_kv.h - etcd's keys, transactions and leases, as far as the supervisor uses them. Blocks, see etcd_client.h.
 *
 * Hides the gateway's encoding: keys and values are base64, numbers are strings, and zero and false are left out.
 */
#ifndef GRIZZLY_SUPERVISOR_ETCD_ETCD_KV_H
#define GRIZZLY_SUPERVISOR_ETCD_ETCD_KV_H

#include "supervisor/etcd/etcd_client.h"

#define ETCD_KEY_MAX 96

/* *value is the caller's; NULL: the key is absent, or holds no JSON. *revision: of its last change; 0: it is absent. */
enum db_err etcd_get(struct etcd_client *c, const char *key, struct json **value, int64_t *revision, struct errmsg *em);
/* Calls visit for each key that begins with prefix, in order. value is borrowed; NULL: no JSON. */
typedef void etcd_visit(void *arg, const char *key, const struct json *value);
enum db_err etcd_list(struct etcd_client *c, const char *prefix, etcd_visit *visit, void *arg, struct errmsg *em);

/* Appends a put to a JSON array for etcd_commit(). lease 0: the key stays. */
void etcd_add_put(struct json *puts, const char *key, const char *value, int64_t lease);
void etcd_add_json_put(struct json *puts, const char *key, struct json *value, int64_t lease); /* takes value */
/* Takes puts, and executes them as one transaction if key still has this revision; key NULL: in any case. DB_BUSY: the
 * key has changed, perhaps by an earlier try of this very transaction. */
enum db_err etcd_commit(struct etcd_client *c, struct json *puts, const char *key, int64_t revision, struct errmsg *em);

enum db_err etcd_lease_grant(struct etcd_client *c, unsigned seconds, int64_t *lease, struct errmsg *em);
enum db_err etcd_lease_renew(struct etcd_client *c, int64_t lease, struct errmsg *em);  /* DB_NOTFOUND: it has ended */
enum db_err etcd_lease_revoke(struct etcd_client *c, int64_t lease, struct errmsg *em); /* 0, or ended, is fine */

#endif

/*
 * remote_access.h - which other nodes may be asked, and with which token.
 *
 * Made once per node process from the configuration and used by every thread that is about to send a request on a
 * client's behalf. Allowed are the addresses and patterns of remote.nodes and remote.allow, this cluster's own
 * addresses (its endpoint and its members) and loopback addresses. A token is sent only to an address that remote.nodes
 * names (that one's token file, read again when it has changed) and to this cluster's own (its own token); any other is
 * asked without. Addresses are "host:port" as federation/plan/federated_text.h writes them, and are compared as text:
 * no name is resolved here.
 *
 * Patterns: '*' stands for any run of characters, in the host or as the whole port. A pattern of digits, dots and stars
 * covers IPv4 addresses only: "10.0.0.*:8080" is not the name 10.0.0.example.org. An exact address goes before
 * patterns, patterns go in the order of the configuration.
 */
#ifndef GRIZZLY_COMMON_CLIENT_REMOTE_ACCESS_H
#define GRIZZLY_COMMON_CLIENT_REMOTE_ACCESS_H

#include <stdbool.h>

#include "common/config/config.h"
#include "common/config/members.h"
#include "common/client/client_tls.h"
#include "common/client/remote_pool.h"

#define REMOTE_TOKEN_MAX 257 /* with its NUL */

struct remote_access;

/* config and own_token_path are borrowed and outlive it. The cluster's own token is read from its file when it is
 * needed. */
enum db_err remote_access_create(struct remote_access **out, const struct cluster_config *config,
				 const char *own_token_path, struct errmsg *em);
void remote_access_free(struct remote_access *a); /* NULL is fine */

/* Before the first request: connections to members use these certificates, which are borrowed, instead of the files. */
void remote_access_set_tls(struct remote_access *a, struct tls_members *tls);

/* Members that name hosts: their nodes and their hosts' endpoints are this cluster's own, too. Any thread. */
void remote_access_set_members(struct remote_access *a, const struct members *members);

/* Any thread. DB_OK: the address may be asked; token is "" when there is none for it. DB_INVALID: it is not allowed.
 * Other errors: its token file cannot be used. The message names the address. Wipe or drop the token after use. */
enum db_err remote_access_token(struct remote_access *a, const char *address, char token[REMOTE_TOKEN_MAX],
				struct errmsg *em);

/* The tries of one request to a partition of this cluster's group. Set the first two fields, and zero the rest. */
struct partition_tries {
	unsigned partition;
	const char *addresses; /* as in the catalog */
	unsigned failures;
	char address[REMOTE_ADDRESS_MAX]; /* of the current try */
	/* For remote_request. The pool logs and reports failures, and has the time to load the system's CAs. */
	bool may_skip_pool;
	bool has_partition_token, was_refused;
	bool is_repair; /* set by the caller: it needs no remote_access_allow_partitions() */
};

#define REMOTE_DISPLACED                                                                                               \
	"this partition's recorded address does not lead to it, so it sends nothing to the others. Copy a group with " \
	"`restore`, or run ALTER PARTITION n ADDRESS here for every other partition"

/* Until this call, remote_access_partition() fails with REMOTE_DISPLACED: the node may be a copy. Any thread. */
void remote_access_allow_partitions(struct remote_access *a);

/* Sets tries->address to the address that answered last, or to the one after a failed one, and gives the cluster's own
 * token. The catalog's addresses are always allowed. Send the request with remote_request.at_once. Any thread. */
enum db_err remote_access_partition(struct remote_access *a, struct partition_tries *tries,
				    char token[REMOTE_TOKEN_MAX], struct errmsg *em);
/* Call one of these after each try. The second returns true if another try should follow after a short pause: an
 * address is still untried, or the partition has failed for less than REMOTE_PATIENCE_MS, as in a failover. */
void remote_access_partition_answered(struct remote_access *a, const struct partition_tries *tries);
bool remote_access_partition_failed(struct remote_access *a, struct partition_tries *tries, uint64_t now_ms);
/* Call this after status 401. It switches between the first token and the partition token (common/auth/token_file.h),
 * and returns true if another try should follow. */
bool remote_access_partition_refused(struct remote_access *a, struct partition_tries *tries);
/* Sets this cluster's partition token. It is tried first from now on for the partition `known_to`, unless that is 0. */
void remote_access_set_partition_token(struct remote_access *a, const char *token, unsigned known_to);
bool remote_access_partition_fails(struct remote_access *a, unsigned partition); /* whether the last try has failed */

/* Records that the first token may have reached these addresses, which have commas between them. This cluster's own
 * are left out. See common/auth/token_exposure.h. */
enum db_err remote_access_note_exposure(const struct remote_access *a, const char *addresses, struct errmsg *em);

/* Fills *tls, how to ask address: member, or an address of this cluster or of one of its partitions, as its members ask
 * each other; one that remote.nodes names as that says; any other without TLS. For http_client_options.tls_of. Any
 * thread. */
void remote_access_tls(const void *access, const char *address, bool member, struct client_tls *tls);

/* Whether address fits pattern as described above. Pure. */
bool remote_access_matches(const char *pattern, const char *address);

#endif

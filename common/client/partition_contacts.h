/*
 * partition_contacts.h - how the partitions of a group have answered this node: which of a partition's addresses is
 * tried next, since when it has failed, and which token it takes. Any thread.
 */
#ifndef GRIZZLY_COMMON_CLIENT_PARTITION_CONTACTS_H
#define GRIZZLY_COMMON_CLIENT_PARTITION_CONTACTS_H

#include "common/client/remote_pool.h"

#define REMOTE_TOKEN_MAX 257 /* with its NUL */

#define REMOTE_DISPLACED                                                                                               \
	"this partition's recorded address does not lead to it, so it sends nothing to the others. Copy a group with " \
	"`restore`, or run ALTER PARTITION n ADDRESS here for every other partition"

/* The tries of one request to a partition of this cluster's group. Set the first two fields, and zero the rest. */
struct partition_tries {
	unsigned partition;
	const char *addresses; /* as in the catalog */
	unsigned failures;
	char address[REMOTE_ADDRESS_MAX]; /* of the current try */
	/* For remote_request. The pool logs and reports failures, and has the time to load the system's CAs. */
	bool may_skip_pool;
	bool has_partition_token, was_refused;
	bool is_repair;         /* set by the caller: it needs no partition_contacts_allow() */
	bool suits_any_release; /* set by the caller: it goes also to a partition that is too old */
};

struct partition_contacts *partition_contacts_create(void); /* NULL: memory is short */
void partition_contacts_free(struct partition_contacts *c); /* NULL is fine */

/* Until this call, partition_contacts_choose() fails with REMOTE_DISPLACED: the node may be a copy. */
void partition_contacts_allow(struct partition_contacts *c);
/* Sets this cluster's partition token. It is tried first from now on for the partition `known_to`, unless that is 0. */
void partition_contacts_set_token(struct partition_contacts *c, const char *token, unsigned known_to);
/* While a partition runs a release before 0.8.0, partition_contacts_choose() fails with PEER_TOO_OLD. */
void partition_contacts_set_too_old(struct partition_contacts *c, unsigned partition, bool is_too_old);

/* Sets tries->address to the address that answered last, or to the one after a failed one. It fills token only if it
 * sets tries->has_partition_token. */
enum db_err partition_contacts_choose(struct partition_contacts *c, struct partition_tries *tries,
				      char token[REMOTE_TOKEN_MAX], struct errmsg *em);
/* Call one of these after each try. The second returns true if another try should follow after a short pause: an
 * address is still untried, or the partition has failed for less than REMOTE_PATIENCE_MS, as in a failover. */
void partition_contacts_answered(struct partition_contacts *c, const struct partition_tries *tries);
bool partition_contacts_failed(struct partition_contacts *c, struct partition_tries *tries, uint64_t now_ms);
/* Call this after status 401. It switches between the first token and the partition token (common/auth/token_file.h),
 * and returns true if another try should follow. */
bool partition_contacts_refused(struct partition_contacts *c, struct partition_tries *tries);

bool partition_contacts_is_failing(struct partition_contacts *c, unsigned partition); /* whether the last try has */
/* Whether a partition that has been tried has this address. */
bool partition_contacts_has_address(struct partition_contacts *c, const char *address);

#endif

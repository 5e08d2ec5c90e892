/*
 * ownership.h - tells whether those who start or restore a cluster are the owner of one in a bucket. Pure.
 *
 * Two things survive the loss of all disks: the first token, if the options give it, and the place where the cluster
 * runs. Either may change, so a cluster stores hashes of all that it has had (cluster_record.h).
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_OWNERSHIP_H
#define GRIZZLY_COMMON_ARCHIVE_OWNERSHIP_H

#include <limits.h>

#include "common/auth/token_file.h"

#define OWNER_HASHES_MAX 64

struct owner {
	char token[TOKEN_LEN_MAX + 1]; /* the first token; "": there is none yet */
	bool gives_token;              /* by --token-file or GRIZZLY_TOKEN, so an empty host has it too */
	char place[PATH_MAX + 512];    /* this host's endpoint, and its data directory if the endpoint has no name */
};

struct hash_list {
	uint64_t items[OWNER_HASHES_MAX]; /* the oldest first, which goes when the list is full */
	size_t count;
};

struct owner_hashes {
	struct hash_list tokens, places;
	bool gives_token;
};

enum ownership {
	OWNERSHIP_FOREIGN,
	OWNERSHIP_UNKNOWN, /* the cluster has no hashes, or neither side is given a token */
	OWNERSHIP_PARTLY,  /* the token or the place is the same */
	OWNERSHIP_FULLY,
};

void hash_list_add(struct hash_list *list, uint64_t hash);

/* These return true if they have changed h. */
bool owner_hashes_add(struct owner_hashes *h, const uint8_t cluster_id[16], const struct owner *owner);
bool owner_hashes_add_place(struct owner_hashes *h, const uint8_t cluster_id[16], const char *place);
bool owner_hashes_have_place(const struct owner_hashes *h, const uint8_t cluster_id[16], const char *place);

enum ownership ownership_of(const struct owner_hashes *h, const uint8_t cluster_id[16], const struct owner *asker);
/* Whether the asker's restored cluster gets the tokens of this one. takes_archive: it archives where this one did. */
bool ownership_inherits_tokens(const struct owner_hashes *h, const uint8_t cluster_id[16], const struct owner *asker,
			       bool takes_archive);

#endif

/*
 * token_set.h - all tokens of a cluster as one value, and how the values of two hosts are merged. Pure.
 *
 * Every host may change its set at any time, also while it is cut off. Hosts that merge each other's sets, in any order
 * and any number of times, end with the same set:
 *
 * (1) A token that one set has revoked stays revoked.
 * (2) A set lists only the TOKEN_SET_REVOKED_MAX youngest revoked tokens. With a full list, every older token that the
 *     set lacks counts as revoked, unless it comes with a partition that is new to the set.
 * (3) Of two tokens with one name the younger is revoked, except in a group. So are the youngest beyond TOKEN_FILE_MAX.
 * (4) The first token that was set last wins.
 */
#ifndef GRIZZLY_COMMON_AUTH_TOKEN_SET_H
#define GRIZZLY_COMMON_AUTH_TOKEN_SET_H

#include <stdbool.h>

#include "common/auth/token_file.h"

#define TOKEN_SET_REVOKED_MAX 1000

struct revoked_token {
	uint64_t created_us;
	char id[TOKEN_ID_LEN + 1];
};

/* Zero-initialised it is empty. */
struct token_set {
	char first[TOKEN_LEN_MAX + 1]; /* the first token itself */
	uint64_t first_us;             /* when it was set; wall time, but above that of the token it replaced */
	struct token_file file;        /* oldest first */
	struct revoked_token *revoked; /* youngest first */
	size_t revoked_count;
};

void token_set_fini(struct token_set *s);
bool token_set_equal(const struct token_set *a, const struct token_set *b);
bool token_set_lists_as_revoked(const struct token_set *s, const char *id);

/* Merges other into s. DB_NOMEM: s is unchanged. */
enum db_err token_set_merge(struct token_set *s, const struct token_set *other, struct errmsg *em);
/* Adds the tokens that are new in file, and revokes those that it lacks. DB_NOMEM: s is unchanged. */
enum db_err token_set_take_file(struct token_set *s, const struct token_file *file, struct errmsg *em);
/* Replaces the first token if it differs. written_us: when its file was written. */
void token_set_take_first(struct token_set *s, const char *first, uint64_t written_us);

#endif

/*
 * token_share.h - D/tokens.shared: this host's token set (token_set.h), and the key that seals it (token_seal.h).
 *
 * The file exists once a cluster has admitted a second host or partition. It is the key in hex and the sealed set.
 * D/token and D/tokens still decide what nodes accept, and operators change only these: where they differ from the set,
 * that is a change made on this host. So they are written before the set, and D/token with first_us as its time of
 * modification: after a crash in between, the difference is the very change that was being stored.
 *
 * All paths are relative to the data directory, the current one.
 */
#ifndef GRIZZLY_COMMON_AUTH_TOKEN_SHARE_H
#define GRIZZLY_COMMON_AUTH_TOKEN_SHARE_H

#include "common/auth/token_seal.h"

#define TOKEN_SHARE_PATH "tokens.shared"
#define TOKEN_SHARE_ADVICE                                                                                             \
	"stop this host, remove \"token\" and \"tokens\", and copy \"tokens.shared\" from another host"

struct token_share {
	struct token_key key;
	struct token_set set;
	char partition_token[TOKEN_TEXT_LEN + 1]; /* set by token_share_merge_group() */
};

void token_share_fini(struct token_share *s);

/* DB_NOTFOUND: there is no such file. DB_CORRUPT, DB_IO, DB_NOMEM. */
enum db_err token_share_load(struct token_share *out, const uint8_t cluster_id[16], struct errmsg *em);
/* Merges into s the changes made on this host, and others. Then makes all three files say the same, durably; a missing
 * D/token and a missing, damaged, unreadable or foreign D/tokens are restored. The caller has held token_file_lock()
 * since it loaded s. */
enum db_err token_share_update(struct token_share *s, const struct token_set *others, struct errmsg *em);
/* Locks, loads and updates with no other set. DB_OK also if there is no such file. */
enum db_err token_share_repair(const uint8_t cluster_id[16], struct errmsg *em);

/* Loads s, or creates the file. Then merges this cluster's partition token, and the set of another partition, into the
 * files. DB_BUSY: the directory is locked. DB_FULL: tokens would be lost. The caller always finishes s. */
enum db_err token_share_merge_group(struct token_share *s, const uint8_t cluster_id[16], const struct token_set *other,
				    struct errmsg *em);
/* With the directory locked. These let a script revoke a name in each partition, one after the other. */
enum db_err token_share_note_revoked(const char *name, const uint8_t cluster_id[16], struct errmsg *em);
bool token_share_revoked_elsewhere(const char *name, const uint8_t cluster_id[16]);

/* For a host that joins: the content of the file, NUL-terminated. It is as secret as the first token. create: makes the
 * file, with a new key, if there is none. */
enum db_err token_share_export(struct buf *text, const uint8_t cluster_id[16], bool create, struct errmsg *em);
/* On the host that joins, before any node runs there: replaces all three files. */
enum db_err token_share_import(const char *text, const uint8_t cluster_id[16], struct errmsg *em);

#endif

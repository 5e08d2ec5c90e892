/*
 * auth.c - see auth.h. A table sorted by id behind a mutex that only a connection's first check takes.
 *
 * Invariant: generation counts up, under the mutex, with every change of what is accepted; a memo of an older one is
 * void.
 */
#include "common/auth/auth.h"

#include <endian.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/clock.h"

#define SECRET_SIZE 192 /* at least XXH3_SECRET_SIZE_MIN */

struct auth {
	uint8_t cluster_id[16];
	uint8_t secret[SECRET_SIZE]; /* of the memos' hash */
	atomic_uint_fast64_t generation;
	_Atomic uint64_t node_proof, roles_hash;
	pthread_mutex_t mutex;  /* guards what follows */
	struct token_file file; /* entries sorted by id */
	struct buf members;
	struct table_roles *roles;
	bool has_first;
	bool first_well_known;
	struct token_entry first; /* only its salt and hash */
	uint8_t shared_secret[TOKEN_HASH_SIZE];
};

enum db_err auth_create(struct auth **out, const uint8_t cluster_id[16], struct errmsg *em)
{
	struct auth *a = calloc(1, sizeof(*a));

	*out = a;
	if (a == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	arc4random_buf(a->secret, sizeof(a->secret));
	memcpy(a->cluster_id, cluster_id, sizeof(a->cluster_id));
	atomic_init(&a->generation, 1);
	pthread_mutex_init(&a->mutex, NULL);
	return DB_OK;
}

void auth_free(struct auth *a)
{
	if (a == NULL)
		return;
	pthread_mutex_destroy(&a->mutex);
	token_file_fini(&a->file);
	buf_fini(&a->members);
	table_roles_release(a->roles);
	explicit_bzero(a, sizeof(*a));
	free(a);
}

enum db_err auth_set_first(struct auth *a, const char *token, struct errmsg *em)
{
	static const uint8_t proof_salt[TOKEN_SALT_SIZE] = "node proof", secret_salt[TOKEN_SALT_SIZE] = "shared secret";
	uint8_t salt[TOKEN_SALT_SIZE], hash[TOKEN_HASH_SIZE], secret[TOKEN_HASH_SIZE];
	uint64_t proof[TOKEN_HASH_SIZE / sizeof(uint64_t)];

	arc4random_buf(salt, sizeof(salt));
	if (token_hash(hash, salt, a->cluster_id, token, strlen(token)) != DB_OK ||
	    token_hash(secret, secret_salt, a->cluster_id, token, strlen(token)) != DB_OK ||
	    token_hash((uint8_t *)proof, proof_salt, a->cluster_id, token, strlen(token)) != DB_OK)
		return errmsg_set(em, DB_NOMEM, "the token cannot be hashed");
	pthread_mutex_lock(&a->mutex);
	memcpy(a->first.salt, salt, sizeof(salt));
	memcpy(a->first.hash, hash, sizeof(hash));
	memcpy(a->shared_secret, secret, sizeof(secret));
	a->has_first = true;
	a->node_proof = le64toh(proof[0]);
	a->first_well_known = strcmp(token, AUTH_WELL_KNOWN) == 0;
	atomic_fetch_add(&a->generation, 1);
	pthread_mutex_unlock(&a->mutex);
	return DB_OK;
}

static int by_id(const void *a, const void *b)
{
	return memcmp(((const struct token_entry *)a)->id, ((const struct token_entry *)b)->id, TOKEN_ID_LEN);
}

void auth_set_file(struct auth *a, struct token_file *f)
{
	struct token_file old;

	if (f->count > 0)
		qsort(f->entries, f->count, sizeof(*f->entries), by_id);
	pthread_mutex_lock(&a->mutex);
	old = a->file;
	a->file = *f;
	atomic_fetch_add(&a->generation, 1);
	pthread_mutex_unlock(&a->mutex);
	token_file_fini(&old);
	*f = (struct token_file){0};
}

void auth_set_members(struct auth *a, struct buf *ids)
{
	pthread_mutex_lock(&a->mutex);
	buf_fini(&a->members);
	a->members = *ids;
	atomic_fetch_add(&a->generation, 1);
	pthread_mutex_unlock(&a->mutex);
}

void auth_set_roles(struct auth *a, struct table_roles *roles)
{
	struct table_roles *old;

	pthread_mutex_lock(&a->mutex);
	old = a->roles;
	a->roles = roles;
	atomic_fetch_add(&a->generation, 1);
	a->roles_hash = table_roles_hash(roles);
	pthread_mutex_unlock(&a->mutex);
	table_roles_release(old);
}

struct table_roles *auth_hold_roles(struct auth *a)
{
	struct table_roles *roles;

	pthread_mutex_lock(&a->mutex);
	roles = table_roles_hold(a->roles);
	pthread_mutex_unlock(&a->mutex);
	return roles;
}

uint64_t auth_roles_hash(const struct auth *a)
{
	return a->roles_hash;
}

uint64_t auth_file_checksum(struct auth *a)
{
	uint64_t checksum;

	pthread_mutex_lock(&a->mutex);
	checksum = a->file.checksum;
	pthread_mutex_unlock(&a->mutex);
	return checksum;
}

size_t auth_token_count(struct auth *a)
{
	size_t count;

	pthread_mutex_lock(&a->mutex);
	count = a->file.count - token_file_count_partitions(&a->file);
	pthread_mutex_unlock(&a->mutex);
	return count;
}

uint64_t auth_node_proof(const struct auth *a)
{
	return a->node_proof;
}

void auth_get_secret(struct auth *a, uint8_t out[TOKEN_HASH_SIZE])
{
	pthread_mutex_lock(&a->mutex);
	memcpy(out, a->shared_secret, sizeof(a->shared_secret));
	pthread_mutex_unlock(&a->mutex);
}

/* ---- checking */

static XXH128_hash_t digest_of(const struct auth *a, const char *token, size_t len)
{
	return XXH3_128bits_withSecret(token, len, a->secret, sizeof(a->secret));
}

static bool is_over(uint64_t expires_us)
{
	return expires_us != 0 && clock_wall_us() >= expires_us;
}

enum auth_role auth_remembered(struct auth *a, const struct auth_memo *memo, const char *token, size_t len)
{
	XXH128_hash_t digest;
	uint64_t differs;

	if (memo->generation != atomic_load_explicit(&a->generation, memory_order_acquire))
		return AUTH_NONE;
	digest = digest_of(a, token, len);
	differs = (memo->digest[0] ^ digest.low64) | (memo->digest[1] ^ digest.high64);
	return differs != 0 || is_over(memo->expires_us) ? AUTH_NONE : memo->grant.role;
}

static bool fits(const uint8_t issuer[16], const struct token_entry *e, const char *token, size_t len)
{
	uint8_t theirs[TOKEN_HASH_SIZE];

	return token_entry_hash(theirs, e, issuer, token, len) == DB_OK &&
	       CRYPTO_memcmp(theirs, e->hash, sizeof(theirs)) == 0;
}

/* The line of a token that the cluster with this id has issued, or NULL. */
static const struct token_entry *find(const struct auth *a, const uint8_t issuer[16], const char *token, size_t len)
{
	struct token_entry key, *e = NULL;

	if (a->file.count > 0 && token_id(key.id, issuer, token, len))
		e = bsearch(&key, a->file.entries, a->file.count, sizeof(key), by_id);
	if (e == NULL || !fits(issuer, e, token, len))
		return NULL;
	for (size_t at = 0; at < a->members.len; at += sizeof(a->cluster_id))
		if (memcmp(a->members.data + at, issuer, sizeof(a->cluster_id)) == 0)
			return e;
	return token_is_partition(e) ? NULL : e;
}

/* With the mutex held. On AUTH_OK memo has role and expiry. */
static enum auth_verdict judge(const struct auth *a, struct auth_memo *memo, const char *token, size_t len,
			       bool from_loopback, char name[TOKEN_NAME_MAX + 1])
{
	const struct token_entry *e = find(a, a->cluster_id, token, len);
	bool is_first = e == NULL && a->has_first && fits(a->cluster_id, &a->first, token, len);

	for (size_t i = 0; e == NULL && !is_first && i < a->file.count; i++)
		if (token_is_partition(&a->file.entries[i]))
			e = find(a, a->file.entries[i].salt, token, len);
	if (e != NULL) {
		if (is_over(e->expires_us)) {
			memcpy(name, e->name, sizeof(e->name));
			return AUTH_EXPIRED;
		}
		memo->grant.role = e->role;
		if (e->role_id != 0)
			memo->grant = table_roles_grant(a->roles, e->role_id);
		memo->expires_us = e->expires_us;
		strcpy(memo->name, token_is_partition(e) ? "" : e->name);
		return AUTH_OK;
	}
	if (!is_first)
		return AUTH_UNKNOWN;
	if (a->first_well_known && !from_loopback)
		return AUTH_NOT_HERE;
	memo->grant.role = AUTH_ADMIN;
	memo->expires_us = 0;
	return AUTH_OK;
}

enum auth_verdict auth_check(struct auth *a, struct auth_memo *memo, const char *token, size_t len, bool from_loopback,
			     char name[TOKEN_NAME_MAX + 1])
{
	XXH128_hash_t digest = digest_of(a, token, len);
	enum auth_verdict verdict;

	name[0] = '\0';
	*memo = (struct auth_memo){0};
	pthread_mutex_lock(&a->mutex);
	verdict = judge(a, memo, token, len, from_loopback, name);
	if (verdict == AUTH_OK) {
		memo->generation = atomic_load(&a->generation);
		memo->digest[0] = digest.low64;
		memo->digest[1] = digest.high64;
	}
	pthread_mutex_unlock(&a->mutex);
	return verdict;
}

bool auth_same_token(const char *a, const char *b)
{
	size_t len = strlen(a);

	return len == strlen(b) && CRYPTO_memcmp(a, b, len) == 0;
}

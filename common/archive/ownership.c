/* ownership.c - see ownership.h. */
#include "common/archive/ownership.h"

#include <assert.h>
#include <openssl/evp.h>
#include <string.h>
#include <xxhash.h>

/* A person may have chosen the token, and the hashes are not encrypted. So guessing must be slow. */
#define TOKEN_HASH_ROUNDS 20000

static uint64_t hash_token(const uint8_t cluster_id[16], const char *token)
{
	uint8_t hash[8];
	const int is_done = PKCS5_PBKDF2_HMAC(token, -1, cluster_id, 16, TOKEN_HASH_ROUNDS, EVP_sha256(), 8, hash);

	assert(is_done);
	return load_u64le(hash) >> 1; /* JSON's integers are signed */
}

static uint64_t hash_place(const uint8_t cluster_id[16], const char *place)
{
	return XXH3_64bits_withSeed(place, strlen(place), load_u64le(cluster_id)) >> 1;
}

static bool has(const struct hash_list *list, uint64_t hash)
{
	for (size_t i = 0; i < list->count; i++)
		if (list->items[i] == hash)
			return true;
	return false;
}

void hash_list_add(struct hash_list *list, uint64_t hash)
{
	if (list->count == OWNER_HASHES_MAX)
		memmove(list->items, list->items + 1, --list->count * sizeof(hash));
	list->items[list->count++] = hash;
}

static bool add_if_new(struct hash_list *list, uint64_t hash)
{
	if (has(list, hash))
		return false;
	hash_list_add(list, hash);
	return true;
}

bool owner_hashes_add_place(struct owner_hashes *h, const uint8_t cluster_id[16], const char *place)
{
	return add_if_new(&h->places, hash_place(cluster_id, place));
}

bool owner_hashes_add(struct owner_hashes *h, const uint8_t cluster_id[16], const struct owner *owner)
{
	bool has_changed = owner->gives_token && !h->gives_token;

	h->gives_token |= owner->gives_token;
	has_changed |= add_if_new(&h->tokens, hash_token(cluster_id, owner->token));
	return owner_hashes_add_place(h, cluster_id, owner->place) || has_changed;
}

bool owner_hashes_have_place(const struct owner_hashes *h, const uint8_t cluster_id[16], const char *place)
{
	return has(&h->places, hash_place(cluster_id, place));
}

static bool has_token(const struct owner_hashes *h, const uint8_t cluster_id[16], const struct owner *asker)
{
	return h->tokens.count > 0 && asker->token[0] != '\0' && has(&h->tokens, hash_token(cluster_id, asker->token));
}

/* A token that is not given is lost with the disk. It adds nothing to the place, so that a running cluster finds the
 * same as its empty host would. */
enum ownership ownership_of(const struct owner_hashes *h, const uint8_t cluster_id[16], const struct owner *asker)
{
	const bool is_token = has_token(h, cluster_id, asker);
	const bool is_place = owner_hashes_have_place(h, cluster_id, asker->place);

	if (is_token || is_place)
		return is_token && is_place && h->gives_token ? OWNERSHIP_FULLY : OWNERSHIP_PARTLY;
	return h->tokens.count == 0 || (!h->gives_token && !asker->gives_token) ? OWNERSHIP_UNKNOWN : OWNERSHIP_FOREIGN;
}

bool ownership_inherits_tokens(const struct owner_hashes *h, const uint8_t cluster_id[16], const struct owner *asker,
			       bool takes_archive)
{
	const bool is_place = owner_hashes_have_place(h, cluster_id, asker->place);

	if (has_token(h, cluster_id, asker))
		return is_place || takes_archive;
	return is_place && takes_archive && !asker->gives_token;
}

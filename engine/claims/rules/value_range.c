/* value_range.c - see value_range.h. A sort key has the storage class, the value padded with zeros, and a side. */
#include "engine/claims/rules/value_range.h"

#include <string.h>
#include <xxhash.h>

#include "common/base/buf.h"

#define VALUE_SIZE       (SORT_KEY_SIZE - 2)
#define SIDE             (SORT_KEY_SIZE - 1)
#define HASHED_BYTES_MAX 64 /* the last ones, because the key has the first */
#define SIGN_BIT         ((uint64_t)1 << 63)

enum { CLASS_NULL = 1, CLASS_NUMBER, CLASS_TEXT, CLASS_BLOB };
enum { JUST_BELOW, AT_VALUE, JUST_ABOVE };

static void put_big_endian(uint8_t *out, uint64_t bits)
{
	store_u64le(out, __builtin_bswap64(bits));
}

/* A large integer is the nearest double, followed by the difference. */
static void put_number(uint8_t *out, const struct query_value *v)
{
	const double real = v->type == QUERY_REAL ? v->real + 0.0 : (double)v->integer; /* The sum turns -0 into 0. */
	uint64_t bits, difference = 0;

	if (v->type == QUERY_INTEGER)
		difference = (uint64_t)v->integer - (real >= 0x1p63 ? SIGN_BIT : (uint64_t)(int64_t)real);
	memcpy(&bits, &real, sizeof(bits));
	put_big_endian(out, (bits & SIGN_BIT) != 0 ? ~bits : bits | SIGN_BIT);
	put_big_endian(out + sizeof(bits), difference ^ SIGN_BIT);
}

static size_t trimmed_length(const struct query_value *v)
{
	size_t len = v->data.len;

	while (v->type == QUERY_TEXT && len > 0 && v->data.bytes[len - 1] == ' ')
		len--;
	return len;
}

static void put_bytes(uint8_t *out, const struct query_value *v, size_t len, bool folds_case)
{
	if (len > 0)
		memcpy(out, v->data.bytes, len);
	if (!folds_case || v->type != QUERY_TEXT)
		return;
	for (size_t i = 0; i < len; i++)
		out[i] |= out[i] >= 'A' && out[i] <= 'Z' ? 0x20 : 0;
}

/* Returns whether no other value has this key. Blobs that differ in their final zeros have the same. */
static bool put_key(uint8_t *key, const struct query_value *v, enum collation collation)
{
	size_t len;

	memset(key, 0, SORT_KEY_SIZE);
	key[SIDE] = AT_VALUE;
	if (v->type == QUERY_NULL) {
		key[0] = CLASS_NULL;
		return true;
	}
	if (v->type == QUERY_INTEGER || v->type == QUERY_REAL) {
		key[0] = CLASS_NUMBER;
		put_number(key + 1, v);
		return true;
	}
	len = collation == COLLATION_RTRIM ? trimmed_length(v) : v->data.len;
	key[0] = v->type == QUERY_TEXT ? CLASS_TEXT : CLASS_BLOB;
	put_bytes(key + 1, v, len < VALUE_SIZE ? len : VALUE_SIZE, collation == COLLATION_NOCASE);
	if (v->type != QUERY_TEXT)
		return false;
	if (len > 0 && key[len < VALUE_SIZE ? len : VALUE_SIZE] == 0) /* It follows the text without its final zeros. */
		key[SIDE] = JUST_ABOVE;
	return len < VALUE_SIZE && key[SIDE] == AT_VALUE;
}

static uint64_t hash_of(const struct query_value *v, const uint8_t *key)
{
	struct query_value tail = *v;
	uint8_t folded[HASHED_BYTES_MAX];
	size_t len, hashed;

	if (key[0] <= CLASS_NUMBER || (len = trimmed_length(v)) == 0)
		return XXH3_64bits(key, key[0] == CLASS_NUMBER ? SORT_KEY_SIZE : 1) | 1;
	hashed = len < sizeof(folded) ? len : sizeof(folded);
	tail.data.bytes += len - hashed;
	put_bytes(folded, &tail, hashed, true);
	return XXH3_64bits_withSeed(folded, hashed, len) | 1;
}

/* NOCASE compares only the lengths of two texts after a common zero. */
static bool has_unknown_order(const struct query_value *v, enum collation collation)
{
	return collation == COLLATION_UNKNOWN ||
	       (collation == COLLATION_NOCASE && v->data.len > 0 && memchr(v->data.bytes, 0, v->data.len) != NULL);
}

struct value_range value_range_of(enum comparison comparison, const struct query_value *v, enum collation collation)
{
	struct value_range r = {0};
	uint8_t key[SORT_KEY_SIZE];
	const bool is_exact = put_key(key, v, collation);

	memset(r.high, UINT8_MAX, sizeof(r.high));
	if (v->type == QUERY_TEXT && has_unknown_order(v, collation))
		return r;
	if (comparison == COMPARE_EQUAL || comparison == COMPARE_ALIKE)
		r.hash = hash_of(v, key);
	if (v->type == QUERY_TEXT && comparison == COMPARE_ALIKE)
		return r;
	if (is_exact && (comparison == COMPARE_BELOW || comparison == COMPARE_ABOVE))
		key[SIDE] = comparison == COMPARE_BELOW ? JUST_BELOW : JUST_ABOVE;
	if (comparison != COMPARE_BELOW && comparison != COMPARE_AT_MOST)
		memcpy(r.low, key, sizeof(key));
	if (comparison != COMPARE_ABOVE && comparison != COMPARE_AT_LEAST)
		memcpy(r.high, key, sizeof(key));
	return r;
}

static bool is_below(const uint8_t *a, const uint8_t *b)
{
	return memcmp(a, b, SORT_KEY_SIZE) < 0;
}

bool value_range_precedes(const struct value_range *a, const struct value_range *b)
{
	return is_below(a->high, b->low);
}

bool value_ranges_overlap(const struct value_range *a, const struct value_range *b)
{
	if (a->hash != 0 && b->hash != 0 && a->hash != b->hash)
		return false;
	return !value_range_precedes(a, b) && !value_range_precedes(b, a);
}

bool value_range_intersect(struct value_range *r, const struct value_range *other)
{
	const bool overlaps = value_ranges_overlap(r, other);

	if (r->hash == 0)
		r->hash = other->hash;
	if (is_below(r->low, other->low))
		memcpy(r->low, other->low, SORT_KEY_SIZE);
	if (is_below(other->high, r->high))
		memcpy(r->high, other->high, SORT_KEY_SIZE);
	return overlaps;
}

void value_range_widen(struct value_range *r, const struct value_range *other)
{
	if (r->hash != other->hash)
		r->hash = 0;
	if (is_below(other->low, r->low))
		memcpy(r->low, other->low, SORT_KEY_SIZE);
	if (is_below(r->high, other->high))
		memcpy(r->high, other->high, SORT_KEY_SIZE);
}

/*
 * fingerprint.c - query_request_id_ok(), query_request_fingerprint() and query_values_hash() of request.h. Pure, cannot
 * fail.
 *
 * Everything that enters the hash enters with its length and its type, so that no two requests run into the same bytes.
 * Named parameters are hashed one by one and combined with XOR: an object has no order, and some languages shuffle it.
 */
#include "common/api/request.h"

#include <endian.h>
#include <string.h>
#define XXH_INLINE_ALL /* each parameter takes four short hashes, on the writer's thread */
#include <xxhash.h>

#include "common/base/buf.h"
#include "common/base/text.h"

bool query_request_id_ok(const char *id, size_t len)
{
	const unsigned char *p = (const unsigned char *)id;
	size_t at, n;

	if (len == 0 || len > QUERY_REQUEST_ID_MAX)
		return false;
	for (at = 0; at < len; at += n) {
		n = text_utf8_size(id + at, len - at);
		if (n == 0 || p[at] < 0x20 || p[at] == 0x7f || (p[at] == 0xc2 && p[at + 1] < 0xa0))
			return false;
	}
	return true;
}

/* A hash so far. Each item is hashed by itself and chained with what was before it; so it needs no memory. */
struct chain {
	XXH128_hash_t hash;
};

static void add_bytes(struct chain *c, const void *bytes, size_t len)
{
	XXH128_hash_t item = len > 0 ? XXH3_128bits(bytes, len) : (XXH128_hash_t){0, 0};
	uint64_t block[] = {htole64(c->hash.low64), htole64(c->hash.high64), htole64(item.low64), htole64(item.high64),
			    htole64(len)};

	c->hash = XXH3_128bits(block, sizeof(block));
}

static void add_u64(struct chain *c, uint64_t v)
{
	uint8_t bytes[8];

	store_u64le(bytes, v);
	add_bytes(c, bytes, sizeof(bytes));
}

static void add_value(struct chain *c, const struct query_value *v)
{
	uint64_t bits;

	add_u64(c, (uint64_t)v->type);
	switch (v->type) {
	case QUERY_NULL:
		break;
	case QUERY_INTEGER:
		add_u64(c, (uint64_t)v->integer);
		break;
	case QUERY_REAL:
		memcpy(&bits, &v->real, sizeof(bits));
		add_u64(c, bits);
		break;
	case QUERY_TEXT:
	case QUERY_BLOB:
		add_bytes(c, v->data.bytes, v->data.len);
		break;
	}
}

static void add_params(struct chain *c, const struct query_statement *s)
{
	struct chain all = {0}, one;
	size_t i;

	add_u64(c, s->param_count);
	if (s->param_count == 0)
		return;
	add_u64(c, s->params[0].name != NULL);
	for (i = 0; i < s->param_count; i++) {
		if (s->params[i].name == NULL) {
			add_value(c, &s->params[i].value);
			continue;
		}
		memset(&one, 0, sizeof(one));
		add_bytes(&one, s->params[i].name, strlen(s->params[i].name));
		add_value(&one, &s->params[i].value);
		all.hash.low64 ^= one.hash.low64;
		all.hash.high64 ^= one.hash.high64;
	}
	add_u64(c, all.hash.low64);
	add_u64(c, all.hash.high64);
}

void query_request_fingerprint(const struct query_request *r, uint8_t out[QUERY_FINGERPRINT_SIZE])
{
	struct chain c = {0};
	size_t i;

	if (r->fingerprint != NULL) {
		memcpy(out, r->fingerprint, QUERY_FINGERPRINT_SIZE);
		return;
	}
	if (r->asked != NULL)
		r = r->asked;
	add_u64(&c, QUERY_FINGERPRINT_VERSION);
	add_u64(&c, (uint64_t)r->format | (r->integer_texts ? 1u << 8 : 0) | (r->qualifies_columns ? 1u << 9 : 0));
	add_u64(&c, r->from_statements);
	add_u64(&c, r->statement_count);
	for (i = 0; i < r->statement_count; i++) {
		add_bytes(&c, r->statements[i].sql, r->statements[i].sql_len);
		add_params(&c, &r->statements[i]);
	}
	store_u64le(out, c.hash.low64);
	store_u64le(out + 8, c.hash.high64);
}

uint64_t query_values_hash(const struct query_statement *s)
{
	struct chain c = {0};

	if (s->param_count == 0)
		return 0;
	add_params(&c, s);
	return c.hash.low64;
}

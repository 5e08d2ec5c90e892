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

/* Each item is hashed by itself and chained with the hash so far, which needs no memory. */
static void add_bytes(XXH128_hash_t *c, const void *bytes, size_t len)
{
	XXH128_hash_t item = len > 0 ? XXH3_128bits(bytes, len) : (XXH128_hash_t){0, 0};
	uint64_t block[] = {htole64(c->low64), htole64(c->high64), htole64(item.low64), htole64(item.high64),
			    htole64(len)};

	*c = XXH3_128bits(block, sizeof(block));
}

static void add_u64(XXH128_hash_t *c, uint64_t v)
{
	add_bytes(c, &(uint64_t){htole64(v)}, sizeof(v));
}

static void add_value(XXH128_hash_t *c, const struct query_value *v)
{
	add_u64(c, (uint64_t)v->type);
	if (v->type == QUERY_TEXT || v->type == QUERY_BLOB)
		add_bytes(c, v->data.bytes, v->data.len);
	else if (v->type != QUERY_NULL)
		add_u64(c, (uint64_t)v->integer); /* or the bits of a real */
}

static void add_params(XXH128_hash_t *c, const struct query_statement *s)
{
	XXH128_hash_t all = {0}, one;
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
		all.low64 ^= one.low64;
		all.high64 ^= one.high64;
	}
	add_u64(c, all.low64);
	add_u64(c, all.high64);
}

void query_request_fingerprint(const struct query_request *r, uint8_t out[QUERY_FINGERPRINT_SIZE])
{
	XXH128_hash_t c = {0};
	size_t i;

	if (r->fingerprint == NULL && r->asked != NULL)
		r = r->asked;
	if (r->fingerprint != NULL) {
		memcpy(out, r->fingerprint, QUERY_FINGERPRINT_SIZE);
		return;
	}
	add_u64(&c, QUERY_FINGERPRINT_VERSION);
	add_u64(&c, (uint64_t)r->format | (r->integer_texts ? 1u << 8 : 0) | (r->qualifies_columns ? 1u << 9 : 0));
	add_u64(&c, r->from_statements);
	add_u64(&c, r->statement_count);
	for (i = 0; i < r->statement_count; i++) {
		add_bytes(&c, r->statements[i].sql, r->statements[i].sql_len);
		add_params(&c, &r->statements[i]);
	}
	store_u64le(out, c.low64);
	store_u64le(out + 8, c.high64);
}

uint64_t query_values_hash(const struct query_statement *s)
{
	XXH128_hash_t c = {0};

	if (s->param_count == 0)
		return 0;
	add_params(&c, s);
	return c.low64;
}

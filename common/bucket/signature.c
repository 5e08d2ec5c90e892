/* signature.c - see signature.h. */
#include "common/bucket/signature.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/hex.h"

#define ALGORITHM "AWS4-HMAC-SHA256"
#define HEX_SIZE  (2 * SHA256_DIGEST_LENGTH + 1)

static bool sha256_hex(char out[HEX_SIZE], const void *bytes, size_t len)
{
	uint8_t hash[SHA256_DIGEST_LENGTH];

	if (!EVP_Digest(bytes, len, hash, NULL, EVP_sha256(), NULL))
		return false;
	hex_format(out, hash, sizeof(hash));
	return true;
}

/* A PUT needs Content-MD5 too: SeaweedFS does not verify the SHA-256, and a bucket with Object Lock requires it. */
bool signature_hash_body(struct signature *s, const void *body, size_t len)
{
	uint8_t md5[16];

	s->md5[0] = '\0';
	if (body != NULL) {
		if (!EVP_Digest(body, len, md5, NULL, EVP_md5(), NULL))
			return false;
		EVP_EncodeBlock((uint8_t *)stpcpy(s->md5, "content-md5:"), md5, sizeof(md5));
	}
	return sha256_hex(stpcpy(s->sha256, "x-amz-content-sha256:"), body, len);
}

static const char *value_of(const char *header)
{
	return strchr(header, ':') + 1;
}

/* Hashes the canonical request. names receives the list of the signed headers. */
static bool hash_request(char out[HEX_SIZE], char *names, const struct signature *s, const char *method,
			 const char *path)
{
	const char *query = strchrnul(path, '?');
	struct buf text = {0};
	char *end = names;
	bool ok;

	buf_printf(&text, "%s\n%.*s\n%s\n", method, (int)(query - path), path, query + (*query == '?'));
	for (const char *const *header = s->headers; *header != NULL; header++) {
		buf_printf(&text, "%s\n", *header);
		end += sprintf(end, "%s%.*s", end > names ? ";" : "", (int)strcspn(*header, ":"), *header);
	}
	buf_printf(&text, "\n%s\n%s", names, value_of(s->sha256));
	ok = !text.failed && sha256_hex(out, text.data, text.len);
	buf_fini(&text);
	return ok;
}

/* Each HMAC is the key of the next one. */
static bool chain_hmacs(char out[HEX_SIZE], const char *secret, const char *const *texts)
{
	uint8_t key[CREDENTIALS_KEY_MAX + 4], mac[SHA256_DIGEST_LENGTH];
	int len = snprintf((char *)key, sizeof(key), "AWS4%s", secret);

	for (; *texts != NULL; texts++, len = sizeof(mac)) {
		if (HMAC(EVP_sha256(), key, len, (const uint8_t *)*texts, strlen(*texts), mac, NULL) == NULL)
			return false;
		memcpy(key, mac, sizeof(mac));
	}
	hex_format(out, key, sizeof(mac));
	return true;
}

bool signature_sign(struct signature *s, const char *method, const struct location *l, const char *path,
		    const struct credentials *c, uint64_t now_us)
{
	char day[16], scope[112], names[112], hash[HEX_SIZE], text[256];
	const char **header = s->headers;

	clock_format(day, sizeof(day), now_us, "%Y%m%d");
	clock_format(s->date, sizeof(s->date), now_us, "x-amz-date:%Y%m%dT%H%M%SZ");
	snprintf(scope, sizeof(scope), "%s/%s/s3/aws4_request", day, l->region);
	snprintf(s->host, sizeof(s->host), "host:%s", strrchr(l->base_url, '/') + 1);
	snprintf(s->token, sizeof(s->token), "x-amz-security-token:%s", c->token);

	/* The signed headers must be in alphabetical order. */
	memset(s->headers, 0, sizeof(s->headers));
	if (s->md5[0] != '\0') {
		*header++ = s->md5;
		*header++ = "content-type:application/octet-stream";
	}
	*header++ = s->host;
	*header++ = s->sha256;
	*header++ = s->date;
	if (c->token[0] != '\0')
		*header++ = s->token;

	if (!hash_request(hash, names, s, method, path))
		return false;
	snprintf(text, sizeof(text), ALGORITHM "\n%s\n%s\n%s", value_of(s->date), scope, hash);
	if (!chain_hmacs(hash, c->secret, (const char *[]){day, l->region, "s3", "aws4_request", text, NULL}))
		return false;
	snprintf(s->authorization, sizeof(s->authorization),
		 "Authorization: " ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s", c->key_id, scope,
		 names, hash);
	*header = s->authorization;
	return true;
}

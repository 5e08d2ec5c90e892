/* host_message.c - see host_message.h. */
#include "supervisor/net/host_message.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>

#include "common/base/hex.h"
#include "common/config/bind.h"

#define REFUSAL    "refused"
#define REFUSAL_BY REFUSAL " by "

/* False: memory is short. */
static bool sign(char out[HOST_SIGNATURE_LEN + 1], const char *key, const char *request, const void *body, size_t len)
{
	unsigned char mac[HOST_SIGNATURE_LEN / 2];
	struct buf covered = {0};
	bool ok;

	buf_puts(&covered, request == NULL ? "grizzly request " : "grizzly answer ");
	if (request != NULL)
		buf_put(&covered, request, HOST_SIGNATURE_LEN);
	buf_put(&covered, body, len);
	ok = !covered.failed && HMAC(EVP_sha256(), key, (int)strlen(key), covered.data, covered.len, mac, NULL) != NULL;
	if (ok)
		hex_format(out, mac, sizeof(mac));
	buf_fini(&covered);
	return ok;
}

void host_message_put(struct buf *out, const char *key, const char *request, const struct json *body)
{
	char signature[HOST_SIGNATURE_LEN + 1];
	struct buf text = {0};

	json_write(&text, body);
	if (!text.failed && sign(signature, key, request, text.data, text.len)) {
		buf_puts(out, signature);
		buf_put(out, text.data, text.len);
	} else {
		out->failed = true;
	}
	buf_fini(&text);
}

struct json *host_message_get(const char *text, size_t len, const char *key, const char *request)
{
	char signature[HOST_SIGNATURE_LEN + 1];

	if (len <= HOST_SIGNATURE_LEN ||
	    !sign(signature, key, request, text + HOST_SIGNATURE_LEN, len - HOST_SIGNATURE_LEN) ||
	    CRYPTO_memcmp(signature, text, HOST_SIGNATURE_LEN) != 0)
		return NULL;
	return json_parse(text + HOST_SIGNATURE_LEN, len - HOST_SIGNATURE_LEN, NULL);
}

bool host_message_mentions(const char *text, size_t len, const char *key, const char *value)
{
	char member[MEMBERS_HOST_MAX + 32];

	snprintf(member, sizeof(member), "\"%s\":\"%s%s", key, value, value[0] != '\0' ? "\"" : "");
	return len > 0 && memmem(text, len, member, strlen(member)) != NULL;
}

void host_message_put_refusal(struct buf *out, const char *name)
{
	buf_printf(out, "%s%s", name[0] != '\0' ? REFUSAL_BY : REFUSAL, name);
}

bool host_message_get_refuser(char name[MEMBERS_HOST_MAX], const char *text, size_t len)
{
	const size_t skip = strlen(REFUSAL_BY);

	if (len <= skip || len - skip >= MEMBERS_HOST_MAX || memcmp(text, REFUSAL_BY, skip) != 0)
		return false;
	memcpy(name, text + skip, len - skip);
	name[len - skip] = '\0';
	return strlen(name) == len - skip && (members_host_is_name(name) || bind_is_address(name));
}

struct json *host_message_new(const char *command)
{
	struct json *body = json_new_object();

	json_add_string(body, "command", command);
	return body;
}

bool host_message_is(const struct json *body, const char *command)
{
	return json_string_is(body, "command", command);
}

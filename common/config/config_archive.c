/* config_archive.c - the settings that name a bucket: "archive.url", "archive.endpoint" and "archive.region". */
#include <stdio.h>
#include <string.h>

#include "common/config/config_key.h"

#define LOWER_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"
#define NAME_CHARS   LOWER_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ-_"

/* HTTP clients and stores rewrite a path with an empty part, "." or "..", so such a prefix would name other objects. */
static bool is_prefix(const char *text)
{
	size_t len;

	for (; *text != '\0'; text += len + (text[len] == '/')) {
		len = strspn(text, NAME_CHARS ".");
		if (len <= 2 && strspn(text, ".") == len)
			return false;
	}
	return true;
}

bool config_parse_bucket_url(struct config_bucket_url *out, const char *url)
{
	const char *prefix;
	size_t len;

	if (strncmp(url, "s3://", 5) != 0 || strlen(url) >= CONFIG_URL_MAX)
		return false;
	url += 5;
	len = strspn(url, LOWER_DIGITS "-_.");
	prefix = url + len + (url[len] == '/');
	if (strspn(url, LOWER_DIGITS) == 0 || len >= sizeof(out->bucket) || len != strcspn(url, "/") ||
	    !is_prefix(prefix))
		return false;
	snprintf(out->bucket, sizeof(out->bucket), "%.*s", (int)len, url);
	len = strlen(prefix);
	snprintf(out->prefix, sizeof(out->prefix), "%.*s", (int)(len - (len > 0 && prefix[len - 1] == '/')), prefix);
	return true;
}

static bool is_bucket_url(const char *text)
{
	struct config_bucket_url url;

	return config_parse_bucket_url(&url, text);
}

static bool is_endpoint(const char *text)
{
	size_t scheme = strncmp(text, "https://", 8) == 0 ? 8 : strncmp(text, "http://", 7) == 0 ? 7 : 0;
	const char *host = text + scheme + (strncmp(text + scheme, "{bucket}.", 9) == 0 ? 9 : 0);
	size_t len = strspn(host, NAME_CHARS ".:[]");
	char address[CONFIG_REMOTE_ADDRESS_MAX + 8];

	if (scheme == 0 || len == 0 || (host[len] != '\0' && strcmp(host + len, "/") != 0))
		return false;
	snprintf(address, sizeof(address), "%.*s%s", (int)len, host,
		 host[len - 1] == ']' || strchr(host, ':') == NULL ? ":1" : ""); /* the port is optional */
	return config_is_address(address);
}

static bool is_region(const char *text)
{
	return text[strspn(text, NAME_CHARS)] == '\0';
}

const struct config_type config_bucket = {
    config_read_text, config_add_text, "s3://BUCKET/PREFIX; BUCKET in lower case, PREFIX of letters, digits and -_./",
    is_bucket_url};
const struct config_type config_endpoint = {config_read_text, config_add_text,
					    "http://HOST[:PORT] or https://HOST[:PORT]", is_endpoint};
const struct config_type config_region = {config_read_text, config_add_text, "a region name", is_region};

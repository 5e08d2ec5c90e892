/* location.c - see location.h. */
#include "common/bucket/location.h"

#include <stdio.h>

#include "common/client/http_blocking.h"

#define HOST_LABEL "abcdefghijklmnopqrstuvwxyz0123456789-"
#define NAME       HOST_LABEL "ABCDEFGHIJKLMNOPQRSTUVWXYZ_."
#define PAGE_KEYS  1000

#define BUCKET_MARK "://{bucket}."

static bool has_plain_segments(const char *path)
{
	for (;; path++) {
		size_t len = strcspn(path, "/");

		if (len <= 2 && strspn(path, ".") == len)
			return false;
		path += len;
		if (*path == '\0')
			return true;
	}
}

const char *location_aws_domain(const char *region)
{
	return strncmp(region, "cn-", 3) == 0 ? "amazonaws.com.cn" : "amazonaws.com";
}

static bool set_endpoint(struct location *l, const char *endpoint)
{
	const char *host = strstr(endpoint, "://"), *path;
	char *port;

	if (host == NULL || strlen(endpoint) >= sizeof(l->base_url) || !http_url_is_valid(endpoint))
		return false;
	path = strchrnul(host + 3, '/');
	memcpy(l->base_url, endpoint, (size_t)(path - endpoint));
	/* A proxy may remove the default port from the Host header, which is signed. */
	port = strrchr(l->base_url, ':');
	if (strcmp(port, endpoint[4] == 's' ? ":443" : ":80") == 0)
		*port = '\0';
	return strlen(path) <= 1;
}

static bool set_virtual_host(struct location *l, const char *endpoint, const char *bucket)
{
	const char *mark = strstr(endpoint, BUCKET_MARK);
	char url[sizeof(l->base_url) + 1]; /* set_endpoint() refuses a truncated one */

	snprintf(url, sizeof(url), "%.*s://%s.%s", (int)(mark - endpoint), endpoint, bucket,
		 mark + strlen(BUCKET_MARK));
	l->root[0] = '\0';
	return set_endpoint(l, url);
}

static void set_aws_endpoint(struct location *l, const char *bucket, const char *region)
{
	/* AWS's wildcard certificate covers only one label, so a bucket with a dot in its name stays in the path. */
	bool in_host = bucket[strspn(bucket, HOST_LABEL)] == '\0';

	snprintf(l->base_url, sizeof(l->base_url), "https://%s%ss3.%s.%s", in_host ? bucket : "", in_host ? "." : "",
		 region, location_aws_domain(region));
	if (in_host)
		l->root[0] = '\0';
}

/* The messages do not repeat the URLs, which may contain a password by mistake. */
enum db_err location_init(struct location *l, const char *url, const char *endpoint, const char *region,
			  struct errmsg *em)
{
	struct config_bucket_url parts;

	memset(l, 0, sizeof(*l));
	if (!config_parse_bucket_url(&parts, url))
		return errmsg_set(em, DB_INVALID,
				  "the URL must be s3://BUCKET/PREFIX; PREFIX may have letters, digits and \"-_./\"");
	if (strlen(region) >= sizeof(l->region) || region[strspn(region, NAME)] != '\0')
		return errmsg_set(em, DB_INVALID, "archive.region or AWS_REGION must be a name such as us-east-1");
	strcpy(l->region, region);
	snprintf(l->url, sizeof(l->url), "s3://%s%s%s", parts.bucket, parts.prefix[0] != '\0' ? "/" : "", parts.prefix);
	snprintf(l->root, sizeof(l->root), "/%s", parts.bucket);
	if (parts.prefix[0] != '\0')
		snprintf(l->prefix, sizeof(l->prefix), "%s/", parts.prefix);
	if (endpoint[0] == '\0')
		set_aws_endpoint(l, parts.bucket, region);
	else if (strstr(endpoint, BUCKET_MARK) != NULL ? !set_virtual_host(l, endpoint, parts.bucket)
						       : !set_endpoint(l, endpoint))
		return errmsg_set(em, DB_INVALID, "archive.endpoint must be http://HOST[:PORT] or https://HOST[:PORT]");
	return DB_OK;
}

void location_put_encoded(struct buf *out, const char *text, const char *keep)
{
	for (; *text != '\0'; text++)
		if (strchr(NAME "~", *text) != NULL || strchr(keep, *text) != NULL)
			buf_put_u8(out, (uint8_t)*text);
		else
			buf_printf(out, "%%%02X", (uint8_t)*text);
}

bool location_put_object(struct buf *out, const struct location *l, const char *name)
{
	buf_printf(out, "%s/%s", l->root, l->prefix);
	location_put_encoded(out, name, "/");
	buf_put_u8(out, 0);
	return has_plain_segments(name);
}

static void put_key_parameter(struct buf *out, const char *parameter, const struct location *l, const char *name)
{
	buf_printf(out, "&%s=", parameter);
	location_put_encoded(out, l->prefix, "");
	location_put_encoded(out, name, "");
}

void location_put_list(struct buf *out, const struct location *l, const struct bucket_query *query, const char *token)
{
	buf_printf(out, "%s?", l->root[0] != '\0' ? l->root : "/");
	if (token[0] != '\0') {
		buf_puts(out, "continuation-token=");
		location_put_encoded(out, token, "");
		buf_puts(out, "&");
	}
	buf_puts(out, query->folders ? "delimiter=%2F&list-type=2" : "list-type=2");
	if (query->limit > 0 && query->limit < PAGE_KEYS)
		buf_printf(out, "&max-keys=%zu", query->limit);
	put_key_parameter(out, "prefix", l, query->prefix != NULL ? query->prefix : "");
	if (query->start_after != NULL && query->start_after[0] != '\0' && token[0] == '\0')
		put_key_parameter(out, "start-after", l, query->start_after);
	buf_put_u8(out, 0);
}

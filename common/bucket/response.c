/* response.c - see response.h. */
#include "common/bucket/response.h"

#include <stdio.h>

#include "common/bucket/xml.h"

#define ERROR_BODY_MAX  ((size_t)64 * 1024)
#define SECRET_PART_LEN 8

/* The error codes whose treatment does not follow from the status, or whose cause we can name better than the store. */
static const struct known_code {
	const char *code;
	enum db_err err;
	bool denied;
	const char *cause;
} known_codes[] = {
    {"NoSuchKey", DB_NOTFOUND, false, "the object is missing"},
    {"NoSuchBucket", DB_REFUSED, false, "the bucket does not exist"},
    {"InvalidAccessKeyId", DB_REFUSED, true, "the credentials are wrong: the store does not know the access key"},
    {"SignatureDoesNotMatch", DB_REFUSED, true, "the credentials are wrong: the secret key does not match"},
    {"InvalidToken", DB_REFUSED, true, "the credentials are wrong: the session token is invalid"},
    {"ExpiredToken", DB_REFUSED, true, "the credentials have expired"},
    {"TokenRefreshRequired", DB_REFUSED, true, "the credentials have expired"},
    {"RequestTimeTooSkewed", DB_UNAVAILABLE, false, "the clock of this host differs too much from the store's clock"},
    {"RequestTimeout", DB_UNAVAILABLE, false, "the store timed out while it read the request"},
    {"BadDigest", DB_UNAVAILABLE, false, "the object was damaged on its way to the store"},
    {"XAmzContentSHA256Mismatch", DB_UNAVAILABLE, false, "the object was damaged on its way to the store"},
    {"IncompleteBody", DB_UNAVAILABLE, false, "the object was cut off on its way to the store"},
    {"RequestExpired", DB_UNAVAILABLE, false, "the clock of this host differs too much from the store's clock"},
    {"IDPCommunicationError", DB_UNAVAILABLE, false, "STS cannot reach the identity provider"},
};

static bool is_success(long status)
{
	return status / 100 == 2;
}

/* Looks for short parts, so that it also finds a secret that the server has shortened or percent-encoded. */
static void erase_if_secret(const struct response *r, char *text)
{
	for (const char *const *secret = r->secrets; *secret != NULL; secret++) {
		size_t len = strlen(*secret), part = len < SECRET_PART_LEN ? len : SECRET_PART_LEN;

		for (size_t at = 0; part > 0 && at + part <= len; at++)
			if (memmem(text, strlen(text), *secret + at, part) != NULL)
				text[0] = '\0';
	}
}

static const struct known_code *find_code(const char *code)
{
	for (size_t i = 0; i < sizeof(known_codes) / sizeof(*known_codes); i++)
		if (strcmp(code, known_codes[i].code) == 0)
			return &known_codes[i];
	return NULL;
}

/* Stores, and the services behind them such as KMS, spell these codes in many ways, and some send them with a 400 or
 * a 403. */
static bool is_passing(long status, const char *code)
{
	static const char *const parts[] = {"Throttl", "SlowDown", "TooManyRequests", "LimitExceeded",
					    "Timeout", "Internal", "Unavailable"};

	for (size_t i = 0; i < sizeof(parts) / sizeof(*parts); i++)
		if (strstr(code, parts[i]) != NULL)
			return true;
	return status >= 500 || status == 429 || status == 408 || status == 409 || status == 404;
}

enum db_err response_explain(struct response *r, long status, struct errmsg *em)
{
	const struct xml body = {(const char *)r->body->data, r->body->len};
	const struct known_code *known;
	enum db_err err;
	char message[1024] = "", storage_class[32] = "", cause[200] = "";
	const struct xml_field fields[] = {
	    {"/Code", r->code, sizeof(r->code), NULL},
	    {"/Message", message, sizeof(message), NULL},
	    {"/StorageClass", storage_class, sizeof(storage_class), NULL},
	    {"/Region", r->region, r->region[0] == '\0' ? sizeof(r->region) : 0, NULL},
	    {0},
	};

	/* The body may be empty, cut off, or a proxy's HTML. Without a code, the status decides. */
	if (xml_read(body, fields, NULL, NULL) == DB_NOMEM)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	known = find_code(r->code);
	if (known != NULL) {
		r->denied = known->denied;
		return errmsg_set(em, known->err, "%s (HTTP %ld %s)", known->cause, status, r->code);
	}
	err = is_passing(status, r->code) ? DB_UNAVAILABLE : DB_REFUSED;
	erase_if_secret(r, r->code);
	erase_if_secret(r, storage_class);
	erase_if_secret(r, r->region);
	erase_if_secret(r, message);
	r->denied = err == DB_REFUSED && (status == 401 || status == 403);
	if (strcmp(r->code, "InvalidObjectState") == 0)
		snprintf(cause, sizeof(cause),
			 "the object is in the storage class %s, which cannot be read at once; restore it in the "
			 "store, and keep lifecycle rules from moving the archive",
			 storage_class[0] != '\0' ? storage_class : "of a cold tier");
	else if (status == 404) /* A gateway says that of everything until its store is up. */
		strcpy(cause, "the store is not ready, or archive.endpoint is wrong");
	else if (r->denied)
		strcpy(cause, "the credentials are wrong or lack a permission");
	else if (r->region[0] != '\0' && (status / 100 == 3 || strncmp(r->code, "Authorization", 13) == 0))
		snprintf(cause, sizeof(cause), "the bucket is in the region %s; set archive.region", r->region);
	else if (status / 100 == 3)
		strcpy(cause, "redirects are not followed; check archive.endpoint and archive.region");
	return errmsg_set(em, err, "%s (HTTP %ld%s%s%s%.240s)", cause[0] != '\0' ? cause : "the request failed", status,
			  r->code[0] != '\0' ? " " : "", r->code, message[0] != '\0' ? ": " : "", message);
}

static bool on_body(struct http_transfer *t, const void *bytes, size_t len)
{
	struct response *r = t->arg;
	const char *region = is_success(t->status) ? NULL : http_transfer_header(t, "x-amz-bucket-region");

	if (region != NULL)
		snprintf(r->region, sizeof(r->region), "%s", region);
	if (len > (is_success(t->status) ? r->body_max : ERROR_BODY_MAX) - r->body->len)
		return false;
	buf_put(r->body, bytes, len);
	return !r->body->failed;
}

static bool may_wait(struct http_transfer *t)
{
	const struct bucket_options *options = ((const struct response *)t->arg)->options;

	return options->cancelled == NULL || !options->cancelled(options->arg);
}

enum db_err response_receive(struct response *r, struct http_blocking *client, struct http_transfer *t,
			     struct errmsg *em)
{
	struct errmsg detail = {0};
	enum db_err err;

	buf_clear(r->body);
	r->code[0] = r->region[0] = '\0';
	r->denied = false;
	t->tls.on = strncmp(t->base_url, "https:", 6) == 0;
	t->on_body = on_body;
	t->may_wait = may_wait;
	t->arg = r;
	err = may_wait(t) ? http_blocking_run(client, t, &detail) : DB_CLOSED;
	if (err == DB_CLOSED && !may_wait(t))
		return errmsg_set(em, DB_CLOSED, "the request was cancelled");
	if (r->body->failed || err == DB_NOMEM)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	if (t->status >= 300 && err != DB_IO)
		return response_explain(r, t->status, em);
	if (err == DB_CLOSED)
		return errmsg_set(em, DB_TOO_LARGE, "the response is larger than %zu bytes", r->body_max);
	if (err == DB_OK)
		return is_success(t->status) ? DB_OK : response_explain(r, t->status, em);
	if (t->untrusted)
		return errmsg_set(em, DB_REFUSED, "cannot verify the certificate of %s; check archive.ca_file (%s)",
				  t->base_url, detail.text);
	return errmsg_set(em, err == DB_IO ? DB_UNAVAILABLE : err, "%s %s (%s)", t->base_url,
			  t->sent ? "sent no complete response" : "is unreachable", detail.text);
}

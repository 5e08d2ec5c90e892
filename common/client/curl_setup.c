/* curl_setup.c - see curl_setup.h. */
#include "common/client/curl_setup.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/auth/tls_holder.h"
#include "common/auth/tls_members.h"
#include "common/base/hex.h"
#include "common/client/resolver.h"

#define SET(easy, option, value) (curl_easy_setopt(easy, option, value) == CURLE_OK)

CURLM *curl_setup_multi(void)
{
	/* The initialisation is thread-safe since libcurl 7.84, and repeating it only increments a counter. */
	return curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? curl_multi_init() : NULL;
}

static bool add_header(struct curl_slist **headers, const char *line)
{
	struct curl_slist *longer = curl_slist_append(*headers, line);

	if (longer != NULL)
		*headers = longer;
	return longer != NULL;
}

static bool add_headers(struct curl_slist **headers, const struct http_call_request *request)
{
	const char *const *header;
	bool has_type = false;
	char *line;
	bool ok;

	for (header = request->headers; header != NULL && *header != NULL; header++) {
		has_type = has_type || strncasecmp(*header, "Content-Type:", 13) == 0;
		if (!add_header(headers, *header))
			return false;
	}
	if (request->body != NULL && !has_type && !add_header(headers, "Content-Type: application/json"))
		return false;
	if (!request->expects_continue && !add_header(headers, "Expect:")) /* removes libcurl's header */
		return false;
	if (request->bearer_token == NULL)
		return true;
	if (asprintf(&line, "Authorization: Bearer %s", request->bearer_token) < 0)
		return false;
	ok = add_header(headers, line);
	free(line);
	return ok;
}

static bool add_cluster_header(struct curl_slist **headers, const uint8_t id[16])
{
	char line[sizeof(CLUSTER_HEADER ": ") + 32] = CLUSTER_HEADER ": ";

	hex_format(line + strlen(line), id, 16);
	return add_header(headers, line);
}

static bool set_url(CURL *easy, const struct http_call_request *request, const struct client_tls *tls)
{
	const char *scheme = strstr(request->address, "://") != NULL ? "" : tls->on ? "https://" : "http://";
	char *url;
	bool ok;

	if (asprintf(&url, "%s%s%s", scheme, request->address, request->path) < 0)
		return false;
	ok = SET(easy, CURLOPT_URL, url);
	free(url);
	return ok;
}

static bool set_body(CURL *easy, const struct http_call_request *request)
{
	return request->body == NULL ||
	       (SET(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body_len) &&
		SET(easy, request->borrows_body ? CURLOPT_POSTFIELDS : CURLOPT_COPYPOSTFIELDS, request->body));
}

static CURLcode prepare_context(CURL *easy, void *ctx, void *arg)
{
	const struct client_tls *tls = arg;
	bool ok = tls->loaded != NULL
		      ? tls_members_lend(tls->loaded, ctx, tls->holder_file == NULL, tls->cert_file != NULL)
		      : X509_VERIFY_PARAM_set1_host(SSL_CTX_get0_param(ctx), tls->member_name, 0) == 1;

	(void)easy;
	if (tls->holder_file != NULL)
		tls_expect_holder(ctx, tls->holder_file);
	return ok ? CURLE_OK : CURLE_OUT_OF_MEMORY;
}

static bool set_tls(CURL *easy, struct client_tls *tls)
{
	const char *ca_file = tls->loaded != NULL ? tls->holder_file : tls->ca_file;
	bool ok = SET(easy, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) &&
		  SET(easy, CURLOPT_SSL_VERIFYPEER, 1L) && SET(easy, CURLOPT_SSL_VERIFYHOST, tls->any_name ? 0L : 2L) &&
		  SET(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L); /* the CA file may have been replaced */

	if (tls->ca_file != NULL)
		ok = ok && SET(easy, CURLOPT_CAINFO, ca_file) && SET(easy, CURLOPT_CAPATH, NULL);
	if (tls->any_name)
		ok = ok && SET(easy, CURLOPT_SSL_CTX_FUNCTION, prepare_context) && SET(easy, CURLOPT_SSL_CTX_DATA, tls);
	if (tls->cert_file != NULL && tls->loaded == NULL)
		ok = ok && SET(easy, CURLOPT_SSLCERT, tls->cert_file) && SET(easy, CURLOPT_SSLKEY, tls->key_file);
	return ok;
}

bool curl_setup_apply(struct curl_setup *s, CURL *easy, const struct http_call_request *request,
		      const struct client_tls *tls, uint64_t connect_timeout_ms)
{
	assert(s->headers == NULL);
	s->tls = *tls;
	return SET(easy, CURLOPT_ERRORBUFFER, s->error) && SET(easy, CURLOPT_NOSIGNAL, 1L) &&
	       SET(easy, CURLOPT_PROTOCOLS_STR, "http,https") &&
	       SET(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(easy, CURLOPT_PROXY, "") &&
	       SET(easy, CURLOPT_TCP_KEEPALIVE, 1L) && SET(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)connect_timeout_ms) &&
	       resolver_apply(easy) && set_url(easy, request, tls) && (!tls->on || set_tls(easy, &s->tls)) &&
	       set_body(easy, request) && add_headers(&s->headers, request) &&
	       (tls->cluster_id == NULL || add_cluster_header(&s->headers, tls->cluster_id)) &&
	       SET(easy, CURLOPT_HTTPHEADER, s->headers);
}

const char *curl_setup_error(const struct curl_setup *s, CURLcode code)
{
	return s->error[0] != '\0' ? s->error : curl_easy_strerror(code);
}

static bool is_clean(const char *text, bool spaces)
{
	for (; *text != '\0'; text++)
		if ((unsigned char)*text < 0x20 || *text == 0x7f || (!spaces && *text == ' '))
			return false;
	return true;
}

enum db_err curl_setup_check_address(const char *address, struct errmsg *em)
{
	if (strpbrk(address, "/?#@\\") != NULL || !is_clean(address, false) || strchr(address, ':') == NULL)
		return errmsg_set(em, DB_INVALID, "\"%s\" is not host:port", address);
	return DB_OK;
}

enum db_err curl_setup_check(const struct http_call_request *request, struct errmsg *em)
{
	const char *const *header;

	if (request->path[0] != '/' || !is_clean(request->path, false))
		return errmsg_set(em, DB_INVALID, "\"%s\" is not a request path", request->path);
	if (request->bearer_token != NULL && !is_clean(request->bearer_token, false))
		return errmsg_set(em, DB_INVALID, "a token for %s has spaces or control characters", request->address);
	for (header = request->headers; header != NULL && *header != NULL; header++)
		if (!is_clean(*header, true) || strchr(*header, ':') == NULL)
			return errmsg_set(em, DB_INVALID, "a header for %s is not \"Name: value\"", request->address);
	return DB_OK;
}

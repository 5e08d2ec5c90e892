/* http_call_request.c - see http_call_request.h. */
#include "common/client/http_call_request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/client/resolver.h"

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
	size_t size;
	bool ok;

	for (header = request->headers; header != NULL && *header != NULL; header++) {
		has_type = has_type || strncasecmp(*header, "Content-Type:", 13) == 0;
		if (!add_header(headers, *header))
			return false;
	}
	if (request->body != NULL && !has_type && !add_header(headers, "Content-Type: application/json"))
		return false;
	if (!add_header(headers, "Expect:")) /* libcurl would wait for 100 Continue before large bodies */
		return false;
	if (request->bearer_token == NULL)
		return true;
	size = strlen(request->bearer_token) + 32;
	line = malloc(size);
	if (line == NULL)
		return false;
	snprintf(line, size, "Authorization: Bearer %s", request->bearer_token);
	ok = add_header(headers, line);
	free(line);
	return ok;
}

static bool set_url(const struct http_call_request *request, const struct client_tls *tls, CURL *easy)
{
	size_t size = strlen(request->address) + strlen(request->path) + sizeof("https://");
	char *url = malloc(size);
	bool ok;

	if (url == NULL)
		return false;
	snprintf(url, size, "%s://%s%s", client_tls_scheme(tls), request->address, request->path);
	ok = curl_easy_setopt(easy, CURLOPT_URL, url) == CURLE_OK;
	free(url);
	return ok;
}

static bool set_body(const struct http_call_request *request, CURL *easy)
{
	return curl_easy_setopt(easy, CURLOPT_POST, 1L) == CURLE_OK &&
	       curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body_len) == CURLE_OK &&
	       curl_easy_setopt(easy, request->borrows_body ? CURLOPT_POSTFIELDS : CURLOPT_COPYPOSTFIELDS,
				request->body) == CURLE_OK;
}

bool http_call_request_apply(const struct http_call_request *request, const struct client_tls *tls, CURL *easy,
			     struct curl_slist **headers)
{
	return set_url(request, tls, easy) && client_tls_apply(easy, tls) && resolver_apply(easy) &&
	       (request->body == NULL || set_body(request, easy)) && add_headers(headers, request) &&
	       curl_easy_setopt(easy, CURLOPT_HTTPHEADER, *headers) == CURLE_OK;
}

static bool is_clean(const char *text, bool spaces)
{
	for (; *text != '\0'; text++)
		if ((unsigned char)*text < 0x20 || *text == 0x7f || (!spaces && *text == ' '))
			return false;
	return true;
}

enum db_err http_call_request_check(const struct http_call_request *request, struct errmsg *em)
{
	const char *const *header;

	if (request->address[0] == '\0' || strpbrk(request->address, "/?#@\\") != NULL ||
	    !is_clean(request->address, false) || strchr(request->address, ':') == NULL)
		return errmsg_set(em, DB_INVALID, "\"%s\" is not host:port", request->address);
	if (request->path[0] != '/' || !is_clean(request->path, false))
		return errmsg_set(em, DB_INVALID, "\"%s\" is not a request path", request->path);
	if (request->bearer_token != NULL && !is_clean(request->bearer_token, false))
		return errmsg_set(em, DB_INVALID, "a token for %s has spaces or control characters", request->address);
	for (header = request->headers; header != NULL && *header != NULL; header++)
		if (!is_clean(*header, true) || strchr(*header, ':') == NULL)
			return errmsg_set(em, DB_INVALID, "a header for %s is not \"Name: value\"", request->address);
	return DB_OK;
}

/*
 * curl_setup.h - the one place that turns a request into libcurl's options. It is private to common/client.
 *
 * Every request uses HTTP/1.1, follows no redirect, ignores the proxy variables of the environment and raises no
 * signal.
 */
#ifndef GRIZZLY_COMMON_CLIENT_CURL_SETUP_H
#define GRIZZLY_COMMON_CLIENT_CURL_SETUP_H

#include <curl/curl.h>

#include "common/client/client_tls.h"
#include "common/client/http_client.h"

/* libcurl borrows these fields during a request. The caller zero-initialises them. */
struct curl_setup {
	struct curl_slist *headers; /* the caller frees it after the easy handle */
	struct client_tls tls;
	char error[CURL_ERROR_SIZE];
};

/* Initialises libcurl if necessary, and creates a multi handle. Returns NULL when memory is short. */
CURLM *curl_setup_multi(void);
/* Returns DB_INVALID if the path, the token or a header could add a line to the request. */
enum db_err curl_setup_check(const struct http_call_request *request, struct errmsg *em);
/* Returns DB_INVALID unless the address is "host:port", without a user, a path or a scheme. */
enum db_err curl_setup_check_address(const char *address, struct errmsg *em);
/* Sets the common options and those of the request. Returns false when memory is short. */
bool curl_setup_apply(struct curl_setup *s, CURL *easy, const struct http_call_request *request,
		      const struct client_tls *tls, uint64_t connect_timeout_ms);
/* The most detailed text for a failed request. */
const char *curl_setup_error(const struct curl_setup *s, CURLcode code);

#endif

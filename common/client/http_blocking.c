/* http_blocking.c - see http_blocking.h. It drives a multi handle, so that the caller can stop a request that waits. */
#include "common/client/http_blocking.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/api/url_path.h"
#include "common/auth/tls_revocation.h"
#include "common/base/hex.h"
#include "common/client/remote_request.h"
#include "common/client/resolver.h"

#define RECEIVE_BUFFER_BYTES     (256L * 1024L)
#define SET(easy, option, value) (curl_easy_setopt(easy, option, value) == CURLE_OK)

struct run {
	struct http_transfer *t;
	struct curl_slist *headers;
	char error[CURL_ERROR_SIZE];
	unsigned copies; /* libcurl sends a request again if a kept connection breaks */
	bool has_body;
	enum db_err stopped; /* why this side ended the transfer; DB_OK: it did not */
};

static enum db_err deliver(struct http_transfer *t, const void *bytes, size_t len)
{
	if (t->on_body != NULL)
		return t->on_body(t, bytes, len) ? DB_OK : DB_CLOSED;
	if (t->response->len + len > t->response_max)
		return DB_TOO_LARGE;
	buf_put(t->response, bytes, len);
	return t->response->failed ? DB_NOMEM : DB_OK;
}

static size_t on_bytes(char *bytes, size_t size, size_t count, void *arg)
{
	struct run *r = arg;

	curl_easy_getinfo(r->t->easy, CURLINFO_RESPONSE_CODE, &r->t->status);
	r->has_body = true;
	r->stopped = deliver(r->t, bytes, size * count);
	return r->stopped == DB_OK ? size * count : CURL_WRITEFUNC_ERROR;
}

static int on_about_to_send(void *arg, char *, char *, int, int)
{
	struct run *r = arg;

	if (r->copies > 0 && r->t->never_resends)
		return CURL_PREREQFUNC_ABORT;
	r->t->sent = true;
	r->copies++;
	return CURL_PREREQFUNC_OK;
}

static curl_socket_t open_socket(void *arg, curlsocktype, struct curl_sockaddr *address)
{
	const struct http_transfer *t = arg;
	const struct linger reset = {.l_onoff = 1};
	int fd = socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);

	if (fd < 0 || !t->reset_on_close || setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)) == 0)
		return fd;
	close(fd);
	return CURL_SOCKET_BAD;
}

static bool add_header(struct curl_slist **headers, const char *start, const char *rest)
{
	struct curl_slist *longer;
	char *line;

	if (asprintf(&line, "%s%s", start, rest) < 0)
		return false;
	if ((longer = curl_slist_append(*headers, line)) != NULL)
		*headers = longer;
	free(line);
	return longer != NULL;
}

static bool add_headers(struct curl_slist **headers, const struct http_transfer *t)
{
	const char *const *header;
	bool has_type = false;

	for (header = t->headers; header != NULL && *header != NULL; header++) {
		has_type = has_type || strncasecmp(*header, "Content-Type:", 13) == 0;
		if (!add_header(headers, *header, ""))
			return false;
	}
	if (t->body != NULL && !has_type && !add_header(headers, "Content-Type: ", "application/json"))
		return false;
	if (!add_header(headers, "Accept-Encoding: ", "identity")) /* otherwise a proxy may compress the response */
		return false;
	if (!t->expects_continue && !add_header(headers, "Expect:", "")) /* removes libcurl's header */
		return false;
	if (t->bearer_token != NULL && !add_header(headers, "Authorization: Bearer ", t->bearer_token))
		return false;
	if (t->tls.cluster_id == NULL)
		return true;
	return add_header(headers, CLUSTER_HEADER ": ", hex_id(t->tls.cluster_id).text);
}

static bool set_url(CURL *easy, const struct http_transfer *t)
{
	const char *base = t->base_url != NULL ? t->base_url : t->address;
	const char *scheme = strstr(base, "://") != NULL ? "" : t->tls.on ? "https://" : "http://";
	char *url;
	bool ok;

	if (asprintf(&url, "%s%s%s", scheme, base, t->path) < 0)
		return false;
	ok = SET(easy, CURLOPT_URL, url);
	free(url);
	return ok;
}

static bool set_body(CURL *easy, const struct http_transfer *t)
{
	return t->body == NULL || (SET(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)t->body_len) &&
				   SET(easy, CURLOPT_POSTFIELDS, t->body));
}

static CURLcode prepare_context(CURL *, void *ctx, void *arg)
{
	const struct client_tls *tls = arg;

	if (tls->ca_file != NULL)
		tls_apply_revocation_lists(ctx);
	return !tls->any_name || client_tls_expect_member(tls, ctx) ? CURLE_OK : CURLE_OUT_OF_MEMORY;
}

static bool set_tls(CURL *easy, struct client_tls *tls)
{
	const char *ca_file = tls->loaded != NULL ? tls->holder_file : tls->ca_file;
	bool ok = SET(easy, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) &&
		  SET(easy, CURLOPT_SSL_VERIFYPEER, 1L) && SET(easy, CURLOPT_SSL_VERIFYHOST, tls->any_name ? 0L : 2L) &&
		  SET(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L); /* the CA file may have been replaced */

	if (tls->ca_file != NULL)
		ok = ok && SET(easy, CURLOPT_CAINFO, ca_file) && SET(easy, CURLOPT_CAPATH, NULL);
	if (tls->any_name || tls->ca_file != NULL)
		ok = ok && SET(easy, CURLOPT_SSL_CTX_FUNCTION, prepare_context) && SET(easy, CURLOPT_SSL_CTX_DATA, tls);
	if (tls->cert_file != NULL && tls->loaded == NULL)
		ok = ok && SET(easy, CURLOPT_SSLCERT, tls->cert_file) && SET(easy, CURLOPT_SSLKEY, tls->key_file);
	return ok;
}

static bool set_options(struct run *r)
{
	struct http_transfer *t = r->t;
	CURL *easy = t->easy;

	/* These options copy no string, and so cannot fail. */
	curl_easy_setopt(easy, CURLOPT_FRESH_CONNECT, (long)t->once);
	curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)t->timeout_ms);
	curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, (long)(t->stall_timeout_s > 0));
	curl_easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, (long)t->stall_timeout_s);
	curl_easy_setopt(easy, CURLOPT_BUFFERSIZE, RECEIVE_BUFFER_BYTES);
	curl_easy_setopt(easy, CURLOPT_OPENSOCKETFUNCTION, open_socket);
	curl_easy_setopt(easy, CURLOPT_OPENSOCKETDATA, t);
	curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, on_about_to_send);
	curl_easy_setopt(easy, CURLOPT_PREREQDATA, r);
	curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_bytes);
	curl_easy_setopt(easy, CURLOPT_WRITEDATA, r);
	return SET(easy, CURLOPT_CUSTOMREQUEST, t->method) && SET(easy, CURLOPT_ERRORBUFFER, r->error) &&
	       SET(easy, CURLOPT_NOSIGNAL, 1L) && SET(easy, CURLOPT_PROTOCOLS_STR, "http,https") &&
	       SET(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(easy, CURLOPT_PROXY, "") &&
	       SET(easy, CURLOPT_TCP_KEEPALIVE, 1L) &&
	       SET(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)t->connect_timeout_ms) && resolver_apply(easy) &&
	       set_url(easy, t) && (!t->tls.on || set_tls(easy, &t->tls)) && set_body(easy, t) &&
	       add_headers(&r->headers, t) && SET(easy, CURLOPT_HTTPHEADER, r->headers);
}

static CURLcode drive(CURLM *multi, struct run *r)
{
	int count;

	while (curl_multi_perform(multi, &count) == CURLM_OK) {
		const CURLMsg *done = curl_multi_info_read(multi, &count);

		if (done != NULL)
			return done->data.result;
		if (r->t->may_wait != NULL && !r->t->may_wait(r->t)) {
			r->stopped = DB_CLOSED;
			return CURLE_OPERATION_TIMEDOUT;
		}
		if (curl_multi_poll(multi, NULL, 0, HTTP_BLOCKING_POLL_MS, NULL) != CURLM_OK)
			break;
	}
	return CURLE_OUT_OF_MEMORY;
}

/* libcurl has OpenSSL's error only in its message, as in "error:0A00045C:SSL routines::...". */
static bool is_refused_handshake(const struct run *r, CURLcode code)
{
	const char *error = strstr(r->error, "error:");

	return code == CURLE_RECV_ERROR && r->copies == 1 && r->t->status == 0 && error != NULL &&
	       client_tls_is_refusal(strtoul(error + strlen("error:"), NULL, 16));
}

static enum db_err explain(const struct run *r, CURLcode code, struct errmsg *em)
{
	struct http_transfer *t = r->t;
	enum db_err err = r->stopped != DB_OK ? r->stopped : code == CURLE_OUT_OF_MEMORY ? DB_NOMEM : DB_IO;

	t->cause = curl_easy_strerror(code);
	t->sent = t->sent && !is_refused_handshake(r, code);
	t->unreachable = code == CURLE_COULDNT_CONNECT || code == CURLE_COULDNT_RESOLVE_HOST;
	t->timed_out = err == DB_IO && code == CURLE_OPERATION_TIMEDOUT;
	t->untrusted = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
	if (err == DB_TOO_LARGE)
		return errmsg_set(em, err, "the answer is longer than %zu bytes", t->response_max);
	if (code == CURLE_ABORTED_BY_CALLBACK)
		return errmsg_set(em, err, "the connection was closed without a response");
	/* The details of a refused connection would only repeat the address. */
	return errmsg_set(em, err, "%s", code == CURLE_COULDNT_CONNECT || r->error[0] == '\0' ? t->cause : r->error);
}

enum db_err http_blocking_run(struct http_blocking *c, struct http_transfer *t, struct errmsg *em)
{
	const struct remote_request request = {.address = t->base_url != NULL ? t->base_url : t->address,
					       .path = t->path,
					       .token = t->bearer_token,
					       .headers = t->headers};
	CURLcode code = CURLE_OUT_OF_MEMORY;
	struct run r = {.t = t};
	enum db_err err;

	assert(t->easy == NULL && (t->on_body == NULL) != (t->response == NULL));
	assert((t->address == NULL) != (t->base_url == NULL));
	err = remote_request_check(&request, t->base_url != NULL, em);
	t->status = 0;
	t->sent = t->unreachable = t->timed_out = t->untrusted = false;
	t->cause = db_err_text(err);
	if (err != DB_OK)
		return err;
	/* The initialisation is thread-safe since libcurl 7.84, and repeating it only increments a counter. */
	if (c->multi == NULL && curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK)
		c->multi = curl_multi_init();
	if (c->multi != NULL)
		t->easy = curl_easy_init();
	if (t->easy != NULL && set_options(&r) && curl_multi_add_handle(c->multi, t->easy) == CURLM_OK) {
		code = drive(c->multi, &r);
		curl_easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &t->status);
		if (code == CURLE_OK && !r.has_body && (r.stopped = deliver(t, "", 0)) != DB_OK)
			code = CURLE_WRITE_ERROR;
		curl_multi_remove_handle(c->multi, t->easy);
	}
	curl_easy_cleanup(t->easy);
	t->easy = NULL;
	curl_slist_free_all(r.headers);
	return code == CURLE_OK ? DB_OK : explain(&r, code, em);
}

void http_blocking_fini(struct http_blocking *c)
{
	curl_multi_cleanup(c->multi);
	c->multi = NULL;
}

const char *http_transfer_header(const struct http_transfer *t, const char *name)
{
	struct curl_header *header;

	assert(t->easy != NULL);
	return curl_easy_header(t->easy, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK ? header->value : NULL;
}

bool http_url_is_valid(const char *url)
{
	CURLU *parsed = curl_url();
	bool valid = curl_url_set(parsed, CURLUPART_URL, url, CURLU_DISALLOW_USER) == CURLUE_OK;

	curl_url_cleanup(parsed);
	return valid && strpbrk(url, "?#") == NULL && (strncmp(url, "http:", 5) == 0 || strncmp(url, "https:", 6) == 0);
}

bool http_url_address(const char *url, char out[CONFIG_ADDRESS_MAX])
{
	CURLU *parsed = curl_url();
	char *base = strndup(url, http_url_base_len(url, strlen(url))), *host = NULL, *port = NULL, *path = NULL;
	const bool valid = base != NULL && http_url_is_valid(base) &&
			   curl_url_set(parsed, CURLUPART_URL, base, 0) == CURLUE_OK &&
			   curl_url_get(parsed, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
			   curl_url_get(parsed, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK &&
			   curl_url_get(parsed, CURLUPART_PATH, &path, 0) == CURLUE_OK && strcmp(path, "/") == 0 &&
			   snprintf(out, CONFIG_ADDRESS_MAX, "%s:%s", host, port) < CONFIG_ADDRESS_MAX;

	curl_free(host);
	curl_free(port);
	curl_free(path);
	curl_url_cleanup(parsed);
	free(base);
	return valid;
}

size_t http_url_base_len(const char *url, size_t len)
{
	while (len > 0 && url[len - 1] == '/')
		len--;
	for (enum url_path path = URL_PLAIN + 1; path < URL_PATH_COUNT; path++) {
		const size_t path_len = strlen(url_path_text(path));

		if (len > path_len && url[len - path_len - 1] != '/' &&
		    memcmp(url + len - path_len, url_path_text(path), path_len) == 0)
			return len - path_len;
	}
	return len;
}

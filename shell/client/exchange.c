/* exchange.c - see exchange.h. */
#include "shell/client/exchange.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/client/between_nodes.h"
#include "common/client/resolver.h"
#include "common/rows/rows_reader.h"

#define CONNECT_TIMEOUT_MS 3000L
#define SILENCE_MS         2000
#define PROBE_TIMEOUT_MS   3000
#define POLL_MS            100

struct connection {
	const struct target *target;
	CURLM *multi; /* keeps the open sockets */
	struct curl_slist *headers;
	struct connection *probe; /* created when first needed */
};

struct transfer {
	struct exchange *x;
	CURL *easy;
	struct curl_slist headers; /* the exchange's line before the connection's */
	uint64_t heard_ms;         /* the server's last sign of life */
	bool sent, stopped;
};

static bool add_header(struct connection *c, const char *line)
{
	struct curl_slist *longer = curl_slist_append(c->headers, line);

	if (longer != NULL)
		c->headers = longer;
	return longer != NULL;
}

struct connection *connection_create(const struct target *target)
{
	struct connection *c = calloc(1, sizeof(*c));

	if (c == NULL)
		return NULL;
	c->target = target;
	c->multi = curl_multi_init();
	if (c->multi != NULL && add_header(c, ROWS_ACCEPT_HEADER) && add_header(c, "Content-Type: application/json") &&
	    add_header(c, "Expect:") && add_header(c, CANCEL_HEADER ": 1"))
		return c;
	connection_free(c);
	return NULL;
}

void connection_free(struct connection *c)
{
	if (c == NULL)
		return;
	connection_free(c->probe);
	curl_multi_cleanup(c->multi);
	curl_slist_free_all(c->headers);
	free(c);
}

static size_t on_bytes(char *bytes, size_t size, size_t count, void *arg)
{
	struct transfer *t = arg;

	curl_easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &t->x->http_status);
	curl_easy_getinfo(t->easy, CURLINFO_CONTENT_TYPE, &t->x->content_type);
	t->stopped = interrupt_pending() || (t->x->on_body != NULL && !t->x->on_body(t->x, bytes, size * count));
	t->heard_ms = clock_mono_ms();
	return t->stopped ? 0 : size * count;
}

static int on_connected(void *arg, char *peer_address, char *own_address, int peer_port, int own_port)
{
	struct transfer *t = arg;

	(void)peer_address, (void)own_address, (void)peer_port, (void)own_port;
	t->sent = true;
	return CURL_PREREQFUNC_OK;
}

/* A reset tells the server at once that the client has left. After an orderly close it must probe first. */
static int reset_on_close(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	const struct linger linger = {.l_onoff = 1};

	(void)arg, (void)purpose;
	return setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger)) == 0 ? CURL_SOCKOPT_OK
										   : CURL_SOCKOPT_ERROR;
}

static bool set_options(const struct connection *c, struct transfer *t)
{
	const struct buf *body = t->x->body;
	char url[2 * TARGET_URL_MAX];
	CURL *easy = t->easy;

	snprintf(url, sizeof(url), "%s%s", t->x->url, t->x->path);
	curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, t->x->why);
	t->headers = (struct curl_slist){t->x->header, c->headers};
	curl_easy_setopt(easy, CURLOPT_HTTPHEADER, t->x->header != NULL ? &t->headers : c->headers);
	curl_easy_setopt(easy, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
	curl_easy_setopt(easy, CURLOPT_FRESH_CONNECT, (long)t->x->once);
	curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(easy, CURLOPT_SOCKOPTFUNCTION, reset_on_close);
	curl_easy_setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
	curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_TIMEOUT_MS);
	curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, t->x->timeout_ms);
	curl_easy_setopt(easy, CURLOPT_BUFFERSIZE, 65536L);
	curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_bytes);
	curl_easy_setopt(easy, CURLOPT_WRITEDATA, t);
	curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, on_connected);
	curl_easy_setopt(easy, CURLOPT_PREREQDATA, t);
	if (body != NULL) {
		curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body->len);
		curl_easy_setopt(easy, CURLOPT_POSTFIELDS, body->data);
	}
	/* Only options that copy a string can fail. */
	return curl_easy_setopt(easy, CURLOPT_URL, url) == CURLE_OK &&
	       curl_easy_setopt(easy, CURLOPT_PROXY, "") == CURLE_OK &&
	       curl_easy_setopt(easy, CURLOPT_XOAUTH2_BEARER, c->target->token) == CURLE_OK &&
	       client_tls_apply(easy, &c->target->tls) && resolver_apply(easy);
}

/* A node that is not ready for another reason, such as low disk space, still answers reads. */
static bool stop_at_no_master(struct exchange *x, const void *bytes, size_t len)
{
	(void)x;
	return memmem(bytes, len, "NO_MASTER", strlen("NO_MASTER")) == NULL;
}

static bool server_works(struct connection *c, struct transfer *t)
{
	struct exchange probe = {
	    .url = t->x->url, .path = t->x->probe_path, .timeout_ms = PROBE_TIMEOUT_MS, .on_body = stop_at_no_master};
	enum exchange_end end;

	if (probe.path == NULL || !t->sent || clock_mono_ms() - t->heard_ms < SILENCE_MS)
		return true;
	if (c->probe == NULL && (c->probe = connection_create(c->target)) == NULL)
		return true;
	end = exchange_run(c->probe, &probe);
	t->heard_ms = clock_mono_ms();
	if (end == EXCHANGE_WHOLE)
		return true;
	snprintf(t->x->why, sizeof(t->x->why), "the server %s",
		 end == EXCHANGE_STOPPED ? "has no working master" : "does not answer");
	return false;
}

static CURLcode drive(struct connection *c, struct transfer *t)
{
	bool works = true;
	int count;

	while (curl_multi_perform(c->multi, &count) == CURLM_OK) {
		const CURLMsg *message = curl_multi_info_read(c->multi, &count);

		if (message != NULL)
			return message->data.result;
		if (!works || interrupt_pending())
			return CURLE_OPERATION_TIMEDOUT;
		works = server_works(c, t);
		curl_multi_poll(c->multi, NULL, 0, POLL_MS, NULL);
	}
	return CURLE_OUT_OF_MEMORY;
}

enum exchange_end exchange_run(struct connection *c, struct exchange *x)
{
	struct transfer t = {.x = x, .easy = curl_easy_init(), .heard_ms = clock_mono_ms()};
	CURLcode code = CURLE_OUT_OF_MEMORY;

	x->why[0] = '\0';
	if (t.easy != NULL && set_options(c, &t) && curl_multi_add_handle(c->multi, t.easy) == CURLM_OK) {
		code = drive(c, &t);
		curl_easy_getinfo(t.easy, CURLINFO_RESPONSE_CODE, &x->http_status);
		curl_multi_remove_handle(c->multi, t.easy);
	}
	curl_easy_cleanup(t.easy);
	if (code == CURLE_OK)
		return EXCHANGE_WHOLE;
	if (interrupt_pending())
		return EXCHANGE_INTERRUPTED;
	if (t.stopped)
		return EXCHANGE_STOPPED;
	if (code == CURLE_COULDNT_CONNECT && c->target->data_dir != NULL)
		snprintf(x->why, sizeof(x->why), "the cluster in \"%s\" is stopped", c->target->data_dir);
	else if (x->why[0] == '\0' || code == CURLE_COULDNT_CONNECT)
		snprintf(x->why, sizeof(x->why), "%s", curl_easy_strerror(code));
	return t.sent ? EXCHANGE_BROKEN : EXCHANGE_NOT_SENT;
}

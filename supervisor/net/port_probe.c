/* port_probe.c - see port_probe.h. */
#include "supervisor/net/port_probe.h"

#include <assert.h>
#include <errno.h>
#include <openssl/err.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/wire/endpoint.h"
#include "common/wire/pipeline_in.h"

#define CONNECT_MS   2000u /* TCP repeats a lost SYN after 1 s. */
#define HANDSHAKE_MS 5000u /* as long as the listener waits */
#define GREETING_MS  1000u
#define STOP_MS      500u /* for the handshakes that have begun */
#define POLL_MS      50
#define MAGIC_LEN    4 /* All protocols of NNG begin their greeting with the same bytes. */

enum stage { STAGE_DONE, STAGE_CONNECT, STAGE_HANDSHAKE, STAGE_GREETING };

struct connection {
	struct port_probe *probe;
	struct pollfd *poll;
	enum stage stage;
	uint64_t deadline_ms;
	SSL *ssl;
};

static void enter(struct connection *c, enum stage stage, short events, uint64_t within_ms)
{
	c->stage = stage;
	c->poll->events = events;
	c->deadline_ms = clock_mono_ms() + within_ms;
}

static void finish(struct connection *c, const char *failure)
{
	snprintf(c->probe->failure, sizeof(c->probe->failure), "%s", failure);
	if (c->ssl != NULL && SSL_is_init_finished(c->ssl) && failure[0] == '\0')
		SSL_shutdown(c->ssl); /* The probe does not wait for the peer's alert. */
	SSL_free(c->ssl);
	ERR_clear_error();
	if (c->poll->fd >= 0)
		close(c->poll->fd);
	c->ssl = NULL;
	c->poll->fd = -1;
	c->stage = STAGE_DONE;
}

static void fail_with_errno(struct connection *c, int error)
{
	char text[PORT_REASON_MAX];

	finish(c, error == ECONNREFUSED ? "refused" : strerror_r(error, text, sizeof(text)));
}

/* An expired certificate fails at every port, and has a problem of its own. */
static void end_tls(struct connection *c)
{
	const long verdict = SSL_get_verify_result(c->ssl);
	const unsigned long code = ERR_peek_last_error();
	const char *reason = ERR_GET_LIB(code) == ERR_LIB_SSL ? ERR_reason_error_string(code) : NULL;
	char text[PORT_REASON_MAX];

	if (verdict == X509_V_ERR_CERT_HAS_EXPIRED ||
	    (reason != NULL && ERR_GET_REASON(code) == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED)) {
		finish(c, "");
		return;
	}
	if (verdict != X509_V_OK)
		reason = X509_verify_cert_error_string(verdict);
	snprintf(text, sizeof(text), "TLS fails with \"%s\"", reason != NULL ? reason : "");
	finish(c, reason != NULL ? text : "closed at once");
}

/* result: of an OpenSSL call that has not succeeded. */
static void await_tls(struct connection *c, int result)
{
	const int error = SSL_get_error(c->ssl, result);

	if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
		c->poll->events = error == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT;
	else
		end_tls(c);
}

static void read_greeting(struct connection *c)
{
	uint8_t bytes[PIPELINE_HELLO_LEN];
	const int len =
	    c->ssl != NULL ? SSL_read(c->ssl, bytes, sizeof(bytes)) : (int)recv(c->poll->fd, bytes, sizeof(bytes), 0);

	if (len > 0)
		finish(c, memcmp(bytes, pipeline_hello, (size_t)MIN(len, MAGIC_LEN)) == 0 ? ""
											  : "another program responds");
	else if (c->ssl != NULL)
		await_tls(c, len);
	else if (len == 0 || (errno != EAGAIN && errno != EINTR))
		finish(c, "closed at once");
}

static void shake_hands(struct connection *c)
{
	const int result = SSL_do_handshake(c->ssl);

	if (result == 1)
		enter(c, STAGE_GREETING, POLLIN, GREETING_MS);
	else
		await_tls(c, result);
}

static void on_connected(struct connection *c, struct tls_members *tls)
{
	int error = 0;
	socklen_t len = sizeof(error);

	if (getsockopt(c->poll->fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0)
		error = errno;
	if (error != 0)
		fail_with_errno(c, error);
	else if (c->probe->is_http)
		finish(c, "");
	else if (tls == NULL || c->probe->skips_tls)
		enter(c, STAGE_GREETING, POLLIN, GREETING_MS);
	else if ((c->ssl = tls_members_new_connection(tls, false)) == NULL || SSL_set_fd(c->ssl, c->poll->fd) != 1)
		fail_with_errno(c, ENOMEM);
	else
		enter(c, STAGE_HANDSHAKE, POLLOUT, HANDSHAKE_MS);
}

static void begin(struct connection *c)
{
	struct endpoint to;

	c->poll->fd = -1;
	if (endpoint_resolve(&to, c->probe->address, false, false, NULL) != DB_OK)
		finish(c, "invalid address");
	else if ((c->poll->fd = socket(to.at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) < 0 ||
		 (connect(c->poll->fd, (const struct sockaddr *)&to.at, to.len) != 0 && errno != EINPROGRESS))
		fail_with_errno(c, errno);
	else
		enter(c, STAGE_CONNECT, POLLOUT, CONNECT_MS);
}

static void on_event(struct connection *c, struct tls_members *tls)
{
	if (c->stage == STAGE_CONNECT)
		on_connected(c, tls);
	else if (c->stage == STAGE_HANDSHAKE)
		shake_hands(c);
	else
		read_greeting(c);
}

static void on_deadline(struct connection *c)
{
	c->probe->is_ignored = c->stage == STAGE_CONNECT;
	if (c->stage == STAGE_CONNECT)
		finish(c, "no response");
	else
		finish(c, c->stage == STAGE_HANDSHAKE ? "no TLS handshake" : "");
}

/* Returns whether the connection is still in use. */
static bool advance(struct connection *c, struct tls_members *tls, uint64_t polled_ms, bool is_stopping)
{
	if (is_stopping)
		c->deadline_ms = MIN(c->deadline_ms, polled_ms + (c->stage == STAGE_HANDSHAKE ? STOP_MS : 0));
	if (c->poll->revents != 0)
		on_event(c, tls);
	if (c->stage != STAGE_DONE && polled_ms >= c->deadline_ms)
		on_deadline(c);
	return c->stage != STAGE_DONE;
}

void port_probe_run(struct port_probe *probes, size_t count, struct tls_members *tls, const atomic_bool *stopping)
{
	struct connection connections[PORT_PROBES_MAX];
	struct pollfd fds[PORT_PROBES_MAX] = {0};
	bool is_busy = count > 0;

	assert(count <= PORT_PROBES_MAX);
	for (size_t i = 0; i < count; i++) {
		connections[i] = (struct connection){.probe = &probes[i], .poll = &fds[i]};
		begin(&connections[i]);
	}
	while (is_busy) {
		/* The time is read first, so that a pause of this process lets nothing time out that has arrived. */
		const uint64_t polled_ms = clock_mono_ms();
		const int error = poll(fds, count, POLL_MS) < 0 ? errno : 0;

		is_busy = false;
		for (struct connection *c = connections; c < connections + count && error != EINTR; c++) {
			if (c->stage != STAGE_DONE && error != 0)
				fail_with_errno(c, error);
			else if (c->stage != STAGE_DONE)
				is_busy |= advance(c, tls, polled_ms, atomic_load(stopping));
		}
		is_busy |= error == EINTR;
	}
}

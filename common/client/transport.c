/* transport.c - see transport.h. */
#include "common/client/transport.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/clock.h"

#define RENEWAL_WAIT_MS 100 /* a name server that takes longer delays no connection to a cached address */

/* Explains the result of an OpenSSL call, and leaves this thread's error queue empty for its other connections. */
static enum db_err tls_result(struct transport *t, int rc, struct errmsg *em)
{
	const int kind = SSL_get_error(t->ssl, rc);
	unsigned long error;
	const char *why;

	if (kind == SSL_ERROR_NONE)
		return DB_OK;
	if (kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE)
		return DB_BUSY;
	error = ERR_peek_error();
	why = ERR_reason_error_string(error);
	ERR_clear_error();
	t->is_tls_mismatch = client_tls_is_refusal(error) || SSL_get_verify_result(t->ssl) != X509_V_OK ||
			     ERR_GET_REASON(error) == SSL_R_WRONG_VERSION_NUMBER;
	if (!t->has_received && client_tls_is_refusal(error))
		return errmsg_set(em, DB_UNAVAILABLE, "TLS: %s", why != NULL ? why : "the handshake was refused");
	if (SSL_get_verify_result(t->ssl) != X509_V_OK)
		return errmsg_set(em, DB_IO, "SSL certificate problem: %s",
				  X509_verify_cert_error_string(SSL_get_verify_result(t->ssl)));
	return errmsg_set(em, kind == SSL_ERROR_ZERO_RETURN ? DB_CLOSED : DB_IO, "TLS: %s",
			  why != NULL ? why : "the connection was closed");
}

static void close_socket(struct transport *t)
{
	if (t->fd != -1)
		close(t->fd);
	t->fd = -1;
}

static bool set_keepalive(const struct transport *t)
{
	const int idle_s = t->keepalive_s != 0 ? (int)t->keepalive_s : 60;

	if (setsockopt(t->fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int)) != 0 ||
	    setsockopt(t->fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(int)) != 0)
		return false;
	return t->keepalive_s == 0 || (setsockopt(t->fd, IPPROTO_TCP, TCP_KEEPINTVL, &idle_s, sizeof(int)) == 0 &&
				       setsockopt(t->fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){5}, sizeof(int)) == 0);
}

/* Returns 0 or an errno value. */
static int start_connecting(struct transport *t, const struct addrinfo *to)
{
	close_socket(t);
	t->fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (t->fd == -1 || setsockopt(t->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) != 0 ||
	    !set_keepalive(t) || connect(t->fd, to->ai_addr, to->ai_addrlen) != 0)
		return errno;
	return 0;
}

/* Tries the addresses in turn. One that is not the last gets half of the remaining time. */
static enum db_err connect_tcp(struct transport *t, bool timed_out, struct transport_wait *wait, struct errmsg *em)
{
	const struct lookup *l = t->lookup;
	const struct addrinfo *to;
	int error = ETIMEDOUT;

	if (t->fd != -1 && !timed_out &&
	    getsockopt(t->fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof(int)}) != 0)
		error = errno;
	while (error != 0 && error != EINPROGRESS && (to = lookup_address(l, t->tried++)) != NULL)
		error = start_connecting(t, to);
	if (error == 0)
		return DB_OK;
	if (error != EINPROGRESS)
		return errmsg_set(em, DB_IO, "Failed to connect to %s port %s: %s", l->host, l->port, strerror(error));
	*wait = (struct transport_wait){t->fd, EV_WRITE, wait->ms};
	if (lookup_address(l, t->tried) != NULL || t->renewal != NULL)
		wait->ms /= 2;
	return DB_BUSY;
}

static void take_renewal(struct transport *t)
{
	if (t->renewal->found != NULL) {
		lookup_release(t->lookup);
		t->lookup = t->renewal;
	} else {
		lookup_release(t->renewal);
	}
	t->renewal = NULL;
	t->tried = 0;
}

/* A cached address may be out of date. Its renewal is awaited briefly at first, and again if the address fails. */
static enum db_err connect_newest(struct transport *t, bool timed_out, struct transport_wait *wait, struct errmsg *em)
{
	enum db_err err;

	if (t->renewal != NULL && t->fd == -1) {
		const uint64_t age_ms = clock_mono_ms() - t->renewal->started_ms;

		if (t->renewal->is_done) {
			take_renewal(t);
		} else if (t->tried > 0) {
			return errmsg_set(em, DB_IO,
					  "Failed to connect to %s port %s, and resolving it again timed out",
					  t->lookup->host, t->lookup->port);
		} else if (!timed_out && age_ms < RENEWAL_WAIT_MS) {
			*wait = (struct transport_wait){t->renewal->done_fd, EV_READ,
							MIN(RENEWAL_WAIT_MS - age_ms, wait->ms / 2)};
			return DB_BUSY;
		}
	}
	err = connect_tcp(t, timed_out, wait, em);
	if (err != DB_IO || t->renewal == NULL)
		return err;
	close_socket(t);
	*wait = (struct transport_wait){t->renewal->done_fd, EV_READ, wait->ms};
	return DB_BUSY;
}

static enum db_err connect_tls(struct transport *t, struct transport_wait *wait, struct errmsg *em)
{
	enum db_err err =
	    t->ssl != NULL ? DB_OK : client_tls_start(&t->ssl, t->contexts, &t->tls, t->fd, t->lookup->host, em);

	if (err != DB_OK)
		return err;
	err = tls_result(t, SSL_connect(t->ssl), em);
	if (err == DB_OK) {
		t->is_tls_mismatch = !t->tls.any_name && client_tls_check_name(t->ssl, t->lookup->host, em) != DB_OK;
		return t->is_tls_mismatch ? DB_IO : DB_OK;
	}
	*wait = (struct transport_wait){t->fd, SSL_want_write(t->ssl) ? EV_WRITE : EV_READ, wait->ms};
	return err == DB_BUSY && wait->ms == 0 ? errmsg_set(em, DB_IO, "SSL connection timeout") : err;
}

enum db_err transport_connect(struct transport *t, bool timed_out, struct transport_wait *wait, struct errmsg *em)
{
	const uint64_t now_ms = clock_mono_ms();
	enum db_err err;

	*wait = (struct transport_wait){t->lookup->done_fd, EV_READ, t->deadline_ms - MIN(now_ms, t->deadline_ms)};
	if (!t->lookup->is_done)
		return timed_out ? errmsg_set(em, DB_IO, "Resolving timed out") : DB_BUSY;
	if (t->lookup->found == NULL)
		return errmsg_set(em, DB_IO, "Could not resolve host: %s", t->lookup->host);
	err = t->ssl != NULL ? DB_OK : connect_newest(t, timed_out, wait, em);
	if (err == DB_OK && t->tls.on)
		err = connect_tls(t, wait, em);
	if (err == DB_OK) {
		lookup_release(t->lookup);
		lookup_release(t->renewal);
		t->lookup = t->renewal = NULL;
	}
	return err;
}

static enum db_err count_bytes(struct transport *t, ssize_t n, size_t *count, struct errmsg *em)
{
	if (n > 0) {
		*count += (size_t)n;
		return DB_OK;
	}
	if (t->ssl != NULL)
		return tls_result(t, (int)n, em);
	if (n == -1 && errno == EAGAIN)
		return DB_BUSY;
	return errmsg_set(em, n == 0 ? DB_CLOSED : DB_IO, "the connection was closed before the whole answer came");
}

enum db_err transport_read(struct transport *t, void *bytes, size_t len, size_t *count, struct errmsg *em)
{
	int n;

	if (t->ssl == NULL)
		return count_bytes(t, recv(t->fd, bytes, len, 0), count, em);
	ERR_clear_error(); /* SSL_get_error() would take another connection's error for ours */
	n = SSL_read(t->ssl, bytes, (int)MIN(len, INT_MAX));
	t->has_received |= n > 0;
	return count_bytes(t, n, count, em);
}

enum db_err transport_write(struct transport *t, const void *bytes, size_t len, size_t *count)
{
	if (t->ssl == NULL)
		return count_bytes(t, send(t->fd, bytes, len, MSG_NOSIGNAL), count, NULL);
	ERR_clear_error();
	return count_bytes(t, SSL_write(t->ssl, bytes, (int)MIN(len, INT_MAX)), count, NULL);
}

bool transport_is_quiet(const struct transport *t)
{
	return (t->ssl == NULL || !SSL_has_pending(t->ssl)) && recv(t->fd, &(char){0}, 1, MSG_PEEK) == -1 &&
	       errno == EAGAIN;
}

void transport_close(struct transport *t)
{
	lookup_release(t->lookup);
	lookup_release(t->renewal);
	SSL_free(t->ssl);
	close_socket(t);
	*t = (struct transport){.tls = t->tls, .contexts = t->contexts, .keepalive_s = t->keepalive_s, .fd = -1};
}

/*
 * link.c - addresses, messages and dialers of all links; the link_*.c files hold the patterns.
 *
 * Any thread; nothing here blocks except a dial that is asked to wait.
 *
 * A dialer of NNG 1.5 may die silently (nanomsg/nng issue 1518, mended in 1.6): when the peer hangs up before the
 * handshake is sent, the dialer believes that it was closed itself, and never connects again. Only the counter "other"
 * of NNG's statistics shows it. So a dialer's owner asks link_dialer_stalled() now and then.
 */
#include "common/wire/link.h"

#include <stdio.h>
#include <string.h>
#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/lsan_interface.h>
#endif

#include "common/base/integer.h"
#include "common/wire/link_priv.h"

#define LINK_IPC_PATH_MAX 107 /* sun_path of a struct sockaddr_un, without its NUL */

enum db_err link_err(int rv)
{
	switch (rv) {
	case 0:
		return DB_OK;
	case NNG_ENOMEM:
		return DB_NOMEM;
	case NNG_ETIMEDOUT:
		return DB_TIMEOUT;
	case NNG_ECLOSED:
	case NNG_ECANCELED:
		return DB_CLOSED;
	case NNG_EADDRINUSE:
		return DB_BUSY;
	case NNG_EADDRINVAL:
	case NNG_EINVAL:
		return DB_INVALID;
	case NNG_EMSGSIZE:
		return DB_TOO_LARGE;
	case NNG_ECONNREFUSED:
	case NNG_ECONNRESET:
	case NNG_ECONNABORTED:
	case NNG_ECONNSHUT:
	case NNG_EUNREACHABLE:
	case NNG_ENOENT: /* no such ipc:// file */
	case NNG_EPROTO: /* the peer is no such socket */
	case NNG_EPEERAUTH:
		return DB_UNAVAILABLE;
	default:
		return DB_IO;
	}
}

enum db_err link_error(struct errmsg *em, int rv, const char *doing, const char *url)
{
	return errmsg_set(em, link_err(rv), "%s %s: %s", doing, url, nng_strerror(rv));
}

/* ---- addresses */

/* A host name, an IPv4 address, or an IPv6 address in brackets; who it is decides the resolver. */
static bool host_is_valid(const char *host, size_t len)
{
	if (len > 2 && host[0] == '[' && host[len - 1] == ']')
		return strspn(host + 1, "0123456789abcdefABCDEF:.") == len - 2;
	return len > 0 && strspn(host, "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-._") == len;
}

enum db_err link_tcp_url(char out[LINK_URL_MAX], const char *address, struct errmsg *em)
{
	const char *colon = strrchr(address, ':');

	if (colon == NULL || !host_is_valid(address, (size_t)(colon - address)) || strlen(colon + 1) > 5 ||
	    !integer_parse(colon + 1, 0, UINT16_MAX, NULL))
		return errmsg_set(em, DB_INVALID, "\"%s\" is not an address: host:port expected", address);
	if (snprintf(out, LINK_URL_MAX, "tcp://%s", address) >= LINK_URL_MAX)
		return errmsg_set(em, DB_INVALID, "\"%s\" is too long for an address", address);
	return DB_OK;
}

enum db_err link_file_url(char out[LINK_URL_MAX], enum link_kind kind, const char *path, struct errmsg *em)
{
	size_t len = strlen(path);

	if (len == 0 || len > LINK_IPC_PATH_MAX)
		return errmsg_set(em, DB_INVALID, "\"%s\" cannot name a Unix socket: 1 to %d bytes expected", path,
				  LINK_IPC_PATH_MAX);
	snprintf(out, LINK_URL_MAX, "%s://%s", kind == LINK_LIBNNG ? "nng" : "ipc", path);
	return DB_OK;
}

enum db_err link_ipc_url(char out[LINK_URL_MAX], const char *path, struct errmsg *em)
{
	return link_file_url(out, LINK_OWN, path, em);
}

const char *link_kind_name(enum link_kind kind)
{
	return kind == LINK_LIBNNG ? "libnng" : "own";
}

bool link_url_is_tcp(const char *url)
{
	return strncmp(url, "tcp://", 6) == 0;
}

bool link_url_is_ipc(const char *url)
{
	return strncmp(url, "ipc://", 6) == 0;
}

bool link_url_is_nng(const char *url)
{
	return strncmp(url, "nng://", 6) == 0;
}

const char *link_url_path(const char *url)
{
	return url + strlen("ipc://");
}

/* ---- messages */

nng_msg *link_msg_alloc(size_t len)
{
	nng_msg *msg;

	return nng_msg_alloc(&msg, len) == 0 ? msg : NULL;
}

nng_msg *link_msg_encode(const struct wire_msg *msg)
{
	struct buf head = {0};
	nng_msg *out = NULL;
	const void *tail;
	size_t tail_len;

	wire_encode_split(&head, msg, &tail, &tail_len);
	if (!head.failed)
		out = link_msg_alloc(head.len + tail_len);
	if (out != NULL) {
		memcpy(nng_msg_body(out), head.data, head.len);
		if (tail_len > 0)
			memcpy((uint8_t *)nng_msg_body(out) + head.len, tail, tail_len);
	}
	buf_fini(&head);
	return out;
}

void link_msg_may_leak(const nng_msg *msg)
{
	(void)msg;
#ifdef __SANITIZE_ADDRESS__
	__lsan_ignore_object(msg);
#endif
}

int link_msg_send(nng_socket sock, nng_msg *msg, int flags)
{
	link_msg_may_leak(msg);
	return nng_sendmsg(sock, msg, flags);
}

/* ---- sockets */

int link_set_redial(nng_socket sock, nng_duration min_ms, nng_duration max_ms)
{
	int rv = nng_socket_set_ms(sock, NNG_OPT_RECONNMINT, min_ms);

	return rv == 0 ? nng_socket_set_ms(sock, NNG_OPT_RECONNMAXT, max_ms) : rv;
}

enum db_err link_dial(nng_dialer *dialer, nng_socket sock, const char *url, bool wait, struct errmsg *em)
{
	int rv = nng_dialer_create(dialer, sock, url);

	if (rv != 0)
		return link_error(em, rv, "cannot connect to", url);
	if (link_url_is_tcp(url)) {
		rv = nng_dialer_set_bool(*dialer, NNG_OPT_TCP_NODELAY, true);
		if (rv == 0)
			rv = nng_dialer_set_bool(*dialer, NNG_OPT_TCP_KEEPALIVE, true);
	}
	if (rv == 0)
		rv = nng_dialer_start(*dialer, wait ? 0 : NNG_FLAG_NONBLOCK);
	if (rv == 0)
		return DB_OK;
	nng_dialer_close(*dialer);
	if (rv == NNG_ECLOSED)
		rv = NNG_ECONNRESET; /* it was the peer who closed */
	return link_error(em, rv, "cannot connect to", url);
}

/* ---- counters */

static uint64_t stat_value(nng_stat *scope, const char *name)
{
	nng_stat *stat;

	for (stat = nng_stat_child(scope); stat != NULL; stat = nng_stat_next(stat))
		if (strcmp(nng_stat_name(stat), name) == 0)
			return nng_stat_value(stat);
	return 0;
}

static void add_up(struct link_tally *out, nng_stat *scope)
{
	nng_stat *stat;

	memset(out, 0, sizeof(*out));
	out->pipes = stat_value(scope, "pipes");
	out->failures = stat_value(scope, "other");
	out->accepts = stat_value(scope, "accept");
	out->disconnects = stat_value(scope, "disconnect");
	for (stat = nng_stat_child(scope); stat != NULL; stat = nng_stat_next(stat))
		if (nng_stat_type(stat) == NNG_STAT_COUNTER)
			out->events += nng_stat_value(stat);
}

/* Searches the statistics itself: NNG 1.5's nng_stat_find_listener() ignores the id. */
bool link_read_tally(struct link_tally *out, const char *scope_name, int id)
{
	nng_stat *scope;
	nng_stat *all;
	bool found = false;

	if (nng_stats_get(&all) != 0)
		return false;
	for (scope = nng_stat_child(all); scope != NULL && !found; scope = nng_stat_next(scope)) {
		found = strcmp(nng_stat_name(scope), scope_name) == 0 && stat_value(scope, "id") == (uint64_t)id;
		if (found)
			add_up(out, scope);
	}
	nng_stats_free(all);
	return found;
}

bool link_dialer_stalled(nng_dialer dialer, struct link_tally *before)
{
	struct link_tally now;
	bool same;

	if (!link_read_tally(&now, "dialer", nng_dialer_id(dialer)))
		return false;
	same = now.events == before->events;
	*before = now;
	return same && now.pipes == 0 && now.failures > 0;
}

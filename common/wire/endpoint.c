/*
 * endpoint.c - addresses and listening sockets: see endpoint.h.
 */
#include "common/wire/endpoint.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/config/bind.h"
#include "common/file/reserve.h"

#define LISTEN_QUEUE 128

enum db_err endpoint_resolve(struct endpoint *out, const char *address, bool names, bool passive, struct errmsg *em)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | (passive ? AI_PASSIVE : 0)};
	char host[256];
	const char *port = bind_split(host, sizeof(host), address);
	const struct addrinfo *chosen;
	struct addrinfo *found = NULL;
	int rc;

	if (port == NULL)
		return errmsg_set(em, DB_INVALID, "\"%s\" is not an address: host:port expected", address);
	if (!names && strcmp(host, "localhost") != 0)
		hints.ai_flags |= AI_NUMERICHOST;
	rc = getaddrinfo(bind_supported(host), port, &hints, &found);
	if (rc != 0)
		return errmsg_set(em, DB_INVALID, "\"%s\" cannot be a member's address: %s", address, gai_strerror(rc));
	chosen = bind_choose(found);
	memset(out, 0, sizeof(*out));
	memcpy(&out->at, chosen->ai_addr, chosen->ai_addrlen);
	out->len = chosen->ai_addrlen;
	freeaddrinfo(found);
	return DB_OK;
}

enum db_err endpoint_file(struct endpoint *out, const char *path, struct errmsg *em)
{
	struct sockaddr_un *un = (struct sockaddr_un *)&out->at;

	if (strlen(path) >= sizeof(un->sun_path))
		return errmsg_set(em, DB_INVALID, "\"%s\" is too long for a Unix socket", path);
	memset(out, 0, sizeof(*out));
	un->sun_family = AF_UNIX;
	memcpy(un->sun_path, path, strlen(path) + 1);
	out->len = sizeof(*un);
	return DB_OK;
}

enum db_err endpoint_of_url(struct endpoint *out, const char *url, bool passive, struct errmsg *em)
{
	const size_t scheme_len = strlen("ipc://");

	if (strncmp(url, "ipc://", scheme_len) == 0)
		return endpoint_file(out, url + scheme_len, em);
	if (strncmp(url, "tcp://", scheme_len) == 0)
		return endpoint_resolve(out, url + scheme_len, passive, passive, em);
	return errmsg_set(em, DB_INVALID, "cannot %s %s: tcp:// or ipc:// expected",
			  passive ? "listen at" : "connect to", url);
}

/* A file that nobody listens behind any more is in the way of a new one. */
static void remove_stale(const struct endpoint *e)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return;
	if (connect(fd, (const struct sockaddr *)&e->at, e->len) != 0 && errno == ECONNREFUSED)
		unlink(((const struct sockaddr_un *)&e->at)->sun_path);
	close(fd);
}

/* Only the processes of a data directory, which is their current one, have sockets in "run". */
bool endpoint_release_space(const char *path)
{
	return strncmp(path, "run/", strlen("run/")) == 0 && reserve_release(AT_FDCWD, ".");
}

enum db_err endpoint_listen(int *fd, const struct endpoint *e, const char *name, struct errmsg *em)
{
	int rc;

	if (e->at.ss_family == AF_UNIX)
		remove_stale(e);
	*fd = socket(e->at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (*fd < 0)
		return errmsg_errno(em, errno, "cannot create a socket for %s", name);
	if (e->at.ss_family == AF_UNIX)
		rc = fchmod(*fd, 0600); /* the file gets the mode of the socket */
	else
		rc = bind_set_options(*fd, e->at.ss_family);
	while (rc == 0 && bind(*fd, (const struct sockaddr *)&e->at, e->len) != 0)
		if (e->at.ss_family != AF_UNIX ||
		    !endpoint_release_space(((const struct sockaddr_un *)&e->at)->sun_path))
			rc = -1;
	if (rc == 0)
		rc = listen(*fd, LISTEN_QUEUE);
	if (rc == 0)
		return DB_OK;
	rc = errno;
	close(*fd);
	*fd = -1;
	if (rc == EADDRINUSE)
		return errmsg_set(em, DB_BUSY, "cannot listen at %s: the address is in use", name);
	return errmsg_errno(em, rc, "cannot listen at %s", name);
}

enum db_err endpoint_probe(const struct endpoint *e, unsigned timeout_ms, struct errmsg *em)
{
	struct pollfd p = {socket(e->at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), POLLOUT, 0};
	enum db_err err = DB_UNAVAILABLE;

	if (p.fd < 0)
		return errmsg_set(em, DB_IO, "cannot open a socket: %s", strerror(errno));
	if (connect(p.fd, (const struct sockaddr *)&e->at, e->len) == 0 || errno == EINPROGRESS) {
		if (poll(&p, 1, (int)timeout_ms) < 0)
			err = errmsg_set(em, DB_IO, "cannot wait for a connection: %s", strerror(errno));
		else if (p.revents == POLLOUT)
			err = DB_OK;
	}
	close(p.fd);
	return err == DB_UNAVAILABLE ? errmsg_set(em, err, "it accepts no connection") : err;
}

uint16_t endpoint_port(int fd)
{
	struct sockaddr_storage bound;
	socklen_t len = sizeof(bound);

	if (getsockname(fd, (struct sockaddr *)&bound, &len) != 0)
		return 0;
	if (bound.ss_family == AF_INET6)
		return ntohs(((struct sockaddr_in6 *)&bound)->sin6_port);
	return bound.ss_family == AF_INET ? ntohs(((struct sockaddr_in *)&bound)->sin_port) : 0;
}

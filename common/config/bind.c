/* bind.c - see bind.h. */
#include "common/config/bind.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/config/members.h"

bool bind_is_address(const char *host)
{
	struct in6_addr address;

	return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
}

bool bind_is_wildcard(const char *host)
{
	return strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

const char *bind_supported(const char *host)
{
	int fd;

	if (strcmp(host, "::") != 0)
		return host;
	fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return errno == EAFNOSUPPORT ? "0.0.0.0" : host;
	close(fd);
	return host;
}

int bind_set_options(int fd, int family)
{
	const int on = 1, off = 0;

	if (family == AF_INET6 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) != 0)
		return -1;
	return setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
}

bool bind_source_address(char out[INET6_ADDRSTRLEN], const char *bound, const char *peer)
{
	struct sockaddr_storage own;
	socklen_t len = sizeof(own);
	struct addrinfo *to;
	bool found;
	int fd;

	if (bind_is_address(bound) && !bind_is_wildcard(bound))
		return snprintf(out, INET6_ADDRSTRLEN, "%s", bound) < INET6_ADDRSTRLEN;
	if (!bind_is_address(peer) || bind_find(&to, peer, 1, NULL) != DB_OK)
		return false;
	fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0); /* connect() only chooses the route */
	found = fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
		getsockname(fd, (struct sockaddr *)&own, &len) == 0 &&
		getnameinfo((struct sockaddr *)&own, len, out, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST) == 0;
	if (fd >= 0)
		close(fd);
	freeaddrinfo(to);
	return found;
}

bool bind_take_name(char *out, size_t size, const char *text)
{
	if (!bind_take(out, size, text))
		return false;
	for (char *p = out; *p != '\0'; p++)
		*p = (char)tolower((unsigned char)*p);
	return !bind_is_wildcard(out);
}

bool bind_take(char *out, size_t size, const char *text)
{
	size_t len = strlen(text);
	struct in6_addr six;

	if (len >= size)
		return false;
	memcpy(out, text, len + 1);
	if (len > 2 && text[0] == '[' && text[len - 1] == ']') {
		memmove(out, out + 1, len - 2);
		out[len - 2] = '\0';
		return inet_pton(AF_INET6, out, &six) == 1;
	}
	return bind_is_address(out) || members_host_is_name(out);
}

const char *bind_split(char *host, size_t size, const char *address)
{
	const char *colon = strrchr(address, ':');
	const size_t len = colon != NULL ? (size_t)(colon - address) : 0;
	int brackets;

	if (len == 0 || len >= size)
		return NULL;
	brackets = address[0] == '[' && colon[-1] == ']';
	snprintf(host, size, "%.*s", (int)len - 2 * brackets, address + brackets);
	return colon + 1;
}

const struct addrinfo *bind_choose(const struct addrinfo *found)
{
	const struct addrinfo *a = found;

	while (a != NULL && a->ai_family != AF_INET)
		a = a->ai_next;
	return a != NULL ? a : found;
}

enum db_err bind_find(struct addrinfo **out, const char *host, unsigned port, struct errmsg *em)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
	char text[16];
	int rc;

	*out = NULL;
	snprintf(text, sizeof(text), "%u", port);
	rc = getaddrinfo(bind_supported(host), text, &hints, out);
	return rc == 0 ? DB_OK
		       : errmsg_set(em, DB_UNAVAILABLE, "cannot find the address \"%s\" (setting \"bind\"): %s", host,
				    gai_strerror(rc));
}

enum db_err bind_resolve(char out[INET6_ADDRSTRLEN], const char *host, struct errmsg *em)
{
	const struct addrinfo *at;
	struct addrinfo *found;
	enum db_err err = bind_find(&found, host, 0, em);

	if (err != DB_OK)
		return err;
	at = bind_choose(found);
	if (getnameinfo(at->ai_addr, at->ai_addrlen, out, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST) != 0)
		err = errmsg_set(em, DB_INVALID, "bind: \"%s\" has no usable address", host);
	freeaddrinfo(found);
	return err;
}

void bind_resolve_endpoint(char *out, size_t size, const char *text)
{
	const char *port = strrchr(text, ':');
	char name[NI_MAXHOST], own[NI_MAXHOST] = "", address[INET6_ADDRSTRLEN];

	snprintf(out, size, "%s", text);
	snprintf(name, sizeof(name), "%.*s", port == NULL ? 0 : (int)(port - text), text);
	if (!members_host_is_name(name) || (gethostname(own, sizeof(own) - 1) == 0 && strcasecmp(name, own) == 0))
		return;
	if (bind_resolve(address, name, NULL) == DB_OK && !bind_is_loopback(address))
		snprintf(out, size, strchr(address, ':') != NULL ? "[%s]%s" : "%s%s", address, port);
}

static enum db_err listen_at(int *fd, const char *host, unsigned port, int backlog, bool shared, struct errmsg *em)
{
	const struct addrinfo *at;
	struct addrinfo *found;
	const int on = 1;
	enum db_err err = bind_find(&found, host, port, em);

	*fd = -1;
	if (err != DB_OK)
		return err;
	at = bind_choose(found);
	*fd = socket(at->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (*fd < 0 || bind_set_options(*fd, at->ai_family) != 0 ||
	    (shared && setsockopt(*fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on)) != 0) ||
	    bind(*fd, at->ai_addr, at->ai_addrlen) != 0 || listen(*fd, backlog) != 0) {
		err = errno == EADDRNOTAVAIL
			  ? errmsg_set(em, DB_UNAVAILABLE, "%s is not an address of this host (setting \"bind\")", host)
			  : errmsg_errno(em, errno, "cannot listen at %s port %u", host, port);
		if (*fd >= 0)
			close(*fd);
		*fd = -1;
	}
	freeaddrinfo(found);
	return err;
}

enum db_err bind_listen(int *fd, const char *host, unsigned port, int backlog, struct errmsg *em)
{
	return listen_at(fd, host, port, backlog, false, em);
}

enum db_err bind_listen_shared(int *fd, const char *host, unsigned port, int backlog, struct errmsg *em)
{
	return listen_at(fd, host, port, backlog, true, em);
}

void bind_explain(char out[BIND_TEXT_MAX], const char *host)
{
	char text[INET6_ADDRSTRLEN];

	out[0] = '\0';
	if (!bind_is_address(host) && bind_resolve(text, host, NULL) == DB_OK)
		snprintf(out, BIND_TEXT_MAX, " (%s)", text);
}

bool bind_is_loopback(const char *host)
{
	const struct addrinfo *at;
	struct addrinfo *found;
	bool is = false;

	if (strcmp(host, "localhost") == 0)
		return true;
	if (bind_find(&found, host, 0, NULL) != DB_OK)
		return false;
	at = bind_choose(found);
	if (at->ai_family == AF_INET)
		is = ntohl(((const struct sockaddr_in *)(const void *)at->ai_addr)->sin_addr.s_addr) >> 24 == 127;
	else if (at->ai_family == AF_INET6)
		is = IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)(const void *)at->ai_addr)->sin6_addr);
	freeaddrinfo(found);
	return is;
}

bool bind_is_loopback_literal(const char *host)
{
	return strcmp(host, "localhost") == 0 || (bind_is_address(host) && bind_is_loopback(host));
}

bool bind_is_loopback_endpoint(const char *address)
{
	char host[NI_MAXHOST];

	return bind_split(host, sizeof(host), address) != NULL && bind_is_loopback_literal(host);
}

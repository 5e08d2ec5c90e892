/*
 * bind.h - listening sockets at the setting "bind", which may be an address or a name of this host.
 *
 * A name may have several addresses; bind_choose() picks the one that every process uses. Any thread. Looking up a name
 * that is not in /etc/hosts may take seconds.
 */
#ifndef GRIZZLY_COMMON_CONFIG_BIND_H
#define GRIZZLY_COMMON_CONFIG_BIND_H

#include <netdb.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

#include "common/base/err.h"

#define BIND_TEXT_MAX (INET6_ADDRSTRLEN + 16)

/* Every address of host, with port, for listening; the caller's for freeaddrinfo(). DB_UNAVAILABLE: there is none;
 * like a missing address, that may last only until the network is up. */
enum db_err bind_find(struct addrinfo **out, const char *host, unsigned port, struct errmsg *em);
/* Of what getaddrinfo() found the first IPv4 address, or else the first: every client of "localhost" gets to 127.0.0.1,
 * not every one to ::1. */
const struct addrinfo *bind_choose(const struct addrinfo *found);
/* That address as text. Errors as bind_find(). */
enum db_err bind_resolve(char out[INET6_ADDRSTRLEN], const char *host, struct errmsg *em);
/* Replaces the name in "name:port" by the address that a host of that name binds. Anything else is copied as it is:
 * this machine's own name, and a name that has no address or a loopback address. */
void bind_resolve_endpoint(char *out, size_t size, const char *text);
/* A socket that listens there, non-blocking and closed by exec. port 0: any. DB_BUSY: it is in use. DB_UNAVAILABLE: the
 * name has no address, or it is none of this host's. DB_IO. The message names the setting. */
enum db_err bind_listen(int *fd, const char *host, unsigned port, int backlog, struct errmsg *em);
/* The same beside other processes of this user that do so: the kernel spreads the connections over them. */
enum db_err bind_listen_shared(int *fd, const char *host, unsigned port, int backlog, struct errmsg *em);
/* " (ADDRESS)" for a name, "" for an address: to be printed behind host. */
void bind_explain(char out[BIND_TEXT_MAX], const char *host);
/* Copies text if it is an address or can be a name, an IPv6 address without its brackets. False: it is neither, or too
 * long. */
bool bind_take(char *out, size_t size, const char *text);
/* The same for the setting "name", in lower case. */
bool bind_take_name(char *out, size_t size, const char *text);
/* Copies the host of "host:port", without brackets, and returns the port's text. NULL: no host, or too long a one. */
const char *bind_split(char *host, size_t size, const char *address);
bool bind_is_address(const char *host); /* an IPv4 or IPv6 address, without brackets */
bool bind_is_wildcard(const char *host);
/* Returns host, or "0.0.0.0" for "::" on a kernel without IPv6. */
const char *bind_supported(const char *host);
/* Prepares a TCP socket for bind(): "::" then includes IPv4, whatever the system's default is. Returns 0 or -1. */
int bind_set_options(int fd, int family);
/* Finds the address at which the host with the IP address peer reaches this one: bound, if that is one IP address, or
 * else the source address of the route to peer. Never asks DNS. False: there is no route. */
bool bind_source_address(char out[INET6_ADDRSTRLEN], const char *bound, const char *peer);
/* Whether only this machine reaches what listens there. */
bool bind_is_loopback(const char *host);
/* The same without DNS, which may be slow, and may answer otherwise later. Of all names only "localhost" is one. */
bool bind_is_loopback_literal(const char *host);
bool bind_is_loopback_endpoint(const char *address); /* likewise, for "host:port" */

#endif

/*
 * endpoint.h - where a socket of ours listens, or whom it connects to: a TCP address or a Unix socket's file.
 *
 * Used by link_pull.c and the tunnels' gates. Any thread; only a probe and the look-up of a name block.
 */
#ifndef GRIZZLY_COMMON_WIRE_ENDPOINT_H
#define GRIZZLY_COMMON_WIRE_ENDPOINT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#include "common/base/err.h"

struct endpoint {
	struct sockaddr_storage at;
	socklen_t len;
};

/* "host:port", an IPv6 host in brackets. names: a host name is looked up; else DB_INVALID, except for localhost, so
 * that the caller never waits for a resolver. passive: it is to be listened at. */
enum db_err endpoint_resolve(struct endpoint *out, const char *address, bool names, bool passive,
			     struct errmsg *em) MUST_CHECK;
/* DB_INVALID: the path is longer than a Unix socket's name may be. */
enum db_err endpoint_file(struct endpoint *out, const char *path, struct errmsg *em) MUST_CHECK;
/* "ipc://path" or "tcp://host:port". Only an address to listen at (passive) may have a host name. */
enum db_err endpoint_of_url(struct endpoint *out, const char *url, bool passive, struct errmsg *em) MUST_CHECK;

/* *fd: a listening socket that does not block, the caller's to close (and its file, made with mode 0600, the caller's
 * to remove). A file that a killed process has left behind is taken over. name is what errors call it. DB_BUSY: in use.
 */
enum db_err endpoint_listen(int *fd, const struct endpoint *e, const char *name, struct errmsg *em) MUST_CHECK;
uint16_t endpoint_port(int fd); /* the TCP port that is bound; 0: none */
/* Waits for a connection, and closes it. A kernel accepts it even for a process that does not run. DB_UNAVAILABLE: it
 * was refused, or not accepted in time. DB_IO: this process could not try. */
enum db_err endpoint_probe(const struct endpoint *e, unsigned timeout_ms, struct errmsg *em) MUST_CHECK;

/* reserve_release() (common/file/reserve.h) for a socket's file, without which a node cannot start on a full disk. */
bool endpoint_release_space(const char *path);

#endif

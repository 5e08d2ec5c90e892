/*
 * mesh.h - how the members of a cluster reach each other's replication and ack sockets.
 *
 * A member listens at its TCP port, which speaks TLS when the configuration has it (tunnel.h), and at a socket file in
 * the data directory, run/nodeN.replication or run/nodeN.acks. Members of one host, those with one bind address, use
 * the file for as long as it is there, unless replication.local is "tcp". Records then pass libnng, which listens at
 * run/nodeN.replication. Our own end of that link has the port and run/nodeN.own.replication, for the tunnel and the
 * lease. At the default address and without TLS, the members of one host neither open these ports nor connect to them.
 *
 * Paths are relative to the working directory, which is the data directory.
 *
 * Any thread.
 */
#ifndef GRIZZLY_COMMON_WIRE_MESH_H
#define GRIZZLY_COMMON_WIRE_MESH_H

#include "common/config/config.h"
#include "common/wire/rpc_server.h"
#include "common/wire/pump.h"

struct mesh;
struct mesh_way;

/* node: our own number, from 1. config: borrowed, outlives it; tls_members_create() says what its "tls" may lack. */
enum db_err mesh_create(struct mesh **out, const struct cluster_config *config, unsigned node, struct errmsg *em);
/* After the links and ways. NULL is fine. */
void mesh_free(struct mesh *m);
/* Reads certificate and key again, for connections to come. On an error those get what they got before. */
enum db_err mesh_reload(struct mesh *m, struct errmsg *em);
struct tls_members *mesh_tls(const struct mesh *m); /* NULL without TLS */

/* The kind of the links for records and heartbeats within a host. */
enum link_kind mesh_local_kind(const struct mesh *m);

/* Listens for which, at address ("host:port") and at our socket file. Once for each of the two; the links end first.
 * DB_BUSY: one of them is in use. DB_INVALID, DB_NOMEM, DB_IO. */
enum db_err mesh_listen(struct link_pull **out, struct mesh *m, enum config_port which, const char *address,
			link_message_fn on_message, void *arg, struct errmsg *em);

/* Opens the port of such a link if the cluster has had no use for it. A host at another loopback address needs it. */
enum db_err mesh_listen_for_hosts(struct link_pull *link, struct mesh *m, const char *address, struct errmsg *em);

/* Answers control requests of other hosts at address. Once; mesh_stop_control() ends it. Errors as mesh_listen(). */
enum db_err mesh_serve_control(struct mesh *m, const char *address, link_request_fn on_request, void *arg,
			       struct errmsg *em);
void mesh_stop_control(struct mesh *m);

/* Closes the ports that speak TLS and what came in there: before the links end behind which they lead. */
void mesh_unlisten(struct mesh *m);

/* A pump to what the peer "nodeN" listens at: which, at address. *pump is set before the first callback. DB_INVALID:
 * that is no name of a node, or no address. DB_BUSY, DB_NOMEM, DB_IO. */
enum db_err mesh_way_open(struct mesh_way **out, struct pump **pump, struct mesh *m, const char *peer,
			  enum config_port which, const char *address, const struct pump_owner *owner,
			  struct errmsg *em);
/* A second way to that address, for clocks or echoes. node: the peer's number, from 1. */
enum db_err mesh_lease_way_open(struct mesh_way **out, struct pump **pump, struct mesh *m, unsigned node,
				enum config_port which, const char *address, const struct pump_owner *owner,
				struct errmsg *em);
/* Where to connect to reach that node's control port at address. *out, which has no pump, keeps that way open; it is
 * the caller's to close after an error, too. */
enum db_err mesh_control_url(struct mesh_way **out, char url[LINK_URL_MAX], struct mesh *m, unsigned node,
			     const char *address, struct errmsg *em);
#define MESH_REASON_MAX 200
/* Why the last connection to the peer was refused, by it or by us, while none has worked since; "": none was. */
void mesh_way_get_failure(struct mesh_way *w, char out[MESH_REASON_MAX]);
/* Frees the pump as well. NULL is fine. */
void mesh_way_close(struct mesh_way *w);

#endif

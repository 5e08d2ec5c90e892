/*
 * libnng.h - the libnng sockets behind "nng://" addresses (link.h). Only the link module and grizzly-sink use it.
 *
 * Debian 12 has NNG 1.5.2, which crashes, hangs or stops accepting when a connection ends at the wrong moment. Newer
 * versions keep some of these faults. Seven rules avoid them; tests/unit/common/wire/test_link_faults.c provokes them:
 *
 * (1) A PUSH socket has one connection in its life. NNG puts a closed pipe back among the ready ones (its issue 1653).
 * (2) A message has at most LINK_NNG_MESSAGE_MAX bytes. Linux writes that much to a Unix socket whole or not at all. If
 *     a pipe is closed between two writes or reads of one message, NNG's reaper thread waits for ever, and so does
 *     every later nng_close().
 * (3) For the same reason a socket that may be receiving is not closed. PULL and REP sockets and their pipes last as
 *     long as the process. link_rpc.c says when a REQ socket is closed.
 * (4) A deaf listener is replaced. Before 1.6 a listener goes deaf when a peer hangs up before the handshake (issue
 *     1518): it still shakes hands, but hands no new connection to its socket.
 * (5) A connection that never brings an answer is replaced, because it may lead to a deaf listener (link_rpc.c,
 *     master/replication/sender.c).
 * (6) If closing a PUSH socket takes 10 s all the same, the node exits, and its supervisor starts it again.
 * (7) A listener's aio is never freed. From 1.9 on, nng_aio_stop() does not wait for an operation that is just
 *     completing, which then uses the aio and calls its callback.
 */
#ifndef GRIZZLY_COMMON_WIRE_LIBNNG_H
#define GRIZZLY_COMMON_WIRE_LIBNNG_H

#include "common/wire/link.h"

/* ---- one connection of a PUSH link; send from any thread, the rest from the link's */

struct libnng_push;

enum libnng_push_state { LIBNNG_CONNECTING, LIBNNG_CONNECTED, LIBNNG_ENDED };

/* Connects in the background, and wakes wake_fd when the state changes. DB_NOMEM, DB_INVALID, DB_IO.
 * A synchronous socket connects before this returns (DB_UNAVAILABLE), may have a tcp:// address, and has no queue. */
enum db_err libnng_push_create(struct libnng_push **out, const char *url, bool synchronous, int wake_fd,
			       struct errmsg *em);
enum libnng_push_state libnng_push_state(struct libnng_push *p);
/* Whether the socket file was removed, replaced or touched since it connected: the peer wants a new connection. */
bool libnng_push_is_outdated(const struct libnng_push *p);
/* Takes msg on DB_OK. DB_BUSY: no room until libnng_push_room_fd() is readable. DB_UNAVAILABLE: not connected. */
enum db_err libnng_push_send(struct libnng_push *p, nng_msg *msg);
int libnng_push_room_fd(const struct libnng_push *p);
void libnng_push_free(struct libnng_push *p); /* NULL is fine */

/* ---- a PULL or REP socket that listens at a file */

struct libnng_listener;

/* open_socket: nng_pull0_open or nng_rep0_open. on_received is the callback of its aio, and may be NULL.
 * Errors as link_pull_create(). */
enum db_err libnng_listener_create(struct libnng_listener **out, int (*open_socket)(nng_socket *), const char *url,
				   void (*on_received)(void *arg), void *arg, struct errmsg *em);
nng_socket libnng_listener_socket(const struct libnng_listener *l);
nng_aio *libnng_listener_aio(const struct libnng_listener *l); /* for nng_recv_aio() */
/* Touches the file, so that the PUSH links that are connected there close their ends and connect again. Any thread. */
void libnng_listener_dismiss_peers(struct libnng_listener *l);
/* Removes the file and stops the aio; on_received does not run afterwards. l stays allocated, because its socket stays
 * open (3). NULL is fine. */
void libnng_listener_stop(struct libnng_listener *l);

#endif

/*
 * control.h - the supervisor's control socket: takes a request, answers it on the loop thread.
 *
 * The server's thread hands the request to the loop and waits a limited time for the answer. So a supervisor whose loop is
 * stuck does not answer. Requests come one at a time.
 */
#ifndef GRIZZLY_SUPERVISOR_NET_CONTROL_H
#define GRIZZLY_SUPERVISOR_NET_CONTROL_H

#include <event2/event.h>

#include "common/base/buf.h"
#include "common/base/err.h"

struct control; /* body in control.c */

/* Answers one request: JSON text in, JSON text out. On the loop thread. */
typedef void (*control_answer_fn)(void *arg, const char *text, size_t len, struct buf *reply);

/* Listens at url; cluster_id is put on answers. DB_BUSY: somebody listens there. Free *out also after an error. */
enum db_err control_create(struct control **out, const char *url, const uint8_t cluster_id[16],
			   control_answer_fn answer, void *arg, struct errmsg *em);
/* Lets the loop answer. yields: it first polls once more, and handles other events for a short time. DB_NOMEM. */
enum db_err control_watch(struct control *c, struct event_base *base, bool yields, struct errmsg *em);
void control_free(struct control *c); /* loop thread; NULL is fine */

#endif

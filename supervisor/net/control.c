/*
 * control.c - see control.h.
 *
 * One slot, guarded by lock: IDLE -> WAITING (the server's thread) -> TAKEN -> ANSWERED (loop) -> IDLE (the server's thread). When
 * the server's thread gives up, it frees the slot itself if nobody took the request, else it leaves it ABANDONED for the loop.
 */
#include "supervisor/net/control.h"

#include <errno.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/wake.h"
#include "common/wire/rpc_server.h"
#include "common/wire/wire.h"
#include "supervisor/process/loop_event.h"

#define ANSWER_TIMEOUT_S 3
#define YIELD_MS_MAX     100 /* On an overloaded host, a heartbeat is due in every turn of the loop. */

enum slot_state { SLOT_IDLE, SLOT_WAITING, SLOT_TAKEN, SLOT_ANSWERED, SLOT_ABANDONED };

struct control {
	struct rpc_server *rep;
	uint8_t cluster_id[16];
	control_answer_fn answer;
	void *arg;
	int fd;
	struct loop_event wake_event, serve_event, overdue_event;
	pthread_mutex_t lock;
	pthread_cond_t changed;
	bool closing;
	enum slot_state state;
	struct buf request;
	struct buf reply;
};

/* With lock held: waits until the loop has answered, the time is over, or the supervisor ends. */
static void await_answer(struct control *c)
{
	uint64_t until_us = clock_mono_us() + ANSWER_TIMEOUT_S * UINT64_C(1000000);

	while (c->state != SLOT_ANSWERED && !c->closing && clock_wait(&c->changed, &c->lock, until_us))
		;
}

/* On the server's thread. */
static void on_request(void *arg, const void *bytes, size_t len, struct buf *out)
{
	struct control *c = arg;
	struct wire_msg msg;

	if (wire_decode(&msg, bytes, len, NULL, NULL) != DB_OK || msg.head.type != WIRE_CLI_REQUEST)
		return; /* not from our command line: it runs into its deadline */
	pthread_mutex_lock(&c->lock);
	if (c->state != SLOT_IDLE || c->closing)
		goto unlock;
	buf_clear(&c->request);
	buf_clear(&c->reply);
	buf_put(&c->request, msg.body.text.text, msg.body.text.len);
	if (c->request.failed)
		goto unlock;
	c->state = SLOT_WAITING;
	wake_up(c->fd);
	await_answer(c);
	if (c->state == SLOT_ANSWERED && !c->reply.failed) {
		msg.head = (struct wire_head){.type = WIRE_CLI_REPLY, .sender = "supervisor"};
		memcpy(msg.head.cluster_id, c->cluster_id, sizeof(c->cluster_id));
		msg.body.text = (struct wire_text){(const char *)c->reply.data, c->reply.len};
		wire_encode(out, &msg);
	}
	c->state = c->state == SLOT_TAKEN ? SLOT_ABANDONED : SLOT_IDLE;
unlock:
	pthread_mutex_unlock(&c->lock);
}

enum db_err control_create(struct control **out, const char *url, const uint8_t cluster_id[16],
			   control_answer_fn answer, void *arg, struct errmsg *em)
{
	struct control *c = *out = calloc(1, sizeof(*c));

	if (c == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the control socket");
	memcpy(c->cluster_id, cluster_id, sizeof(c->cluster_id));
	c->answer = answer;
	c->arg = arg;
	pthread_mutex_init(&c->lock, NULL);
	pthread_cond_init(&c->changed, NULL);
	c->fd = wake_create();
	if (c->fd < 0)
		return errmsg_errno(em, errno, "cannot create an eventfd");
	return rpc_server_create(&c->rep, url, on_request, c, em);
}

static void serve(void *arg)
{
	struct control *c = arg;
	bool mine;

	loop_event_cancel(&c->serve_event);
	loop_event_cancel(&c->overdue_event);
	wake_clear(c->fd);
	pthread_mutex_lock(&c->lock);
	mine = c->state == SLOT_WAITING;
	if (mine)
		c->state = SLOT_TAKEN;
	pthread_mutex_unlock(&c->lock);
	if (!mine)
		return;
	/* The slot is ours: the server's thread touches neither buffer while it is TAKEN or ABANDONED. */
	c->answer(c->arg, (const char *)c->request.data, c->request.len, &c->reply);
	pthread_mutex_lock(&c->lock);
	c->state = c->state == SLOT_TAKEN ? SLOT_ANSWERED : SLOT_IDLE;
	pthread_cond_signal(&c->changed);
	pthread_mutex_unlock(&c->lock);
}

static void serve_later(void *arg)
{
	struct control *c = arg;

	wake_clear(c->fd);
	event_active(&c->serve_event.event, EV_TIMEOUT, 0);
	if (loop_event_add(&c->overdue_event, YIELD_MS_MAX, NULL) != DB_OK)
		serve(c);
}

enum db_err control_watch(struct control *c, struct event_base *base, bool yields, struct errmsg *em)
{
	loop_event_init(&c->serve_event, base, -1, 0, serve, c);
	event_priority_set(&c->serve_event.event, event_base_get_npriorities(base) - 1);
	loop_event_init(&c->overdue_event, base, -1, 0, serve, c);
	loop_event_init(&c->wake_event, base, c->fd, EV_READ | EV_PERSIST, yields ? serve_later : serve, c);
	return loop_event_add(&c->wake_event, 0, em);
}

void control_free(struct control *c)
{
	if (c == NULL)
		return;
	pthread_mutex_lock(&c->lock);
	c->closing = true;
	pthread_cond_broadcast(&c->changed);
	pthread_mutex_unlock(&c->lock);
	loop_event_cancel(&c->wake_event);
	loop_event_cancel(&c->serve_event);
	loop_event_cancel(&c->overdue_event);
	rpc_server_free(c->rep);
	if (c->fd >= 0)
		close(c->fd);
	buf_fini(&c->request);
	buf_fini(&c->reply);
	pthread_cond_destroy(&c->changed);
	pthread_mutex_destroy(&c->lock);
	free(c);
}

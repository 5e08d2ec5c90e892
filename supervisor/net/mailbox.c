/* mailbox.c - see mailbox.h. lock guards the list alone and is held for a few instructions. */
#include "supervisor/net/mailbox.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/wake.h"

static void on_mail(void *arg)
{
	struct mailbox *m = arg;
	struct mail_list list = STAILQ_HEAD_INITIALIZER(list);
	struct mail *mail;

	wake_clear(m->fd); /* before the list is taken: a post in between wakes again */
	pthread_mutex_lock(&m->lock);
	STAILQ_CONCAT(&list, &m->list);
	pthread_mutex_unlock(&m->lock);
	while ((mail = STAILQ_FIRST(&list)) != NULL) {
		STAILQ_REMOVE_HEAD(&list, entry);
		m->deliver(m->arg, mail);
		free(mail);
	}
}

enum db_err mailbox_init(struct mailbox *m, const struct supervisor_env *env,
			 void (*deliver)(void *, const struct mail *), void *arg, struct errmsg *em)
{
	*m = (struct mailbox){env->config.cluster_id, deliver, arg, PTHREAD_MUTEX_INITIALIZER, .fd = wake_create()};
	STAILQ_INIT(&m->list);
	if (m->fd < 0)
		return errmsg_errno(em, errno, "cannot create an eventfd");
	loop_event_init(&m->event, env->base, m->fd, EV_READ | EV_PERSIST, on_mail, m);
	return loop_event_add(&m->event, 0, em);
}

void mailbox_fini(struct mailbox *m)
{
	struct mail *mail;

	loop_event_cancel(&m->event);
	while ((mail = STAILQ_FIRST(&m->list)) != NULL) {
		STAILQ_REMOVE_HEAD(&m->list, entry);
		free(mail);
	}
	if (m->fd >= 0)
		close(m->fd);
	pthread_mutex_destroy(&m->lock);
}

static void post(struct mailbox *m, struct mail *mail)
{
	bool was_empty;

	pthread_mutex_lock(&m->lock);
	was_empty = STAILQ_EMPTY(&m->list);
	STAILQ_INSERT_TAIL(&m->list, mail, entry);
	pthread_mutex_unlock(&m->lock);
	if (was_empty)
		wake_up(m->fd);
}

/* On a thread of NNG, or for another host on the loop. */
static void on_reply(void *arg, enum db_err err, const void *bytes, size_t len)
{
	struct mail *mail = arg;
	struct wire_msg msg;

	mail->err = err;
	if (err == DB_OK)
		mail->err = wire_decode(&msg, bytes, len, mail->owner->cluster_id, NULL);
	if (mail->err == DB_OK && msg.head.type != WIRE_NODE_STATUS)
		mail->err = DB_INVALID;
	if (mail->err == DB_OK) {
		mail->status = msg.body.status;
		memcpy(mail->sender, msg.head.sender, sizeof(mail->sender));
	}
	post(mail->owner, mail);
}

enum db_err mailbox_ask(struct mailbox *m, struct link_req *link, struct rpc_client *far,
			const struct cluster_action *a)
{
	struct mail *mail = calloc(1, sizeof(*mail));
	struct buf bytes = {0};
	struct wire_msg msg = {.head = {.type = a->u.send.type, .term = a->u.send.term, .sender = "supervisor"}};
	enum db_err err;

	if (mail == NULL)
		return DB_NOMEM;
	*mail = (struct mail){.owner = m, .node = a->node, .seq = a->u.send.seq};
	memcpy(msg.head.cluster_id, m->cluster_id, sizeof(msg.head.cluster_id));
	if (a->u.send.members != NULL)
		msg.body.members = *a->u.send.members;
	else
		msg.body.ask = a->u.send.ask;
	wire_encode(&bytes, &msg);
	if (link == NULL)
		err = rpc_client_send(far, &bytes, a->u.send.timeout_ms, on_reply, mail);
	else
		err = bytes.failed ? DB_NOMEM
				   : link_req_send(link, bytes.data, bytes.len, a->u.send.timeout_ms, on_reply, mail);
	if (err != DB_OK)
		free(mail); /* otherwise it comes back through on_reply() */
	buf_fini(&bytes);
	return err;
}

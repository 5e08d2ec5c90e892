/* mailbox.c - see mailbox.h. */
#include "supervisor/daemon/mailbox.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/container.h"

static void on_mail(void *inbox)
{
	http_inbox_run(inbox);
}

enum db_err mailbox_init(struct mailbox *m, const struct supervisor_env *env,
			 void (*deliver)(void *, const struct mail *), void *arg, struct errmsg *em)
{
	*m = (struct mailbox){.cluster_id = env->config.cluster_id, .deliver = deliver, .arg = arg};
	if (http_inbox_init(&m->inbox, em) != DB_OK)
		return em->err;
	loop_event_init(&m->event, env->base, m->inbox.fd, EV_READ | EV_PERSIST, on_mail, &m->inbox);
	return loop_event_add(&m->event, 0, em);
}

void mailbox_fini(struct mailbox *m)
{
	loop_event_cancel(&m->event);
	if (m->inbox.fd < 0)
		return;
	m->deliver = NULL;
	http_inbox_run(&m->inbox);
	http_inbox_fini(&m->inbox);
}

static void open_mail(struct http_task *task)
{
	struct mail *mail = CONTAINER_OF(task, struct mail, task);

	if (mail->owner->deliver != NULL)
		mail->owner->deliver(mail->owner->arg, mail);
	free(mail);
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
	http_inbox_post(&mail->owner->inbox, &mail->task);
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
	*mail = (struct mail){.task.run = open_mail, .owner = m, .node = a->node, .seq = a->u.send.seq};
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

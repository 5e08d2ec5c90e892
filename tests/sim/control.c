/*
 * control.c - requests of supervisors to nodes, and their answers.
 *
 * On one host a request reaches the process that the supervisor watches, or nobody. A request to another host waits
 * until some process of the node listens there. Once sent it may arrive at any later time, also after its supervisor
 * has given it up, has sent others, or has died.
 */
#include "tests/sim/world.h"

#include <stdlib.h>
#include <string.h>

/* Encoding every answer would take a third of the simulator's time. The others travel as structs. */
#define ENCODED_ONCE_IN 16u

static void post(struct world *w, struct event ev, const struct wire_msg *msg)
{
	struct buf bytes = {0};

	wire_encode(&bytes, msg);
	ev.bytes = buf_take(&bytes, &ev.len);
	event_add(w, ev);
}

/* When a message between these hosts arrives; NEVER: it is lost. */
static uint64_t arrival_us(struct world *w, uint32_t from, uint32_t to)
{
	return network_arrival_us(w, w->network.cut_us[from][to], from != to);
}

static const struct wire_msg *request_of(struct world *w, const struct cluster_action *a)
{
	struct wire_msg *msg = w->outgoing;

	msg->head = (struct wire_head){.type = a->u.send.type, .term = a->u.send.term, .sender = "supervisor"};
	memcpy(msg->head.cluster_id, sim_cluster_id, sizeof(sim_cluster_id));
	if (a->u.send.members != NULL)
		msg->body.members = *a->u.send.members;
	else
		msg->body.ask = a->u.send.ask;
	return msg;
}

/* Most requests are answered, so one timer serves many of them. */
static void arm_timer(struct sim_supervisor *s, uint32_t node)
{
	uint64_t at_us = s->deadline_us[node];

	if (s->timer_us[node] != 0 && s->timer_us[node] <= at_us)
		return;
	s->timer_us[node] = at_us;
	supervisor_later(s, EV_DEADLINE, node, at_us - s->world->now_us, at_us, 0);
}

bool control_is_overdue(struct sim_supervisor *s, const struct event *deadline)
{
	uint32_t node = deadline->node;

	if (deadline->a != s->timer_us[node])
		return false;
	s->timer_us[node] = 0;
	if (s->seq[node] == 0)
		return false;
	if (s->deadline_us[node] <= s->world->now_us)
		return true;
	arm_timer(s, node);
	return false;
}

void control_send(struct sim_supervisor *s, const struct cluster_action *a)
{
	struct world *w = s->world;
	const struct members_entry *entry = cluster_entry(s->cluster, a->node);
	const struct node *n = book_node(s->host, entry, a->node);
	struct event ev = {.kind = EV_FAR_CONTROL,
			   .at_us = w->now_us,
			   .node = a->node,
			   .host = s->host->index,
			   .a = a->u.send.seq,
			   .b = s->process};

	s->deadline_us[a->node] = w->now_us + MS(a->u.send.timeout_ms);
	arm_timer(s, a->node);
	s->seq[a->node] = a->u.send.seq;
	if (a->u.send.type == WIRE_PROMOTE && (n == NULL || !n->forgot))
		check_promote_sent(s, a->u.send.term);
	else if (a->u.send.type == WIRE_SET_TERM)
		host_faults_on_election(s->host);
	succession_on_request(s->host, a->u.send.type);
	if (n != NULL && network_blocked(w, SIM_SUPERVISOR, n->index))
		return;
	if (members_is_on(entry, s->host->address)) {
		if (n == NULL || s->watched[a->node] != n->process)
			return;
		ev.kind = EV_CONTROL;
		ev.node = n->index;
		ev.process = n->process;
		ev.at_us += network_delay(w);
	}
	post(w, ev, request_of(w, a));
}

void control_on_far(struct world *w, struct event *ev)
{
	const struct sim_supervisor *s = &w->hosts[ev->host].supervisor;
	const struct members_entry *entry;
	const struct node *n;

	if (s->process != ev->b || s->seq[ev->node] != ev->a)
		return;
	entry = cluster_entry(s->cluster, ev->node);
	n = book_node(s->host, entry, ev->node);
	if (n != NULL && n->up && n->knows_hosts && (w->peers.count > 0 || members_is_on(entry, n->host->address))) {
		ev->kind = EV_CONTROL;
		ev->node = n->index;
		ev->process = n->process;
		ev->at_us = arrival_us(w, ev->host, n->host->index);
	} else {
		ev->at_us = w->now_us + rng_between(&w->rng, MS(10), MS(100));
	}
	if (ev->at_us == NEVER)
		return;
	event_add(w, *ev);
	ev->bytes = NULL;
}

void control_answer(struct node *n, const struct event *request, const struct wire_msg *reply)
{
	struct world *w = n->world;
	struct event ev = {.kind = EV_ANSWER,
			   .node = n->seat,
			   .sender = n->index,
			   .number = n->number,
			   .host = request->host,
			   .process = (uint32_t)request->b,
			   .a = request->a,
			   .b = n->process};

	if (network_blocked(w, n->index, SIM_SUPERVISOR))
		return;
	ev.at_us = arrival_us(w, n->host->index, request->host);
	if (ev.at_us == NEVER)
		return;
	ev.at_us += n->work_us;
	if (ev.a % ENCODED_ONCE_IN == 0) {
		post(w, ev, reply);
		return;
	}
	ev.bytes = malloc(sizeof(reply->body.status));
	if (ev.bytes == NULL) {
		violated(w, "the simulator is out of memory");
		return;
	}
	memcpy(ev.bytes, &reply->body.status, sizeof(reply->body.status));
	event_add(w, ev);
}

const struct wire_node_status *control_status_of(struct world *w, const struct event *answer)
{
	const struct wire_node_status *status = (const void *)answer->bytes;
	struct errmsg em;

	if (answer->a % ENCODED_ONCE_IN != 0)
		return status->role != 0 ? status : NULL;
	return wire_decode(w->incoming, answer->bytes, answer->len, sim_cluster_id, &em) == DB_OK
		   ? &w->incoming->body.status
		   : NULL;
}

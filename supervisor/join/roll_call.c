/* roll_call.c - see roll_call.h. */
#include "supervisor/join/roll_call.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "supervisor/net/state_message.h"
#include "supervisor/process/loop_event.h"

#define ROUND_MS       100
#define ASK_TIMEOUT_MS 800u
#define ADVICE_MS      2000u /* a shorter wait is normal, as in an election */

struct listed {
	struct roll_call *owner;
	struct host_link *link;            /* NULL: it is this host */
	uint64_t asked_ms;                 /* of the request under way; 0: none */
	char endpoint[CONFIG_ADDRESS_MAX]; /* with the IP address that has last answered */
	struct buf detail;                 /* follows the reason for which this host waits for it */
};

struct roll_call {
	struct roll_call_options options;
	struct buf peers; /* our list */
	struct loop_event round_event;
	struct join_request *request;
	enum gather_action action; /* as last decided */
	uint64_t action_ms;        /* since when */
	uint64_t decided_ms;       /* when it was last decided */
	struct errmsg refusal;     /* why the cluster has refused that action */
	int64_t ticket;            /* the microsecond of its start tells this process from others with its name */
	struct gather_state states[MEMBERS_MAX];
	struct listed hosts[MEMBERS_MAX];
};

/* ---- what this host waits for */

static void put_missing(struct buf *text, const struct roll_call *r, const char *intro)
{
	static const char *const reasons[GATHER_MEMBER + 1] = {
	    [GATHER_NO_ANSWER] = "no answer",
	    [GATHER_NO_ADDRESS] = "no address",
	    [GATHER_OTHER_TOKEN] = "another token",
	    [GATHER_OTHER_LIST] = "another list",
	    [GATHER_FORMER] = "removed from an earlier cluster; a new one needs its data directory emptied"};
	const struct peer_list *l = r->options.list;
	unsigned i;

	for (i = 0; i < l->count; i++) {
		enum gather_kind kind = r->states[i].kind;
		const struct buf *detail = &r->hosts[i].detail;

		if (reasons[kind] == NULL)
			continue;
		buf_printf(text, "%s%s (%s", intro, l->hosts[i].host, reasons[kind]);
		buf_put(text, detail->data, detail->len);
		buf_puts(text, ")");
		intro = ", ";
	}
}

static void describe(struct buf *text, const struct roll_call *r, struct gather_decision d)
{
	const char *via = r->options.list->hosts[d.via].host;
	bool needs_advice = clock_mono_ms() - r->action_ms >= ADVICE_MS;

	switch (d.action) {
	case GATHER_FOUND:
	case GATHER_WAIT:
		put_missing(text, r, "this host waits for ");
		if (text->len == 0)
			buf_printf(text, "this host waits for %s to found the cluster", via);
		return;
	case GATHER_NO_MASTER:
		buf_printf(text, "this host waits for a master in the cluster of %s", via);
		put_missing(text, r, ", and for ");
		if (needs_advice)
			buf_puts(
			    text,
			    ". If a majority of the hosts has lost its data for good, stop a host that still has it "
			    "and run `grizzly-supervisor recover` there");
		return;
	case GATHER_NAME_USED:
		buf_printf(text, "this host waits because node%u still answers under its name%s",
			   r->states[d.via].old_node, needs_advice ? ": two hosts have one name" : "");
		return;
	case GATHER_YIELD:
		buf_puts(text, "this host waits a moment for the hosts that come before it in --peers to join");
		return;
	case GATHER_REMOVE:
		buf_printf(text, "this host asks %s to remove its former node%u", via, r->states[d.via].old_node);
		break;
	case GATHER_JOIN:
		buf_printf(text,
			   r->states[d.via].changing
			       ? "this host waits for a change of the members to end in the cluster of %s"
			       : "this host asks %s to add it to the cluster",
			   via);
		break;
	}
	if (r->refusal.err != DB_OK && (r->refusal.err != DB_BUSY || d.action == GATHER_REMOVE))
		buf_printf(text, "; the last attempt failed: %s", r->refusal.text);
}

static void say(const struct roll_call *r, struct gather_decision d)
{
	struct buf text = {0};

	describe(&text, r, d);
	r->options.say(r->options.arg, buf_text_or(&text, "this host waits"));
	buf_fini(&text);
}

/* ---- deciding */

static void on_refused(void *arg, const struct errmsg *em)
{
	struct roll_call *r = arg;

	r->refusal = *em;
}

static void decide(struct roll_call *r)
{
	const struct peer_list *l = r->options.list;
	const uint64_t now_ms = clock_mono_ms();
	struct gather_decision d = gather_decide(r->states, l->count, l->self, now_ms);
	const struct gather_state *via = &r->states[d.via];

	if (r->action == GATHER_YIELD)
		r->states[l->self].yielded_ms += now_ms - r->decided_ms;
	r->decided_ms = now_ms;
	if (d.action == GATHER_FOUND) {
		r->options.found(r->options.arg);
		return;
	}
	if (d.action != r->action) {
		r->action = d.action;
		r->action_ms = clock_mono_ms();
		r->refusal.err = DB_OK;
	}
	if (d.action == GATHER_REMOVE)
		r->ticket++; /* a late welcome must not give us the node that is about to be removed */
	say(r, d);
	if (d.action == GATHER_REMOVE || (d.action == GATHER_JOIN && !via->changing))
		join_request_send(r->request, r->hosts[d.via].endpoint, d.action == GATHER_REMOVE ? via->old_node : 0,
				  via->cluster);
}

static void on_state(void *arg, enum db_err err, const struct json *answer)
{
	struct listed *h = arg;
	struct roll_call *r = h->owner;
	unsigned i = (unsigned)(h - r->hosts);
	struct gather_state *s = &r->states[i];
	const char *peers = json_get_string(answer, "peers");

	if (err == DB_OK) {
		*s = state_read(answer, (const char *)r->peers.data);
		config_host_address(host_link_address(h->link), r->options.list->hosts[i].endpoint_port, h->endpoint);
	} else {
		s->kind = err == DB_INVALID    ? GATHER_OTHER_TOKEN
			  : err == DB_NOTFOUND ? GATHER_NO_ADDRESS
					       : GATHER_NO_ANSWER;
	}
	s->asked_ms = h->asked_ms;
	h->asked_ms = 0;
	buf_clear(&h->detail);
	if (s->kind == GATHER_OTHER_LIST)
		buf_printf(&h->detail, ": %s", peers != NULL ? peers : "it was started without --peers");
	else if (err == DB_TOO_OLD)
		buf_puts(&h->detail, ": it " PEER_TOO_OLD);
	else if (err == DB_EXISTS)
		buf_printf(&h->detail, ": the host at its address is known as %s", host_link_responder(h->link));
	decide(r);
}

static void on_round(void *arg)
{
	struct roll_call *r = arg;
	const struct peer_list *l = r->options.list;
	struct listed *h;

	for (h = r->hosts; h < r->hosts + l->count; h++) {
		if (h->link == NULL || h->asked_ms != 0)
			continue;
		h->asked_ms = clock_mono_ms();
		host_link_ask(h->link, r->options.request.token, state_request(l->hosts[l->self].host), ASK_TIMEOUT_MS,
			      on_state, h);
	}
}

/* ---- what other hosts ask */

struct json *roll_call_answer(const struct roll_call *r)
{
	return state_answer(&r->states[r->options.list->self], (const char *)r->peers.data);
}

void roll_call_add_ticket(struct roll_call *r, struct json *answer)
{
	json_add_int(answer, "ticket", r->ticket);
	r->states[r->options.list->self].invited = true;
}

bool roll_call_accepts(const struct roll_call *r, const struct json *welcome)
{
	return json_get_int(welcome, "ticket") == r->ticket;
}

/* ---- life */

enum db_err roll_call_create(struct roll_call **out, const struct roll_call_options *options, struct errmsg *em)
{
	struct roll_call *r = *out = calloc(1, sizeof(*r));
	const struct peer_list *l = options->list;
	enum db_err err;
	unsigned i;

	if (r == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	r->options = *options;
	r->ticket = (int64_t)clock_wall_us();
	r->options.request.failed = on_refused;
	r->options.request.arg = r;
	r->states[l->self].kind = r->options.was_removed ? GATHER_FORMER : GATHER_EMPTY;
	peer_list_put(&r->peers, l);
	loop_event_init(&r->round_event, r->options.request.base, -1, EV_PERSIST, on_round, r);
	if (r->peers.failed || loop_event_add(&r->round_event, ROUND_MS, NULL) != DB_OK)
		return errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
	event_active(&r->round_event.event, EV_TIMEOUT, 0);
	err = join_request_create(&r->request, &r->options.request, em);
	for (i = 0; i < l->count && err == DB_OK; i++) {
		r->hosts[i].owner = r;
		if (i != l->self)
			err = host_link_create(&r->hosts[i].link, r->options.links, &l->hosts[i], false, em);
	}
	if (err == DB_OK)
		r->options.say(r->options.arg, "this host waits for the other hosts of --peers");
	return err;
}

void roll_call_free(struct roll_call *r)
{
	unsigned i;

	if (r == NULL)
		return;
	for (i = 0; i < MEMBERS_MAX; i++) {
		host_link_free(r->hosts[i].link);
		buf_fini(&r->hosts[i].detail);
	}
	join_request_free(r->request);
	loop_event_cancel(&r->round_event);
	buf_fini(&r->peers);
	free(r);
}
